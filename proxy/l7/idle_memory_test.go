package l7

import (
	"net/netip"
	"testing"
	"unsafe"

	"github.com/pharos-lb/pharos/proxy/loop"
)

// A node may have millions of sessions, and Go rounds a size up to the next of its classes.
func TestSizeOfASession(t *testing.T) {
	if size := unsafe.Sizeof(session{}); size > 192 {
		t.Errorf("a session takes %d bytes, want at most 192: put state for one request into h1Exchange", size)
	}
}

// addressed is a connection that counts how often it is asked for its local address.
type addressed struct {
	discard
	peer, local netip.AddrPort
	asked       int
}

func (a *addressed) Peer() netip.AddrPort  { return a.peer }
func (a *addressed) Local() netip.AddrPort { a.asked++; return a.local }

func TestIdleSessionsShareAnExchange(t *testing.T) {
	r := newRig()
	r.useLoop(discard{})
	conns := []*addressed{
		{peer: netip.MustParseAddrPort("192.0.2.1:1001"), local: netip.MustParseAddrPort("198.51.100.1:80")},
		{peer: netip.MustParseAddrPort("192.0.2.2:1002"), local: netip.MustParseAddrPort("198.51.100.2:80")},
	}
	var sessions []*session
	for _, c := range conns {
		sessions = append(sessions, r.w.gate.Accept(r.l, nil, c).(*session))
	}
	for i := range 6 {
		s, c := sessions[i%2], conns[i%2]
		s.Data([]byte(get[:5]))
		s.Data([]byte(get[5:]))
		x := s.x
		if x.request.client != c.peer.Addr() || x.localAddress() != c.local || x.front != loop.Conn(c) || c.asked != 1 {
			t.Fatalf("request %d is from %v to %v after %d lookups, want from %v to %v after one", i, x.request.client, x.local, c.asked, c.peer.Addr(), c.local)
		}
		up := x.attempt.up.(*serverConn)
		if !up.opened {
			up.Opened()
		}
		up.Data([]byte(okResponse))
		if held, spare := s.buffered(), len(r.w.spareExchanges); s.served != i/2+1 || held != 0 || spare != 1 {
			t.Fatalf("after request %d: %d served, %d bytes held, %d spare exchanges; want none held, and one spare", i, s.served, held, spare)
		}
	}
}
