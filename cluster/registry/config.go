// Package registry defines the configuration on which the nodes of a cluster agree: VIPs,
// neighbors, certificates, listeners with their routes, pools and servers. It parses,
// validates, compares and prints configurations. It does not replicate them or put them into
// effect.
//
// Each field is described once, by its tags (see schema.go). The code for reading, writing,
// defaults, copies and the checks of single values works with any field.
package registry

import (
	"net/netip"
	"slices"
	"time"
)

// Config is one whole cluster configuration, as an operator writes it. A
// Config that Parse returned without error is valid and is never changed
// afterwards: share it freely, copy to alter. What the operator left out is
// left out here as well, but for the fields that have been there from the first
// version: Parse fills those in. Effective fills in all.
type Config struct {
	VIPs         []VIP         `json:"vips" empty:"ok"`                    // the addresses that clients connect to
	Neighbors    []Neighbor    `json:"neighbors" empty:"ok"`               // the routers that VIPs are announced to by BGP
	Certificates []Certificate `json:"certificates" empty:"ok" max:"1000"` // for listeners with TLS
	Listeners    []Listener    `json:"listeners" empty:"ok"`               // the ports of VIPs, and what is done with what comes there
	Pools        []Pool        `json:"pools" empty:"ok"`                   // the servers that do the work
	// Steering hands packets of connections that a router brings to another node
	// than before on to the node that has the connection. Absent: with the defaults.
	Steering *Steering `json:"steering" null:"write {} for the defaults, or take it out, which means the same"`
	// History says how many earlier versions the cluster keeps. Absent: with the defaults.
	History *History `json:"history" null:"write {} for the defaults, or take it out, which means the same"`
	// Registry is a database with a table of servers, which other tools read and write as well.
	// Absent: none.
	Registry *Registry `json:"registry" null:"write {mode: source}, or take it out for no database"`
	// AccessLog says what the lines of the access log say. Absent: with the defaults.
	AccessLog *AccessLog `json:"access_log" null:"write {format: combined}, or take it out for the defaults"`
	// Tracing sends traces of requests to a collector. Absent: none are made.
	Tracing *Tracing `json:"tracing" null:"write {otlp: \"http://COLLECTOR:4318\"}, or take it out for no traces"`
}

// HasObjects reports whether a configuration has anything beside settings: a VIP,
// neighbor, certificate, listener or pool.
func (c Config) HasObjects() bool {
	return len(c.VIPs)+len(c.Neighbors)+len(c.Certificates)+len(c.Listeners)+len(c.Pools) > 0
}

// Steering is how the nodes hand packets on to one another, in the kernel.
type Steering struct {
	Enabled *bool  `json:"enabled" default:"true"`
	Port    uint16 `json:"port" default:"7479" range:"1..65535"` // UDP, of the tunnel between the nodes
}

// History is how long the cluster remembers changes, for "pharos history" and "pharos rollback". The
// oldest are forgotten as soon as one of the limits is reached, and also beyond 64 MiB.
type History struct {
	// Versions is the number of changes, those of servers by operators included. 0: none is kept,
	// which a cluster needs that goes back to the first release.
	Versions *int          `json:"versions" default:"1000" range:"0..10000"`
	Age      time.Duration `json:"age" default:"8760h" range:"1h..87600h"`
}

// Snapshot is a Config with the version that the cluster gave it. Version 0 is
// the empty configuration of a new cluster; each accepted change adds one.
type Snapshot struct {
	Version uint64 `json:"version"`
	Config  Config `json:"config"`
}

// Mode is how a node attracts the traffic of a VIP.
type Mode string

const (
	ModeBGP Mode = "bgp" // the nodes announce the VIP to the neighbors
	ModeARP Mode = "arp" // one node at a time answers for it on its link, by ARP or, for IPv6, by NDP
)

// VIP is a virtual IP: one service address, of one or both families, that the
// nodes share.
type VIP struct {
	Name string `json:"name" required:"true" format:"name"`
	// Addresses are each in one VIP only. In mode arp, one node has all of them, each on the
	// interface of its subnet, such as the addresses of a gateway on its two sides.
	Addresses []netip.Addr `json:"addresses" required:"true" least:"have at least one address"`
	Mode      Mode         `json:"mode" default:"bgp" filled:"true" words:"bgp arp"`
	// Nodes are those that announce the VIP, or answer for it. Absent: all, in
	// mode bgp all that speak with one of its neighbors.
	Nodes []string `json:"nodes" format:"name" max:"1000"`
	// Group has the same name on VIPs that must be at one node together, such as one outside and one
	// inside, with listeners of their own. In mode arp, one node has all of them. In both modes, a
	// node that does not serve one of them gives up the others too, if another node can serve more of
	// the group; with fail_open: false in any case. They must have the same mode and nodes, and the
	// same keys in arp but for interfaces.
	Group string `json:"group" format:"name"`
	// Neighbors are those that the VIP is announced to. Absent: all.
	Neighbors []string `json:"neighbors" ref:"neighbors" max:"1000"`
	// Communities are added to those of the neighbor: "ASN:value" (RFC 1997), or
	// one of the words graceful-shutdown (RFC 8326), no-export, no-advertise
	// (RFC 1997) and blackhole (RFC 7999).
	Communities []string `json:"communities" format:"community" max:"64" empty:"ok"`
	// LargeCommunities are added to those of the neighbor: "ASN:function:value"
	// (RFC 8092).
	LargeCommunities []string `json:"large_communities" format:"large_community" max:"64" empty:"ok"`
	MED              *uint32  `json:"med" range:"0..4294967295"` // in place of the neighbor's
	// ASPathPrepend is in place of the neighbor's, towards other ASes.
	ASPathPrepend *int `json:"as_path_prepend" range:"0..16"`
	// LocalPreference is in place of the neighbor's, towards our own AS.
	LocalPreference *uint32 `json:"local_preference" range:"0..4294967295"`
	// ARP is how it is answered for, in mode arp. Absent: with the defaults.
	ARP *ARP `json:"arp" null:"write {} for the defaults, or take it out, which means the same"`
	// MinHealthy closes the gate of a node that sees fewer healthy servers in
	// any pool that the VIP's listeners send to. Default: 0, which is never.
	MinHealthy int `json:"min_healthy" range:"0..10000"`
	// Check is for a VIP of another service on the nodes, such as a database or another proxy. Each
	// node checks its own, and does not announce the VIP while that fails. The VIP needs no listener.
	// The keys are those of a pool's health_check, without drain_on, on_down and on_failback. The port has to be
	// there, except with command, and the address is the VIP's by default. If the check fails on all
	// nodes, fail_open decides: set that to false where the VIP may only be at a node that passes, such
	// as the primary of a database.
	Check *HealthCheck `json:"check" null:"write {port: PORT} for a TCP check, or take it out for no check" described:"later"`
	// WithoutListener announces the VIP though it has neither a listener nor a check, such as the
	// address of a gateway.
	WithoutListener bool `json:"without_listener"`
	// FailOpen keeps the VIP announced in spite of too few healthy servers, a
	// full disk, want of descriptors, a failed probe or check or some of several listeners
	// that are not served, as long as no other node could announce it without such
	// a fault: the last one may serve badly, but serves.
	FailOpen *bool `json:"fail_open" default:"true"`
	// Probe is how a node probes itself: by a connection, with a request where
	// the listener speaks HTTP, to each address of each listener of the VIP. The
	// gate opens only once all have passed. Absent: with the defaults.
	Probe *Probe `json:"probe" null:"write {} for the defaults, or take it out, which means the same"`
}

// Probe is how often a node probes its own listeners, and when it believes what
// it finds.
type Probe struct {
	// Interval is halved while probes fail, until it is believed. A listener that has
	// passed is probed about once a second, and at once when an event loop or its queue
	// stands still. 0s: the node does not probe.
	Interval *time.Duration `json:"interval" default:"100ms" range:"20ms..1m" off:"0s"`
	Timeout  time.Duration  `json:"timeout" default:"100ms" range:"10ms..1m"`
	Fall     int            `json:"fall" default:"3" range:"1..100"` // failures in a row that close the gate
}

// Neighbor is a router that nodes speak BGP with.
type Neighbor struct {
	Name     string        `json:"name" required:"true" format:"name"`
	Address  netip.Addr    `json:"address" required:"true"`
	Port     uint16        `json:"port" default:"179" filled:"true" range:"1..65535"`                    // the router's; with passive, the one that the nodes wait at
	ASN      uint32        `json:"asn" required:"true" range:"1..4294967294"`                            // the router's
	LocalASN uint32        `json:"local_asn" required:"true" range:"1..4294967294"`                      // ours towards it
	Nodes    []string      `json:"nodes" required:"true" format:"name" least:"name at least one node"`   // who speaks with it
	HoldTime time.Duration `json:"hold_time" default:"3s" filled:"true" range:"3s..65535s" whole:"true"` // RFC 4271 4.2
	// ConnectRetry is the longest wait before a lost session is tried again.
	ConnectRetry time.Duration `json:"connect_retry" default:"1s" filled:"true" range:"1s..3600s" whole:"true"`
	// Communities are as those of a VIP. An UPDATE has 4096 octets for all its
	// attributes (RFC 4271 4), which bounds their number.
	Communities      []string `json:"communities" format:"community" max:"64" empty:"ok"`
	LargeCommunities []string `json:"large_communities" format:"large_community" max:"64" empty:"ok"` // as those of a VIP
	MED              *uint32  `json:"med" range:"0..4294967295"`                                      // absent: none is sent
	// ASPathPrepend is how many times LocalASN is added to the path beyond the
	// one that eBGP adds. It works towards another AS only.
	ASPathPrepend int `json:"as_path_prepend" range:"0..16"`
	// LocalPreference is what routers of our own AS choose the path by, the
	// highest first (RFC 4271 5.1.5). It works only where asn is local_asn.
	// Absent: 100.
	LocalPreference *uint32 `json:"local_preference" range:"0..4294967295"`
	// NextHops overrides, by node name, the addresses that the node announces
	// as next hops: at most one of each family. Absent: the node's own
	// addresses, from its node file.
	NextHops map[string][]netip.Addr `json:"next_hops" empty:"ok"`
	// Password signs the session's segments (TCP-MD5, RFC 2385): 1 to 80 bytes in
	// clear, or sealed ("sealed:v1:..."). The router must have the same.
	Password Secret `json:"password" max:"256"`
	// TTLSecurity is how many hops away the router may be; what comes from
	// farther is dropped (GTSM, RFC 5082). True is 1, a router on the same link.
	// Not with multihop.
	TTLSecurity int `json:"ttl_security" range:"1..254" off:"0" truth:"1"`
	// Multihop is the TTL of what is sent. Absent: 255, which a router with TTL
	// security wants and any other takes.
	Multihop int `json:"multihop" range:"1..255"`
	// Passive has the nodes wait for the router to connect, to port, instead of
	// dialling it.
	Passive bool `json:"passive"`
	// Source is the address of the session's own end: one address, if one node
	// speaks with the neighbor, or one for each node, by its name, such as
	// {n1: 10.0.1.2, n2: 10.0.2.2}. A node without one takes one of its addresses
	// on the router's subnet, that of its node file first, or, if passive, any.
	Source map[string]netip.Addr `json:"source" single:"ok"`
	// LocalRole is what our AS is to the router's (RFC 9234): rs is a route server.
	// Some routers ask for it. Theirs has to be the other one of customer and
	// provider, or of rs and rs-client, or peer as well. It works towards
	// another AS only. Absent: the router is told none.
	LocalRole Role `json:"local_role" words:"customer provider peer rs rs-client"`
	// BFD finds a router that cannot be reached within a fraction of a second
	// (RFC 5880, 5881, 5883), and has the router find a dead node so. It must be on
	// at the router, too.
	BFD *BFD `json:"bfd" null:"write {} for the defaults, or take it out for no BFD"` // absent: off
}

// Role is the role of an AS towards another one (RFC 9234).
type Role string

// BFD is how a neighbor is watched. The router's own timers count as well: what
// is used is the slower of the two.
type BFD struct {
	Interval   time.Duration `json:"interval" default:"50ms" filled:"true" range:"10ms..10s"` // between packets, before jitter; under 50ms a busy node may be taken for a dead one
	Multiplier int           `json:"multiplier" default:"3" filled:"true" range:"2..255"`     // how many intervals of silence are a failure
}

// SourceOf returns the address that a node uses for its session with the neighbor. It is
// invalid if the node may use any address.
func (n Neighbor) SourceOf(node string) netip.Addr {
	if a, ok := n.Source[node]; ok {
		return a
	}
	return n.Source[single]
}

// SelectsNode reports whether a node should announce the VIP.
func (v VIP) SelectsNode(node string) bool {
	return len(v.Nodes) == 0 || slices.Contains(v.Nodes, node)
}

// SelectsNeighbor reports whether the VIP should be announced to a neighbor.
func (v VIP) SelectsNeighbor(neighbor string) bool {
	return len(v.Neighbors) == 0 || slices.Contains(v.Neighbors, neighbor)
}
