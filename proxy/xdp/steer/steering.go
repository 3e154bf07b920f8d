package steer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/xdp/attach"
)

// Config has the settings of a Steering.
type Config struct {
	Logger *slog.Logger
}

// Steering applies a Table in the kernel, and monitors the nodes in it. Its methods
// are safe for concurrent use.
type Steering struct {
	logger *slog.Logger
	wake   chan struct{}

	mu      sync.Mutex
	want    *Table // nil: steering is off
	given   bool   // Apply was called
	reclaim bool   // the process that took over has ended, see Reclaim
	refused error  // error of the last table, if it was invalid
	state   state
	changed chan struct{} // closed at the next change of the state
}

// state is the information that Run's goroutine publishes.
type state struct {
	on      bool
	asked   bool // the state is the result of an Apply
	reason  error
	table   Table
	reach   []reach // by slot
	program *program
}

// New returns a Steering, which does nothing until Run is called.
func New(c Config) *Steering {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return &Steering{logger: c.Logger, wake: make(chan struct{}, 1), changed: make(chan struct{})}
}

// Apply makes the node use this table from now on. nil turns steering off. If the
// table is invalid, Apply returns an error and also turns steering off.
func (s *Steering) Apply(t *Table) error {
	var fault error
	if t != nil {
		if fault = t.Validate(); fault != nil {
			t = nil
		}
	}
	s.mu.Lock()
	same := s.given && reflect.DeepEqual(s.want, t)
	s.want, s.refused, s.given = t, fault, true
	s.mu.Unlock()
	if same {
		return fault
	}
	select {
	case s.wake <- struct{}{}:
	default:
	}
	return fault
}

// Reclaim puts the program back on the interfaces, after another process that had replaced it
// there has ended. If that one was killed, its program would steer by an old table.
func (s *Steering) Reclaim() {
	s.mu.Lock()
	s.reclaim = true
	s.mu.Unlock()
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// reclaimed reports whether Reclaim was called since the last call of reclaimed.
func (s *Steering) reclaimed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.reclaim
	s.reclaim = false
	return was
}

// Ready reports whether the start of steering is complete: steering is on, and it
// is known for each live node whether it works. Ready also returns true if steering
// cannot be turned on.
func (s *Steering) Ready() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.refused != nil || s.state.asked && !s.state.on {
		return true
	}
	if !s.state.on {
		return false
	}
	return !slices.ContainsFunc(s.state.table.alive(), func(slot int) bool { return !s.state.reach[slot].decided })
}

// Whole reports whether packets of this node's connections reach it from every node
// to which a router may send them. This is so if steering is on and all other live
// nodes work.
func (s *Steering) Whole() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state.on && !slices.ContainsFunc(s.state.table.alive(), func(slot int) bool { return !s.state.reach[slot].works })
}

// FellSilent reports whether the kernel of the node at an address has stopped answering probes, and whether it has missed the last two.
func (s *Steering) FellSilent(address netip.Addr) (silent, missed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	slot := slices.IndexFunc(s.state.table.Nodes, func(n Node) bool { return n.Address == address })
	if !s.state.on || slot < 0 {
		return false, false
	}
	return s.state.reach[slot].fellSilent(), s.state.reach[slot].missed()
}

// Changes returns a channel that is closed when the result of Status changes,
// except for the counts.
func (s *Steering) Changes() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changed
}

// Status returns the present status.
func (s *Steering) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := Status{On: s.state.on, Interfaces: s.state.table.Interfaces}
	if err := errors.Join(s.refused, s.state.reason); err != nil {
		out.Reason = err.Error()
	}
	for slot, n := range s.state.table.Nodes {
		if n.Name == s.state.table.Self || !s.state.on {
			continue
		}
		seen := s.state.reach[slot]
		status := NodeStatus{Name: n.Name, Address: n.Address, Alive: n.Alive, Works: n.Alive && seen.works, Answers: seen.works, Decided: seen.decided, Why: seen.why}
		switch {
		case !n.Alive:
			status.Why = "it is down, or heartbeats do not reach this node"
		case !status.Works && status.Why == "":
			status.Why = "it has not answered the first probes yet"
		}
		out.Nodes = append(out.Nodes, status)
	}
	if s.state.program != nil {
		var err error
		if out.Counts, err = s.state.program.counts(); err != nil {
			out.Reason = err.Error()
		}
	}
	return out
}

// publish makes a new state visible to the other methods.
func (s *Steering) publish(st state) {
	s.mu.Lock()
	s.state = st
	close(s.changed)
	s.changed = make(chan struct{})
	s.mu.Unlock()
}

// wanted returns the table to apply.
func (s *Steering) wanted() *Table {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.want
}

// retryLoad is the time between two attempts after the kernel has refused the
// program.
const retryLoad = 30 * time.Second

// Run applies tables until ctx ends. Then it removes the program from the
// interfaces, unless another process has replaced it there.
func (s *Steering) Run(ctx context.Context) error {
	r := &runner{Steering: s, load: load, place: place.Held(), changes: attach.FollowChanges(), routes: attach.FollowRoutes(), echoes: make(chan struct{}, 1)}
	defer r.place.Kernel.Close()
	defer r.changes.Close()
	defer r.routes.Close()
	defer r.end()
	timer := time.NewTimer(clock.UntilNext(probeInterval))
	defer timer.Stop()
	for {
		echoes := r.echoes
		if r.calm() {
			echoes = nil // the answers can wait for the next tick
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.wake:
			if s.reclaimed() {
				r.on, r.cleaned = nil, false
			}
			r.adopt(s.wanted())
		case <-echoes:
			r.listen()
		case <-timer.C:
			r.listen()
			r.tick(s.wanted())
			timer.Reset(clock.UntilNext(probeInterval))
		}
	}
}

// describe adds the failed operation to an error.
func describe(what string, err error) error { return fmt.Errorf("%s: %w", what, err) }
