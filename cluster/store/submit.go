package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Submit replicates a command to the cluster. It returns once a quorum has the command on
// disk and this node has applied it. Only the leader can do this. If the state machine refuses
// the command, Submit returns no error: see Result.Err.
//
// The errors *NotLeaderError, ErrNoLeader, *NeededError and *StorageError mean that nothing was changed.
// ErrAmbiguous means that the outcome is unknown; Submit also returns it if ctx ends first.
func (s *Store) Submit(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	if cmd.At.IsZero() {
		cmd = s.stamped(ctx, cmd)
	}
	data, err := fsm.EncodeCommand(cmd)
	if err != nil {
		return fsm.Result{}, fmt.Errorf("submit a command: %w", err)
	}
	r, err := s.leading(ctx)
	if err != nil {
		return fsm.Result{}, err
	}
	if cmd.RemoveMember != nil {
		if err := s.canSpare(ctx, cmd.RemoveMember.Name); err != nil {
			return fsm.Result{}, err
		}
	}
	done, err := s.admit(ctx, cmd)
	if err != nil {
		return fsm.Result{}, err
	}
	defer done()
	future := r.Apply(data, timeLeft(ctx))
	if err := s.await(ctx, future); err != nil {
		return fsm.Result{}, err
	}
	answer := future.Response().(applied)
	if !s.cfg.NoCommitNotifier {
		s.notifier.committed(s.ctx, r.GetConfiguration().Configuration().Servers, future.Index(), answer.term)
	}
	return answer.result, nil
}

// stamped returns a command with its time.
func (s *Store) stamped(ctx context.Context, cmd fsm.Command) fsm.Command {
	if s.cfg.ClusterTime == nil {
		cmd.At = s.cfg.Now()
		return cmd
	}
	now, passed := s.cfg.ClusterTime()
	cmd.At = now
	// Earlier releases cannot read KeepExpired. It is set only where it matters, so that the way back to them stays open.
	if state := s.State(); passed.Before(now) && state.ExpiresBetween(passed, now) {
		careful := cmd
		if careful.KeepExpired = true; s.cfg.Readers == nil || s.cfg.Readers.CanRead(ctx, state, careful) == nil {
			return careful
		}
	}
	return cmd
}

// Started waits until Run has started Raft, and returns an error if this node takes no part in it.
func (s *Store) Started(ctx context.Context) error {
	_, err := s.running(ctx)
	return err
}

// running waits until raft runs, and returns it.
func (s *Store) running(ctx context.Context) (*raft.Raft, error) {
	if s.unopened {
		return nil, s.Failure()
	}
	select {
	case <-s.started:
	case <-s.ended:
		return nil, ErrClosed
	case <-ctx.Done():
		return nil, fmt.Errorf("the store has not started: %w", ctx.Err())
	}
	if err := s.Failure(); err != nil {
		return nil, err
	}
	select {
	case <-s.ended:
		return nil, ErrClosed
	default:
		return s.raft, nil
	}
}

// leading does the same as running, but returns an error if this node is not the leader. It also ends the
// delays of an idle leader, since the caller is about to need the followers.
func (s *Store) leading(ctx context.Context) (*raft.Raft, error) {
	r, err := s.running(ctx)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if r.State() != raft.Leader || s.log.hang.any() {
		return nil, s.notLeader()
	}
	s.idle.wake()
	return r, nil
}

// notLeader returns the error for a call that needs the leader, with the leader's name if it is
// known. A node that has just lost the leadership may still name itself as the leader;
// notLeader ignores that.
func (s *Store) notLeader() error {
	name, address := s.Leader()
	if name != "" && name != s.cfg.Name {
		return &NotLeaderError{LeaderName: name, LeaderAddress: address}
	}
	if fault := s.DiskFault(); fault != nil {
		return fmt.Errorf("%w; and this node: %w", ErrNoLeader, fault)
	}
	return ErrNoLeader
}

// timeLeft returns how long raft may take to accept a command, since raft does not support
// contexts. It never returns zero, which would mean no limit.
func timeLeft(ctx context.Context) time.Duration {
	const most = 10 * time.Second
	deadline, ok := ctx.Deadline()
	if !ok {
		return most
	}
	return min(most, max(time.Millisecond, time.Until(deadline)))
}

// await waits for a future or the context, and maps raft's errors to those of this package.
func (s *Store) await(ctx context.Context, future raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- future.Error() }() // raft answers every future, at its end at the latest
	select {
	case err := <-done:
		return s.mapError(err)
	case <-s.log.hang.begins():
		return fmt.Errorf("%w: on %s, %w", ErrAmbiguous, s.cfg.Name, ErrHung)
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrAmbiguous, ctx.Err())
	}
}

func (s *Store) mapError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return s.notLeader()
	case errors.Is(err, raft.ErrLeadershipLost):
		return fmt.Errorf("%w: this node lost the leadership while the change was being replicated", ErrAmbiguous)
	case errors.Is(err, raft.ErrRaftShutdown):
		return fmt.Errorf("%w: this node is stopping", ErrAmbiguous)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		if fault := s.DiskFault(); fault != nil {
			return fault
		}
		return fmt.Errorf("%w: the leader is too busy to accept a change: %w", ErrNoLeader, context.DeadlineExceeded)
	}
	// Raft passes on the errors of the log, but not always in a form that can be unwrapped.
	if fault := s.DiskFault(); fault != nil {
		return fault
	}
	return fmt.Errorf("change the cluster: %w", err)
}
