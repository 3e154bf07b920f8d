package prepare

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Documents always mean that routes inherit guards. What the cluster stores means that only with an fsm.Inheritance.

// Compose returns the valid configuration that a state stores after a request. part is the result of Requested or Edited, and
// state that of StateFor. It returns gRPC statuses as errors.
func (p *Preparer) Compose(
	ctx context.Context, state fsm.State, request *pharosv1.ApplyRequest, part config.Config,
) (config.Config, error) {
	stored, ok := p.storedForm(state, request.GetOwner(), part)
	if !ok {
		return state.Snapshot.Config, status.Errorf(codes.FailedPrecondition,
			"%v: another change of the routes came first; try again", fsm.ErrConflict)
	}
	return p.ComposeStored(ctx, state, request, stored)
}

// storedForm returns an owner's part as a state stores it. ok is false if it needs an fsm.Inheritance first.
func (p *Preparer) storedForm(state fsm.State, owner string, part config.Config) (_ config.Config, ok bool) {
	if state.Inheritance != nil {
		return part, true
	}
	next := p.Written(state, state.Snapshot).Config.With(owner, part)
	form, ok := p.Routes.Unmigrated(next, state.Snapshot.Config)
	if form.Is(next) {
		return part, ok
	}
	// Part would drop what Conflicts must see, such as the owner that a document names, and move what errors refer to.
	return part.WithGuardsOf(form), ok
}

// StateFor returns the state on which a request can be composed. If its part needs an fsm.Inheritance and is otherwise
// accepted, that is committed first. For a dry run, the state only looks as if it was.
func (p *Preparer) StateFor(
	ctx context.Context, request *pharosv1.ApplyRequest, part config.Config, propose func(context.Context, fsm.Command) (fsm.Result, error),
) (fsm.State, error) {
	for {
		state := p.Cluster.State()
		if _, ok := p.storedForm(state, request.GetOwner(), part); ok {
			return state, nil
		}
		command, err := p.inheritance(ctx, state)
		if err != nil {
			return state, err
		}
		then, result := state.Apply(history.Limit(state, command, command.At))
		if err := result.Err(); err != nil {
			return state, apierr.Refused(err)
		}
		if _, err := p.Compose(ctx, then, request, part); err != nil || request.GetDryRun() {
			return then, err
		}
		command.At = time.Time{} // The leader stamps it.
		if result, err = propose(ctx, command); err != nil {
			return state, err
		}
		if err := result.Err(); err != nil && (!errors.Is(err, fsm.ErrConflict) || p.Cluster.State().Revision == state.Revision) {
			return state, apierr.Refused(err)
		}
	}
}

// inheritance returns the command that writes out the exceptions of a state, or why that must wait.
func (p *Preparer) inheritance(ctx context.Context, state fsm.State) (fsm.Command, error) {
	command := fsm.Command{
		At: time.Now(), By: p.Identity.Name(), Inherit: true,
		Note:        &fsm.Note{Comment: "write out the exceptions of inner routes, which now inherit guards"},
		ApplyConfig: &fsm.ApplyConfig{Config: p.Written(state, state.Snapshot).Config, Base: new(state.Snapshot.Version)},
	}
	for _, t := range state.Trials() {
		if t.Owner != config.Platform {
			command.CheckedTrials = append(command.CheckedTrials, t.ID)
		}
		if part, err := t.On(command.ApplyConfig.Config); err == nil && !diff.Equal(p.Routes.Migrated(part), part) {
			return command, status.Errorf(codes.FailedPrecondition, "%v: %s", fsm.ErrTrialRuns, t.Waits())
		}
	}
	if err := p.builds.CanRead(ctx, state, command); err != nil {
		return command, status.Errorf(status.Code(err), "a route inside another one inherits its guards or turns them off, "+
			`which the previous release would not enforce alike ("pharos check" lists such routes): %s`, status.Convert(err).Message())
	}
	return command, nil
}
