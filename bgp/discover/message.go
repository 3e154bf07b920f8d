package discover

import (
	"bytes"
	"net/netip"

	"golang.org/x/net/ipv6"
)

// mark is the last option of a node's router advertisements, by which other nodes tell them from a router's. The
// lifetime cannot do that, since routers may send 0 too. Its type is for experiments (RFC 4727 5.1.3), and
// receivers ignore unknown options (RFC 4861 4.6).
var mark = []byte("\xfd\x01pharos")

// message is what matters of a neighbor discovery message.
type message struct {
	kind   ipv6.ICMPType
	router netip.Addr // the sender of a router advertisement, or the target of a neighbor advertisement
}

// parse reads only the fixed part of a message (RFC 4861 4.1, 4.2 and 4.4), so that no option can hide a router.
func parse(b []byte, from netip.Addr) (m message, ok bool) {
	if len(b) < 8 || b[1] != 0 {
		return m, false
	}
	switch m.kind = ipv6.ICMPType(b[0]); {
	case m.kind == ipv6.ICMPTypeRouterAdvertisement && len(b) >= 16:
		m.router = from
		return m, from.IsLinkLocalUnicast() && !bytes.HasSuffix(b, mark)
	case m.kind == ipv6.ICMPTypeNeighborAdvertisement && len(b) >= 24:
		m.router = netip.AddrFrom16([16]byte(b[8:]))
		return m, true
	}
	return m, m.kind == ipv6.ICMPTypeRouterSolicitation
}

// tell passes the message to r, and reports whether its sender needs this node's advertisement.
func (m message) tell(r *routers) bool {
	switch m.kind {
	case ipv6.ICMPTypeRouterAdvertisement:
		return r.advertised(m.router)
	case ipv6.ICMPTypeNeighborAdvertisement:
		r.answered(m.router)
		return false
	}
	return true
}
