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
	vips     []netip.Addr
}

// Node is one machine of a lab.
type Node struct {
	Name      string
	Role      topo.Role
	Addresses []netip.Addr // addresses from the topology
}

// NewPlan returns the plan of a lab with this name.
func NewPlan(name string, bundle *topo.Bundle) (Plan, error) {
	if err := checkName(name); err != nil {
		return Plan{}, err
	}
	vips, err := bundle.VIPs()
	if err != nil {
		return Plan{}, fmt.Errorf("lab %s: %w", name, err)
	}
	return Plan{name: name, topology: bundle.Topology, bundle: bundle, vips: vips}, nil
}

// Name returns the lab's name.
func (p *Plan) Name() string { return p.name }

// ClusterConfig returns the cluster configuration that belongs to the topology, with the
// values of the topology's variables.
func (p *Plan) ClusterConfig() ([]byte, error) {
	data, err := p.bundle.ClusterConfig()
	if err != nil {
		return nil, fmt.Errorf("lab %s: %w", p.name, err)
	}
	return data, nil
}

// Formation returns what the nodes do without help when they start.
func (p *Plan) Formation() topo.Formation { return p.topology.Formation() }

// VIPs returns the addresses of the VIPs in that configuration.
func (p *Plan) VIPs() []netip.Addr { return slices.Clone(p.vips) }

// Nodes returns the lab's machines, in the topology's order.
func (p *Plan) Nodes() []Node {
	nodes := make([]Node, 0, len(p.topology.Nodes))
	for _, n := range p.topology.Nodes {
		nodes = append(nodes, Node{Name: n.Name, Role: n.Role, Addresses: n.Addresses()})
	}
	return nodes
}

// NodesOf returns the machines with one role, in the topology's order.
func (p *Plan) NodesOf(role topo.Role) []Node {
	return slices.DeleteFunc(p.Nodes(), func(n Node) bool { return n.Role != role })
}

// Links returns the links between the machines.
func (p *Plan) Links() []topo.Link { return slices.Clone(p.topology.Links) }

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
