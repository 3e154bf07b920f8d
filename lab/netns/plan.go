package netns

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/lab/topo"
)

// Plan is the description of a lab by its topology. It does not depend on the driver that
// runs the lab.
type Plan struct {
	name     string
	topology *topo.Topology
	bundle   *topo.Bundle
	vips     map[string][]topo.VIP // by site
}

// Node is one machine of a lab.
type Node struct {
	Name      string
	Role      topo.Role
	Site      string       // empty: it belongs to none
	Addresses []netip.Addr // addresses from the topology
}

// NewPlan returns the plan of a lab with this name.
func NewPlan(name string, bundle *topo.Bundle) (Plan, error) {
	if err := checkName(name); err != nil {
		return Plan{}, err
	}
	vips := map[string][]topo.VIP{}
	for _, site := range bundle.Topology.Sites() {
		var err error
		if vips[site], err = bundle.VIPs(site); err != nil {
			return Plan{}, fmt.Errorf("lab %s: %w", name, err)
		}
	}
	return Plan{name: name, topology: bundle.Topology, bundle: bundle, vips: vips}, nil
}

// Name returns the lab's name.
func (p *Plan) Name() string { return p.name }

// Sites returns the site of each cluster. A lab without sites has one, whose name is empty.
func (p *Plan) Sites() []string { return p.topology.Sites() }

// ClusterConfig returns the configuration of a site's cluster, with the values of the
// topology's variables.
func (p *Plan) ClusterConfig(site string) ([]byte, error) {
	data, err := p.bundle.ClusterConfig(site)
	if err != nil {
		return nil, fmt.Errorf("lab %s: %w", p.name, err)
	}
	return data, nil
}

// Formation returns what the nodes do without help when they start.
func (p *Plan) Formation() topo.Formation { return p.topology.Formation() }

// VIPsAt returns the VIPs in the configuration of a site's cluster.
func (p *Plan) VIPsAt(site string) []topo.VIP { return slices.Clone(p.vips[site]) }

// VIPs returns the addresses of the VIPs of all clusters, each once.
func (p *Plan) VIPs() (addresses []netip.Addr) {
	for _, site := range p.Sites() {
		for _, vip := range p.vips[site] {
			if !slices.Contains(addresses, vip.Address) {
				addresses = append(addresses, vip.Address)
			}
		}
	}
	return addresses
}

// Nodes returns the lab's machines, in the topology's order.
func (p *Plan) Nodes() []Node {
	nodes := make([]Node, 0, len(p.topology.Nodes))
	for _, n := range p.topology.Nodes {
		nodes = append(nodes, Node{Name: n.Name, Role: n.Role, Site: n.Site(), Addresses: n.Addresses()})
	}
	return nodes
}

// NodesOf returns the machines with one role, in the topology's order.
func (p *Plan) NodesOf(role topo.Role) []Node {
	return slices.DeleteFunc(p.Nodes(), func(n Node) bool { return n.Role != role })
}

// Links returns the links between the machines.
func (p *Plan) Links() []topo.Link { return slices.Clone(p.topology.Links) }

// PortsOf returns the ports of a machine.
func (p *Plan) PortsOf(machine string) []topo.Port { return p.topology.PortsOf(machine) }

// Cable returns both ends of a node's first link. It returns ErrNoNode if the node has none.
func (p *Plan) Cable(node string) (own, other topo.Endpoint, err error) {
	for _, link := range p.topology.Links {
		switch node {
		case link.A.Node:
			return link.A, link.B, nil
		case link.B.Node:
			return link.B, link.A, nil
		}
	}
	return own, other, fmt.Errorf("lab %s: %s has no link: %w", p.name, node, ErrNoNode)
}
