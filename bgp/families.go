package bgp

import "net/netip"

// speaking has the negotiated parameters of a session that matter for other sessions.
type speaking struct {
	name        string
	asn         uint32
	transport   netip.Addr // the router's address
	established bool
	router      netip.Addr // its BGP identifier, unique within its AS (RFC 6286 2.1)
	ipv4, ipv6  bool
}

func (s *session) speaking() speaking {
	s.mu.Lock()
	defer s.mu.Unlock()
	sp := speaking{name: s.params.name, asn: s.params.asn, transport: s.found.Router}
	if s.state == stateEstablished && s.link != nil {
		peer := s.link.observer.peer
		sp.established, sp.asn, sp.router, sp.ipv4, sp.ipv6 = true, peer.ASN, peer.RouterID, peer.IPv4, peer.IPv6
	}
	return sp
}

// takes reports whether the router of the session "of" accepts routes of an address
// family on session s instead. Many routers have a separate session for each family, with
// addresses of that family. While s is not established, this is derived from the
// configuration.
func (s speaking) takes(ipv4 bool, of speaking) bool {
	switch {
	case s.name == of.name || s.asn != of.asn:
		return false
	case !s.established:
		return s.transport.Is4() == ipv4 && of.transport.Is4() != ipv4
	}
	return s.router == of.router && (ipv4 && s.ipv4 || !ipv4 && s.ipv6)
}

// divide finds the sessions whose routers accept the Unspoken prefixes on another
// session. This is normal, so the error is removed from their status.
func divide(all []SessionStatus, sessions []speaking) {
	for i := range all {
		st := &all[i]
		if !st.Established || len(st.Unspoken) == 0 {
			continue
		}
		for _, other := range sessions {
			if other.takes(st.Unspoken[0].Addr().Is4(), sessions[i]) {
				// For an established session, LastError can only be about a missing
				// address family.
				st.OtherFamily, st.LastError = other.name, ""
				break
			}
		}
	}
}
