// Package prepare turns a document or an edit into a configuration that can be stored: valid, with sealed secrets, and
// small enough for the memory of each member.
package prepare

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/redact"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/docsize"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cluster/config/incremental"
)

// Preparer prepares and validates configurations. It remembers the last one, so that it checks only what has changed.
type Preparer struct {
	host.Host
	liveness peers.Liveness
	redactor *redact.Redactor
	builds   *compat.Builds
	refusals []config.Refusals // this node's own checks; at most one element
	memory   func() uint64     // see api.Config.Memory; may be nil
	expect   func(heap uint64) // see api.Config.ExpectHeap; may be nil

	validator incremental.Validator // checks edits, and what other members have parsed
	whole     incremental.Validator // checks configurations with owners, of which parser and validator see only the platform's part
	parser    incremental.Parser
	checked   atomic.Pointer[config.Config] // the last result of parse; nil: none yet
	// parsing is a lock that is held while a large document is parsed: see parse.
	parsing chan struct{}
}

// New makes a Preparer. It starts nothing.
func New(
	h host.Host, liveness peers.Liveness, redactor *redact.Redactor, builds *compat.Builds, refusals []config.Refusals,
	memory func() uint64, expect func(heap uint64),
) *Preparer {
	return &Preparer{Host: h, liveness: liveness, redactor: redactor, builds: builds, refusals: refusals, memory: memory, expect: expect, parsing: make(chan struct{}, 1)}
}

// Requested returns the part of the configuration that a request has or names: see config.Config.Part.
func (p *Preparer) Requested(ctx context.Context, request *pharosv1.ApplyRequest) (config.Config, error) {
	return p.requested(ctx, request, nil)
}

// Compared is Requested for a dry run, whose changes the caller gets to see. The warnings name the secrets that the caller
// may not compare.
func (p *Preparer) Compared(ctx context.Context, request *pharosv1.ApplyRequest) (_ config.Config, warnings []string, _ error) {
	var written config.Config
	part, err := p.requested(ctx, request, &written)
	state := p.Cluster.State()
	if err != nil || request.OfVersion != nil { // An earlier version is no guess.
		return state.Renewed(part), nil, err
	}
	part, uncompared := redact.Comparable(ctx, written, state.Renewed(part), state.Snapshot.Config.Part(request.GetOwner()))
	if len(uncompared) > 0 {
		warnings = append(warnings, "these secrets were not compared, and may differ: "+listing.Some(uncompared)+
			`; use the role admin, or values from "pharos secrets seal"`)
	}
	return part, warnings, nil
}

// requested does the work of Requested. For written, see parse.
func (p *Preparer) requested(ctx context.Context, request *pharosv1.ApplyRequest, written *config.Config) (config.Config, error) {
	owner := request.GetOwner()
	if err := CheckOwner(p.Cluster.State().Snapshot.Config, owner); err != nil {
		return config.Config{}, err
	}
	if request.OfVersion != nil {
		if err := checkNotKubernetes(p.Cluster.State().Snapshot.Config, owner); err != nil {
			return config.Config{}, err
		}
		if len(request.GetDocument()) > 0 {
			return config.Config{}, status.Error(codes.InvalidArgument, "a request can have a document or a version, but not both")
		}
		snapshot, err := history.ConfigOf(history.Of(p.Cluster.State(), owner), request.GetOfVersion())
		part := p.Written(p.Cluster.State(), snapshot).Config.Part(owner)
		if fieldErrs := p.firewallsFit(part); len(fieldErrs) > 0 {
			err = apierr.Invalid(fieldErrs)
		}
		// Versions are cluster-wide, so a wrong number easily is one from before the owner's first change.
		if err == nil && owner != config.Platform && !part.HasObjects() && !request.GetAllowEmpty() {
			err = status.Errorf(codes.InvalidArgument, `owner %s had no objects in version %d, so this would remove all of them; nothing was changed: "pharos history" lists its versions`, owner, snapshot.Version)
		}
		return part, err
	}
	part, err := p.parse(ctx, owner, request.GetFile(), request.GetDocument(), written)
	present := p.Cluster.State().Snapshot.Config
	switch {
	case (err != nil || part.HasObjects()) && present.KubernetesOf(owner) != nil:
		err = checkNotKubernetes(present, owner)
	case err != nil, request.GetAllowEmpty():
	case !part.HasObjects():
		err = status.Error(codes.InvalidArgument, configdoc.EmptyMessage(request.GetFile()))
	case owner == config.Platform && len(present.Owners) > 0 && len(present.VIPs) > 0 && len(part.VIPs)+len(part.Owners)+len(part.Kubernetes) == 0:
		err = status.Error(codes.InvalidArgument, "the document looks like an owner's, and would remove all VIPs and grants; nothing was changed: add --owner, or --allow-empty to remove them")
	}
	return part, err
}

// parse parses a document and encrypts its secrets, so that none is in clear text from here on.
// If written is not nil, it gets the document with its secrets as they came. parse returns gRPC statuses as errors.
func (p *Preparer) parse(ctx context.Context, owner, file string, document []byte, written *config.Config) (config.Config, error) {
	large := len(document) > configdoc.AlwaysRead
	if large {
		// Large documents are parsed one at a time, since most of their memory is needed here.
		select {
		case p.parsing <- struct{}{}:
			defer func() { <-p.parsing }()
		case <-ctx.Done():
			return config.Config{}, status.FromContextError(ctx.Err()).Err()
		}
	}
	size := docsize.Of(document)
	if err := p.affordable(document, size.Memory); err != nil {
		return config.Config{}, err
	}
	if large && p.expect != nil {
		p.expect(size.Memory * heapShare / 100)
	}
	state := p.Cluster.State()
	git := gitValues{p.Identity, p.Identity.GitOpener(state, owner)}
	var cfg config.Config
	var err error
	if owner == config.Platform {
		p.parser.Share(state.Snapshot.Config.Part(owner))
		cfg, err = p.parser.Parse(git.or(p.Identity.OpenSecret), file, document, git.refusals(ctx, p.refusalsOfDocuments())...)
	} else {
		cfg, err = config.ParsePart(git.or(p.openerFor(state, owner)), file, document, state.Snapshot.Config)
	}
	if written != nil {
		*written = cfg
	}
	if err == nil {
		cfg, err = git.replace(ctx, cfg, state.Snapshot.Config, p.redactor)
	}
	switch fieldErrs, invalid := errors.AsType[diag.FieldErrors](err); {
	case invalid:
		return config.Config{}, apierr.Invalid(fieldErrs)
	case err != nil:
		return config.Config{}, status.Error(codes.InvalidArgument, err.Error())
	}
	present := p.Cluster.State().Snapshot.Config.Part(owner)
	if cfg, err = p.storable(ctx, owner, file, p.Identity.SealLike(present, cfg), present); err == nil && owner == config.Platform {
		p.validator.Follow(&p.parser, cfg, size)
	}
	return cfg, err
}

// storable returns a valid configuration in the form in which it can follow the present one.
func (p *Preparer) storable(ctx context.Context, owner, file string, cfg, present config.Config) (config.Config, error) {
	if fieldErrs := append(cfg.NewMistakes(present), p.firewallsFit(cfg)...); len(fieldErrs) > 0 {
		for i := range fieldErrs {
			fieldErrs[i].File = file
		}
		return config.Config{}, apierr.Invalid(fieldErrs)
	}
	cfg = p.withStoredCredentials(ctx, cfg, present).Sharing(present)
	if owner == config.Platform {
		p.checked.Store(&cfg)
	}
	return cfg, nil
}

// Edited returns an owner's part of a configuration after an edit, and the size of its document. It returns gRPC statuses as errors.
func (p *Preparer) Edited(ctx context.Context, whole config.Config, owner string, edit editor.Edit) (config.Config, int, error) {
	if err := CheckOwner(whole, owner); err != nil {
		return config.Config{}, 0, err
	}
	if err := checkNotKubernetes(whole, cmp.Or(owner, editor.OwnerAt(whole, edit.Path))); err != nil {
		return config.Config{}, 0, err
	}
	if other := editor.OwnerAt(whole, edit.Path); owner == config.Platform && other != owner {
		return config.Config{}, 0, status.Errorf(codes.InvalidArgument, "%s belongs to owner %s, not to the platform: add --owner %[2]s", edit.Path, other)
	}
	present := whole.Part(owner)
	_, memory := p.leastMemory()
	from := present
	if !redact.SeesSecrets(ctx) { // The errors of a dry run would repeat credentials that are still in clear text.
		from = p.redactor.Config(ctx, present)
	}
	// A new secret is proposed as a whole document, since only that path seals secrets.
	if owner == config.Platform {
		if config, size, ok := p.validator.Edit(from, edit, memory, p.Identity.OpenSecret, p.refusals...); ok && config.Unsealed() == "" {
			config, err := p.storable(ctx, owner, "", config, present)
			return config, size.Bytes, err
		}
	}
	document, err := editor.Apply(from, edit)
	if unread := new(editor.ValueError); errors.As(err, &unread) {
		// The value may have a secret. Logs get the message of a status, but not its errors.
		return config.Config{}, 0, apierr.Invalid(diag.FieldErrors{{Path: unread.Path, Message: unread.Err.Error()}})
	} else if err != nil {
		return config.Config{}, 0, status.Error(codes.InvalidArgument, err.Error())
	}
	config, err := p.parse(ctx, owner, "", document, nil)
	if fieldErrs, ok := apierr.Detail[*pharosv1.Faults](err); ok {
		for _, f := range fieldErrs.GetFaults() {
			f.Line, f.Column = 0, 0 // The caller has never seen this document.
		}
		err = apierr.WithDetail(codes.InvalidArgument, fieldErrs, "%s", status.Convert(err).Message())
	}
	return config, len(document), err
}

// withStoredCredentials returns a valid configuration with its credentials in the form in which they are stored. Those
// of the present configuration keep their form, so that a document changes nothing if it has them in another one.
func (p *Preparer) withStoredCredentials(ctx context.Context, cfg, present config.Config) config.Config {
	forms := sync.OnceValue(func() map[string]string {
		all := map[string]string{}
		present.MapCredentials(func(c credential.Credential) string {
			if c.StoredSealed() && c.Confidential() {
				all[p.redactor.ClearText(c)] = c.Text
			}
			return c.Text
		})
		return all
	})
	// A member that is silent for a moment must not bring clear text back into the log.
	seals := sync.OnceValue(func() bool { return present.HasSealedCredentials() || p.builds.OpensCredentials(ctx) })
	return cfg.MapCredentials(func(c credential.Credential) string {
		if !c.StoredSealed() {
			return p.redactor.ClearText(c)
		}
		if !c.Confidential() {
			return c.Text
		}
		text := p.redactor.ClearText(c)
		switch form, stored := forms()[text]; {
		case stored:
			return form
		case c.Sealed() && text == c.Text: // A rotation has deleted its key meanwhile: see fsm.State.Renewed.
			return c.Text
		case seals():
			return p.Identity.SealSecret(credential.Purpose, text)
		}
		return text
	})
}

// Validate checks a configuration on the leader, before it is written to the log.
func (p *Preparer) Validate(c config.Config) error {
	if secret := c.Unsealed(); secret != "" {
		return status.Errorf(codes.InvalidArgument, "a secret is not encrypted (%s), so it must not be written to the log", secret)
	}
	// If this node has just read the document itself, the same check has passed already.
	if checked := p.checked.Load(); checked == nil || !checked.Is(c) {
		if fieldErrs := p.fieldErrors(c); len(fieldErrs) > 0 {
			return apierr.Invalid(fieldErrs)
		}
	}
	return nil
}

// fieldErrors checks a configuration that a member has prepared. During a rotation, this node may have deleted the
// key of its secrets since, even in the middle of the check. The state has their new form by then, which the
// state machine will put in their place.
func (p *Preparer) fieldErrors(c config.Config) diag.FieldErrors {
	validator := &p.validator
	if len(c.Owners) > 0 {
		validator = &p.whole
	}
	fieldErrs := validator.Validate(c, p.Identity.OpenSecret, p.refusals...)
	if state := p.Cluster.State(); len(fieldErrs) > 0 && state.Rotation != nil {
		return validator.Validate(state.Renewed(c), p.Identity.OpenSecret, p.refusals...)
	}
	return fieldErrs
}

// MadeFrom returns the version that a document was made from, if it says so in the comments at its
// beginning, and if the version is one of this cluster.
func (p *Preparer) MadeFrom(document []byte) (version uint64, said bool) {
	base, said := configdoc.BaseOf(document)
	return base.Version, said && base.Cluster == p.Identity.ClusterID()
}
