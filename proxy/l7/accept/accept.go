// Package accept decides on a client's connection before TLS and HTTP begin. It reads the PROXY header, applies the
// listener's lists and client limits, and delays the connection for the accept rates.
package accept

import (
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/step"
)

// Config connects a [Gate] to its event loop.
type Config struct {
	Loop   loop.Loop
	Number int // the loop's index, from 0
	Log    *slog.Logger
	Open   *atomic.Int64 // The gate counts its waiting connections here.
	// Serve makes the handler of a connection that has passed. The handler must release the slot.
	Serve func(*listener.Listener, loop.Conn, Slot) loop.Handler
	// Refused logs a connection whose peer is not allowed.
	Refused func(*listener.Listener, netip.AddrPort, *step.Reason)
}

// Gate admits the connections of one event loop. Only that loop may call it.
type Gate struct {
	Config
	headers []*headerReader     // These connections have not sent their PROXY header yet.
	warned  time.Duration       // when one of them was logged last; 0: never
	delays  map[*delay]struct{} // These connections wait for an accept rate.
}

// New returns a gate without connections.
func New(c Config) *Gate { return &Gate{Config: c, delays: map[*delay]struct{}{}} }

// Accept makes the handler of a new client connection of l. port is the listener that has handed the connection to l, or nil.
func (g *Gate) Accept(l, port *listener.Listener, conn loop.Conn) loop.Handler {
	switch at, peer := l.Frontend(), conn.Peer().Addr(); {
	case at.Introduces(peer):
		return g.readHeader(l, port, conn)
	case at.Bypasses(peer):
		g.refuse(l, conn)
		return loop.Discard{}
	}
	return g.admit(l, port, conn)
}

// admit makes the handler of a client connection once the client's address is known. If
// the client has or opens too many connections, this one is closed without an answer, since an
// answer would cost the CPU time that the limit is there to save.
func (g *Gate) admit(l, port *listener.Listener, conn loop.Conn) loop.Handler {
	at := l.Frontend()
	if !g.serves(l, at, conn) {
		return loop.Discard{}
	}
	slot, rates := Slot{Port: port}, at.AcceptRates
	var ok bool
	if port != nil {
		if slot.atPort, ok = g.admitAtPort(l, port, conn); !ok {
			return loop.Discard{}
		}
		rates = port.Frontend().RatesBefore(rates)
	}
	if o := at.Openings; o != nil {
		if ok, _ := o.Allow(o.AddressKey(conn.Peer().Addr()), g.Loop.Now()); !ok {
			slot.Release()
			return g.refuseOverLimit(l, conn, TooFast)
		}
	}
	if at.Clients != nil {
		if slot.place, ok = at.Clients.Acquire(conn.Peer().Addr()); !ok {
			slot.Release()
			return g.refuseOverLimit(l, conn, TooManyConnections)
		}
		slot.of = at.Clients
	}
	return g.pace(l, conn, rates, slot)
}

// admitAtPort takes the client's slot at the port, or closes the connection and reports false.
func (g *Gate) admitAtPort(l, port *listener.Listener, conn loop.Conn) (frontend.Slot, bool) {
	slot, verdict := port.Frontend().AdmitHanded(Unmapped(conn.Peer()).Addr(), true, g.Loop.Now())
	switch verdict {
	case frontend.NotAllowed:
		g.refuse(l, conn)
	case frontend.TooManyConnections:
		g.refuseOverLimit(l, conn, TooManyConnections)
	case frontend.TooFast:
		g.refuseOverLimit(l, conn, TooFast)
	}
	return slot, verdict == frontend.Admitted
}

// Slot counts a connection toward its client's limits.
type Slot struct {
	of    *shed.ClientLimiter // It is nil if the listener has no limit.
	place shed.ClientSlot

	Port   *listener.Listener // It has handed the connection to its listener, and may be nil.
	atPort frontend.Slot
}

// Release ends the count.
func (s Slot) Release() {
	if s.of != nil {
		s.of.Release(s.place)
	}
	s.atPort.Release()
}

// refuseOverLimit closes the connection of a client that exceeds a limit.
func (g *Gate) refuseOverLimit(l *listener.Listener, conn loop.Conn, why Refusal) loop.Handler {
	g.Count(l, conn.Peer(), why)
	g.Loop.Post(conn.Close) // it has no handler yet
	return loop.Discard{}
}

// serves reports whether the listener allows the peer's address, and resets the connection if not.
func (g *Gate) serves(l *listener.Listener, at *frontend.Frontend, conn loop.Conn) bool {
	if allows(l, at, conn.Peer().Addr().Unmap()) {
		return true
	}
	g.refuse(l, conn)
	return false
}

func allows(l *listener.Listener, at *frontend.Frontend, peer netip.Addr) bool {
	return !l.Denied.Has(peer) && at.AllowsPeer(peer)
}

// refuse resets the connection of a peer that the listener does not allow.
func (g *Gate) refuse(l *listener.Listener, conn loop.Conn) {
	g.Count(l, Unmapped(conn.Peer()), NotAllowed)
	g.Loop.Post(conn.Abort) // it has no handler yet
}

// Unmapped returns an IPv4-mapped address as IPv4.
func Unmapped(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

// Waiting is the number of connections that wait for their PROXY header or for an accept rate.
func (g *Gate) Waiting() int { return len(g.headers) + len(g.delays) }

// Buffered returns the bytes that the gate holds for them.
func (g *Gate) Buffered() (n int) {
	for _, r := range g.headers {
		n += cap(r.in)
	}
	for d := range g.delays {
		n += cap(d.in)
	}
	return n
}

// AbortAll closes the waiting connections. It returns how many were delayed, since their clients wait for an answer.
func (g *Gate) AbortAll() (delayed int) {
	g.CloseSilentIf(func(*listener.Listener, time.Duration) bool { return true })
	delayed = len(g.delays)
	for d := range g.delays {
		d.abort()
	}
	return delayed
}
