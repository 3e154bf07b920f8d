// Package store holds the state that the nodes of a cluster share. It replicates commands with
// Raft (hashicorp/raft), applies them to the state machine of package fsm, and provides the
// resulting states.
//
// A node can serve traffic without this state. Applied saves a copy of the last
// configuration that the node ran, and LoadApplied reads it, even without a leader or with a
// damaged Raft log.
package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Store is this node's part of the replicated log. Its methods may be called
// from any goroutine, those that need a leader only while Run runs.
type Store struct {
	cfg       Config
	machine   *machine
	logged    uint64 // index of the last command in the log when it was opened
	log       *checkedLog
	admission sync.RWMutex // keeps the answers of Readers valid until the command is in the log: no node can join in between
	bolt      *raftboltdb.BoltStore
	snaps     raft.SnapshotStore
	lock      *fileLock

	started   chan struct{}   // closed when raft is set
	ended     chan struct{}   // closed when Run or Close has begun to end the store
	once      sync.Once       // runs either Run or Close, whichever is called first
	ctx       context.Context // context of Run; set before started is closed
	raft      *raft.Raft      // set before started is closed
	notifier  *commitNotifier // set before started is closed
	followers followers       // set before started is closed
	stop      func() error    // ends raft and waits for it; set before started is closed

	doubt   *doubt
	idle    *idlePacer
	settled atomic.Uint64 // the last term in which ReadIndex confirmed the committed entries

	timing sync.Mutex // It is held while the timeouts of raft change.

	unopened bool // true if Failed made the store

	mu        sync.Mutex
	failure   error
	leadersCh chan struct{} // closed at the next change of leader
}

// Open checks and opens the store in cfg.Dir. If there is none, it creates an empty store, and
// the node waits until a leader adds it. Open does not start raft: see Run.
//
// It returns ErrInUse if another process has the store open. It returns a *CorruptError, which
// says how to repair the store, if a file is damaged, and a *LeftBehindError if the cluster has gone
// on without this node.
func Open(cfg Config) (*Store, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Transport == nil {
		return nil, errors.New("store configuration: transport: missing")
	}
	// Restore makes a new cluster of such a store, so open does not refuse it.
	if left := leftBehind(raftDir(cfg.Dir)); left != nil {
		if err := Unused(cfg.Dir); err != nil {
			return nil, err
		}
		return nil, left
	}
	return open(cfg.withDefaults(), raftDir(cfg.Dir))
}

func open(cfg Config, dir string) (_ *Store, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("make the store's directory: %w", err)
	}
	lock, err := acquire(dir)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = lock.Close()
		}
	}()
	checked, err := check(dir, cfg)
	if err != nil {
		return nil, err
	}
	s := &Store{
		cfg:       cfg,
		machine:   newMachine(checked.state, cfg.Logger),
		lock:      lock,
		started:   make(chan struct{}),
		ended:     make(chan struct{}),
		leadersCh: make(chan struct{}),
		doubt:     newDoubt(cfg.Doubtful),
		idle:      newIdlePacer(cfg),
	}
	if err := wipeFreePages(logFile(dir)); err != nil {
		cfg.Logger.Warn("the raft log may still contain deleted entries", "error", err)
	}
	if s.bolt, err = openBolt(dir); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			_ = s.bolt.Close()
		}
	}()
	s.log = &checkedLog{
		logs: s.bolt, stable: s.bolt, file: logFile(dir),
		logger: cfg.Logger, fail: s.fail, idle: s.idle, closed: make(chan struct{}),
	}
	if s.logged, err = verifyEntries(s.log, checked); err != nil {
		return nil, err
	}
	if err = writeMarker(dir, cfg.Name); err != nil {
		return nil, err
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(dir, retainedSnapshots, newRaftLogger(cfg.Logger))
	if err != nil {
		return nil, fmt.Errorf("open the snapshots in %s: %w", dir, err)
	}
	s.snaps = summed{snaps, dir, cfg.Logger}
	return s, nil
}

// Run takes part in the cluster until ctx ends. Then it hands over the leadership if this node
// leads, stops raft and closes the store. It returns after its goroutines have ended, or with
// ErrStuck after the StopTimeout. A store can be run only once.
//
// If the log turns out to be damaged while Run runs, the node no longer takes part in Raft, but
// Run continues: see Failure.
func (s *Store) Run(ctx context.Context) error {
	if s.unopened {
		s.once.Do(func() { s.refuse(ctx) })
		return nil
	}
	net := newStream(s.cfg.Transport, s.cfg.Address)
	net.hung, s.log.hang.changed = s.log.hang.any, func(hung bool) { s.hangChanged(net, hung) }
	trans := s.cfg.raftTransport(net, whereabouts{s})
	return s.run(ctx, trans, func() error {
		trans.CloseStreams()
		return errors.Join(trans.Close(), net.Close())
	})
}

func (s *Store) run(ctx context.Context, trans raft.Transport, closeTransport func() error) error {
	err := ErrClosed
	s.once.Do(func() { err = s.runOnce(ctx, trans, closeTransport) })
	return err
}

func (s *Store) runOnce(ctx context.Context, trans raft.Transport, closeTransport func() error) error {
	cache, err := newLogCache(s.log)
	if err != nil {
		close(s.ended)
		return errors.Join(err, closeTransport(), s.release())
	}
	r, err := s.start(cache, trans)
	if err != nil {
		close(s.ended)
		return errors.Join(fmt.Errorf("start raft in %s: %w", raftDir(s.cfg.Dir), err), closeTransport(), s.release())
	}
	runCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	leaders := make(chan raft.Observation, 16)
	observer := raft.NewObserver(leaders, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	r.RegisterObserver(observer)
	s.ctx, s.raft, s.notifier = runCtx, r, newCommitNotifier(trans, raft.ServerID(s.cfg.Name))
	s.followers = followers{raft: r, transport: trans, self: raft.ServerID(s.cfg.Name)}
	s.stop = sync.OnceValue(func() error {
		close(s.log.closed) // ends the writes that wait for space on the disk
		ending := r.Shutdown()
		s.idle.wake()
		// The transport is closed now, and not after raft has ended, because raft waits for
		// answers of silent nodes. If it is sending a large snapshot to one, this can take
		// minutes.
		return errors.Join(closeTransport(), ending.Error())
	})
	close(s.started)
	s.log.armed.Store(true)
	var beside sync.WaitGroup
	snapshots := compactor{raft: r, logs: cache, snaps: s.snaps, machine: s.machine, logger: s.cfg.Logger}
	beside.Go(func() { s.promote(runCtx) })
	beside.Go(func() { snapshots.run(runCtx) })

	for ctx.Err() == nil {
		select {
		case o := <-leaders:
			s.leaderChanged(o.Data.(raft.LeaderObservation))
		case <-ctx.Done():
		}
	}

	s.handOver()
	if s.Outdated() == nil && s.Failure() == nil {
		snapshots.prepareDowngrade(s.log, s.cfg.RPCTimeout)
	}
	r.DeregisterObserver(observer)
	close(s.ended)
	cancel()
	err = within(s.cfg.StopTimeout, "raft", func() error {
		err := s.stop()
		s.notifier.stop()
		beside.Wait()
		return err
	})
	// The files are closed even if raft has not ended, because another process may wait for
	// them. The remaining goroutines of raft then get errors from them.
	s.log.released.Store(true)
	return errors.Join(err, within(s.cfg.StopTimeout, "the log "+s.log.file, s.release))
}

// within runs one step of the stop, and returns ErrStuck if the step takes longer than limit.
func within(limit time.Duration, what string, step func() error) error {
	done := make(chan error, 1)
	go func() { done <- step() }()
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		return fmt.Errorf("%s %w within %v", what, ErrStuck, limit)
	}
}

// start calls raft.NewRaft, and returns an error where that panics on a log that it cannot
// read.
func (s *Store) start(logs raft.LogStore, trans raft.Transport) (r *raft.Raft, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = corrupt(s.log.file, fmt.Sprint(cause))
		}
	}()
	return raft.NewRaft(s.cfg.raftConfig(), s.machine, logs, s.votes(), s.snaps, &ballot{Transport: trans, log: s.log, snaps: s.snaps, machine: s.machine, doubt: s.doubt, idle: s.idle, answered: s.paceElections})
}

func (s *Store) votes() votes {
	return votes{checkedLog: s.log, self: s.cfg.Address, snaps: s.snaps, doubt: s.doubt}
}

// handOver transfers the leadership to the most up-to-date follower, so that the cluster need
// not wait for an election timeout after a planned stop. If the transfer fails, the stop
// continues.
func (s *Store) handOver() {
	if s.raft.State() != raft.Leader || len(s.raft.GetConfiguration().Configuration().Servers) < 2 {
		return
	}
	s.idle.wake()
	done := make(chan error, 1)
	go func() { done <- s.raft.LeadershipTransfer().Error() }() // returns at the latest when raft ends
	select {
	case err := <-done:
		if err != nil {
			s.cfg.Logger.Info("could not transfer the leadership to another node", "error", err)
		}
	case <-time.After(2 * s.cfg.HeartbeatTimeout):
		s.cfg.Logger.Info("could not transfer the leadership to another node", "error", "timed out")
	}
}

// release closes the files.
func (s *Store) release() error {
	if s.unopened {
		return nil
	}
	return errors.Join(s.bolt.Close(), s.lock.Close())
}

// Close closes a store that was opened but never run. After a call of Run it does nothing: end
// the context of Run instead.
func (s *Store) Close() error {
	var err error
	s.once.Do(func() {
		close(s.ended)
		err = s.release()
	})
	return err
}

// fail ends this node's part in Raft permanently, and leaves the state readable.
func (s *Store) fail(err error) {
	s.mu.Lock()
	first := s.failure == nil
	if first {
		s.failure = err
	}
	s.mu.Unlock()
	if !first {
		return
	}
	s.cfg.Logger.Error("raft has stopped on this node", "error", err)
	// stop runs in a new goroutine, since it waits for the goroutine that called fail. Run
	// waits for the same stop.
	go func() { _ = s.stop() }()
}

// hasStarted reports whether the fields that Run sets may be read.
func (s *Store) hasStarted() bool {
	select {
	case <-s.started:
		return true
	default:
		return false
	}
}

// Failure returns the error because of which this node takes no part in Raft, or nil if it
// takes part. State stays readable; all other calls return this error.
func (s *Store) Failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure
}

// DiskFault returns the error of the last write to the log, a *StorageError, or nil if the
// write succeeded.
func (s *Store) DiskFault() error {
	if s.unopened {
		return nil
	}
	return s.log.lastFault()
}

// State returns the newest state that this node knows. It takes no lock. Before Run, it returns
// the state of the newest snapshot on disk.
func (s *Store) State() fsm.State { return s.machine.load().state }

// Replayed says whether State includes all commands that were in the log on disk when the store
// was opened. Until then, State may be very old. Some of these commands may never be applied,
// because the cluster never committed them or now has them in a snapshot. In that case,
// Replayed becomes true with a later command.
func (s *Store) Replayed() bool { return s.machine.load().index >= s.logged }

// Watch returns the newest state, and a channel that is closed when there is a newer state or
// when the Voters have changed. If several changes happen between two calls, the caller sees
// only the last one.
func (s *Store) Watch() (fsm.State, <-chan struct{}) {
	v := s.machine.load()
	return v.state, v.next
}
