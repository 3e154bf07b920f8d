package store

import (
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// view is a state, with a channel that signals that there is a newer one.
type view struct {
	state fsm.State
	index uint64        // log index of the last command that was applied to the state
	next  chan struct{} // closed when a newer view has taken this one's place
}

// machine connects raft to the state machine of package fsm. Raft calls Apply, Snapshot and
// Restore from one goroutine; load may be called from any.
//
// If this build cannot read an entry, a newer build wrote it. If the machine skipped the entry,
// this node's state would differ from that of the other nodes permanently. So the machine stops
// there: the state stays as it is, and no snapshot of it is made. Raft then keeps this entry
// and all later ones, until the node is started with a build that can read them.
type machine struct {
	current  atomic.Pointer[view]
	outdated atomic.Pointer[OutdatedError] // nil if this build could read all entries
	logger   *slog.Logger
	grown    int           // bytes of entries since the last snapshot
	most     int           // limit for grown: heavyLog, except in tests
	heavy    chan struct{} // has a value after grown has exceeded the limit
	sealed   chan struct{} // has a value after an entry has sealed credentials that earlier ones have in clear text
}

func newMachine(s fsm.State, logger *slog.Logger) *machine {
	m := &machine{logger: logger, most: heavyLog, heavy: make(chan struct{}, 1), sealed: make(chan struct{}, 1)}
	m.current.Store(&view{state: s, next: make(chan struct{})})
	return m
}

func (m *machine) load() *view { return m.current.Load() }

func (m *machine) set(s fsm.State, index uint64) {
	old := m.current.Swap(&view{state: s, index: index, next: make(chan struct{})})
	close(old.next)
}

// applied is the response of raft to a command: the result of the command, and the term of its
// log entry, which the commitNotifier needs.
type applied struct {
	result fsm.Result
	term   uint64
}

// Apply applies one committed entry, unless this build cannot read it or could not read an
// earlier one.
func (m *machine) Apply(l *raft.Log) any {
	state := m.load().state
	if m.outdated.Load() == nil {
		cmd, err := fsm.DecodeCommand(l.Data)
		if err == nil {
			state, result := state.Apply(cmd)
			m.set(state, l.Index)
			m.grow(len(l.Data))
			if cmd.Reseal != nil && len(cmd.Reseal.Credentials) > 0 {
				signal(m.sealed)
			}
			return applied{result: result, term: l.Term}
		}
		m.stop(&OutdatedError{Index: l.Index, Err: err})
	}
	m.set(state, l.Index)
	return applied{
		result: fsm.Result{Version: state.Snapshot.Version, Revision: state.Revision, Error: fsm.ErrUnknownCommand.Error()},
		term:   l.Term,
	}
}

// grow adds the size of an entry to grown, and asks for a snapshot when the limit is exceeded.
func (m *machine) grow(bytes int) {
	if m.grown += bytes; m.grown > m.most {
		m.grown = 0
		signal(m.heavy)
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// stop records that this build cannot read an entry or a snapshot. From then on, the state
// stays as it is.
func (m *machine) stop(at *OutdatedError) {
	m.outdated.Store(at)
	m.logger.Error("upgrade this node: a newer build wrote data that this build cannot read", "entry", at.Index, "serving_version", m.load().state.Snapshot.Version, "error", at.Err)
}

// StoreConfiguration is called at each change of the members. It publishes a new view, since
// code that watches the state also reads the list of members.
func (m *machine) StoreConfiguration(uint64, raft.Configuration) {
	m.set(m.load().state, m.load().index)
}

// Snapshot costs nothing, since states are immutable.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	if outdated := m.outdated.Load(); outdated != nil {
		return nil, outdated
	}
	m.grown = 0
	return frozen{m.load().state}, nil
}

// Restore replaces the state by the state in a snapshot. If a newer build wrote the snapshot,
// Restore returns no error: after an error, raft would request the snapshot again and again,
// and would fail to start. The snapshot stays on disk as the newest one, for a build that can
// read it.
func (m *machine) Restore(r io.ReadCloser) error {
	state, err := fsm.DecodeSnapshot(r)
	switch {
	case err == nil:
		m.outdated.Store(nil)
	case fsm.IsNewer(err):
		m.stop(&OutdatedError{Err: err})
		m.set(m.load().state, m.load().index)
		return nil
	default:
		return fmt.Errorf("restore the cluster state: %w", err)
	}
	m.set(state, m.load().index)
	return nil
}

type frozen struct{ state fsm.State }

func (f frozen) Persist(sink raft.SnapshotSink) error {
	if err := fsm.EncodeSnapshot(sink, f.state); err != nil {
		_ = sink.Cancel() // only the first error matters
		return fmt.Errorf("write snapshot %s: %w", sink.ID(), err)
	}
	return sink.Close()
}

func (frozen) Release() {}
