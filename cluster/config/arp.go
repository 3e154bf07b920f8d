package config

import (
	"cmp"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// Takeover says what a node may do for a VIP while no majority of the members can be reached,
// so that no node can get the lease.
type Takeover string

const (
	TakeoverStrict     Takeover = "strict"      // no node answers, so two nodes never answer at the same time
	TakeoverLastResort Takeover = "last-resort" // a node answers for the VIP if it sees no other machine answer for it
)

// ARP configures ARP mode, in which one node at a time holds the VIP, as with keepalived and VRRP. After a failover, the
// new node announces the VIP by gratuitous ARP, or for IPv6 by unsolicited neighbor advertisements.
type ARP struct {
	// Interface is the network interface on which each node answers for the VIP. Default: on each node, the interface whose
	// subnet contains the address.
	Interface string `json:"interface" format:"interface"`
	// Priority decides which node gets the VIP: the highest priority wins. Among nodes of equal priority, the VIPs
	// are spread out.
	Priority int       `json:"priority" default:"100" range:"1..254"`
	Nodes    []ARPNode `json:"nodes" max:"1000"` // the interface or priority of individual nodes
	// Preempt moves the VIP back to its preferred node when that node recovers (failback). This is the node with the highest
	// priority or, among equal ones, the node to which the VIP is assigned. Each move breaks open connections.
	Preempt *bool `json:"preempt" default:"true"`
	// PreemptDelay is how long the preferred node must have been back before the VIP moves.
	PreemptDelay *time.Duration `json:"preempt_delay" default:"10s" range:"0s..1h"`
	Takeover     Takeover       `json:"takeover" default:"last-resort" words:"strict last-resort"` // what happens to the VIP while there is no quorum, so that no node can get the lease; strict prevents split brain
	// Lease is how long an unreachable node keeps the VIP before another takes over. A node that gets no CPU time for half of it may lose the VIP.
	Lease time.Duration `json:"lease" default:"250ms" range:"50ms..2s"`
}

// ARPNode overrides the ARP settings for one node.
type ARPNode struct {
	Name      string `json:"name" required:"true" format:"name" notation:"node"` // the node's name
	Interface string `json:"interface" format:"interface"`                       // the network interface on this node; default: arp.interface
	Priority  int    `json:"priority" range:"1..254"`                            // the priority of this node; default: arp.priority
}

// On returns the interface and the priority that apply on one node. iface is empty for the
// interface with the VIP's subnet. a must have its defaults: see EffectiveARP.
func (a ARP) On(node string) (iface string, priority int) {
	iface, priority = a.Interface, a.Priority
	for _, n := range a.Nodes {
		if n.Name == node {
			iface, priority = cmp.Or(n.Interface, iface), cmp.Or(n.Priority, priority)
		}
	}
	return iface, priority
}

// EffectiveARP returns the VIP's ARP with all defaults.
func (v VIP) EffectiveARP() ARP { return effective(v.ARP) }

// checkMode refuses settings that have no effect in the VIP's mode.
func (v VIP) checkMode(c *Checker, path string) {
	if !c.Sure(path + ".mode") {
		return
	}
	switch v.Mode {
	case ModeBGP:
		c.Useless(path, v, "mode arp only", "arp")
	case ModeARP:
		c.Useless(path, v, "mode bgp only: mode arp does not talk to routers", "neighbors", "communities", "large_communities", "med", "as_path_prepend", "local_preference", "site")
	}
	if v.Mode != ModeARP || v.ARP == nil {
		return
	}
	for i, n := range v.ARP.Nodes {
		at := diag.Element(path+".arp.nodes", i)
		if n.Name != "" && c.Sure(path+".nodes") && !v.SelectsNode(n.Name) {
			c.Add(at+".name", "%s is not in the VIP's nodes", diag.Quote(n.Name))
		}
		if !c.Has(at, "interface", n) && !c.Has(at, "priority", n) {
			c.Add(at, "has no effect: set an interface or a priority, or remove it")
		}
	}
}
