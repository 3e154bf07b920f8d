// Package topo reads the lab's topologies. They are files in containerlab's format
// (https://containerlab.dev/manual/topo-def-file/). So the same description works for
// container engines and for plain network namespaces. The package reads and checks the files,
// and creates nothing.
package topo

import (
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
)

// Role is the purpose of a node in a lab. In the file, it is the label "pharos.role".
type Role string

// These are the roles.
const (
	RoleRouter  Role = "router"  // the BGP router in front of the nodes
	RoleNode    Role = "node"    // runs pharos serve
	RoleBackend Role = "backend" // a server of a pool
	RoleClient  Role = "client"  // sends the traffic
	RoleSwitch  Role = "switch"  // the segment that the others share; only a bridge can be one, and must be
)

// RoleLabel is the label for a node's Role.
const RoleLabel = "pharos.role"

// Topology is the contents of a valid topology file. The file's defaults, kinds and groups are
// already merged into each node.
type Topology struct {
	Name  string
	Nodes []Node // in the file's order, names are unique
	Links []Link // each endpoint is used once, and names a node
}

// These are containerlab's names for the kinds of nodes.
const (
	KindLinux  = "linux"  // a machine
	KindBridge = "bridge" // a switch: the ends of its links are its ports, and no program runs on it
)

// Node is one machine of the topology, or a switch.
type Node struct {
	Name       string
	Kind       string
	Image      string // empty for a bridge
	Role       Role
	Entrypoint []string          // replaces the image's entrypoint; only containers use it
	Cmd        []string          // arguments for the entrypoint
	Binds      []Bind            // files of the host that the node sees
	Sysctls    map[string]string // by dotted name
	Exec       [][]string        // commands that run in the node, in this order, after its links were created
	Env        map[string]string
	Labels     map[string]string
	CapAdd     []string // for container engines
}

// Bind shows the file or directory Source to a node as Target.
type Bind struct {
	Source   string // relative to the topology file, absolute, or below LabDir
	Target   string // absolute
	ReadOnly bool
}

// String returns the bind in the format of the file.
func (b Bind) String() string {
	text := b.Source + ":" + b.Target
	if b.ReadOnly {
		text += ":ro"
	}
	return text
}

// Link is a cable between two nodes.
type Link struct {
	A, B Endpoint
	MTU  int // bytes
}

// Endpoint is one end of a Link.
type Endpoint struct {
	Node, Interface string
}

// DefaultMTU is containerlab's MTU for links without one.
const DefaultMTU = 9500

// Node returns the node with this name.
func (t *Topology) Node(name string) (Node, bool) {
	i := slices.IndexFunc(t.Nodes, func(n Node) bool { return n.Name == name })
	if i < 0 {
		return Node{}, false
	}
	return t.Nodes[i], true
}

// Ports returns the link ends of a node, in the links' order.
func (t *Topology) Ports(node string) []Endpoint {
	var ports []Endpoint
	for _, l := range t.Links {
		for _, end := range []Endpoint{l.A, l.B} {
			if end.Node == node {
				ports = append(ports, end)
			}
		}
	}
	return ports
}

// Addresses returns the addresses that the node's exec lines add to its interfaces, in their
// order.
func (n Node) Addresses() []netip.Addr {
	var addresses []netip.Addr
	for _, argv := range n.Exec {
		if prefix, ok := addressAdded(argv); ok {
			addresses = append(addresses, prefix.Addr())
		}
	}
	return addresses
}

// addressAdded returns the prefix from the command "ip [-4|-6] address add PREFIX …". It
// accepts all abbreviations that ip accepts.
func addressAdded(argv []string) (netip.Prefix, bool) {
	if len(argv) == 0 || path.Base(argv[0]) != "ip" {
		return netip.Prefix{}, false
	}
	words := slices.DeleteFunc(slices.Clone(argv[1:]), func(s string) bool { return strings.HasPrefix(s, "-") })
	if len(words) < 3 || !strings.HasPrefix("address", words[0]) || (words[1] != "add" && words[1] != "replace") {
		return netip.Prefix{}, false
	}
	prefix, err := netip.ParsePrefix(words[2])
	return prefix, err == nil
}

// String returns the endpoint in the format of the file.
func (e Endpoint) String() string { return fmt.Sprintf("%s:%s", e.Node, e.Interface) }
