package store

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// promoteEvery is how often the leader checks whether a new node can get a vote, as long as there
// is such a node.
const promoteEvery = 100 * time.Millisecond

// promote gives a vote to each node that AddVoter added, once the node answers and has caught up
// with the log. If a new node had a vote from the start, it would raise the number of votes
// needed for a majority before it can vote: the second node of a cluster would stop all writes
// until it is up.
//
// While all members have a vote, or another node leads, promote only waits for a change.
func (s *Store) promote(ctx context.Context, trans raft.Transport) {
	for ctx.Err() == nil {
		_, _, led := s.WatchLeader()
		_, changed := s.Watch()
		var again <-chan time.Time
		if s.promoteReady(ctx, trans) {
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
func (s *Store) promoteReady(ctx context.Context, trans raft.Transport) (again bool) {
	if s.raft.State() != raft.Leader {
		return s.IsLeader() // raft changes its state a moment after the leader
	}
	for _, server := range s.raft.GetConfiguration().Configuration().Servers {
		if server.Suffrage == raft.Voter || ctx.Err() != nil {
			continue
		}
		again = true
		if !s.caughtUp(trans, server) {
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

// caughtUp sends a heartbeat to a node, and says whether the node has all log entries that this
// node has applied.
func (s *Store) caughtUp(trans raft.Transport, server raft.Server) bool {
	want := s.raft.AppliedIndex()
	resp, err := s.heartbeat(trans, server)
	return err == nil && resp.Success && resp.LastLog >= want
}

// heartbeat sends one heartbeat to a node, and returns its answer.
func (s *Store) heartbeat(trans raft.Transport, server raft.Server) (resp raft.AppendEntriesResponse, err error) {
	// Only the leader of a term may send heartbeats with that term. The term is the same before
	// and after the check that this node leads, so this node led in that term.
	term := s.raft.CurrentTerm()
	if s.raft.State() != raft.Leader || s.raft.CurrentTerm() != term {
		return resp, raft.ErrNotLeader
	}
	self := trans.EncodePeer(raft.ServerID(s.cfg.Name), trans.LocalAddr())
	err = trans.AppendEntries(server.ID, server.Address, &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(s.cfg.Name), Addr: self},
		Term:      term,
	}, &resp)
	return resp, err
}
