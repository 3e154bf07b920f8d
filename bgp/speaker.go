package bgp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/bgp/relay"
)

// Config has the settings of a Speaker.
type Config struct {
	// Logger logs session events; nil means no logging.
	Logger *slog.Logger
	// ConfirmTimeout limits how long Reconcile and the end of Run
	// wait for routers to acknowledge an UPDATE. 0 means 1s.
	ConfirmTimeout time.Duration
}

// ErrNotRunning is returned after Run has ended by methods that need a running
// Speaker.
var ErrNotRunning = errors.New("the BGP speaker has stopped")

// UnconfirmedError has the names of the neighbors that did not acknowledge an
// UPDATE in time. The new state is still in effect. The UPDATE is queued, and if
// the router never receives it, the session ends after its hold time, together
// with its routes.
type UnconfirmedError struct {
	Neighbors []string
	Timeout   time.Duration
}

func (e *UnconfirmedError) Error() string {
	return fmt.Sprintf("no acknowledgement of the last BGP update within %s from %s", e.Timeout, strings.Join(e.Neighbors, ", "))
}

// Speaker keeps the sessions of its last State established, and announces the
// routes. All methods are safe for concurrent use.
type Speaker struct {
	log            *slog.Logger
	confirmTimeout time.Duration
	events         chan struct{}
	bfd            *bfd.Engine

	// applying is held during a change of the state, so that there is only one
	// at a time.
	applying sync.Mutex
	phase    phase
	pending  State         // state from Reconcile before Run
	adopted  []Established // sessions from Adopt that no neighbor has taken yet

	ports relay.Ports // listening sockets for passive neighbors

	mu       sync.Mutex
	sessions []*session // in the order of State.Neighbors

	watchMu sync.Mutex
	wanted  []bfd.Peer            // neighbors with BFD in the State
	parting []bfd.Peer            // neighbors without BFD in the State, but with a BFD session that the router still uses
	handed  map[string]netip.Addr // routers of the adopted sessions, by neighbor, which BFD needs before the sessions exist
	watched []bfd.Peer            // peers that were last passed to BFD
}

type phase int

const (
	fresh phase = iota
	running
	stopped
)

// New returns a Speaker, which does nothing until Run is called.
func New(c Config) *Speaker {
	s := &Speaker{log: c.Logger, confirmTimeout: c.ConfirmTimeout, events: make(chan struct{}, 1), handed: map[string]netip.Addr{}}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	if s.confirmTimeout <= 0 {
		s.confirmTimeout = time.Second
	}
	s.bfd = bfd.New(bfd.Options{Logger: s.log, Failed: s.lost, Changed: s.watchChanged})
	return s
}

// Run keeps the sessions established until ctx ends. Then it withdraws all
// routes, ends the sessions with CEASE, administrative shutdown (RFC 4486), and
// returns nil after all its goroutines have ended. It does the same, but returns an error, if BFD
// cannot start. It may be called only once.
func (s *Speaker) Run(ctx context.Context) error {
	s.applying.Lock()
	if s.phase != fresh {
		s.applying.Unlock()
		return errors.New("a BGP speaker can run only once")
	}
	s.phase = running
	// Start BFD first, since it may continue sessions for which routers expect
	// packets right now.
	err := s.want(s.pending)
	bfdEnded, endBFD := s.watch(ctx)
	if err == nil {
		err = s.reconcile(ctx, s.pending)
	}
	s.pending = State{}
	s.dropAdopted()
	s.applying.Unlock()
	if _, unconfirmed := errors.AsType[*UnconfirmedError](err); err == nil || unconfirmed {
		select {
		case <-ctx.Done():
		case <-bfdEnded: // Routers that expect BFD would take no route.
		}
		err = nil
	}

	s.applying.Lock()
	defer s.applying.Unlock()
	s.phase = stopped
	// ctx has ended, but the routes must still be withdrawn.
	last := context.WithoutCancel(ctx)
	if werr := s.withdrawAll(last, s.list()); werr != nil {
		s.log.Warn("not every router confirmed the last withdrawal", "error", werr)
	}
	stopAll(s.list())
	// End BFD last. If it ended first, a router might take this for a failure
	// before it has got the withdrawals.
	return errors.Join(err, endBFD())
}

// Reconcile applies a new state. If the state is invalid, it changes nothing and
// returns an *InvalidStateError. It also changes nothing if an engine cannot be
// started. Neighbors whose session parameters have not changed keep their
// sessions. Before Run, the state is only stored.
//
// If Reconcile returns nil, every router with an established session has
// acknowledged the UPDATEs by TCP. It does not know when the routers apply them
// to their routing tables. An *UnconfirmedError means that the state is in
// effect, but that some routers did not acknowledge it in time.
func (s *Speaker) Reconcile(ctx context.Context, state State) error {
	if err := state.Validate(); err != nil {
		return err
	}
	s.applying.Lock()
	defer s.applying.Unlock()
	switch s.phase {
	case fresh:
		s.pending = state.clone()
		return nil
	case stopped:
		return ErrNotRunning
	case running:
	}
	return s.reconcile(ctx, state)
}

// Status returns the status of each neighbor, in the order of the State.
// Announced has the routes that were really sent on the established session, not
// the desired ones.
func (s *Speaker) Status() []SessionStatus {
	sessions := s.list()
	all, spoken := make([]SessionStatus, len(sessions)), make([]speaking, len(sessions))
	for i, session := range sessions {
		all[i], spoken[i] = session.status(), session.speaking()
		if st, ok := s.bfd.Status(all[i].Neighbor); ok {
			all[i].BFD = new(st) // taking the address of st would allocate even for sessions without BFD
		} else if !all[i].Established && s.wantsBFD(all[i].Neighbor) {
			all[i].BFD = &bfd.Status{State: bfd.Down, RemoteState: bfd.Down, Since: all[i].Since, Reason: "this neighbor has no router yet"}
		}
	}
	divide(all, spoken)
	return all
}

// Events returns a channel that receives a value when Status may have changed
// since the last value was received. An attempt to connect that fails like the one before
// causes no event. The channel is for one reader, and never closed.
func (s *Speaker) Events() <-chan struct{} { return s.events }

func (s *Speaker) notify() {
	select {
	case s.events <- struct{}{}:
	default: // the reader has not received the last value yet, and one is enough
	}
}

// changed is called by sessions after a change of their status. It sends an event only if news is true.
func (s *Speaker) changed(news bool) {
	if err := s.rewatch(); err != nil {
		s.log.Error("could not update the BFD sessions after a BGP session changed", "error", err)
	}
	if news {
		s.notify()
	}
}

func (s *Speaker) list() []*session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions
}

// reconcile applies a valid state. The caller holds applying.
func (s *Speaker) reconcile(ctx context.Context, state State) error {
	current := map[string]*session{}
	engines := []*engine{}
	for _, session := range s.list() {
		current[session.params.name] = session
		engines = append(engines, session.engine)
	}

	// First do everything that can fail, before anything is changed.
	var next, created []*session
	var withoutBFD []string
	kept, sets := map[*session]Neighbor{}, routeSets{}
	for _, n := range state.Neighbors {
		p := paramsOf(state, n)
		if old := current[n.Name]; old != nil && n.BFD == nil && s.wantsBFD(n.Name) && old.awaitsBFD() {
			withoutBFD = append(withoutBFD, n.Name) // The session would last, but the router might never accept another one.
		} else if old != nil && old.params == p {
			next = append(next, old)
			kept[old] = n
			continue
		}
		// The engines that were just made need no pause: without a session and
		// without routes, they do nothing.
		session, err := s.create(p, n, state.Addresses, engines, sets)
		if err != nil {
			stopAll(created)
			return err
		}
		if old := current[n.Name]; old != nil && p.discovers() && old.params.target == p.target {
			session.found = old.whereabouts() // Some routers take seconds to answer a solicitation.
		}
		created = append(created, session)
		next = append(next, session)
	}

	var errs []error
	tickets := map[*session][]receipt{}
	for _, session := range next {
		n, ok := kept[session]
		if !ok {
			continue
		}
		session.tune(transportOf(n), state.Addresses)
		receipts, err := session.follow(n.Routes, sets)
		if err != nil {
			errs = append(errs, err)
		}
		tickets[session] = receipts
	}

	var removed []*session
	for _, session := range s.list() {
		if _, ok := kept[session]; !ok {
			removed = append(removed, session)
		}
	}
	s.mu.Lock()
	s.sessions = next
	s.mu.Unlock()
	if len(removed) > 0 {
		if err := s.withdrawAll(ctx, removed); err != nil {
			s.log.Warn("removed neighbor did not confirm the withdrawal", "error", err)
		}
		stopAll(removed) // before new sessions start, which may be with the same router
	}
	// For a removed neighbor, the BGP session ends before the BFD session.
	s.forgetBFD(withoutBFD)
	if err := s.want(state); err != nil {
		errs = append(errs, err)
	}
	for _, session := range created {
		session.start()
	}
	s.notify()
	return errors.Join(append(errs, s.confirm(ctx, tickets))...)
}

// create makes a session that announces routes once it is started.
func (s *Speaker) create(p params, n Neighbor, own []netip.Addr, engines []*engine, sets routeSets) (*session, error) {
	log := s.log.With("neighbor", p.name)
	if !p.discovers() {
		log = log.With("router", p.router.String())
	}
	e, err := newEngine(p, engines, log)
	if err != nil {
		return nil, err
	}
	session := newSession(p, transportOf(n), e, &s.ports, log, s.changed)
	session.origin.own = own
	if _, err := session.follow(n.Routes, sets); err != nil {
		session.stop()
		return nil, err
	}
	if session.inherited, err = s.takeAdopted(p); err != nil {
		log.Warn("upgrade: could not take over a BGP session from the old process", "error", err)
	} else if session.inherited != nil && p.discovers() {
		session.found = session.inherited.found
	}
	session.watch.adopted = session.inherited != nil
	return session, nil
}

// withdrawAll withdraws all routes of the given sessions. The caller holds
// applying.
func (s *Speaker) withdrawAll(ctx context.Context, sessions []*session) error {
	var errs []error
	tickets := map[*session][]receipt{}
	for _, session := range sessions {
		receipts, err := session.follow(nil, nil)
		if err != nil {
			errs = append(errs, err)
		}
		tickets[session] = receipts
	}
	s.notify()
	return errors.Join(append(errs, s.confirm(ctx, tickets))...)
}

// confirm waits for the receipts of all sessions, with a common timeout.
func (s *Speaker) confirm(ctx context.Context, tickets map[*session][]receipt) error {
	ctx, cancel := context.WithTimeout(ctx, s.confirmTimeout)
	defer cancel()
	var late []string
	for session, receipts := range tickets {
		if !session.confirm(ctx, receipts) {
			late = append(late, session.params.name)
		}
	}
	slices.Sort(late)
	if len(late) > 0 {
		return &UnconfirmedError{Neighbors: late, Timeout: s.confirmTimeout}
	}
	return nil
}

func stopAll(sessions []*session) {
	var all sync.WaitGroup
	for _, session := range sessions {
		all.Go(session.stop)
	}
	all.Wait()
}

// clone returns a copy that later changes by the caller do not affect.
func (s State) clone() State {
	s.Addresses = slices.Clone(s.Addresses)
	neighbors := make([]Neighbor, len(s.Neighbors))
	for i, n := range s.Neighbors {
		routes := make([]Route, len(n.Routes))
		for j, r := range n.Routes {
			routes[j] = r.canonical()
		}
		n.Routes = routes
		if n.BFD != nil {
			watched := *n.BFD
			n.BFD = &watched
		}
		neighbors[i] = n
	}
	s.Neighbors = neighbors
	return s
}
