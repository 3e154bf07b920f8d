package config

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// Neighbor is a BGP peer: a router that the nodes announce VIPs to.
type Neighbor struct {
	Name    string     `json:"name" required:"true" format:"name"` // the name by which VIPs and commands refer to the neighbor
	Address netip.Addr `json:"address" required:"true"`            // the router's IP address
	// Interface is the nodes' network interface to the router. Alone, it means BGP unnumbered: each node finds the router's
	// link-local address, and announces IPv4 and IPv6 VIPs over that session (RFC 8950). With `gateway`, it selects one
	// of several default gateways.
	Interface string `json:"interface" format:"interface"`
	// Gateway makes each node peer with its own default gateway of this address family, instead of `address`.
	Gateway  Family        `json:"gateway" words:"ipv4 ipv6"`
	Port     uint16        `json:"port" default:"179" filled:"true" range:"1..65535"`                    // the router's BGP port; with `passive`, the port on which the nodes listen
	ASN      uint32        `json:"asn" required:"true" range:"1..4294967294"`                            // the router's AS number (remote AS)
	LocalASN uint32        `json:"local_asn" required:"true" range:"1..4294967294"`                      // the nodes' AS number in sessions with this router
	Nodes    []string      `json:"nodes" format:"name" least:"name at least one node"`                   // the nodes that peer with this router; default: all
	HoldTime time.Duration `json:"hold_time" default:"3s" filled:"true" range:"3s..65535s" whole:"true"` // the BGP hold time (RFC 4271 4.2), in whole seconds: the session fails if no message arrives for this long
	// ConnectRetry is the longest wait before a lost session is retried, in whole seconds.
	ConnectRetry time.Duration `json:"connect_retry" default:"1s" filled:"true" range:"1s..3600s" whole:"true"`
	// Communities are the BGP communities of all routes to this neighbor, in the same format as those of a VIP. An UPDATE
	// has 4096 bytes for all its attributes (RFC 4271 4), which limits their number.
	Communities      []string `json:"communities" format:"community" max:"64" empty:"ok"`
	LargeCommunities []string `json:"large_communities" format:"large_community" max:"64" empty:"ok"` // the large BGP communities of all routes to this neighbor, in the same format as those of a VIP
	MED              *uint32  `json:"med" range:"0..4294967295"`                                      // the multi-exit discriminator of the routes, of which the lowest wins; default: none is sent
	// ASPathPrepend is how many extra times local_asn is prepended to the AS path. It works only with eBGP.
	ASPathPrepend int `json:"as_path_prepend" range:"0..16"`
	// LocalPreference is the LOCAL_PREF of the routes, of which the highest wins (RFC 4271 5.1.5). It works only with iBGP,
	// where `asn` equals local_asn. Default: 100.
	LocalPreference *uint32 `json:"local_preference" range:"0..4294967295"`
	// NextHops maps node names to the addresses that these nodes announce as next hops: at most one of each family. Default:
	// the addresses in each node's node file.
	NextHops map[string][]netip.Addr `json:"next_hops" empty:"ok"`
	// Password is the TCP MD5 password of the session (RFC 2385), with 1 to 80 bytes. The router must have the same one.
	Password Secret `json:"password" max:"256"`
	// TTLSecurity is how many hops away the router may be (GTSM, RFC 5082). Packets from farther away are dropped. Use 1 or
	// true for a router on the same link. It cannot be combined with `multihop`.
	TTLSecurity int `json:"ttl_security" range:"1..254" off:"0" truth:"1"`
	// Multihop is the TTL of outgoing packets, for eBGP multihop. A router with TTL security requires 255, and any other
	// router accepts that. Default: 255.
	Multihop int `json:"multihop" range:"1..255"`
	// Passive makes the nodes listen on `port` and wait for the router to connect, instead of connecting to it.
	Passive bool `json:"passive"`
	// Source is the source address of the session (update-source): one address if one node peers with the neighbor, or a
	// mapping by node name, such as {n1: 10.0.1.2, n2: 10.0.2.2}. A node without one uses one of its addresses in the
	// router's subnet, preferably the one in its node file. With `passive`, it accepts the session on any address.
	Source map[string]netip.Addr `json:"source" single:"ok"`
	// LocalRole is the BGP role of the local AS (RFC 9234), which some routers require. rs means route server. The router
	// must have the matching role: customer goes with provider, rs with rs-client, and peer with peer. It works only with
	// eBGP. Default: no role is sent.
	LocalRole Role `json:"local_role" words:"customer provider peer rs rs-client"`
	// AnnounceNode makes each node also announce those of its own addresses that are on `lo`, even while it is drained.
	// Default: true with BGP unnumbered.
	AnnounceNode *bool `json:"announce_node"`
	// SlowStart is the time over which a node that joins or returns raises its link bandwidth to its full weight. Default: off.
	SlowStart time.Duration `json:"slow_start" range:"1s..1h" off:"0s"`
	// BFD enables Bidirectional Forwarding Detection (RFC 5880, 5881, 5883), with which a node and the router detect each
	// other's failure within a fraction of a second. It must also be enabled on the router. Default: off.
	BFD *BFD `json:"bfd" null:"write {} for the defaults, or remove it for no BFD"`
}

// Role is the role of an AS towards another one (RFC 9234).
type Role string

// BFD sets the timers that detect the failure of a neighbor. The router has its own timers, and the slower of
// the two settings applies.
type BFD struct {
	Interval   time.Duration `json:"interval" default:"50ms" filled:"true" range:"10ms..10s"` // the time between packets, before jitter; under 50ms a busy node may be mistaken for a dead one
	Multiplier int           `json:"multiplier" default:"3" filled:"true" range:"2..255"`     // the number of intervals without a packet after which the session fails
}

// SelectsNode reports whether a node peers with the neighbor.
func (n Neighbor) SelectsNode(node string) bool {
	return len(n.Nodes) == 0 || slices.Contains(n.Nodes, node)
}

// Unnumbered reports whether the session runs between link-local addresses.
func (n Neighbor) Unnumbered() bool { return n.Interface != "" && n.Gateway == "" }

// AnnouncesNode reports whether the nodes announce their own addresses to the neighbor.
func (n Neighbor) AnnouncesNode() bool {
	if n.AnnounceNode == nil {
		return n.Unnumbered()
	}
	return *n.AnnounceNode
}

// SourceOf returns the address that a node uses for its session with the neighbor. It is
// invalid if the node may use any address.
func (n Neighbor) SourceOf(node string) netip.Addr {
	if a, ok := n.Source[node]; ok {
		return a
	}
	return n.Source[schema.SingleKey]
}

func checkNeighbors(c *Checker, neighbors []Neighbor) {
	type session struct {
		node   string
		router netip.Addr
	}
	sessions := map[session]string{}
	for i, b := range neighbors {
		p := diag.Element("neighbors", i)
		if c.Source == nil || c.Has(p, "address", b) {
			if reason := formats.NotUnicast(b.Address); reason != "" {
				c.Add(p+".address", "is %s, %s", b.Address, reason)
			}
		}
		checkASN(c, p+".asn", b.ASN)
		checkASN(c, p+".local_asn", b.LocalASN)
		nodes := map[string]bool{}
		for j, node := range b.Nodes {
			if nodes[node] || node == "" {
				continue
			}
			nodes[node] = true
			if !b.Address.IsValid() {
				continue
			}
			// GoBGP, like most BGP speakers, identifies a neighbor by its address.
			if other, ok := sessions[session{node, b.Address}]; ok {
				c.Add(diag.Element(p+".nodes", j), "node %s already peers with %s as neighbor %s", diag.Quote(node), b.Address, diag.Quote(other))
				continue
			}
			sessions[session{node, b.Address}] = b.Name
		}
		checkNextHops(c, p+".next_hops", b.NextHops, nodes)
		b.checkTransport(c, p)
		b.checkSources(c, p+".source", nodes)
		if !c.Sure(p+".asn") || !c.Sure(p+".local_asn") || b.ASN == 0 || b.LocalASN == 0 {
			continue
		}
		if b.ASN == b.LocalASN && b.LocalRole != "" {
			c.Add(p+".local_role", "works towards another AS only (RFC 9234)")
		}
		switch within := b.ASN == b.LocalASN; {
		case within && b.ASPathPrepend > 0:
			c.Add(p+".as_path_prepend", "works towards another AS only: a router of AS %d would treat the path as a loop (RFC 4271 9.1.2)", b.ASN)
		case !within && c.Has(p, "local_preference", b):
			c.Add(p+".local_preference", "works within one AS only: it may not be sent from AS %d to AS %d (RFC 4271 5.1.5)", b.LocalASN, b.ASN)
		}
	}
}

// checkTransport checks the settings for the connection to a neighbor.
func (n Neighbor) checkTransport(c *Checker, path string) {
	n.checkPassword(c, path+".password")
	if n.TTLSecurity > 0 && n.Multihop > 0 {
		c.Add(path+".multihop", "has no effect with ttl_security, which sends a TTL of 255 (RFC 5082)")
	}
}

// checkSources checks the addresses that the nodes use for their sessions with a neighbor.
func (n Neighbor) checkSources(c *Checker, path string, nodes map[string]bool) {
	owners := map[netip.Addr]string{}
	for _, node := range slices.Sorted(maps.Keys(n.Source)) {
		a, at := n.Source[node], path
		if node != schema.SingleKey {
			at = diag.Join(path, node)
		}
		owner, taken := owners[a]
		owners[a] = node
		reason := formats.NotUnicast(a)
		switch {
		case node != schema.SingleKey && !nodes[node]:
			c.Add(at, "%s is not in this neighbor's nodes", diag.Quote(node))
		case node == schema.SingleKey && len(n.Source) > 1:
			c.Add(at, "is both one address and one for each node")
		case reason != "":
			c.Add(at, "is %s, %s", a, reason)
		case n.Address.IsValid() && a.Is4() != n.Address.Is4():
			c.Add(at, "is %s, must be of the family of the neighbor's address", a)
		case node == schema.SingleKey && len(nodes) > 1:
			c.Add(at, "is an address of one node, and this neighbor has %d: write one for each, such as {%s: %s}", len(nodes), slices.Min(slices.Collect(maps.Keys(nodes))), a)
		case taken:
			c.Add(at, "%s is the source of node %s already", a, diag.Quote(owner))
		}
	}
}

// maxPassword is the longest password for TCP-MD5 on Linux (TCP_MD5SIG_MAXKEYLEN).
const maxPassword = 80

func (n Neighbor) checkPassword(c *Checker, path string) {
	switch password, known := c.opened(path, "password", PasswordPurpose(n.Name), n.Password); {
	case !known:
	case len(password) > maxPassword:
		c.Add(path, "has %d bytes, TCP-MD5 takes at most %d", len(password), maxPassword)
	case password == "" && (n.Password != "" || c.Source != nil && c.Has(strings.TrimSuffix(path, ".password"), "password", n) && c.Sure(path)):
		c.Add(path, "is empty: give it a value or remove it")
	case strings.ContainsRune(string(password), 0):
		// FRR and others end the password at a zero byte.
		c.Add(path, "has a zero byte")
	}
}

func checkNextHops(c *Checker, path string, hops map[string][]netip.Addr, nodes map[string]bool) {
	for _, node := range slices.Sorted(maps.Keys(hops)) {
		p := diag.Join(path, node)
		if !nodes[node] {
			c.Add(p, "%s is not in this neighbor's nodes", diag.Quote(node))
		}
		if len(hops[node]) == 0 {
			c.Add(p, "is empty, must have at least one address")
		}
		var v4, v6 bool
		for j, a := range hops[node] {
			at := diag.Element(p, j)
			reason := formats.NotUnicast(a)
			switch {
			case reason != "":
				c.Add(at, "is %s, %s", a, reason)
			case a.Is4() && v4, a.Is6() && v6:
				c.Add(at, "%s is a second next hop of its address family: only one of each family is announced", a)
			}
			v4, v6 = v4 || a.Is4(), v6 || a.Is6()
		}
	}
}

func checkASN(c *Checker, path string, asn uint32) {
	switch asn {
	case 23456:
		c.Add(path, "is 23456, which stands for a four-octet ASN and cannot be used as a real one (RFC 6793)")
	case 65535:
		c.Add(path, "is %d, which is reserved (RFC 7300)", asn)
	}
}
