package bgp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/bgp/discover"
	"github.com/pharos-lb/pharos/bgp/relay"
)

// params are the parameters whose change requires a new session. Other changes
// must not interrupt the session.
type params struct {
	name     string
	router   netip.AddrPort // only the port, if there is a target
	target   discover.Target
	source   netip.Addr
	signed   bool // by TCP-MD5; this cannot be turned on or off on an existing connection
	passive  bool // Only a new connection shows whether the router takes the other part.
	asn      uint32
	localASN uint32
	routerID netip.Addr
	holdTime time.Duration
	role     relay.Role
}

func paramsOf(s State, n Neighbor) params {
	return params{
		name: n.Name, router: n.endpoint(), target: n.Discover, source: n.Source, signed: n.Password != "",
		asn: n.ASN, localASN: n.LocalASN, routerID: s.RouterID, holdTime: n.HoldTime, role: n.LocalRole, passive: n.Passive,
	}
}

// stopTimeout limits how long the end of a session may take.
const stopTimeout = time.Second

// session keeps the session with one neighbor established, and announces routes
// on it. It has its own goroutine, run, and its own engine.
type session struct {
	answers atomic.Bool // BFD was up when the kernel was last told: see reroute
	params  params
	engine  *engine
	ports   *relay.Ports
	log     *slog.Logger
	changed func(news bool) // called after each change of the result of status; see update

	inherited *inheritance // session of the previous process; nil after it was continued; used only by run after start

	cancel context.CancelFunc // set by start
	done   chan struct{}      // closed when run has returned

	entry entry

	giving sync.Mutex // held while the engine gets routes; taken before mu
	loaded bool       // the engine has the routes; guarded by giving

	mu        sync.Mutex
	transport transport
	found     discover.Result    // the router's address, whether configured or discovered
	interrupt context.CancelFunc // ends an attempt to connect; nil if there is none
	origin    origin             // chooses the local address for dialling
	routes    routeSet           // announced routes; replaced only while giving is held, too
	state     string
	since     time.Time
	lastError string
	blame     blame           // reason for the failed attempts since the last lasting session
	logged    map[string]bool // reasons that were logged for these attempts
	flaps     int
	stopping  bool
	link      *link         // the present connection; nil if there is none
	retuned   *link         // the connection on which the router has yet to answer after a change of options
	news      chan struct{} // closed and replaced whenever the fields above or link's observer change

	hurry chan struct{} // has room for one value; makes run try again at once
	watch watch         // guarded by mu
}

func newSession(p params, t transport, e *engine, ports *relay.Ports, log *slog.Logger, changed func(news bool)) *session {
	return &session{
		params: p, transport: t, engine: e, ports: ports, log: log, changed: changed, done: make(chan struct{}),
		found: discover.Result{Router: p.router.Addr()}, state: stateIdle, news: make(chan struct{}), hurry: make(chan struct{}, 1),
	}
}

// start starts the session's goroutine. Call stop to end it.
func (s *session) start() {
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	go func() {
		defer close(s.done)
		var finder sync.WaitGroup
		defer finder.Wait()
		defer cancel()
		if s.params.discovers() {
			finder.Go(func() { s.find(ctx) })
		}
		s.run(ctx)
	}()
}

// stop ends the session with CEASE, administrative shutdown, and returns when
// its goroutines have ended.
func (s *session) stop() {
	s.mu.Lock()
	s.stopping = true
	l := s.link
	established := s.state == stateEstablished
	s.mu.Unlock()
	if l != nil && established {
		s.engine.shutdown(l.peer, "pharos: neighbor removed or node stopping")
		select {
		case <-s.done:
		case <-time.After(stopTimeout):
		}
	}
	if s.cancel != nil {
		s.cancel()
		<-s.done
	}
	s.closeDoor()
	s.engine.stop()
}

func (s *session) run(ctx context.Context) {
	var retry pauses
	for {
		s.setState(stateConnect)
		established := s.connectOnce(ctx)
		if s.isStopping() || ctx.Err() != nil {
			s.setState(stateIdle)
			return
		}
		s.setState(stateActive)
		pause := time.NewTimer(jittered(retry.next(established, s.options().connectRetry), time.Now()))
		select {
		case <-pause.C:
		case <-s.hurry:
			pause.Stop()
			retry = pauses{}
		case <-ctx.Done():
			pause.Stop()
			s.setState(stateIdle)
			return
		}
	}
}

// tryAgain ends the pause between two attempts, if there is one, because a new
// attempt may now succeed.
func (s *session) tryAgain() {
	select {
	case s.hurry <- struct{}{}:
	default:
	}
}

// connectOnce connects to the router and serves the connection until it ends. It
// returns how long the session was established.
func (s *session) connectOnce(ctx context.Context) time.Duration {
	inherited := s.inherited
	s.inherited = nil
	began := time.Now()
	select {
	case <-s.hurry: // this is already the requested attempt
	default:
	}
	var router *net.TCPConn
	var err error
	at := s.whereabouts()
	if inherited != nil && s.params.discovers() {
		at = inherited.found
	} else if !at.Router.IsValid() {
		return 0 // status has the reason
	}
	if inherited != nil {
		router = inherited.router
		// The previous process closed its listening socket before it handed the session over.
		if _, err := s.openDoor(); err != nil {
			s.log.Warn("cannot listen for the router's connection", "error", err) // connect will try again
		}
	} else {
		router, err = s.connect(ctx)
	}
	if err != nil {
		if !errors.Is(err, context.Canceled) {
			why := blame{unreached, err.Error()}
			if errors.Is(err, syscall.ECONNREFUSED) {
				why.weight = closed
			}
			s.update(func() { s.failed(why, began) })
			s.complain()
		}
		return 0
	}
	l, err := newLink(ctx, s, router)
	if err != nil {
		_ = router.Close()
		if ctx.Err() == nil {
			s.log.Error("cannot hand a connection to the BGP engine", "error", err)
			s.setError(err.Error())
		}
		return 0
	}
	s.update(func() {
		s.link = l
		s.state = stateOpenSent
	})
	// The settings may have changed since the connection was made.
	if err := s.options().Change(router); err != nil {
		l.end(fmt.Sprintf("cannot set the password or TTL security of the connection: %v", err))
		l.close()
	}
	if now := s.whereabouts(); now.Router != at.Router || now.Local != at.Local {
		s.cut(movedWords(now))
	}
	if inherited != nil {
		l.runInherited(ctx, inherited)
	} else {
		l.run(ctx)
	}
	s.mu.Lock()
	established, why := l.observer.state == stateEstablished, l.observer.blame
	if why.reason == "" {
		why = blame{wordless, "the connection ended"}
	}
	s.link = nil
	s.state = stateActive
	var lasted time.Duration
	if established {
		lasted = time.Since(s.since)
		s.since = time.Now()
		s.watch.lost()
	}
	if lasted >= lasting {
		s.blame, s.logged = blame{}, nil
	}
	if !s.stopping {
		if established {
			s.flaps++
		}
		s.failed(why, began)
	}
	stopping := s.stopping
	s.tell()
	s.mu.Unlock()
	s.changed(true)
	if established && stopping {
		s.log.Info("BGP session ended", "reason", why.reason)
	} else if established {
		s.log.Warn("BGP session lost", "reason", why.reason)
	} else if !stopping {
		s.complain()
	}
	return lasted
}

// observe calls f, which passes a message to the connection's observer, and then
// updates the session from the observer's state.
func (s *session) observe(l *link, f func(*observer)) {
	s.mu.Lock()
	updates := l.observer.updates
	f(l.observer)
	was := s.state
	up := false
	if s.link == l && was != l.observer.state {
		s.state = l.observer.state
		if up = s.state == stateEstablished; up {
			s.since = time.Now()
			s.lastError = s.missingFamilies(l.observer)
			s.origin.established(localOf(l.router))
			s.watch.established(s.since)
		}
	}
	moved := was != s.state || updates != l.observer.updates
	lacking := s.lastError
	s.tell()
	s.mu.Unlock()
	if up {
		s.log.Info("BGP session established")
		if lacking != "" { // Status tells whether another session has these routes
			s.log.Info("the router does not accept all routes on this session", "reason", lacking)
		}
	}
	if moved {
		s.changed(true)
	}
}

// missingFamilies returns an error text if the router did not negotiate the
// address family of some routes (RFC 4760 8), so that they cannot be announced.
// The caller holds mu.
func (s *session) missingFamilies(o *observer) string {
	for p := range s.routes {
		if !o.negotiated(p) {
			if p.Addr().Is4() && o.peer.NoExtendedNextHop {
				return fmt.Sprintf("the router does not accept IPv6 next hops for IPv4 routes (RFC 8950), so %s is not announced: enable the extended next hop capability on the router", p)
			}
			family := "IPv6"
			if p.Addr().Is4() {
				family = "IPv4"
			}
			return fmt.Sprintf("the router did not negotiate %s unicast, so %s is not announced: enable that address family on the router", family, p)
		}
	}
	return ""
}

// cut closes the present connection, if there is one, because the router cannot
// be reached.
func (s *session) cut(reason string) {
	s.mu.Lock()
	l := s.link
	s.mu.Unlock()
	if l != nil && !l.detaching.Load() {
		l.end(reason)
		l.close()
	}
}

func (s *session) setState(state string) {
	s.update(func() { s.state = state })
}

// setError sets and logs the reason why there is no connection while the session
// waits for one.
func (s *session) setError(text string) {
	s.update(func() { s.fail(blame{told, text}) })
	s.complain()
}

// failed records why a session has ended, or an attempt that started at began
// has failed. The caller holds mu.
func (s *session) failed(why blame, began time.Time) {
	s.watch.failed(why.weight, began)
	s.origin.ended(why.weight)
	s.fail(why)
}

func (s *session) fail(why blame) {
	s.blame = s.blame.then(why)
	s.lastError = s.blame.reason
}

// mostLogged limits how many logged reasons are remembered, since some contain
// text from the router.
const mostLogged = 16

// complain logs why there is no session. Each reason is logged only once until
// there has been a lasting session.
func (s *session) complain() {
	s.mu.Lock()
	reason := s.lastError
	news := !s.logged[reason]
	if s.logged == nil || len(s.logged) == mostLogged {
		s.logged = map[string]bool{}
	}
	s.logged[reason] = true
	s.mu.Unlock()
	if news {
		s.log.Warn("BGP session cannot start", "reason", reason)
	}
}

func (s *session) update(f func()) {
	s.mu.Lock()
	state, reason := s.state, s.lastError
	f()
	// A session that cannot connect changes its state twice for each attempt. With hundreds of them, events would never end.
	retries := connects(state) && connects(s.state) && s.lastError == reason
	s.tell()
	s.mu.Unlock()
	s.changed(!retries)
}

// connects reports whether a session in this state tries to connect, or pauses between two attempts.
func connects(state string) bool { return state == stateConnect || state == stateActive }

// tell wakes the goroutines that wait in confirm. The caller holds mu.
func (s *session) tell() {
	close(s.news)
	s.news = make(chan struct{})
}

func (s *session) isStopping() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopping
}

func (s *session) status() SessionStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := SessionStatus{
		Neighbor: s.params.name, Established: s.state == stateEstablished, State: s.state,
		Since: s.since, LastError: s.lastError, Flaps: s.flaps, Address: s.params.shown(s.found.Router), ASN: s.params.asn,
	}
	st.Refused = !st.Established && s.blame.weight == rejected
	st.Unreached = !st.Established && (s.blame.weight == unreached || !s.found.Router.IsValid())
	if problem := s.found.Problem; problem != "" && !st.Established {
		if st.LastError = problem; s.found.Router.IsValid() && s.lastError != "" {
			st.LastError += "; " + s.lastError
		}
	}
	if st.Established && s.link != nil {
		st.ASN = s.link.observer.peer.ASN
		st.NoIPv4, st.NoIPv6 = !s.link.observer.peer.IPv4, !s.link.observer.peer.IPv6
		if st.Unacknowledged = s.awaitsAcknowledgement(); st.Unacknowledged {
			st.LastError = "the router has not answered since the password or the TTL changed: " + s.transport.Suspicion()
		}
		st.Announced = slices.SortedFunc(maps.Keys(s.link.observer.told), comparePrefix)
		for p := range s.routes {
			if !s.link.observer.negotiated(p) {
				st.Unspoken = append(st.Unspoken, p)
			}
		}
		slices.SortFunc(st.Unspoken, comparePrefix)
	}
	return st
}
