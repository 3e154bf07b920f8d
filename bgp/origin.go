package bgp

import (
	"net/netip"

	"github.com/pharos-lb/pharos/bgp/relay"
)

// origin chooses the local address for dialling a router if the neighbor has no
// Source. Routers accept sessions only from addresses that they know.
type origin struct {
	own    []netip.Addr
	proven netip.Addr // local address of the last established session
	first  netip.Addr // the first candidate of the last attempt
	failed int        // consecutive failed attempts for which the address may be the reason
}

// One in otherEach attempts uses another address than the one that last worked, since the operator
// may have changed this node's address on the router.
const otherEach = 4

// pick returns the address for the next attempt. If it is invalid, the kernel
// chooses.
func (o *origin) pick(sources []netip.Addr) netip.Addr {
	if len(sources) == 0 {
		o.first = netip.Addr{}
		return o.first
	}
	o.first = sources[0]
	n := o.failed
	if sources[0] != o.proven {
		o.proven = netip.Addr{} // the node no longer has this address
	} else {
		if n%otherEach != otherEach-1 {
			return o.proven
		}
		n = 1 + n/otherEach
	}
	return sources[n%len(sources)]
}

func (o *origin) ended(why weight) {
	if why < told {
		o.failed++
	} else {
		o.failed = 0 // the router knows this node's address
	}
}

func (o *origin) established(from netip.Addr) { o.proven, o.failed = from, 0 }

// sourceOf returns the local address for the next connection.
func (s *session) sourceOf(router netip.Addr) netip.Addr {
	if s.params.source.IsValid() {
		return s.params.source
	}
	s.mu.Lock()
	own, proven, advertised := s.origin.own, s.origin.proven, s.found.Local
	s.mu.Unlock()
	if advertised.IsValid() {
		return advertised
	}
	sources, err := relay.Sources(router, proven, own)
	if err != nil {
		s.log.Debug("could not choose a source address for the connection to the router", "error", err) // dialling reports the same problem
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.origin.pick(sources)
}

// watchSource returns the local address for BFD. It is the same as for BGP,
// because the router expects this. If it is invalid, any address may be used.
// The caller holds mu.
func (s *session) watchSource() netip.Addr {
	switch {
	case s.params.source.IsValid():
		return s.params.source
	case s.found.Local.IsValid():
		return s.found.Local.WithZone("")
	case s.origin.proven.IsValid():
		return s.origin.proven
	}
	return s.origin.first
}
