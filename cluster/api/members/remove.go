package members

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/leader"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// RemoveMember implements pharosv1.ControlServer. The leader carries out the whole removal, so
// that a node also accepts the request to remove itself.
func (s *Service) RemoveMember(ctx context.Context, request *pharosv1.RemoveMemberRequest) (response *pharosv1.RemoveMemberResponse, err error) {
	request.Name = strings.ToLower(request.GetName())
	defer func() { s.Auditor.LogChange(ctx, "remove_member", err, "member", request.GetName()) }()
	expel := &pharosv1.ExpelRequest{Name: request.GetName(), By: calls.Caller(ctx), VoteOnly: request.GetVoteOnly()}
	if expel.GetVoteOnly() && expel.GetName() != expel.GetBy() {
		return nil, status.Error(codes.InvalidArgument, "vote_only is for a node that replaces its own log: run \"pharos recover\" on that node")
	}
	if !request.GetForce() && !expel.GetVoteOnly() {
		if err := s.Traffic.MayLeave(ctx, request.GetName(), "removing"); err != nil {
			return nil, err
		}
	}
	// A leader of the previous release would only take the node off the list.
	if state := s.Cluster.State(); !expel.GetVoteOnly() && state.Trust == nil && state.Members[expel.GetName()].Name != "" && !s.Builds.ReadsTrust(ctx) {
		if err := s.noteRemoval(ctx, expel.GetName(), expel.GetBy()); err != nil {
			return nil, err
		}
	}
	doubt, stays := false, false
	// If the answer to an earlier try was lost and the member no longer exists, that try
	// removed it.
	gone := func(err error) error {
		if doubt && status.Code(err) == codes.NotFound {
			return nil
		}
		doubt = doubt || leader.Doubtful(err)
		return err
	}
	err = s.Leader.OnLeader(ctx, true, s.Leader.LeaderWait,
		func(ctx context.Context) error {
			stays = expel.GetVoteOnly()
			return gone(s.expel(ctx, expel))
		},
		func(ctx context.Context, conn *grpc.ClientConn) error {
			answer, err := pharosv1.NewPeerClient(conn).Expel(ctx, expel)
			stays = answer.GetVoteOnly()
			return gone(err)
		})
	if err != nil {
		return nil, err
	}
	if stays {
		return &pharosv1.RemoveMemberResponse{VoteOnly: true}, nil
	}
	return &pharosv1.RemoveMemberResponse{Pending: s.awaitRemoval(ctx, request.GetName())}, nil
}

// Expel implements pharosv1.PeerServer.
func (s *Service) Expel(ctx context.Context, request *pharosv1.ExpelRequest) (*pharosv1.ExpelResponse, error) {
	if err := s.Leader.CheckLeading(); err != nil {
		return nil, err
	}
	if err := s.expel(ctx, request); err != nil {
		return nil, s.Leader.StatusOf(err)
	}
	s.Logger.Info("member removed at the request of another node", "peer", calls.Caller(ctx), "by", request.GetBy(), "member", request.GetName(), "vote_only", request.GetVoteOnly())
	return &pharosv1.ExpelResponse{VoteOnly: request.GetVoteOnly()}, nil
}

// expel removes a member. Only the leader calls it. It removes the member first from the
// replicated list and then from Raft's voters. If it fails in between, another call or
// FinishRemoval completes the removal. It returns errors of Cluster, or statuses.
func (s *Service) expel(ctx context.Context, request *pharosv1.ExpelRequest) error {
	name := request.GetName()
	members := s.Cluster.State().Members
	_, member := members[name]
	switch {
	case !member && !slices.Contains(s.Cluster.Voters(), name):
		return status.Errorf(codes.NotFound, "there is no member %q: \"pharos member list\" lists them", name)
	case member && len(members) == 1:
		return status.Errorf(codes.FailedPrecondition, "%s is the last member, and a cluster needs at least one", name)
	case request.GetVoteOnly() && !member:
		return status.Errorf(codes.NotFound, "%s was removed from the cluster", name)
	case request.GetVoteOnly():
		return s.Cluster.RemoveVoter(ctx, name)
	}
	// Otherwise, FinishRemoval could be first, and a leader that removes itself would not lead any more below.
	s.voting.Lock()
	defer s.voting.Unlock()
	if member {
		command, err := s.removalOf(ctx, name, request.GetBy())
		if err != nil {
			return err
		}
		result, err := s.Cluster.Submit(ctx, command)
		if err != nil {
			return err
		}
		// If the member is unknown, another request removed it first.
		if err := result.Err(); err != nil && !errors.Is(err, fsm.ErrMemberUnknown) {
			return apierr.Refused(err)
		}
	}
	if err := s.Cluster.RemoveVoter(ctx, name); err != nil {
		if errors.Is(err, apierr.ErrNotLeader) && member {
			// Half of the removal is done, so the error must not say that nothing was done.
			return fmt.Errorf("%w: %s is no longer a member, but may still have a vote: remove it again", apierr.ErrUncertain, name)
		}
		return err
	}
	return nil
}

// A removal takes the node off the record and out of Raft, and then replaces the gossip key and the secrets
// key. The state says what is left, so each leader continues where the last one has stopped.

// removalOf returns the command that removes a member. The first removal also creates the record of certificates,
// if the remaining members can read that.
func (s *Service) removalOf(ctx context.Context, name, by string) (fsm.Command, error) {
	command := fsm.Command{By: by, RemoveMember: &fsm.RemoveMember{Name: name}}
	state := s.Cluster.State()
	if state.Trust != nil {
		return command, nil
	}
	if s.Builds.CanRead(ctx, state, fsm.Command{RemoveMember: &fsm.RemoveMember{Name: name, Enroll: &fsm.Enroll{}}}) != nil {
		return command, s.noteRemoval(ctx, name, by)
	}
	dead := slices.Contains(s.Peers.Down(state), name) // it would only cause a delay
	ask := slices.DeleteFunc(s.Peers.OtherMembers(), func(m peers.Member) bool { return dead && m.Name == name })
	var err error
	command.RemoveMember.Enroll, err = s.Trust.FirstRecord(ctx, ask)
	return command, err
}

// noteRemoval has the cluster finish a removal when all members are upgraded: see fsm.RemovalName.
func (s *Service) noteRemoval(ctx context.Context, name, by string) error {
	return s.Leader.CarryOut(ctx, fsm.Command{By: by, RevokeOperator: &fsm.RevokeOperator{Name: fsm.RemovalName(name)}})
}

// FinishRemoval takes the next step of the removals that are unfinished, if this node leads. The node
// calls it when the state, the leader or the heartbeats change.
func (s *Service) FinishRemoval(ctx context.Context) error {
	state := s.Cluster.State()
	_, noted := state.NotedRemoval()
	if s.Leader.CheckLeading() != nil || !state.Rekeying() && (!noted || !s.Builds.ReadsTrust(ctx)) {
		return nil
	}
	if err := s.Leader.AwaitCurrent(ctx); err != nil {
		return err
	}
	self := s.Identity.Name()
	if _, noted := s.Cluster.State().NotedRemoval(); noted {
		record, err := s.Trust.FirstRecord(ctx, s.Peers.OtherMembers())
		if err != nil {
			return err
		}
		return s.Leader.CarryOut(ctx, fsm.Command{By: self, Enroll: record})
	}
	state, err := s.dismissRemoved(ctx)
	if _, member := state.Members[self]; err != nil || !member {
		return err
	}
	if exposed := state.Rekey.Exposed(); len(exposed) > 0 && state.CanRekey(exposed[0]) {
		begin, err := s.Identity.NewRotation(exposed[0])
		if err != nil {
			return err
		}
		begin.Removals = state.Rekey.Removals
		return s.Leader.CarryOut(ctx, fsm.Command{By: self, BeginRotation: begin})
	}
	// The members that are up must not wait for the others before they refuse the old gossip key. The last step
	// does wait, so a member that returns still finds the new key in the state.
	runs := state.Rotation
	if runs == nil || runs.Secret != fsm.GossipKey || runs.Step == fsm.StepForget {
		return nil
	}
	for _, name := range s.Peers.Down(state) {
		if runs.Done[name] < runs.Step {
			return s.Leader.CarryOut(ctx, fsm.Command{By: self, StepRotation: &fsm.StepRotation{ID: runs.ID, Node: name, Step: runs.Step}})
		}
	}
	return nil
}

// dismissRemoved takes the nodes that are not members out of Raft, so that the log does not bring them the
// new keys. It returns the state by which it has found them.
func (s *Service) dismissRemoved(ctx context.Context) (fsm.State, error) {
	s.voting.Lock()
	defer s.voting.Unlock()
	state := s.Cluster.State()
	for _, name := range s.Cluster.Voters() {
		if _, member := state.Members[name]; member {
			continue
		}
		if err := s.Cluster.RemoveVoter(ctx, name); err != nil {
			return state, fmt.Errorf("take the vote from %s: %w", name, err)
		}
	}
	return state, nil
}

// awaitRemoval waits until the removal of a node is finished or waits for a member that is down, or until the
// caller should get an answer. It returns what is left, in words.
func (s *Service) awaitRemoval(ctx context.Context, name string) string {
	// The node itself hears nothing more from the cluster, and may be about to join again.
	if name == s.Identity.Name() || name == calls.Caller(ctx) {
		return "the members replace the keys that it knows: \"pharos status\" on a member shows a warning until they have finished"
	}
	limit := 2 * s.Leader.LeaderWait
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := s.Leader.AwaitCurrent(ctx); err != nil {
		return "this node cannot tell yet whether the keys are replaced: \"pharos status\" shows a warning until they are"
	}
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for state := s.Cluster.State(); state.Rekeying() && !s.Rotator.HeldUp(state) && ctx.Err() == nil; state = s.Cluster.State() {
		<-tick.C
	}
	return s.Rotator.UnfinishedRemoval(s.Cluster.State())
}
