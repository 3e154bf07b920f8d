package config

import (
	"iter"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// Node has the settings in which a node differs from the others. A node needs no entry to be a member of the cluster.
type Node struct {
	Name string `json:"name" required:"true" format:"name" notation:"node"` // the node's name, as in its node file
	// Zone is where the node is, such as a rack or an availability zone. The node prefers the servers of that zone.
	// Default: none, so it uses all servers alike.
	Zone string `json:"zone" format:"name"`
	// Weight is the node's share of the traffic in BGP mode, relative to the other nodes. If any node has a weight, all
	// announce theirs as link bandwidth (weighted ECMP). Default: 1.
	Weight int    `json:"weight" range:"1..100"`
	ASN    uint32 `json:"asn" range:"1..4294967294" notation:"asn"` // the node's own AS number (RFC 7938), for the neighbors that have no local_asn
}

// EffectiveWeight returns the node's weight, or the default.
func (n Node) EffectiveWeight() int { return max(n.Weight, 1) }

// Weighted reports whether the nodes announce their weights. Either all do or none, because a router ignores the weights,
// or the routes without one, if only some routes have one.
func (c Config) Weighted() bool {
	return slices.ContainsFunc(c.Nodes, func(n Node) bool { return n.Weight > 0 }) ||
		slices.ContainsFunc(c.Neighbors, func(n Neighbor) bool { return n.SlowStart > 0 })
}

// Node returns the settings of a node. They are zero, apart from the name, if it has no entry.
func (c Config) Node(name string) Node {
	if i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Name == name }); i >= 0 {
		return c.Nodes[i]
	}
	return Node{Name: name}
}

// NeighborsOf yields the neighbors with which a node peers, each with the local ASN of that node.
func (c Config) NeighborsOf(node string) iter.Seq[Neighbor] {
	return func(yield func(Neighbor) bool) {
		asn := c.Node(node).ASN
		for _, n := range c.Neighbors {
			orDefault(&n.LocalASN, asn)
			if n.SelectsNode(node) && !yield(n) {
				return
			}
		}
	}
}

func checkNodes(c *Checker, nodes []Node) {
	for i, n := range nodes {
		p := diag.Element("nodes", i)
		checkASN(c, p+".asn", n.ASN)
		if !c.Has(p, "zone", n) && !c.Has(p, "weight", n) && !c.Has(p, "asn", n) {
			c.Add(p, "has no effect: set a zone, a weight or an asn, or remove it")
		}
	}
}

// weights checks that the nodes' weights have an effect, and that slow start cuts no connections.
func (c relations) weights() {
	if !c.cfg.Weighted() {
		return
	}
	routed := c.Incomplete["vips"] || c.Incomplete["kubernetes"] ||
		slices.ContainsFunc(c.cfg.VIPs, func(v VIP) bool { return v.Mode != ModeARP }) ||
		slices.ContainsFunc(c.cfg.Kubernetes, func(k Kubernetes) bool { return k.Mode != ModeARP && len(k.Addresses) > 0 })
	for i, n := range c.cfg.Nodes {
		if n.Weight > 0 && !routed {
			c.Add(diag.Element("nodes", i)+".weight", "has no effect without a VIP in BGP mode: remove it (in ARP mode, vips[].arp.nodes has priorities)")
		}
	}
	for i, n := range c.cfg.Neighbors {
		if n.SlowStart > 0 && !c.cfg.EffectiveSteering().On() {
			c.Add(diag.Element("neighbors", i)+".slow_start", "needs steering, because each step makes the router rehash flows: remove it, or remove steering.enabled")
		}
	}
}
