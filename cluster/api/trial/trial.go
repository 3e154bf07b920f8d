// Package trial starts, judges and ends the trial of a configuration. It asks the nodes; cluster/canary decides.
package trial

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/auditing"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/leader"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/nodestatus"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/prepare"
	"github.com/pharos-lb/pharos/cluster/api/redact"
	"github.com/pharos-lb/pharos/cluster/api/rotation"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/advice"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Service implements the calls of trials, and judges them while this node leads.
type Service struct {
	host.Host
	Peers    *peers.Group
	Builds   *compat.Builds
	Preparer *prepare.Preparer
	Leader   *leader.Service
	Auditor  *auditing.Service
	Rotator  *rotation.Service
	Statuses *nodestatus.Service
}

// BeginTrial implements pharosv1.ControlServer.
func (s *Service) BeginTrial(ctx context.Context, request *pharosv1.BeginTrialRequest) (response *pharosv1.BeginTrialResponse, err error) {
	if !request.GetDryRun() {
		defer func() {
			s.Auditor.LogChange(ctx, "begin_trial", err, "file", request.GetFile(), "id", response.GetTrial().GetId(), "canary", response.GetTrial().GetCanary(), "for", request.GetFor().AsDuration(), "changes", len(response.GetChanges()))
		}()
	}
	last := request.GetFor().AsDuration()
	if last < time.Second || last > fsm.MaxTrial {
		return nil, status.Errorf(codes.InvalidArgument, "the trial's duration %v is invalid: it must be at least 1s and at most %v", last, fsm.MaxTrial)
	}
	if request.GetNode() != "" && !request.GetCanary() {
		return nil, status.Error(codes.InvalidArgument, "a node can be named only for a canary trial: in other trials, all nodes run the configuration")
	}
	wait, err := peers.WaitFor(request.GetWaitTimeout(), last/2) // The caller needs time to confirm.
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
	apply := &pharosv1.ApplyRequest{
		File: request.GetFile(), Document: request.GetDocument(), OfVersion: request.OfVersion, AllowEmpty: request.GetAllowEmpty(),
		Base: request.Base, Force: request.GetForce(), Owner: request.GetOwner(), DryRun: request.GetDryRun(),
	}
	owner := request.GetOwner()
	part, err := s.Preparer.Requested(ctx, apply)
	if err != nil {
		return nil, err
	}
	if request.GetDryRun() {
		part = redact.WithoutGuesses(ctx, part, s.Cluster.State().Snapshot.Config.Part(owner))
	}
	on := ""
	if request.GetCanary() {
		if on, err = s.chooseCanary(ctx, request.GetNode(), owner); err != nil {
			return nil, err
		}
	}
	begin := fsm.BeginTrial{ID: rand.Text()[:12], Owner: owner, Canary: on, For: last, Seed: leader.NewSeed(), From: note.From, Comment: note.Comment}
	result, state, cfg, err := s.beginTrial(ctx, fsm.Command{By: calls.Caller(ctx), BeginTrial: &begin}, apply, part)
	if err != nil {
		return nil, err
	}
	response = &pharosv1.BeginTrialResponse{Changes: view.ChangesOf(owner, state.Snapshot.Config, cfg)}
	response.Warnings = advice.ForChange(state.Snapshot.Config.Part(owner), part, s.Peers.NodeNames(state))
	if request.GetDryRun() {
		response.Trial = &pharosv1.Trial{Owner: owner, Version: state.Snapshot.Version + 1, Canary: on}
		return response, nil
	}
	response.Trial = view.Trial(s.Cluster.State(), owner)
	release()
	response.Nodes = s.Peers.AwaitOwner(ctx, request.GetOwner(), result.Revision, wait)
	if on != "" {
		response.Nodes = slices.DeleteFunc(response.Nodes, func(n *pharosv1.NodeApplied) bool { return n.GetNode() != on })
	}
	return response, nil
}

// beginTrial submits the command, with what an owner's new part changes in its present one. It returns the
// state that was present, and the whole configuration with that part. Of a dry run, it makes only the checks.
func (s *Service) beginTrial(ctx context.Context, command fsm.Command, request *pharosv1.ApplyRequest, part config.Config) (result fsm.Result, state fsm.State, cfg config.Config, err error) {
	for owner := request.GetOwner(); ; s.Leader.CatchUp(ctx, result.Revision) { // It repeats if another change came first.
		if t := s.Cluster.State().TrialOf(owner); t.RunsAt(time.Now()) {
			return result, state, cfg, status.Errorf(codes.FailedPrecondition, "%v: %s", fsm.ErrTrialRuns, t.Waits())
		}
		if state, err = s.Preparer.StateFor(ctx, request, part, s.Leader.Propose); err != nil {
			return result, state, cfg, err
		}
		if cfg, err = s.Preparer.Compose(ctx, state, request, part); err != nil {
			return result, state, cfg, err
		}
		if diff.Equal(cfg, state.Snapshot.Config) {
			return result, state, cfg, status.Errorf(codes.FailedPrecondition, "there is nothing to try: the document changes nothing in version %d", state.Snapshot.Version)
		}
		begin := *command.BeginTrial
		begin.Of, begin.Patch = state.Snapshot.Version, fsm.TrialPatch(state.Snapshot.Config, owner, cfg.Part(owner))
		command.BeginTrial = &begin
		if err := s.Builds.CanRead(ctx, state, command); err != nil || request.GetDryRun() {
			return result, state, cfg, err
		}
		if result, err = s.Leader.ProposeLarge(ctx, command, len(request.GetDocument())); err != nil {
			return result, state, cfg, err
		}
		if err := result.Err(); !errors.Is(err, fsm.ErrConflict) || ctx.Err() != nil {
			return result, state, cfg, apierr.Refused(err)
		}
	}
}

// EndTrial implements pharosv1.ControlServer.
func (s *Service) EndTrial(ctx context.Context, request *pharosv1.EndTrialRequest) (response *pharosv1.EndTrialResponse, err error) {
	defer func() {
		s.Auditor.LogChange(ctx, "end_trial", err, "id", request.GetId(), "keep", request.GetKeep(), "version", response.GetTrial().GetVersion())
	}()
	s.Leader.CatchUp(ctx, 0)
	state, owner := s.Cluster.State(), request.GetOwner()
	if err := prepare.CheckOwner(state.Snapshot.Config, owner); err != nil {
		return nil, err
	}
	id, t := request.GetId(), state.TrialOf(owner)
	if id == "" {
		if t == nil {
			return nil, noTrial(state, owner)
		}
		id = t.ID
	}
	end := &fsm.EndTrial{ID: id, Owner: owner, Keep: request.GetKeep(), Reason: calls.Caller(ctx) + " rolled it back"}
	if end.Keep {
		end.Reason = calls.Caller(ctx) + " has confirmed it"
	}
	if t != nil && t.Canary != "" {
		end.Figures = s.askTrial(ctx, *t).figures(scopeOf(state, t))
	}
	note, err := calls.Note(ctx, "")
	if err != nil {
		return nil, err
	}
	if err := s.Leader.CarryOut(ctx, fsm.Command{By: calls.Caller(ctx), Note: note, EndTrial: end}); err != nil {
		return nil, err
	}
	return &pharosv1.EndTrialResponse{Trial: view.Trial(s.Cluster.State(), owner)}, nil
}

// noTrial returns the error for an end without a trial, with what became of the last one.
func noTrial(state fsm.State, owner string) error {
	text := "no configuration is on trial"
	if len(state.Snapshot.Config.Owners) > 0 {
		text = config.OwnerName(owner) + " has no configuration on trial"
	}
	if last := state.LastTrialOf(owner); last != nil {
		text += ": the last one has ended: " + last.Reason
	}
	if _, owners := view.RunningTrials(state, owner); len(owners) > 0 {
		text += "; to end the trial of an owner, name it, as in --owner " + owners[0].GetOwner()
	}
	return status.Error(codes.FailedPrecondition, text)
}

// GetTrial implements pharosv1.ControlServer.
func (s *Service) GetTrial(ctx context.Context, request *pharosv1.GetTrialRequest) (*pharosv1.GetTrialResponse, error) {
	state, owner := s.Cluster.State(), request.GetOwner()
	if err := prepare.CheckOwner(state.Snapshot.Config, owner); err != nil {
		return nil, err
	}
	response := &pharosv1.GetTrialResponse{Trial: view.Trial(state, owner)}
	_, response.OwnerTrials = view.RunningTrials(state, owner)
	t := state.TrialOf(owner)
	if t == nil {
		return response, nil
	}
	if tried, err := t.On(state.Snapshot.Config); err == nil {
		response.Changes = view.ChangesOf(owner, state.Snapshot.Config, tried)
	}
	if t.Canary != "" {
		asked := s.askTrial(ctx, *t)
		response.Trial.Figures, response.Unasked = view.Figures(asked.figures(scopeOf(state, t))), peers.Unasked(asked.silent)
	}
	return response, nil
}

// NodeTrial implements pharosv1.PeerServer.
func (s *Service) NodeTrial(_ context.Context, request *pharosv1.NodeTrialRequest) (*pharosv1.NodeTrialResponse, error) {
	return s.Node.Trial(request.GetId()), nil
}

// chooseCanary returns the node that tries a configuration: see canary.Choose.
func (s *Service) chooseCanary(ctx context.Context, asked, owner string) (string, error) {
	if err := listing.Known("node", asked, s.Peers.NodeNames(s.Cluster.State())); err != nil {
		return "", err
	}
	live := s.Peers.Live()
	if len(live) < 2 {
		return "", status.Errorf(codes.FailedPrecondition, "a canary needs a second live node to be compared with, and only %s is alive: start another one, or use --confirm", s.Identity.Name())
	}
	answers, reasons := s.Statuses.OfLive(ctx, live)
	leader, _ := s.Cluster.Leader()
	busy := map[string]bool{}
	for other, node := range s.Cluster.State().Canaries() {
		busy[node] = busy[node] || other == config.Platform || owner == config.Platform
	}
	var candidates []canary.Candidate
	for _, m := range live {
		answer := answers[m.Name]
		c := canary.Candidate{
			Name: m.Name, Silent: reasons[m.Name], Draining: answer.GetDraining(), ApplyError: answer.GetApplyError(), Troubled: troubled(answer), Leader: m.Name == leader,
			Busy: busy[m.Name],
		}
		for _, v := range answer.GetVips() {
			if draws(v) {
				c.VIPs = append(c.VIPs, v.GetName())
			}
		}
		candidates = append(candidates, c)
	}
	name, err := canary.Choose(candidates, asked)
	if err != nil {
		return "", status.Error(codes.FailedPrecondition, err.Error())
	}
	return name, nil
}

// troubled reports whether a node does not serve a VIP as it should. That would count against the
// configuration.
func troubled(n *pharosv1.NodeStatusResponse) bool {
	return slices.ContainsFunc(n.GetVips(), func(v *pharosv1.VIPStatus) bool {
		return slices.ContainsFunc(v.GetReasons(), func(r *pharosv1.Reason) bool {
			return r.GetCode() != "node_not_selected" && r.GetCode() != "firewall_restricts"
		})
	})
}

// draws reports whether a node gets the traffic of a VIP now.
func draws(v *pharosv1.VIPStatus) bool {
	if v.GetArp() != nil {
		return v.GetArp().GetHeld()
	}
	return v.GetAnnouncing() && len(v.GetNeighbors()) > 0
}
