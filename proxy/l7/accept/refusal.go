package accept

import (
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
)

// Refusal says why a connection is not served, in the word of the listener's counters.
type Refusal string

// The values of Refusal.
const (
	Admitted           Refusal = ""
	NotAllowed         Refusal = "not-allowed"
	TooFast            Refusal = "client-rate"
	TooManyConnections Refusal = "client-connections"
	OverAcceptRate     Refusal = "accept-rate"
	Overloaded         Refusal = "too-many-handshakes"
)

// Foresee returns what a gate would decide on a QUIC client, which reaches it only after the handshake. It takes nothing
// from the client's limits, since the address may be forged. It may be called on any goroutine.
func Foresee(l *listener.Listener, peer netip.Addr, now time.Duration) Refusal {
	at := l.Frontend()
	if !allowsQUIC(l, peer) {
		return NotAllowed
	}
	if o := at.Openings; o != nil {
		if ok, _ := o.Peek(o.AddressKey(peer), now); !ok {
			return TooFast
		}
	}
	if at.Clients != nil && at.Clients.Full(peer) {
		return TooManyConnections
	}
	return Admitted
}

// allowsQUIC refuses the sources of PROXY headers too, since QUIC has none. All clients of such a proxy would have its
// address and its trust.
func allowsQUIC(l *listener.Listener, peer netip.Addr) bool {
	at := l.Frontend()
	return !at.Introduces(peer) && !at.Bypasses(peer) && allows(l, at, peer)
}

// Readmit applies the lists and the connection limit to the new address of a QUIC client that has migrated, and moves
// its slot there. If it reports false, the caller must end the connection.
func (g *Gate) Readmit(l *listener.Listener, peer netip.AddrPort, slot *Slot) bool {
	if !allowsQUIC(l, peer.Addr()) {
		g.Count(l, peer, NotAllowed)
		return false
	}
	slot.Release()
	*slot = Slot{}
	if limiter := l.Frontend().Clients; limiter != nil {
		place, ok := limiter.Acquire(peer.Addr())
		if !ok {
			g.Count(l, peer, TooManyConnections)
			return false
		}
		slot.of, slot.place = limiter, place
	}
	return true
}

// Count counts a refused connection, and logs it if its peer is not allowed.
func (g *Gate) Count(l *listener.Listener, peer netip.AddrPort, why Refusal) {
	l.Accepted.Add(1)
	l.Clients.Note(g.Number, l.Frontend().Owner, peer.Addr(), g.Loop.Now(), tally.Load{Connections: 1, Refusals: 1})
	if why != NotAllowed {
		l.Failed.Add(1)
		l.Ended.Add(string(why))
		return
	}
	l.Refused.Add(1)
	l.Ended.Add(sources.NotAllowed.Word)
	g.Refused(l, peer, sources.NotAllowed)
}
