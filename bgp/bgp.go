// Package bgp announces routes to BGP neighbors. It never learns routes from them. The
// caller sets the desired State, and the speaker opens sessions and announces routes
// accordingly. SessionStatus reports the results.
package bgp

import (
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/bgp/discover"
	"github.com/pharos-lb/pharos/bgp/relay"
)

// State is the complete configuration of the speaker: its neighbors, and the routes to
// announce to each.
type State struct {
	RouterID netip.Addr // an IPv4 address, unique among the cluster's nodes (RFC 4271 4.2)
	// Addresses are the addresses by which routers usually know this node. They are
	// candidates for the local address if a Neighbor has no Source. A change does not
	// affect established sessions.
	Addresses []netip.Addr
	Neighbors []Neighbor // names are unique
}

// Neighbor has the settings of one session and the routes to announce on it.
type Neighbor struct {
	Name         string
	Address      netip.Addr      // invalid with Discover
	Discover     discover.Target // where to find a router without an Address; not with Passive
	Port         uint16          // port of the router or, with Passive, of this node
	ASN          uint32          // ASN of the router; 0: any other than LocalASN
	LocalASN     uint32          // ASN of this node on this session
	HoldTime     time.Duration   // whole seconds, at least 3s (RFC 4271 4.2); the keepalive interval is a third of it
	ConnectRetry time.Duration   // whole seconds, at least 1s
	// Password is the key for signing the TCP segments of the session (TCP-MD5, RFC
	// 2385). If it is empty, they are not signed.
	Password relay.Password
	// TTLSecurity is the maximum number of hops to the router, 1 to 254 (RFC 5082). 0 means no limit.
	// It cannot be combined with Multihop.
	TTLSecurity int
	// Multihop is the TTL of sent packets. 0 means 255.
	Multihop int
	// Passive makes the node wait for the router to connect, instead of dialling it. The
	// node listens on Port, on the address Source or, without one, on all addresses.
	Passive bool
	// Source is the local address of the session, in the same family as Address. If it is
	// invalid, the speaker chooses the address of the node that the router most likely
	// knows.
	Source netip.Addr
	// LocalRole is the BGP role of this node's AS towards the router's (RFC 9234), for
	// sessions between different ASes only. If it is 0, no role is sent, and any role of
	// the router is accepted.
	LocalRole relay.Role
	// BFD turns on Bidirectional Forwarding Detection in both directions. The BGP session
	// ends as soon as BFD detects that the router cannot be reached. nil turns BFD off. A
	// change does not affect the BGP session, unless it turns BFD off for a router that has waited for BFD.
	BFD *bfd.Config
	// Routes are all routes to announce. Routes that are not in the list are withdrawn.
	Routes []Route
}

// Route is one prefix with its path attributes.
type Route struct {
	Prefix      netip.Prefix
	NextHop     netip.Addr // in the prefix's family, or unspecified for the session's local address (RFC 8950)
	Communities []uint32   // RFC 1997
	// LargeCommunities are for ASNs that do not fit into two octets.
	LargeCommunities []LargeCommunity // RFC 8092
	MED              *uint32          // nil: none is sent
	// LocalPref is for sessions within one AS only (RFC 4271 5.1.5). Routers prefer the
	// route with the highest value. nil means 100.
	LocalPref *uint32
	Prepend   int // number of additional copies of the local ASN in the path; for sessions between different ASes only
	// Bandwidth is the link bandwidth in bits per second, by which routers weight their ECMP paths (RFC 10005). With 0, none is sent.
	Bandwidth uint64
}

// LargeCommunity is a community of three numbers (RFC 8092 3): the ASN that defines its
// meaning, and two numbers that this AS may use freely.
type LargeCommunity struct {
	ASN, Function, Value uint32
}

// SessionStatus is the status of the session with one neighbor.
type SessionStatus struct {
	Neighbor    string
	Address     netip.Addr // of the router; invalid while none is found
	ASN         uint32     // of the router; 0 while an external one is unknown
	Established bool
	State       string // RFC 4271 8.2.2, in lower case: idle, connect, active, opensent, openconfirm, established
	// Since is when the session last entered or left the state established. It is zero if that has never happened.
	Since     time.Time
	Announced []netip.Prefix
	// Unspoken are the prefixes that cannot be announced to the router, because it did
	// not negotiate their address family (RFC 4760 8). It is empty while the session is
	// down.
	Unspoken []netip.Prefix
	// OtherFamily is the name of another neighbor whose session is with the same router
	// and announces Unspoken. It is empty if there is none.
	OtherFamily string
	// NoIPv4 and NoIPv6 say that the established session cannot carry routes of that family.
	NoIPv4, NoIPv6 bool
	// Refused says that the session is down because one side has rejected the other's OPEN, so that waiting will not help.
	Refused bool
	// Unreached says that the session is down because no router was found, or because the last attempt to dial got no answer from it.
	// A router that refuses or closes connections may only be waiting for one of its timers.
	Unreached bool
	// Unacknowledged says that the password or the TTL of the established session has changed, and that the router has not
	// answered since. There is no event when it answers.
	Unacknowledged bool
	// LastError says why the session last ended or could not start. It is empty if neither has happened.
	LastError string
	Flaps     int         // number of times that an established session was lost
	BFD       *bfd.Status // nil: BFD is off for this neighbor
}
