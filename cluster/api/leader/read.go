package leader

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

const (
	readPoll = 2 * time.Millisecond
	// indexTrailer is the trailer with the leader's answer to a WaitApplied for revision 0: see
	// Cluster.ReadIndex.
	indexTrailer = "pharos-index"
)

// CatchUp waits until this node knows every change that was confirmed before the call, and at
// least the given revision. If that takes too long, it adds a trailer to the answer of the call
// to which ctx belongs, to say that the answer may be out of date, and returns false.
func (s *Service) CatchUp(ctx context.Context, revision uint64) bool {
	limit := s.ReadWait
	if deadline, ok := ctx.Deadline(); ok { // the answer must still come in time
		limit = min(limit, time.Until(deadline)/2)
	}
	bound, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	reason := s.Behind(bound, revision)
	if reason != "" {
		_ = grpc.SetTrailer(ctx, metadata.Pairs(transport.StaleTrailer, reason)) // fails if ctx does not belong to an RPC
	}
	return reason == ""
}

// Behind waits until this node has caught up, and returns an empty text. If it has not, the
// text is the reason.
func (s *Service) Behind(ctx context.Context, revision uint64) string {
	self := s.Identity.Name()
	leader, address := s.Cluster.Leader()
	if failure := s.Cluster.Fault(); leader == "" && failure != nil {
		return printable(fmt.Sprintf("%s shows the last configuration that it received, version %d: %v", self, s.Cluster.State().Snapshot.Version, failure))
	}
	if leader == "" {
		return fmt.Sprintf("%s has no leader, since it cannot reach a majority of the members, or the leader: it shows the last configuration that it received, version %d", self, s.Cluster.State().Snapshot.Version)
	}
	asking := ctx
	if peers.IsRead(ctx) { // Raft may name a dead leader for a while. A write needs it anyway, and so keeps waiting.
		var stop func()
		asking, stop = s.Peers.WhileAlive(ctx, leader, 0)
		defer stop()
	}
	index, err := s.committedIndex(asking, leader, address)
	if err != nil && leader == self {
		return fmt.Sprintf("%s is the leader, but a majority has not confirmed in time that version %d is the newest", self, s.Cluster.State().Snapshot.Version)
	}
	if err != nil {
		return fmt.Sprintf("%s cannot ask the leader, %s, whether there is a version after %d", self, leader, s.Cluster.State().Snapshot.Version)
	}
	tick := time.NewTicker(readPoll)
	defer tick.Stop()
	for {
		state := s.Cluster.State()
		if s.Cluster.Has(index) && state.Revision >= revision {
			return ""
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Sprintf("%s has not caught up with the cluster yet: it shows version %d", self, state.Snapshot.Version)
		}
	}
}

// printable replaces all characters in a text that a trailer cannot carry.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text)
}

// committedIndex asks the leader up to which index the log is committed.
func (s *Service) committedIndex(ctx context.Context, leader, address string) (uint64, error) {
	if leader == s.Identity.Name() {
		return s.Cluster.ReadIndex(ctx)
	}
	conn, err := s.Peers.Conn(leader, address)
	if err != nil {
		return 0, err
	}
	var trailer metadata.MD
	if _, err := pharosv1.NewPeerClient(conn).WaitApplied(ctx, &pharosv1.WaitAppliedRequest{}, grpc.WaitForReady(true), grpc.Trailer(&trailer)); err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.Join(trailer.Get(indexTrailer), ""), 10, 64)
}

// tellIndex adds to the answer of a call up to which index the log is committed. It returns an
// error if this node does not lead.
func (s *Service) tellIndex(ctx context.Context) error {
	if err := s.CheckLeading(); err != nil {
		return err
	}
	index, err := s.Cluster.ReadIndex(ctx)
	if err != nil {
		return s.StatusOf(err)
	}
	return grpc.SetTrailer(ctx, metadata.Pairs(indexTrailer, strconv.FormatUint(index, 10)))
}

// Current waits until this node's state has every change that the cluster confirmed before the call. It reports
// false if there is no leader, or if ctx ends first.
func (s *Service) Current(ctx context.Context) bool { return s.Behind(ctx, 0) == "" }

// MemberConfirms asks a member whether its log supports a claim. Without an answer, it reports false.
func (s *Service) MemberConfirms(ctx context.Context, name, address string, claim fsm.ActiveClaim) bool {
	if name == s.Identity.Name() {
		return s.Cluster.Confirms(claim)
	}
	conn, err := s.Peers.Ready(ctx, name, address)
	if err != nil {
		return false
	}
	answer, err := pharosv1.NewPeerClient(conn).WaitApplied(ctx, &pharosv1.WaitAppliedRequest{
		Revision: 1, // The previous release ignores the claim, and confirms nothing. 0 would ask it for the leader's read index.
		Claim:    &pharosv1.ActiveClaim{Revision: claim.Revision, Digest: claim.Digest, Voters: claim.Voters},
	})
	return err == nil && answer.GetConfirmed()
}

// AwaitCurrent waits until this node knows all that the cluster has committed, for at most the time LeaderWait.
func (s *Service) AwaitCurrent(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.LeaderWait)
	defer cancel()
	for {
		reason := s.Behind(ctx, 0)
		if reason == "" {
			return nil
		}
		select {
		case <-time.After(retryMost):
		case <-ctx.Done():
			return status.Error(codes.Unavailable, reason)
		}
	}
}

// CurrentState returns the present state of the cluster, and false if this node cannot find it out. If
// wait is true, it waits for a leader.
func (s *Service) CurrentState(ctx context.Context, wait bool) (fsm.State, bool) {
	giveUp := time.Now().Add(s.LeaderWait)
	for {
		bound, cancel := context.WithTimeout(ctx, s.ReadWait)
		reason := s.Behind(bound, 0)
		cancel()
		if reason == "" {
			return s.Cluster.State(), true
		}
		if !wait || time.Now().After(giveUp) {
			return fsm.State{}, false
		}
		select {
		case <-time.After(retryMost):
		case <-ctx.Done():
			return fsm.State{}, false
		}
	}
}

// CaughtUp waits until this node has caught up with the cluster, for at most ReadWait, and says whether it has.
func (s *Service) CaughtUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, s.ReadWait)
	defer cancel()
	return s.Behind(ctx, 0) == ""
}

// WaitApplied implements pharosv1.PeerServer. Every node runs revision 0, so a request for it
// has a special meaning: it asks the leader up to which index the log is committed. See
// committedIndex.
func (s *Service) WaitApplied(ctx context.Context, request *pharosv1.WaitAppliedRequest) (*pharosv1.WaitAppliedResponse, error) {
	if c := request.GetClaim(); c != nil {
		claim := fsm.ActiveClaim{Revision: c.GetRevision(), Digest: c.GetDigest(), Voters: c.GetVoters()}
		return &pharosv1.WaitAppliedResponse{Confirmed: s.Cluster.Confirms(claim)}, nil
	}
	if request.GetRevision() == 0 {
		if err := s.tellIndex(ctx); err != nil {
			return nil, err
		}
	}
	answer, err := s.Peers.AwaitHere(ctx, request.GetRevision())
	if err != nil {
		return nil, status.FromContextError(err).Err()
	}
	return answer, s.Peers.TellFirewall(ctx)
}
