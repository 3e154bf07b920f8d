// Package steer steers packets between nodes in the kernel. (Package forward forwards packets to
// servers.) When the next hops of ECMP change, the router distributes flows again and sends
// packets of existing connections to nodes that do not know them. A program at the ingress of
// the node's interfaces (bpf/steer.c) forwards such a packet to the other nodes through a
// tunnel, one after the other, until one of them knows the connection. This does not use a
// hash, so new connections stay on the node to which the router sent them. As long as no flows
// have moved, steering only costs a lookup of the socket. See DESIGN.md.
//
// A Table has the configuration of the programs. Steering applies it, checks by probes which
// nodes can be reached, and reports the status.
package steer

import (
	"errors"
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"time"
)

// MaxNodes is the maximum number of nodes among which packets can be steered.
const MaxNodes = 128

// MaxVIPs is the maximum number of VIP addresses whose packets can be steered.
const MaxVIPs = 4096

// Node is a member of the cluster.
type Node struct {
	Name string
	// Address is the address of the node's end of the tunnel, for receiving and sending.
	Address netip.Addr
	// Alive says whether the node is alive according to heartbeats. If it is not, it is asked
	// last, and only while it answers probes. This helps after a node was cut off from all
	// others: its router sends it packets before it has joined the cluster again, and these may
	// belong to connections of the other nodes.
	Alive bool
	// Leaving means that the node is asked before the others, since the router already sends
	// packets of its remaining connections to other nodes.
	Leaving bool
}

// Table is the steering configuration of a node.
type Table struct {
	Port uint16 // UDP port of the tunnel, the same on all nodes
	Self string // the name of this node, one of Nodes
	// Nodes are all members of the cluster, in the same order on all nodes.
	Nodes []Node
	// VIPs are the addresses whose packets are steered.
	VIPs []netip.Addr
	// QUIC has the UDP ports of HTTP/3. They have no flows: their datagrams are steered only while no socket is open.
	QUIC []netip.AddrPort
	// FlowIdle is the time without datagrams after which a UDP flow has ended. If it is 0,
	// datagrams are not steered.
	FlowIdle time.Duration
	// Unrest changes when an event may have caused routers to move flows. For the time FlowIdle
	// after a change, datagrams of flows that this node does not know are steered to the
	// other nodes, since the flows may be new or belong to one of them.
	Unrest uint64
	// CutOff says that this node seems to have lost its network, so the other nodes may be well although they do not answer.
	CutOff bool
	// Interfaces are the interfaces on which packets for VIPs or packets of the tunnel arrive.
	Interfaces []string
}

// Validate reports every fault at once.
func (t Table) Validate() error {
	var faults []error
	if t.Port == 0 {
		faults = append(faults, errors.New("port: missing"))
	}
	if len(t.Nodes) > MaxNodes {
		faults = append(faults, fmt.Errorf("nodes: there are %d, steering supports at most %d", len(t.Nodes), MaxNodes))
	}
	if len(t.VIPs) > MaxVIPs {
		faults = append(faults, fmt.Errorf("vips: %d addresses, steering supports at most %d", len(t.VIPs), MaxVIPs))
	}
	if t.slot() < 0 {
		faults = append(faults, fmt.Errorf("self: %q is not among the nodes", t.Self))
	}
	for i, n := range t.Nodes {
		if !n.Address.IsValid() {
			faults = append(faults, fmt.Errorf("nodes[%d].address: %s has none", i, n.Name))
		}
	}
	if t.FlowIdle < 0 {
		faults = append(faults, fmt.Errorf("flow_idle: %s is negative", t.FlowIdle))
	}
	return errors.Join(faults...)
}

// slot returns the index of this node in Nodes, or -1.
func (t Table) slot() int {
	return slices.IndexFunc(t.Nodes, func(n Node) bool { return n.Name == t.Self })
}

// others returns the slots of the other nodes in the order in which they may be asked: first
// the leaving nodes, last those that are not alive.
func (t Table) others() []int {
	var leaving, rest, silent []int
	for i, n := range t.Nodes {
		switch {
		case n.Name == t.Self:
		case !n.Alive:
			silent = append(silent, i)
		case n.Leaving:
			leaving = append(leaving, i)
		default:
			rest = append(rest, i)
		}
	}
	return slices.Concat(leaving, rest, silent)
}

// alive returns the slots from others of the nodes that are alive.
func (t Table) alive() []int {
	return slices.DeleteFunc(t.others(), func(slot int) bool { return !t.Nodes[slot].Alive })
}

// generation returns a hash of 16 bits of the nodes and their slots. Different assignments have
// the same hash in one case in 65,536.
func (t Table) generation() uint16 {
	h := fnv.New32a()
	var room [128]byte
	for _, n := range t.Nodes {
		line := append(append(room[:0], n.Name...), ' ')
		_, _ = h.Write(append(n.Address.AppendTo(line), '\n'))
	}
	sum := h.Sum32()
	return uint16(sum>>16) ^ uint16(sum)
}

// Counts has counts of packets since the program was loaded.
type Counts struct {
	Handed    uint64 // steered from this node to another one
	Received  uint64 // received by this node from another one
	Taken     uint64 // the part of Received that belonged to connections of this node
	Unknown   uint64 // not known by any node; this node answers them, usually with a reset
	Awaited   uint64 // dropped because some nodes could not be asked yet; the senders send them again
	Excess    uint64 // dropped because too many nodes would have to be asked, as in a flood; the senders send them again
	Strangers uint64 // dropped packets of the tunnel that were not from a member or not for a VIP
	TooBig    uint64 // too large for the route to the other node; the sender is notified
	Failed    uint64 // not sent because of an error in the kernel
}

// NodeStatus is the status of another node.
type NodeStatus struct {
	Name    string
	Address netip.Addr
	Alive   bool // according to the table
	// Works is true if the node has answered this node's probes, through the programs of both
	// nodes.
	Works bool
	// Answers is like Works, but is also true for a node whose process is dead while its program runs.
	Answers bool
	// Decided is true if it is known whether the node works.
	Decided bool
	Why     string // This says why the node does not work.
}

// Status is the status of steering.
type Status struct {
	On         bool
	Reason     string // This says why steering is off. It is empty if steering is on or was not requested.
	Interfaces []string
	Nodes      []NodeStatus // the other members, in the order of the table
	Counts     Counts
}
