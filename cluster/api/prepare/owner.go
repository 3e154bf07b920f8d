package prepare

import (
	"context"
	"errors"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/docsize"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// CheckOwner returns an error if a request names an owner that has no grant.
func CheckOwner(cfg config.Config, owner string) error {
	if owner == config.Platform || cfg.Grant(owner) != nil {
		return nil
	}
	return status.Errorf(codes.NotFound, "there is no owner %s: the platform's document must list it in owners first", diag.Quote(owner))
}

// checkNotKubernetes refuses a change of the objects of Services, which the controller would undo.
func checkNotKubernetes(cfg config.Config, owner string) error {
	if k := cfg.KubernetesOf(owner); k != nil {
		return status.Errorf(codes.InvalidArgument, "the objects of owner %s follow the Services of Kubernetes cluster %s: change the Service instead", owner, k.Name)
	}
	return nil
}

// ComposeStored is like Compose, for a part in the form in which the state stores it.
func (p *Preparer) ComposeStored(
	ctx context.Context, state fsm.State, request *pharosv1.ApplyRequest, part config.Config,
) (config.Config, error) {
	present, owner := state.Snapshot.Config, request.GetOwner()
	if err := CheckOwner(present, owner); err != nil {
		return present, err
	}
	if base := request.Base; base != nil && history.ChangedSince(state, owner, *base) {
		return present, status.Errorf(codes.FailedPrecondition, "%v: the change is based on version %d, and the current version is %d", fsm.ErrConflict, *base, state.Snapshot.Version)
	}
	part = state.Renewed(part)
	cfg, fieldErrs := present.With(owner, part), config.Conflicts(present, owner, part)
	if len(fieldErrs) == 0 && len(present.Owners) > 0 { // Otherwise, part is the whole configuration, and has been checked.
		_, memory := p.leastMemory()
		if fieldErrs = append(p.firewallsFit(cfg), exceededShares(present, cfg, owner, memory)...); len(fieldErrs) == 0 {
			fieldErrs = p.fieldErrors(cfg)
		}
		if fieldErrs = cfg.InPart(owner, part, fieldErrs); len(fieldErrs) == 0 {
			fieldErrs = p.onNodes(state, owner, part)
		}
	}
	if len(fieldErrs) > 0 {
		return present, apierr.Invalid(config.Locate(request.GetFile(), request.GetDocument(), fieldErrs))
	}
	if len(present.Owners) > 0 {
		if err := p.leavesRoom(present, cfg, owner); err != nil {
			return present, err
		}
		if err := p.CheckTrials(ctx, state, request, part); err != nil {
			return present, err
		}
		p.checked.Store(&cfg)
	}
	if from, said := p.MadeFrom(request.GetDocument()); said && !request.GetForce() && request.Base == nil {
		return cfg, history.CheckUndo(state, owner, from, cfg)
	}
	return cfg, nil
}

// leavesRoom refuses a change that makes the documents of all owners together too large for a node. An owner gets at most
// half of what the others leave, so that it cannot block them.
func (p *Preparer) leavesRoom(present, cfg config.Config, owner string) error {
	who, memory := p.leastMemory()
	before, after := p.whole.Size(present), p.whole.Size(cfg)
	if after.Memory <= before.Memory {
		return nil
	}
	if owner != config.Platform {
		after = after.Plus(docsize.Of(cfg.Part(owner).Excerpt()))
	}
	if after.Fits(1, memory) {
		return nil
	}
	return status.Errorf(codes.ResourceExhausted, "the documents of all owners together would be too large for %s, and an owner may take only half of the room that the others leave; "+
		"nothing was changed: make the document smaller, or provide more memory there", who)
}

// openerFor opens only sealed secrets that an owner has or had. Otherwise it could copy one from another's repository
// into a header, and have the nodes send it to its servers in clear text.
func (p *Preparer) openerFor(state fsm.State, owner string) credential.Opener {
	in := func(configs ...config.Config) map[string]bool {
		all := map[string]bool{}
		for _, c := range configs {
			_, _ = c.Part(owner).MapKeys(func(_, sealed string) (string, error) { // never fails
				all[sealed] = true
				return sealed, nil
			})
		}
		return all
	}
	has := sync.OnceValue(func() map[string]bool { return in(state.Snapshot.Config) })
	had := sync.OnceValue(func() map[string]bool {
		var earlier []config.Config
		for _, r := range history.Of(state, owner).History {
			if r.Undo != nil && r.Owner == owner {
				earlier = append(earlier, config.Config(r.Undo.Objects))
			}
		}
		return in(earlier...)
	})
	return func(purpose, sealed string) (string, error) {
		if text := strings.TrimSpace(sealed); !has()[text] && !had()[text] {
			return "", errors.New("is sealed, but is no secret that owner " + owner + " has now or in the history: write it in clear text, or seal it for this owner")
		}
		return p.Identity.OpenSecret(purpose, sealed)
	}
}
