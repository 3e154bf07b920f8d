// Package configure applies, edits and returns the configuration, with its history and backups.
package configure

import (
	"cmp"
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/auditing"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/leader"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/outage"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/portcheck"
	"github.com/pharos-lb/pharos/cluster/api/prepare"
	"github.com/pharos-lb/pharos/cluster/api/redact"
	"github.com/pharos-lb/pharos/cluster/api/rotation"
	"github.com/pharos-lb/pharos/cluster/api/traffic"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/advice"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Service implements the calls that read and change the configuration.
type Service struct {
	host.Host
	Redactor *redact.Redactor
	Peers    *peers.Group
	Builds   *compat.Builds
	Ports    *portcheck.Checker
	Preparer *prepare.Preparer
	Leader   *leader.Service
	Auditor  *auditing.Service
	Rotator  *rotation.Service
	Traffic  *traffic.Service

	turn turn
}

// Apply implements pharosv1.ControlServer. The node that gets the request parses the document,
// and lists the changes from the newest version that it knows. A later request replaces the
// configuration of an earlier one, unless it has a base.
func (s *Service) Apply(ctx context.Context, request *pharosv1.ApplyRequest) (response *pharosv1.ApplyResponse, err error) {
	if !request.GetDryRun() {
		defer func() {
			s.Auditor.LogChange(ctx, "apply", err, "file", request.GetFile(), "version", response.GetVersion(), "changes", len(response.GetChanges()))
		}()
	}
	if n := len(request.GetDocument()); n > yamldoc.MaxDocument {
		return nil, status.Errorf(codes.InvalidArgument, "the document has %d bytes: at most %d are allowed", n, yamldoc.MaxDocument)
	}
	var warnings []string
	response, err = s.apply(ctx, request, func() (part config.Config, size int, err error) {
		if request.GetDryRun() {
			part, warnings, err = s.Preparer.Compared(ctx, request)
		} else {
			part, err = s.Preparer.Requested(ctx, request)
		}
		return part, len(request.GetDocument()), err
	})
	if err == nil {
		response.Warnings = append(response.Warnings, warnings...)
	}
	return response, err
}

// apply carries out a request. prepare returns the owner's new part of the configuration with sealed secrets, and the size of its document.
func (s *Service) apply(ctx context.Context, request *pharosv1.ApplyRequest, prepare func() (config.Config, int, error)) (*pharosv1.ApplyResponse, error) {
	wait, err := peers.WaitFor(request.GetWaitTimeout(), calls.MaxWait)
	if err != nil {
		return nil, err
	}
	note, err := calls.Note(ctx, request.GetComment())
	if err != nil {
		return nil, err
	}
	note.Comment = calls.Comment(request) // The limit applies only to the caller's own words.
	release := s.Rotator.LockSealing()
	defer release()
	note.Owner = request.GetOwner()
	part, size, err := prepare()
	if err != nil {
		return nil, err
	}
	endTurn := func() {}
	if note.Owner != config.Platform && !request.GetDryRun() {
		endTurn = s.turn.take(ctx, s.Leader.LeaderWait)
		defer endTurn()
	}
	state, err := s.Preparer.StateFor(ctx, request, part, s.Leader.Propose)
	if err != nil {
		return nil, err
	}
	present := state.Snapshot
	if request.GetDryRun() {
		part = state.Renewed(part)
	}
	cfg, refusal := s.Preparer.Compose(ctx, state, request, part)
	// A call that the client repeats may seem to undo its own change, which Overwrite finds out first.
	if refusal != nil && (request.GetDryRun() || request.Base != nil || status.Code(refusal) != codes.FailedPrecondition) {
		return nil, refusal
	}
	response := &pharosv1.ApplyResponse{
		Version: min(present.Version, s.Cluster.State().Snapshot.Version),
		Changes: view.ChangesOf(note.Owner, present.Config, cfg),
	}
	response.Warnings = advice.ForChange(present.Config.Part(note.Owner), part, s.Peers.NodeNames(state))
	if note.Owner == config.Platform {
		response.Warnings = append(response.Warnings, s.Ports.Warnings()...)
	}
	if request.OfVersion != nil && note.Owner == config.Platform {
		if owners := history.OwnersSince(state, request.GetOfVersion()); len(owners) > 0 {
			response.Warnings = append(response.Warnings, "only the platform's objects are rolled back: for the later changes of "+listing.Some(owners)+", add --owner")
		}
	}
	if request.GetDryRun() {
		return response, nil
	}
	change := leader.Replacement{Command: fsm.Command{By: calls.Caller(ctx), Note: note}, Size: size, Part: cfg.Part(note.Owner), Compose: func(now fsm.State) (config.Config, error) {
		if now.Snapshot.Version == present.Version {
			return cfg, refusal
		}
		return s.Preparer.Compose(ctx, now, request, part)
	}}
	submit := s.Leader.Overwrite
	if request.Base != nil {
		submit = s.Leader.Replace
	}
	result, err := submit(ctx, change)
	endTurn()
	if err := cmp.Or(err, apierr.Refused(result.Err())); err != nil {
		return nil, err
	}
	release()
	response.Version = result.Version
	if request.GetWait() && result.Version > 0 { // every node starts with version 0
		response.Nodes = s.Peers.AwaitOwner(ctx, note.Owner, result.Revision, wait)
		response.Warnings = append(response.Warnings, s.Peers.FirewallWarnings(ctx, note.Owner, result.Revision, response.Nodes)...)
	}
	return response, nil
}

// ApplyPart replaces the objects of a controller's owner, unless they have changed since version base. It returns gRPC
// statuses as errors.
func (s *Service) ApplyPart(ctx context.Context, owner string, base uint64, part config.Config, comment string) error {
	request := &pharosv1.ApplyRequest{Owner: owner, Base: &base}
	defer s.Rotator.LockSealing()()
	defer s.turn.take(ctx, s.Leader.LeaderWait)()
	result, err := s.Leader.Replace(ctx, leader.Replacement{
		Command: fsm.Command{By: s.Identity.Name(), Note: &fsm.Note{Owner: owner, Comment: comment}}, Part: part,
		Compose: func(now fsm.State) (config.Config, error) { return s.Preparer.ComposeStored(ctx, now, request, part) },
	})
	return cmp.Or(err, apierr.Refused(result.Err()))
}

// turn lets the changes of owners through this node follow each other. Each is composed for one version, so of many at
// once, all but one would have to start again.
type turn struct {
	once sync.Once
	held chan struct{}
}

// take waits for the turn, but no longer than a limit, so that changes fail together while there is no leader.
func (t *turn) take(ctx context.Context, limit time.Duration) (end func()) {
	t.once.Do(func() { t.held = make(chan struct{}, 1) })
	select {
	case t.held <- struct{}{}:
		return sync.OnceFunc(func() { <-t.held })
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return func() {}
}

const (
	// maxValue is the size of the longest value that Set reads. Linux has the same limit for one argument of a command (execve(2)).
	maxValue = 128 << 10
	// setTries is how often Set begins again because another change came first.
	setTries = 100
)

// Set implements pharosv1.ControlServer.
func (s *Service) Set(ctx context.Context, request *pharosv1.SetRequest) (response *pharosv1.ApplyResponse, err error) {
	if !request.GetDryRun() {
		defer func() {
			s.Auditor.LogChange(ctx, "set", err, "version", response.GetVersion(), "changes", len(response.GetChanges()))
		}()
	}
	edit := editor.Edit{Path: request.GetPath(), Value: request.GetValue(), Remove: request.GetRemove(), Add: request.GetAdd()}
	switch {
	case edit.Remove == (request.Value != nil), edit.Remove && edit.Add != "":
		return nil, status.Error(codes.InvalidArgument, "the request needs either a value or remove, and add needs a value")
	case max(len(edit.Path), len(edit.Value), len(edit.Add)) > maxValue:
		return nil, status.Errorf(codes.InvalidArgument, "a path or a value can have at most %d bytes: apply a whole document instead", maxValue)
	}
	for try := 1; ; try++ {
		var base uint64
		apply := &pharosv1.ApplyRequest{
			Base: &base, DryRun: request.GetDryRun(), Wait: request.GetWait(), WaitTimeout: request.GetWaitTimeout(), Comment: request.GetComment(), Owner: request.GetOwner(),
		}
		response, err = s.apply(ctx, apply, func() (config.Config, int, error) {
			state := s.Cluster.State()
			base = state.Snapshot.Version
			present, owner := s.Written(state, state.Snapshot).Config, request.GetOwner()
			part, size, err := s.Preparer.Edited(ctx, present, owner, edit)
			if err != nil {
				return part, size, err
			}
			next := present.With(owner, part)
			if request.GetDryRun() {
				part = redact.WithoutGuesses(ctx, state.Renewed(part), present.Part(owner))
			}
			if !redact.SeesSecrets(ctx) && !request.GetDryRun() && !config.SameButSplitWeights(present, next) {
				return part, size, status.Error(codes.PermissionDenied, `the role "operate" may change only the weights of a split: other pools need the role "admin"`)
			}
			if !request.GetForce() {
				err = s.Traffic.MayTakeOut(ctx, state, outage.TakenOutByEdit(state, next))
			}
			return part, size, err
		})
		if status.Code(err) != codes.FailedPrecondition || try == setTries {
			return response, err
		}
		if s.Leader.CatchUp(ctx, 0); s.Cluster.State().Snapshot.Version == base {
			return nil, err
		}
	}
}
