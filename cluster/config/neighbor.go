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
	Address netip.Addr `json:"address"`                            // the router's IP address; a neighbor without one needs `interface` or `gateway`
	// Interface is the nodes' network interface to the router. Alone, it means BGP unnumbered: each node finds the router's
	// link-local address, and announces IPv4 and IPv6 VIPs over that session (RFC 8950). With `gateway`, it selects one
	// of several default gateways.
	Interface string `json:"interface" format:"interface"`
	// Gateway makes each node peer with its own default gateway of this address family, instead of `address`.
	Gateway  Family        `json:"gateway" words:"ipv4 ipv6"`
	Port     uint16        `json:"port" default:"179" filled:"true" range:"1..65535"`                         // the router's BGP port; with `passive`, the port on which the nodes listen
	ASN      uint32        `json:"asn" required:"true" range:"1..4294967294" named:"external" notation:"asn"` // the router's AS number (remote AS), or external for any other than the local one
	LocalASN uint32        `json:"local_asn" range:"1..4294967294" notation:"asn"`                            // the nodes' AS number in sessions with this router; default: each node's `asn` in the top-level `nodes`
	Nodes    []string      `json:"nodes" format:"name" least:"name at least one node" notation:"node"`        // the nodes that peer with this router; default: all
	HoldTime time.Duration `json:"hold_time" default:"3s" filled:"true" range:"3s..65535s" whole:"true"`      // the BGP hold time (RFC 4271 4.2), in whole seconds: the session fails if no message arrives for this long
	// ConnectRetry is the longest wait before a lost session is retried, in whole seconds.
	ConnectRetry time.Duration `json:"connect_retry" default:"1s" filled:"true" range:"1s..3600s" whole:"true"`
	// Communities are the BGP communities of all VIPs' routes to this neighbor, in the same format as those of a VIP. An UPDATE
	// has 4096 bytes for all its attributes (RFC 4271 4), which limits their number.
	Communities      []string `json:"communities" format:"community" max:"64" empty:"ok"`
	LargeCommunities []string `json:"large_communities" format:"large_community" max:"64" empty:"ok"` // the large BGP communities of all VIPs' routes to this neighbor, in the same format as those of a VIP
	MED              *uint32  `json:"med" range:"0..4294967295"`                                      // the multi-exit discriminator of the routes, of which the lowest wins; default: none is sent
	// ASPathPrepend is how many extra times local_asn is prepended to the AS path. It works only with eBGP.
	ASPathPrepend int `json:"as_path_prepend" range:"0..16"`
	// LocalPreference is the LOCAL_PREF of the routes, of which the highest wins (RFC 4271 5.1.5). It works only with iBGP,
	// where `asn` equals local_asn. Default: 100.
	LocalPreference *uint32 `json:"local_preference" range:"0..4294967295"`
	// NextHops maps node names to the addresses that these nodes announce as next hops: at most one of each family. Default:
	// the addresses in each node's node file; with `gateway`, the session's address for its own family. BGP unnumbered always
	// uses the link-local address.
	NextHops map[string][]netip.Addr `json:"next_hops" empty:"ok" notation:"node"`
	// Password is the TCP MD5 password of the session (RFC 2385), with 1 to 80 bytes. The router must have the same one.
	Password Secret `json:"password" max:"256"`
	// TTLSecurity is how many hops away the router may be (GTSM, RFC 5082). Packets from farther away are dropped. Use 1 or
	// true for a router on the same link. It cannot be combined with `multihop`.
	TTLSecurity int `json:"ttl_security" range:"1..254" off:"0" truth:"1"`
	// Multihop is the TTL of outgoing packets, for eBGP multihop. A router with TTL security requires 255, and any other
	// router accepts that. Default: 255.
	Multihop int `json:"multihop" range:"1..255"`
	// Passive makes the nodes listen on `port` and wait for the router to connect, instead of connecting to it. It needs `address`.
	Passive bool `json:"passive"`
	// Source is the source address of the session (update-source): one address if one node peers with the neighbor, or a
	// mapping by node name, such as {n1: 10.0.1.2, n2: 10.0.2.2}. A node without one uses one of its addresses in the
	// router's subnet, preferably the one in its node file. With `passive`, it accepts the session on any address.
	Source map[string]netip.Addr `json:"source" single:"ok" notation:"node"`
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
	BFD *BFD `json:"bfd" null:"write {} for the defaults, or remove it for no BFD" switch:"absent"`
}

// ExternalASN is the ASN of a neighbor with `asn: external`.
const ExternalASN = schema.Named

// NoLocalASN says why a node has no session with a neighbor that selects it.
const NoLocalASN = "the node has no ASN: give it an asn in the top-level nodes, or set the neighbor's local_asn"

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

// Where says how the nodes find the router, such as "10.0.0.1", "on eth1" or "ipv4 gateway".
func (n Neighbor) Where() string {
	switch {
	case n.Address.IsValid():
		return n.Address.String()
	case n.Unnumbered():
		return "on " + n.Interface
	case n.Interface != "":
		return string(n.Gateway) + " gateway on " + n.Interface
	}
	return string(n.Gateway) + " gateway"
}

// OverIPv4 reports whether the session runs over IPv4.
func (n Neighbor) OverIPv4() bool { return n.Address.Is4() || n.Gateway == "ipv4" }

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

func checkNeighbors(c *Checker, cfg Config) {
	byRouter := map[string][]Neighbor{}
	for i, b := range cfg.Neighbors {
		p := diag.Element("neighbors", i)
		if b.checkRouter(c, p) {
			b.checkOverlap(c, p, byRouter[b.Where()])
			byRouter[b.Where()] = append(byRouter[b.Where()], b)
		}
		checkASN(c, p+".asn", b.ASN)
		checkASN(c, p+".local_asn", b.LocalASN)
		b.checkNextHops(c, p+".next_hops")
		b.checkTransport(c, p)
		b.checkSources(c, p+".source")
		if c.Sure(p+".local_asn") && !c.Has(p, "local_asn", b) && !c.Incomplete["nodes"] {
			b.checkNodeASNs(c, p, cfg)
		}
		if !c.Sure(p+".asn") || !c.Sure(p+".local_asn") || b.ASN == 0 {
			continue
		}
		for _, local := range cfg.localASNs(b) {
			if b.checkAttributes(c, p, local) {
				break
			}
		}
	}
	for i, n := range cfg.Nodes {
		uses := func(b Neighbor) bool { return b.LocalASN == 0 && b.SelectsNode(n.Name) }
		if n.ASN != 0 && !c.Incomplete["neighbors"] && !slices.ContainsFunc(cfg.Neighbors, uses) {
			c.Add(diag.Element("nodes", i)+".asn", "has no effect: only a neighbor without local_asn uses it, and this node has none")
		}
	}
}

// localASNs returns the ASNs that nodes have in their sessions with a neighbor.
func (c Config) localASNs(b Neighbor) (all []uint32) {
	if b.LocalASN != 0 {
		return []uint32{b.LocalASN}
	}
	for _, n := range c.Nodes {
		if n.ASN != 0 && b.SelectsNode(n.Name) {
			all = append(all, n.ASN)
		}
	}
	return all
}

// checkNodeASNs checks that the nodes of a neighbor without local_asn have their own.
func (n Neighbor) checkNodeASNs(c *Checker, path string, cfg Config) {
	if len(cfg.localASNs(n)) == 0 {
		c.Add(path+".local_asn", "is required, unless each node has an asn in the top-level nodes")
		return
	}
	for j, node := range n.Nodes {
		if cfg.Node(node).ASN == 0 {
			c.Add(diag.Element(path+".nodes", j), "node %s has no ASN: give it an asn in the top-level nodes, or set local_asn", diag.Quote(node))
		}
	}
}

// checkAttributes refuses the settings that do not work with a local ASN, and reports whether there are any.
func (n Neighbor) checkAttributes(c *Checker, path string, local uint32) (refused bool) {
	refuse := func(key, format string, args ...any) {
		c.Add(path+"."+key, format, args...)
		refused = true
	}
	within := n.ASN == local
	if within && n.LocalRole != "" {
		refuse("local_role", "works towards another AS only (RFC 9234)")
	}
	switch {
	case within && n.ASPathPrepend > 0:
		refuse("as_path_prepend", "works towards another AS only: a router of AS %d would treat the path as a loop (RFC 4271 9.1.2)", n.ASN)
	case within || !c.Has(path, "local_preference", n):
	case n.ASN == ExternalASN:
		refuse("local_preference", "works within one AS only, and asn is external (RFC 4271 5.1.5)")
	default:
		refuse("local_preference", "works within one AS only: it may not be sent from AS %d to AS %d (RFC 4271 5.1.5)", local, n.ASN)
	}
	return refused
}

// checkRouter checks the keys that identify the router, and reports whether they do.
func (n Neighbor) checkRouter(c *Checker, path string) bool {
	switch addressed, found := c.Has(path, "address", n), c.Has(path, "interface", n) || c.Has(path, "gateway", n); {
	case addressed:
		if reason := formats.NotUnicast(n.Address); reason != "" {
			c.Add(path+".address", "is %s, %s", n.Address, reason)
		}
		c.Useless(path, n, "a neighbor without an address only: remove one of them", "interface", "gateway")
	case !found && c.Sure(path+".address") && c.Sure(path+".interface") && c.Sure(path+".gateway"):
		c.Add(path+".address", "is required, unless interface (BGP unnumbered) or gateway is set")
	case found:
		c.Useless(path, n, "an address only, since a discovered router is one hop away", "multihop")
		if n.Passive {
			c.Add(path+".passive", "works with an address only: the nodes connect to a router that they discover")
		}
		if n.Unnumbered() {
			c.Useless(path, n, "address or gateway only, since BGP unnumbered uses the link-local address", "source", "next_hops")
		}
	}
	return n.Address.IsValid() || n.Interface != "" || n.Gateway != ""
}

// checkOverlap refuses a second session of a node with a router, which identifies its neighbors by their addresses.
// earlier are the neighbors for the same router.
func (n Neighbor) checkOverlap(c *Checker, path string, earlier []Neighbor) {
	router := n.Where()
	if n.Unnumbered() {
		router = "the router " + router
	} else if n.Gateway != "" {
		router = "the " + router
	}
	if len(n.Nodes) == 0 && len(earlier) > 0 && c.Sure(path+".nodes") {
		c.Add(path+".nodes", "defaults to all nodes, but neighbor %s already peers with %s: list the nodes of each", diag.Quote(earlier[0].Name), router)
	}
	for j, node := range n.Nodes {
		if i := slices.IndexFunc(earlier, func(b Neighbor) bool { return b.SelectsNode(node) }); i >= 0 && node != "" && slices.Index(n.Nodes, node) == j {
			c.Add(diag.Element(path+".nodes", j), "node %s already peers with %s as neighbor %s", diag.Quote(node), router, diag.Quote(earlier[i].Name))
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
func (n Neighbor) checkSources(c *Checker, path string) {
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
		case node != schema.SingleKey && !n.SelectsNode(node):
			c.Add(at, "%s is not in this neighbor's nodes", diag.Quote(node))
		case node == schema.SingleKey && len(n.Source) > 1:
			c.Add(at, "is both one address and one for each node")
		case reason != "":
			c.Add(at, "is %s, %s", a, reason)
		case (n.Address.IsValid() || n.Gateway != "") && a.Is4() != n.OverIPv4():
			c.Add(at, "is %s, must be of the family of the neighbor's address", a)
		case node == schema.SingleKey && len(n.Nodes) == 0 && !n.Unnumbered():
			c.Add(at, "is an address of one node, and this neighbor is for all nodes: write one for each, such as {n1: %s}", a)
		case node == schema.SingleKey && len(n.Nodes) > 1:
			c.Add(at, "is an address of one node, and this neighbor has %d: write one for each, such as {%s: %s}", len(n.Nodes), slices.Min(n.Nodes), a)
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

func (n Neighbor) checkNextHops(c *Checker, path string) {
	hops := n.NextHops
	for _, node := range slices.Sorted(maps.Keys(hops)) {
		p := diag.Join(path, node)
		if !n.SelectsNode(node) {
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
