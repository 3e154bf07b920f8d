package bfd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// Options are the settings of an Engine. All are optional.
type Options struct {
	Logger *slog.Logger
	// Failed is called for each session that was Up and has failed, but not if the
	// neighbor has taken it down on purpose. Changed is called when Status may have
	// changed. Both are called on the goroutine of Run.
	Failed  func(peer string, s Status)
	Changed func()

	listen, to             uint16 // ports, for tests; 0: 3784
	listenRouted, toRouted uint16 // the same for multihop paths; 0: 4784
}

// Engine manages sessions with peers. It has a separate thread that sends and
// receives the packets of all sessions (loop_linux.go) and never waits for other
// goroutines.
type Engine struct {
	options  Options
	lateness lateness
	news     chan struct{}                         // receives a value when the status of a session has changed
	begun    chan struct{}                         // see Begun
	sessions atomic.Pointer[map[string]*published] // replaced by the loop

	mu      sync.Mutex
	phase   phase
	pending []Peer     // peers from Set before Run
	adopted []Handover // sessions from Adopt
	loop    *loop      // set while running
}

type phase int

const (
	fresh phase = iota
	running
	detached // only sending continues
	stopped
)

// published is the status of one session that other threads can read.
type published struct {
	status   atomic.Pointer[Status]
	failures atomic.Int64
	lost     atomic.Pointer[Status] // status right after the last failure
	seen     int64                  // number of failures that were reported; used only by Run's goroutine
	was      State                  // last state that was logged; used only by Run's goroutine
}

// Handover is a session that one process hands over to the next.
type Handover struct {
	Peer       string
	SourcePort uint16
	Session    Snapshot
	Since      time.Time
	Failures   int
	Multihop   bool `json:",omitempty"` // the router uses port 4784
}

// New returns an Engine, which does nothing until Run is called.
func New(o Options) *Engine {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.listen, o.to = cmp.Or(o.listen, controlPort), cmp.Or(o.to, controlPort)
	o.listenRouted, o.toRouted = cmp.Or(o.listenRouted, routedPort), cmp.Or(o.toRouted, routedPort)
	e := &Engine{options: o, news: make(chan struct{}, 1), begun: make(chan struct{})}
	e.sessions.Store(&map[string]*published{})
	return e
}

// Run manages the sessions until ctx ends. Then it notifies all peers that their
// sessions are down on purpose, and repeats this for a detection time before it
// returns. After Detach, it ends without notifying the peers. It may be called only
// once.
func (e *Engine) Run(ctx context.Context) error {
	e.mu.Lock()
	if e.phase != fresh {
		e.mu.Unlock()
		return errors.New("a BFD engine can run only once")
	}
	l, err := newLoop(e)
	if err != nil {
		e.phase = stopped
		e.mu.Unlock()
		return err
	}
	e.phase, e.loop = running, l
	peers, adopted := e.pending, e.adopted
	e.pending, e.adopted = nil, nil
	go l.run()
	l.do(func() {
		l.set(peers, adopted)
		l.resume()
	})
	e.mu.Unlock()
	close(e.begun)
	for {
		select {
		case <-e.news:
			e.report()
			continue
		case <-ctx.Done():
		}
		break
	}
	e.mu.Lock()
	quiet := e.phase == detached
	e.phase = stopped
	e.mu.Unlock()
	if !quiet {
		l.do(func() { l.set(nil, nil) })
	}
	l.do(func() { l.ending = true })
	<-l.done
	l.close()
	e.report()
	return nil
}

// Begun returns a channel that is closed when Run has sent a packet on each adopted
// session. After that, the previous process may stop sending. If Run fails, it stays open.
func (e *Engine) Begun() <-chan struct{} { return e.begun }

// Set sets the peers. Sessions with removed peers are taken down on purpose. Changed
// timers are applied to existing sessions without interrupting them. If a Config is
// invalid, or if two peers have the same name or address, Set returns an error and
// changes nothing. Before Run, the peers are only stored.
func (e *Engine) Set(peers []Peer) error {
	if err := validate(peers); err != nil {
		return err
	}
	peers = append([]Peer(nil), peers...)
	e.mu.Lock()
	defer e.mu.Unlock()
	switch e.phase {
	case fresh:
		e.pending = peers
	case running:
		e.loop.do(func() { e.loop.set(peers, nil) })
	case detached, stopped:
	}
	return nil
}

func validate(peers []Peer) error {
	var errs []error
	names, addresses := map[string]bool{}, map[string]bool{}
	for _, p := range peers {
		if err := p.Config.Validate(); err != nil {
			errs = append(errs, fmt.Errorf("BFD with %s: %w", p.Name, err))
		}
		if !p.Address.IsValid() || names[p.Name] || addresses[p.Address.String()] {
			errs = append(errs, fmt.Errorf("BFD with %s at %s: the neighbor has no address, or another one has the same name or address", p.Name, p.Address))
		}
		names[p.Name], addresses[p.Address.String()] = true, true
	}
	return errors.Join(errs...)
}

// Adopt passes the sessions of the previous process to the engine. Call it before
// Run. Run continues the sessions whose peers are in the list of Set.
func (e *Engine) Adopt(sessions []Handover) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.phase == fresh {
		e.adopted = append(e.adopted, sessions...)
	}
}

// Detach returns the sessions with these peers, for Adopt of the engine in another
// process. Until Run's context ends, this engine continues to send packets with the
// last negotiated values, so that the peers do not detect a failure meanwhile. It
// receives no more packets. Sessions with other peers end without a notification.
func (e *Engine) Detach(peers []string) []Handover {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.phase != running {
		return nil
	}
	e.phase = detached
	var out []Handover
	e.loop.do(func() { out = e.loop.detach(peers) })
	return out
}

// Status returns the status of the session with one peer. It returns false if there
// is none.
func (e *Engine) Status(peer string) (Status, bool) {
	p := (*e.sessions.Load())[peer]
	if p == nil {
		return Status{}, false
	}
	return *p.status.Load(), true
}

// Sender returns statistics about the sending thread.
func (e *Engine) Sender() Sender { return e.lateness.read() }

// report logs changes and calls the callbacks in Options. This does not happen on the
// loop's thread, which must not wait.
func (e *Engine) report() {
	type failure struct {
		peer   string
		status Status
	}
	var failures []failure
	for name, p := range *e.sessions.Load() {
		s := *p.status.Load()
		if n := p.failures.Load(); n > p.seen {
			p.seen, p.was = n, Down
			lost := *p.lost.Load() // the session may be up again meanwhile
			failures = append(failures, failure{name, lost})
			e.options.Logger.Warn("BFD session lost", "neighbor", name, "reason", lost.Reason)
		} else if p.was == Up && s.State != Up {
			e.options.Logger.Info("BFD session ended", "neighbor", name, "reason", s.Reason)
		}
		if s.State == Up && p.was != Up {
			e.options.Logger.Info("BFD session up", "neighbor", name, "transmit", s.Transmit, "detection", s.Detection)
		}
		p.was = s.State
	}
	if e.options.Failed != nil {
		for _, f := range failures {
			e.options.Failed(f.peer, f.status)
		}
	}
	if e.options.Changed != nil {
		e.options.Changed()
	}
}
