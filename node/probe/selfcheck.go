package probe

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/cluster/pulse"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/vip/firewall"
)

const (
	// beatEvery is how often the event loops are asked for an answer. beatLimit is how long
	// an answer may take.
	beatEvery = 100 * time.Millisecond
	beatLimit = time.Second
	// lookEvery is how often the disk and the file descriptors are checked. What is left of
	// them must last until the node has withdrawn its VIPs.
	lookEvery = 2 * beatEvery
	// patience is how long the self-check waits for an unanswered probe before it opens another
	// connection. Otherwise an event loop that hangs would later find hundreds of dead probes
	// in its queue, and could not tell them from clients.
	patience = 5 * time.Second
	// overslept is the largest delay with which the timeout of a probe may be noticed. If the
	// delay is longer, this process did not get the CPU, and the result does not count.
	overslept = 50 * time.Millisecond
	// starved is the share of time that a thread of this process may wait for a CPU.
	// Above it, a late answer does not count as a failure, but only for starvedLimit: clients
	// that get no answer for that long are not served, whatever the reason.
	starved      = 0.3
	starvedLimit = time.Second
	// saturatedLimit is the same limit for event loops that clients keep busy. It is longer, since a withdrawal would
	// only move those clients to the other nodes. It counts from the first probe that got no answer.
	saturatedLimit = 4 * time.Second
	// hesitant sets when the self-check starts to measure how long the threads wait: after
	// 1/hesitant of the probe's timeout. To measure that for each probe would take too much
	// time.
	hesitant = 4
)

// Config configures a SelfCheck.
type Config struct {
	Ports   Ports
	Answers Answers
	// Beat asks the event loops for an answer. It returns for how long the slowest one has
	// not answered, and once for each question whether there was no answer within a given
	// time. It is nil if there are no event loops.
	Beat func(within time.Duration) (owed time.Duration, silent bool)
	// Waiting returns the addresses at which clients wait to be served. If it is nil, no target
	// rests: see idle.go.
	Waiting func() []netip.AddrPort
	// Backlogged reports whether the proxy has worked through a long queue of datagrams at an address within a time.
	// It may be nil.
	Backlogged func(address netip.AddrPort, within time.Duration) bool
	// Saturated reports whether clients keep the event loops busy. It may be nil.
	Saturated func() bool
	// Forward probes the kernel's forwarding, for targets with Kernel. It is nil if the
	// kernel forwards nothing.
	Forward Forwarding
	// Detached reports whether the kernel's program is missing on an interface. If it is nil, the kernel's targets never rest.
	Detached func() bool
	// Firewall is nil if the machine's firewall is not checked.
	Firewall Firewall
	// Dir is a directory on the disk that the node needs. If it is empty, no disk is checked.
	Dir    string
	Logger *slog.Logger
}

// SelfCheck probes the targets again and again. Create one with [New], and start it with Run.
type SelfCheck struct {
	kernelRests atomic.Bool // See countKernel.

	config  Config
	ask     func(context.Context, *prober) error
	atLimit func(within time.Duration) bool // The proxy has been too full to accept connections.
	changes chan struct{}
	turns   chan struct{} // has a value for each probe that has its turn: see throttle.go

	waits waits

	mu      sync.Mutex
	state   State
	targets map[Key]Target
	wake    chan struct{} // receives a value when the targets have changed or Pause was called
	paused  bool
	rounds  []*round // Each target that is probed has one round. See raise.

	ports    map[firewall.Port]bool // those of the targets: see firewall.go. The map is replaced, never changed.
	newPorts chan struct{}

	full time.Time // when targets that rest were probed last; only beat uses it
}

// New returns a self-check that checks nothing before Run.
func New(c Config) *SelfCheck {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return &SelfCheck{
		config: c, atLimit: budget.AcceptPaused, waits: waits{read: readWaits}, targets: map[Key]Target{},
		ask:     func(ctx context.Context, a *prober) error { return a.ask(ctx) },
		changes: make(chan struct{}, 1), turns: make(chan struct{}, turns), wake: make(chan struct{}, 1), newPorts: make(chan struct{}, 1),
	}
}

// Follow makes these targets the only ones that are probed. Targets that do not change keep
// their results.
func (v *SelfCheck) Follow(targets []Target) {
	next := make(map[Key]Target, len(targets))
	for _, t := range targets {
		next[t.Key] = t
	}
	v.mu.Lock()
	same := maps.Equal(v.targets, next)
	v.targets = next
	if !same && v.config.Firewall != nil {
		v.followPorts(FirewallPorts(maps.Values(next)))
	}
	v.mu.Unlock()
	if !same {
		v.wakeUp()
	}
}

// Pause stops or resumes probing. The results so far stay valid, and no failure counts once it has
// returned. It is meant for the time in which another process accepts on the same sockets, and
// would take the probes for clients.
func (v *SelfCheck) Pause(on bool) {
	v.mu.Lock()
	same := v.paused == on
	v.paused = on
	v.mu.Unlock()
	if !same {
		v.wakeUp()
	}
}

func (v *SelfCheck) wakeUp() { tasks.Notify(v.wake) }

// State returns the current results.
func (v *SelfCheck) State() State {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.state
	s.Targets = maps.Clone(s.Targets)
	return s
}

// Changes receives a value when results have changed on which a gate depends. Several changes
// may result in a single value.
func (v *SelfCheck) Changes() <-chan struct{} { return v.changes }

// alter changes the state. If f returns true, Changes receives a value.
func (v *SelfCheck) alter(f func(*State) (matters bool)) {
	v.mu.Lock()
	matters := f(&v.state)
	v.mu.Unlock()
	if matters {
		tasks.Notify(v.changes)
	}
}

// Run probes the targets and checks the process until ctx ends. It returns when all its
// goroutines have ended.
func (v *SelfCheck) Run(ctx context.Context) error {
	var group sync.WaitGroup
	defer group.Wait()
	v.full = time.Now()
	group.Go(func() { every(ctx, beatEvery, v.beat) })
	group.Go(func() { every(ctx, lookEvery, v.look) })
	if v.config.Firewall != nil {
		group.Go(func() { v.runFirewall(ctx) })
	}
	rounds := make(map[Key]*round)
	defer func() {
		for _, r := range rounds {
			r.stop()
		}
	}()
	for {
		v.adjust(ctx, &group, rounds)
		select {
		case <-v.wake:
		case <-ctx.Done():
			return nil
		}
	}
}

// every calls f now, and then at the multiples of d on the clock. So functions with the same d, or
// with a multiple of it, share the wake-ups of an idle process.
func every(ctx context.Context, d time.Duration, f func()) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	for {
		f()
		timer.Reset(pulse.Next(d))
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
	}
}

// round is the goroutine that probes one target.
type round struct {
	target Target
	stop   context.CancelFunc
	ended  chan struct{}
	alarm  chan alarm // The channel buffers one value.
	full   time.Time  // when the target was probed though it rested; only beat uses it
}

// adjust starts and stops rounds, so that there is one for each target.
func (v *SelfCheck) adjust(ctx context.Context, group *sync.WaitGroup, rounds map[Key]*round) {
	v.mu.Lock()
	targets, paused := v.targets, v.paused
	v.mu.Unlock()
	v.countKernel(targets)
	var stopped []*round
	for key, r := range rounds {
		if t, ok := targets[key]; paused || !ok || t != r.target {
			r.stop()
			stopped = append(stopped, r)
			delete(rounds, key)
		}
	}
	for _, r := range stopped { // A round can take a while to end, and the others must not continue meanwhile.
		<-r.ended
	}
	v.alter(func(s *State) bool {
		next := make(map[Key]Verdict, len(targets))
		for key := range targets {
			next[key] = s.Targets[key]
		}
		s.Targets = next
		return true
	})
	if !paused {
		for key, t := range targets {
			if _, ok := rounds[key]; ok {
				continue
			}
			roundCtx, stop := context.WithCancel(ctx)
			r := &round{target: t, stop: stop, ended: make(chan struct{}), alarm: make(chan alarm, 1), full: time.Now()}
			rounds[key] = r
			group.Go(func() {
				defer close(r.ended)
				v.run(roundCtx, r)
			})
		}
	}
	v.mu.Lock()
	v.rounds = slices.Collect(maps.Values(rounds))
	v.mu.Unlock()
}

// run probes one target until ctx ends.
func (v *SelfCheck) run(ctx context.Context, r *round) {
	a := newProber(r.target, v.config.Ports, v.config.Answers, v.config.Forward)
	timer := time.NewTimer(0)
	defer timer.Stop()
	ended := time.Now()       // The last probe ended at this time.
	slow := v.isNew(r.target) // The target is new, or its last answer was right but late.
	for {
		var why alarm
		select {
		case <-timer.C:
		case why = <-r.alarm:
			if why.asked.Before(ended) {
				why.asked = time.Time{} // the last probe says more
			}
		case <-ctx.Done():
			return
		}
		done := func() {}
		if slow {
			if done = v.takeTurn(ctx, r.target, ended); ctx.Err() != nil {
				done()
				return
			}
		}
		began := time.Now()
		var pace time.Duration
		pace, slow = v.one(ctx, a, why)
		done()
		ended = time.Now()
		if v.rests(r.target) {
			timer.Stop()
			continue
		}
		timer.Reset(max(0, time.Until(began.Add(pace))))
	}
}

// one probes a target once. It returns the time from the start of this probe to the start of
// the next one. If the answer does not come in time, each further interval without one counts
// as another failure. slow says that the right answer came, but too late.
func (v *SelfCheck) one(ctx context.Context, a *prober, why alarm) (pace time.Duration, slow bool) {
	t := a.target
	askCtx, cancel := context.WithTimeout(ctx, max(patience, t.Timeout))
	defer cancel()
	answered := make(chan error, 1)
	go func() { answered <- v.ask(askCtx, a) }()
	asked := time.Now()
	if a.unanswered.IsZero() {
		a.unanswered = asked
	}
	limit := v.heed(t, why, asked)
	due := asked.Add(limit / hesitant)
	timer := time.NewTimer(limit / hesitant)
	defer timer.Stop()
	var before reading
	late, inTime := false, true
	pace = t.Interval
	for {
		select {
		case err := <-answered:
			if err == nil {
				a.unanswered = time.Time{}
			}
			if ctx.Err() == nil && (inTime || err == nil && v.saturated(t)) {
				dropped := os.IsTimeout(err) && v.excused(a) // The queue of new connections was full.
				pace = v.note(t, Outcome{Err: err, Late: dropped || noSocket(err) || errors.Is(err, ErrPending)})
			}
			return pace, err == nil && !inTime
		case <-timer.C:
			now := time.Now()
			late = late || now.Sub(due) > overslept
			is := v.waits.now()
			if before.at.IsZero() {
				before, due = is, asked.Add(limit)
				timer.Reset(time.Until(due))
				continue
			}
			inTime = false
			if ctx.Err() != nil {
				continue
			}
			late = late || now.Sub(asked) < starvedLimit && is.starved(before) || v.excused(a)
			switch {
			case v.backlogged(t, max(pace, t.Timeout)):
				// The listener serves as fast as it can. A withdrawal would only move the overload to the other nodes.
				pace = v.note(t, Outcome{})
			case v.backlogged(t, now.Sub(asked)):
				cancel() // The full queue may have dropped this probe, so the next one must decide.
			default:
				pace = v.note(t, Outcome{Err: fmt.Errorf("no answer within %s", t.Timeout), Late: late})
			}
			before, due, late = is, now.Add(pace), false
			timer.Reset(pace)
		}
	}
}

// noSocket reports whether a probe got no descriptor or no port. Its failure then says nothing about the listener.
func noSocket(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.EADDRINUSE)
}

// saturated reports whether clients delay the event loops of a TCP listener.
func (v *SelfCheck) saturated(t Target) bool {
	return t.Kind != Datagram && v.config.Saturated != nil && v.config.Saturated()
}

// excused reports whether clients can still explain that a target has not answered. A node at the limit of a budget lets probes
// wait in the queue too. If it withdrew for that, it would have room again soon, and its VIPs would flap.
func (v *SelfCheck) excused(a *prober) bool {
	if a.target.Kind != Datagram && v.atLimit(saturatedLimit) {
		return true
	}
	return time.Since(a.unanswered) < saturatedLimit && v.saturated(a.target)
}

// backlogged reports whether a UDP listener has worked through a long queue within a time.
func (v *SelfCheck) backlogged(t Target, within time.Duration) bool {
	return t.Kind == Datagram && v.config.Backlogged != nil && v.config.Backlogged(t.Address, within)
}

// note records the result of a probe, and returns the time until the next one. That is half
// the interval while failures do not yet count. So a listener that hangs counts as failed
// within three intervals, including the wait for the first probe, if three failures count and
// the timeout is not longer than the interval.
func (v *SelfCheck) note(t Target, o Outcome) (pace time.Duration) {
	pace = t.Interval
	v.alter(func(s *State) bool {
		was, ok := s.Targets[t.Key]
		if !ok {
			return false // the target is not probed any more
		}
		if v.paused && o.Err != nil {
			return false // Another process may have taken the probe for a client.
		}
		is := was.Step(o, t.Fall)
		s.Targets[t.Key] = is
		if is.Doubted() {
			pace /= 2
		}
		if is.Fallen && !was.Fallen {
			v.config.Logger.Error("a listener does not answer the node's own probe", "listener", t.Listener, "address", t.Address, "error", o.Err)
		}
		return is.Proven != was.Proven || is.Fallen != was.Fallen
	})
	return pace
}

// look checks the disk and the file descriptors.
func (v *SelfCheck) look() {
	disk, descriptors := DiskFull(v.config.Dir), DescriptorsUsedUp()
	v.alter(func(s *State) bool {
		matters := disk != s.Disk || descriptors != s.Descriptors
		s.Disk, s.Descriptors = disk, descriptors
		return matters
	})
}
