package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// followers lets the leader probe other members with heartbeats of its own, since Raft does not report their progress.
type followers struct {
	raft      *raft.Raft
	transport raft.Transport
	self      raft.ServerID
}

// caughtUp sends a heartbeat to a node, and says whether the node has all log entries that this
// node has applied.
func (f followers) caughtUp(server raft.Server) bool {
	want := f.raft.AppliedIndex()
	resp, err := f.heartbeat(server)
	return err == nil && resp.Success && resp.LastLog >= want
}

// heartbeat sends one heartbeat to a node, and returns its answer.
func (f followers) heartbeat(server raft.Server) (resp raft.AppendEntriesResponse, err error) {
	// Only the leader of a term may send heartbeats with that term. The term is the same before
	// and after the check that this node leads, so this node led in that term.
	term := f.raft.CurrentTerm()
	if f.raft.State() != raft.Leader || f.raft.CurrentTerm() != term {
		return resp, raft.ErrNotLeader
	}
	self := f.transport.EncodePeer(f.self, f.transport.LocalAddr())
	err = f.transport.AppendEntries(server.ID, server.Address, &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(f.self), Addr: self},
		Term:      term,
	}, &resp)
	return resp, err
}

// call sends heartbeats to a voter until it answers, since the first ones may use connections to its earlier process.
func (f followers) call(ctx context.Context, v Voter, answered chan<- string) {
	for ctx.Err() == nil {
		if _, err := f.heartbeat(raft.Server{ID: raft.ServerID(v.Name), Address: raft.ServerAddress(v.Address)}); err == nil {
			answered <- v.Name
			return
		}
		select {
		case <-time.After(promoteEvery):
		case <-ctx.Done():
		}
	}
}

// promoteEvery is how often the leader checks whether a new node can get a vote, as long as there
// is such a node.
const promoteEvery = 100 * time.Millisecond

// promote gives a vote to each node that AddVoter added, once the node answers and has caught up
// with the log. If a new node had a vote from the start, it would raise the number of votes
// needed for a quorum before it can vote: the second node of a cluster would stop all writes
// until it is up.
//
// While all members have a vote, or another node leads, promote only waits for a change.
func (s *Store) promote(ctx context.Context) {
	for ctx.Err() == nil {
		_, _, led := s.WatchLeader()
		_, changed := s.Watch()
		var again <-chan time.Time
		if s.promoteReady(ctx) {
			again = time.After(promoteEvery)
		}
		select {
		case <-again:
		case <-led:
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// promoteReady gives a vote to each new node that has caught up. It returns true if there may be
// more to do without a change of the leader or of the members.
func (s *Store) promoteReady(ctx context.Context) (again bool) {
	if s.raft.State() != raft.Leader {
		return s.IsLeader() // raft changes its state a moment after the leader
	}
	for _, server := range s.raft.GetConfiguration().Configuration().Servers {
		if server.Suffrage == raft.Voter || ctx.Err() != nil {
			continue
		}
		again = true
		if !s.followers.caughtUp(server) {
			continue
		}
		if err := s.raft.AddVoter(server.ID, server.Address, 0, s.cfg.RPCTimeout).Error(); err != nil {
			s.cfg.Logger.Warn("a new node cannot be made a voter yet", "member", string(server.ID), "error", err)
			continue
		}
		s.cfg.Logger.Info("the new node is now a voter", "member", string(server.ID))
	}
	return again
}

// rollCallLimit is how long the leader waits for the other voters before it refuses a removal.
const rollCallLimit = 2 * time.Second

// NeededError refuses the removal of a voter without which too few voters would answer. Raft would begin such a removal,
// and could then neither complete it nor change anything else.
type NeededError struct {
	Name   string
	Silent []string
}

func (e *NeededError) Error() string {
	return fmt.Sprintf("without %s the cluster would have no majority, since the leader cannot reach %s: first start or remove the members that are down; nothing was changed",
		e.Name, strings.Join(e.Silent, ", "))
}

// canSpare returns a *NeededError unless a majority of the other voters answers.
func (s *Store) canSpare(ctx context.Context, name string) error {
	asking, stop := context.WithTimeout(ctx, rollCallLimit)
	defer stop()
	staying := slices.DeleteFunc(s.Voters(), func(v Voter) bool { return !v.Voting || v.Name == name })
	answered := make(chan string, len(staying))
	var silent []string
	for _, v := range staying {
		if v.Name != s.cfg.Name {
			silent = append(silent, v.Name)
			go s.followers.call(asking, v, answered)
		}
	}
	for len(silent) > 0 && 2*len(silent) >= len(staying) {
		select {
		case one := <-answered:
			silent = slices.DeleteFunc(silent, func(other string) bool { return other == one })
		case <-asking.Done():
			if _, err := s.leading(ctx); err != nil {
				return err
			}
			return &NeededError{Name: name, Silent: silent}
		}
	}
	return nil
}
