package topo

import "slices"

// Port is an interface of a machine, with what is at the other end of its link.
type Port struct {
	Interface string
	Peer      Endpoint
	PeerRole  Role
	Numbered  bool // the machine's exec lines give the interface an address
}

// PortsOf returns the ports of a machine, in the links' order.
func (t *Topology) PortsOf(machine string) []Port {
	n, _ := t.Node(machine)
	var ports []Port
	for _, l := range t.Links {
		for _, ends := range [][2]Endpoint{{l.A, l.B}, {l.B, l.A}} {
			if own, other := ends[0], ends[1]; own.Node == machine {
				peer, _ := t.Node(other.Node)
				numbered := slices.ContainsFunc(n.Exec, func(argv []string) bool {
					_, adds := addressAdded(argv)
					return adds && slices.Contains(argv, own.Interface)
				})
				ports = append(ports, Port{own.Interface, other, peer.Role, numbered})
			}
		}
	}
	return ports
}

// FacesNodes reports whether a router with these ports is next to the nodes, like a leaf, and unlike a spine.
func FacesNodes(ports []Port) bool {
	return slices.ContainsFunc(ports, func(p Port) bool { return p.PeerRole == RoleNode || p.PeerRole == RoleSwitch })
}
