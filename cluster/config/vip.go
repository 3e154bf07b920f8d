package config

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// Mode is how a node attracts the traffic of a VIP.
type Mode string

const (
	ModeBGP Mode = "bgp" // the nodes announce the VIP to the BGP neighbors, which can spread its traffic over them (anycast, ECMP)
	ModeARP Mode = "arp" // one node at a time answers for it on its link, by ARP or, for IPv6, by NDP (a floating IP)
)

// Site is the role of a cluster among the sites that announce a VIP.
type Site string

const (
	SiteActive  Site = "active"  // it shares the traffic with the other active sites
	SiteStandby Site = "standby" // it gets traffic only if no active site can serve it
)

// VIP is a virtual IP: a service address that the nodes share, with IPv4, IPv6 or both.
type VIP struct {
	Name string `json:"name" required:"true" format:"name"` // the name by which listeners and commands refer to the VIP
	// Owner is set for the VIP of a Kubernetes Service, as `pharos get` shows it. Documents leave it out.
	Owner string `json:"owner" ref:"owners"`
	// Addresses are the IP addresses of the VIP. Each may belong to only one VIP. In ARP mode, one node holds all of them,
	// each on the interface of its subnet: for example, the addresses on both sides of a gateway.
	Addresses []netip.Addr `json:"addresses" required:"true" least:"have at least one address"`
	Mode      Mode         `json:"mode" default:"bgp" filled:"true" words:"bgp arp"` // how traffic for the VIP reaches the nodes
	// Nodes are the nodes that announce the VIP, or answer for it. Default: all nodes, or in BGP mode, all that peer with
	// one of its neighbors.
	Nodes []string `json:"nodes" format:"name" max:"1000" notation:"node"`
	// Group is a name shared by VIPs that must be on the same node, such as an external and an internal one, like a sync
	// group in keepalived. In ARP mode, one node has all of them. In both modes, a node that does not serve one of them
	// gives up the others too, if another node can serve more of the group. With `fail_open: false`, it always gives them
	// up. The VIPs must have the same `mode` and `nodes`, and the same keys in `arp` except for interfaces.
	Group string `json:"group" format:"name"`
	// Neighbors are the BGP neighbors that the VIP is announced to. Default: all.
	Neighbors []string `json:"neighbors" ref:"neighbors" max:"1000"`
	// Communities are BGP communities to add to those of the neighbor: "ASN:value" (RFC 1997), or one of the words
	// graceful-shutdown (RFC 8326), no-export, no-advertise (RFC 1997) and blackhole (RFC 7999).
	Communities []string `json:"communities" format:"community" max:"64" empty:"ok"`
	// LargeCommunities are large BGP communities to add to those of the neighbor: "ASN:function:value" (RFC 8092).
	LargeCommunities []string `json:"large_communities" format:"large_community" max:"64" empty:"ok"`
	MED              *uint32  `json:"med" range:"0..4294967295"` // the BGP multi-exit discriminator; default: the neighbor's value
	// ASPathPrepend is how many extra times the local AS is prepended to the AS path, for eBGP neighbors. Default: the
	// neighbor's value.
	ASPathPrepend *int `json:"as_path_prepend" range:"0..16"`
	// LocalPreference is the BGP LOCAL_PREF, for iBGP neighbors. Default: the neighbor's value.
	LocalPreference *uint32 `json:"local_preference" range:"0..4294967295"`
	// Site says that clusters at other sites announce the VIP too. Routers prefer an active site to a standby, and a site
	// that can serve all its pools to one that cannot.
	Site Site `json:"site" words:"active standby"`
	// ARP has the settings for ARP mode, such as the interface, priorities and preemption. Default: the defaults of its
	// keys.
	ARP *ARP `json:"arp" null:"write {} for the defaults, or remove it, which means the same"`
	// MinHealthy makes a node withdraw the VIP if it sees fewer healthy servers than this in any pool that the VIP's
	// listeners use. Without it, a node withdraws only if it has no available server in a pool where another node has one.
	// Default: 0.
	MinHealthy int `json:"min_healthy" range:"0..10000"`
	// Check is a health check for a VIP that belongs to another service on the nodes, such as a database or another proxy,
	// like a track script in keepalived. Each node checks its local instance, and does not announce the VIP while that
	// fails. The VIP needs no listener, and all its ports are open. The keys are those of a pool's health_check, without
	// drain_on, on_down and on_failback. `port` is required, except with `command`, and `address` defaults to the VIP's. If
	// the check fails on all nodes, none has the VIP, unless fail_open is explicitly true.
	Check *HealthCheck `json:"check" null:"write {port: PORT} for a TCP check, or remove it for no check" described:"later"`
	// WithoutListener declares a VIP for other services of the nodes, such as the address of a gateway. It is announced
	// even without a listener or a check, and all its ports are open. Without this key or a check, a VIP answers only
	// on the ports of its listeners, and to ICMP.
	WithoutListener bool `json:"without_listener"`
	// FailOpen keeps the VIP announced on a degraded node, as long as no healthy node could announce it. A node is degraded
	// by too few healthy servers, a full disk, a lack of file descriptors, a failed probe, or by serving only some of the
	// listeners. The last node then gives poor service instead of none. A failure of the VIP's own `check` is treated like
	// this only if the key is explicitly true.
	FailOpen *bool `json:"fail_open" default:"true"`
	// Probe is how a node tests its own listeners: it connects to each address of each listener of the VIP, and sends a
	// request to HTTP listeners. The node announces the VIP only after all probes have passed. Default: on.
	Probe *Probe `json:"probe" null:"write {} for the defaults, or remove it, which means the same" switch:"refused"`
}

// ForOtherServices reports whether other programs of the nodes serve at the VIP.
func (v *VIP) ForOtherServices() bool { return v.Check != nil || v.WithoutListener }

// Probe is how often a node probes its own listeners, and how many probes must fail before it acts.
type Probe struct {
	// Interval is the time between probes. It is halved while probes fail, until the failure is confirmed. A listener that
	// has passed is probed about once a second, and at once when an event loop or its queue stalls.
	Interval *time.Duration `json:"interval" default:"100ms" range:"20ms..1m" off:"0s"`
	Timeout  time.Duration  `json:"timeout" default:"100ms" range:"10ms..1m"` // how long one probe may take
	Fall     int            `json:"fall" default:"3" range:"1..100"`          // the number of consecutive failures after which the listener counts as failed
}

// SelectsNode reports whether a node should announce the VIP.
func (v VIP) SelectsNode(node string) bool {
	return len(v.Nodes) == 0 || slices.Contains(v.Nodes, node)
}

// SelectsNeighbor reports whether the VIP should be announced to a neighbor.
func (v VIP) SelectsNeighbor(neighbor string) bool {
	return len(v.Neighbors) == 0 || slices.Contains(v.Neighbors, neighbor)
}

// BGPListeners returns the names of the listeners whose VIPs are in BGP mode.
func (c *Config) BGPListeners() map[string]bool {
	routed, names := map[string]bool{}, map[string]bool{}
	for i := range c.VIPs {
		routed[c.VIPs[i].Name] = c.VIPs[i].Mode == ModeBGP
	}
	for i := range c.Listeners {
		if l := &c.Listeners[i]; routed[l.VIP] {
			names[l.Name] = true
		}
	}
	return names
}

func checkVIPs(c *Checker, vips []VIP) {
	checkVIPGroups(c, vips)
	owners := map[netip.Addr]string{}
	for i, v := range vips {
		v.checkMode(c, diag.Element("vips", i))
		v.checkService(c, diag.Element("vips", i))
		for j, a := range v.Addresses {
			at := diag.Element(diag.Element("vips", i)+".addresses", j)
			if reason := formats.NotService(a); reason != "" {
				c.Add(at, "is %s, %s", a, reason)
				continue
			}
			if owner, ok := owners[a]; ok {
				c.Add(at, "%s is an address of VIP %s already", a, diag.Quote(owner))
				continue
			}
			owners[a] = v.Name
		}
	}
}

// checkService checks the settings of a VIP that belongs to another service on the nodes, and not to the proxy.
func (v VIP) checkService(c *Checker, path string) {
	if v.Check == nil {
		return
	}
	if v.WithoutListener {
		c.Add(path+".without_listener", "has no effect, since a VIP with a check needs no listener anyway: remove it")
	}
	at, h := path+".check", *v.Check
	h.check(c, at)
	h.checkPassword(c, at, vipCheckPurpose(v.Name))
	if h.Port == 0 && len(h.Command) == 0 && c.Sure(at+".port") {
		c.Add(at, "has no port: write the one at which the service listens")
	}
	c.Useless(at, h, "the servers of a pool only", "drain_on", "on_failback")
	if h.OnDown == OnDownClose {
		c.Add(at+".on_down", "is close, which works with the servers of a pool only")
	}
}

// announcers refuses settings for the announcements of a VIP that no node would carry out.
func (c relations) announcers() {
	if len(c.cfg.Neighbors) == 0 || c.Incomplete["neighbors"] {
		return
	}
	for i, v := range c.cfg.VIPs {
		p := diag.Element("vips", i)
		if v.Mode == ModeARP || len(v.Nodes) == 0 && v.LocalPreference == nil && v.ASPathPrepend == nil {
			continue
		}
		unknown := func(name string) bool { _, ok := c.Known["neighbors"][name]; return !ok }
		if !c.Sure(p+".nodes") || !c.Sure(p+".neighbors") || slices.ContainsFunc(v.Neighbors, unknown) {
			continue // reported before
		}
		sessions, within, between := 0, false, false
		for _, b := range c.cfg.Neighbors {
			if !v.SelectsNeighbor(b.Name) || len(b.Nodes) > 0 && !slices.ContainsFunc(b.Nodes, v.SelectsNode) {
				continue
			}
			sessions++
			for _, local := range c.cfg.localASNs(b) {
				within, between = within || b.ASN == local, between || b.ASN != local
			}
		}
		switch {
		case sessions == 0 && len(v.Nodes) > 0:
			c.Add(p+".nodes", "none of these nodes peers with any of the VIP's neighbors: the VIP would never be announced")
		case !within && !between:
		case !within && v.LocalPreference != nil:
			c.Add(p+".local_preference", "works within one AS only, and no neighbor that the VIP is announced to is in the local AS")
		case !between && v.ASPathPrepend != nil:
			c.Add(p+".as_path_prepend", "works towards another AS only, and every neighbor that the VIP is announced to is in the local AS")
		}
	}
}

// checkVIPGroups checks that the VIPs of each group can be at one node together.
func checkVIPGroups(c *Checker, vips []VIP) {
	first := map[string]int{}
	count := map[string]int{}
	for i, v := range vips {
		if formats.CheckName(v.Group) != nil {
			continue // there is none, or it was reported before
		}
		count[v.Group]++
		j, there := first[v.Group]
		if !there {
			first[v.Group] = i
			continue
		}
		if key := v.differenceInGroup(c, i, vips[j]); key != "" {
			c.Add(diag.Element("vips", i)+"."+key, "must be the same as in VIP %s, which is in the same group", diag.Quote(vips[j].Name))
		}
	}
	for i, v := range vips {
		if count[v.Group] == 1 && first[v.Group] == i && c.Sure("vips") {
			c.Add(diag.Element("vips", i)+".group", "is %s, which no other VIP has: a group needs at least two VIPs", diag.Quote(v.Group))
		}
	}
}

// differenceInGroup returns the key whose values could put two VIPs of a group on different nodes, or "". i is
// the index of v.
func (v VIP) differenceInGroup(c *Checker, i int, other VIP) string {
	p := diag.Element("vips", i)
	sorted := func(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
	switch {
	case !c.Sure(p+".mode") || !c.Sure(p+".nodes") || !c.Sure(p+".arp"):
		return ""
	case v.Mode != other.Mode:
		return "mode"
	case !slices.Equal(sorted(v.Nodes), sorted(other.Nodes)):
		return "nodes"
	case v.Mode != ModeARP:
		return ""
	}
	a, b := v.EffectiveARP(), other.EffectiveARP()
	type election struct {
		preempt  bool
		delay    time.Duration
		takeover Takeover
		lease    time.Duration
	}
	if (election{*a.Preempt, *a.PreemptDelay, a.Takeover, a.Lease}) != (election{*b.Preempt, *b.PreemptDelay, b.Takeover, b.Lease}) {
		return "arp"
	}
	for _, n := range slices.Concat(a.Nodes, b.Nodes, []ARPNode{{}}) {
		_, here := a.On(n.Name)
		_, there := b.On(n.Name)
		if here != there {
			return "arp"
		}
	}
	return ""
}

// minHealthy refuses a threshold that a pool can never reach: it would
// withdraw the VIP from every node at once.
func (c relations) minHealthy() {
	told := map[int]bool{}
	for _, l := range c.cfg.Listeners {
		i, known := c.Known["vips"][l.VIP]
		if !known || told[i] || c.cfg.VIPs[i].MinHealthy == 0 {
			continue
		}
		for _, name := range l.Pools() {
			j, served := c.Known["pools"][name]
			// An owner's pools do not count for the VIP, since other owners depend on it too.
			if !served || c.cfg.Pools[j].Owner != Platform || len(c.cfg.Pools[j].Servers) >= c.cfg.VIPs[i].MinHealthy || c.cfg.Pools[j].usesDiscovery() {
				continue
			}
			told[i] = true
			c.Add(fmt.Sprintf("vips[%d].min_healthy", i), "is %d, but pool %s of listener %s has only %d servers: the VIP would never be announced",
				c.cfg.VIPs[i].MinHealthy, diag.Quote(name), diag.Quote(l.Name), len(c.cfg.Pools[j].Servers))
			break
		}
	}
}
