package bgp

import (
	"time"

	"github.com/pharos-lb/pharos/bgp/bfd"
)

// This file decides whether BFD or BGP starts first. Normally, BFD starts after
// BGP is established. The reason is FRR 8.4, which makes its BFD session again at
// that moment, since it only then knows this node's address, and which ends BGP if
// the old BFD session was up. But a router in strict mode (FRR 10.3 and later)
// accepts no BGP session before BFD is up. Such a router is detected because it
// sends BFD packets and closes BGP connections without a reason or, as a passive
// neighbor, does not connect.

const (
	// waiting is how long a router must have sent BFD packets before a refused BGP
	// connection means that it waits for BFD. A router that has just started may
	// also send BFD packets before its BGP is ready.
	waiting = 2 * time.Second
	// settle is the delay between the start of BGP and that of BFD.
	settle = time.Second
	// renewal is the time after the start of BGP in which a router that has waited
	// for BFD may make its BFD session again and report it as down.
	renewal = 5 * time.Second
)

// watch is the state of BFD with a session's router.
type watch struct {
	calls   time.Time // since when the router has sent BFD packets without an answer; zero: it has not
	awaited bool      // the router seems to wait for BFD before BGP
	proven  bool      // the router does wait for BFD, since BGP was established right after BFD came up
	adopted bool      // the session is from the previous process, so it is unknown whether the router waits
	up      bool
	rose    time.Time // when BFD last came up
}

// heard records a new status of BFD. It returns true if the BGP session should be
// tried at once.
func (w *watch) heard(st bfd.Status, now time.Time) bool {
	if st.Calls && w.calls.IsZero() {
		w.calls = now
	}
	rises := st.State == bfd.Up && !w.up
	w.up = st.State == bfd.Up
	if rises {
		w.rose = now
	}
	return rises
}

// failed records a failed attempt to open a BGP session.
func (w *watch) failed(why weight, began time.Time) {
	if why < told && !w.calls.IsZero() && began.Sub(w.calls) >= waiting {
		w.awaited = true
	}
}

func (w *watch) established(now time.Time) {
	w.proven = w.proven || w.awaited && w.up && now.Sub(w.rose) < waiting
}

// lost records the end of an established session.
func (w *watch) lost() {
	w.calls, w.awaited = time.Time{}, w.proven
	w.adopted = false
}

// heardBFD is called with the status of BFD with the session's router.
func (s *session) heardBFD(st bfd.Status) {
	s.mu.Lock()
	again := s.watch.heard(st, time.Now()) && s.state != stateEstablished
	s.mu.Unlock()
	if again {
		s.tryAgain()
	}
}

// awaitsBFD reports whether the router may accept a session only after BFD is up.
func (s *session) awaitsBFD() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.watch.awaited || s.watch.adopted
}

// missed is called repeatedly while a passive neighbor does not connect. This counts as
// a failed attempt, because a router in strict mode does not connect before BFD is up.
func (s *session) missed() {
	s.mu.Lock()
	before := s.watch.awaited
	s.watch.failed(unreached, time.Now())
	begins := s.watch.awaited && !before
	s.mu.Unlock()
	if begins {
		s.sourceOf(s.params.router.Addr()) // BFD needs a local address, and no attempt to dial has chosen one.
		s.changed(true)
	}
}

// watchPlan returns p with the local address for BFD, and with the settings that
// say whether and when BFD may start.
func (s *session) watchPlan(p bfd.Peer) bfd.Peer {
	s.mu.Lock()
	defer s.mu.Unlock()
	p.Source = s.watchSource()
	if !p.Address.IsValid() {
		p.Address = s.found.Router
	}
	if up := s.state == stateEstablished; up {
		p.Settle = settle
	} else {
		p.Hold = !s.watch.awaited
	}
	return p
}

// renews reports whether BFD is down only because the router makes its session
// again: see renewal.
func (s *session) renews(st bfd.Status) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.watch.awaited && st.Diag == bfd.DiagNeighborDown && s.state == stateEstablished && time.Since(s.since) < renewal
}
