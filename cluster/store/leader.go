package store

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"
)

// Voter is a member of the Raft configuration. It has a vote, or will get one.
type Voter struct {
	Name    string
	Address string // the control address, host:port
	// Voting is false until the node has answered and has caught up with the log.
	Voting bool
}

// Leader returns the name and address of the node that this node considers the leader. Both are
// empty if it knows no leader.
func (s *Store) Leader() (name, address string) {
	if !s.hasStarted() {
		return "", ""
	}
	a, id := s.raft.LeaderWithID()
	// A node that asks for votes has no leader. Raft may still name one whose heartbeat came while that one
	// handed its lead over to this node, and then ended. Without a quorum, this would stay so, and an operator
	// could not rebootstrap the cluster.
	// While the disk hangs, raft hears of no new leader.
	if s.raft.State() == raft.Candidate || s.log.hang.any() {
		return "", ""
	}
	return string(id), string(a)
}

// IsLeader says whether Leader names this node. It does not use raft's own state, which changes
// a moment later than the leader: code that waits for a change of leader would still see the
// old state.
func (s *Store) IsLeader() bool {
	name, _ := s.Leader()
	return name == s.cfg.Name
}

// WatchLeader returns the same as Leader, and a channel that is closed at the next change of
// leader.
func (s *Store) WatchLeader() (name, address string, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name, address = s.Leader()
	return name, address, s.leadersCh
}

// WaitLeader waits until this node knows a leader. It returns an error if the context ends or
// the store stops first.
func (s *Store) WaitLeader(ctx context.Context) (name, address string, err error) {
	if _, err := s.running(ctx); err != nil {
		return "", "", err
	}
	for {
		name, address, changed := s.WatchLeader()
		if name != "" {
			return name, address, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return "", "", ctx.Err()
		case <-s.ended:
			return "", "", ErrClosed
		}
	}
}

func (s *Store) wakeLeaderWatchers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.leadersCh)
	s.leadersCh = make(chan struct{})
}

func (s *Store) leaderChanged(o raft.LeaderObservation) {
	s.paceHeartbeats(string(o.LeaderID))
	s.wakeLeaderWatchers()
	if o.LeaderID == "" {
		s.cfg.Logger.Warn("no leader is known")
		return
	}
	s.cfg.Logger.Info("the leader changed", "name", string(o.LeaderID), "address", string(o.LeaderAddr))
}

// Voters lists the members of the Raft configuration as this node knows it.
// Before Run it is empty.
func (s *Store) Voters() []Voter {
	if !s.hasStarted() {
		return nil
	}
	var voters []Voter
	for _, server := range s.raft.GetConfiguration().Configuration().Servers {
		voters = append(voters, Voter{Name: string(server.ID), Address: string(server.Address), Voting: server.Suffrage == raft.Voter})
	}
	return voters
}

// Yield makes another voter the leader, and returns when that has happened or has failed. Only the
// leader can do this; the errors are those of Submit.
func (s *Store) Yield(ctx context.Context, name string) error {
	r, err := s.leading(ctx)
	if err != nil {
		return err
	}
	for _, v := range s.Voters() {
		if v.Name != name || !v.Voting {
			continue
		}
		done := make(chan error, 1)
		go func() {
			done <- r.LeadershipTransferToServer(raft.ServerID(v.Name), raft.ServerAddress(v.Address)).Error()
		}() // returns at the latest when raft ends
		select {
		case err := <-done:
			if err != nil {
				return fmt.Errorf("make %s the leader: %w", name, err)
			}
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return fmt.Errorf("make %s the leader: it has no vote", name)
}

// AddVoter adds a node to the Raft configuration, or changes its address. Only the leader can
// do this; the errors are those of Submit. The node need not be running. The leader sends it
// the log from now on, and gives it a vote once it answers and has caught up. So a new node
// does not raise the number of votes needed for a quorum before it can vote.
func (s *Store) AddVoter(ctx context.Context, name, address string) error {
	for _, v := range s.Voters() {
		if v.Name == name && v.Address == address {
			_, err := s.leading(ctx)
			return err
		}
	}
	done, err := s.admitMember(ctx, name)
	if err != nil {
		return err
	}
	defer done()
	return s.change(ctx, func(r *raft.Raft) raft.Future {
		// If the node already has a vote, this only changes its address.
		return r.AddNonvoter(raft.ServerID(name), raft.ServerAddress(address), 0, timeLeft(ctx))
	})
}

// RemoveVoter removes a node from the Raft configuration, whether or not it has a vote. It does
// nothing if the node is not there. Only the leader can do this; the errors are those of
// Submit. A leader that removes itself steps down.
func (s *Store) RemoveVoter(ctx context.Context, name string) error {
	return s.change(ctx, func(r *raft.Raft) raft.Future {
		return r.RemoveServer(raft.ServerID(name), 0, timeLeft(ctx))
	})
}

// Barrier returns once this node, as the leader, has applied all entries that were committed
// before the call, and has confirmed that it still leads. The errors are those of Submit.
func (s *Store) Barrier(ctx context.Context) error {
	return s.change(ctx, func(r *raft.Raft) raft.Future { return r.Barrier(timeLeft(ctx)) })
}

func (s *Store) change(ctx context.Context, do func(*raft.Raft) raft.Future) error {
	r, err := s.leading(ctx)
	if err != nil {
		return err
	}
	return s.await(ctx, do(r))
}
