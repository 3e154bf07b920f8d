// Package forward is the data plane for TCP and UDP in the kernel. Packets for a VIP are
// forwarded to a server of a pool without passing through user space. A program at the
// ingress of the node's interfaces (bpf/forward.c) does this, and continues to work if the
// process is killed.
//
// A Table says what to forward. Forwarding applies it and reports the status. Decapsulation
// is the servers' end of the tunnel for ModeTunnel. See DESIGN.md.
package forward

import (
	"net/netip"
	"time"
)

// Limits of a Table.
const (
	MaxServices = 256  // a service is an address, a port and a protocol
	MaxServers  = 4096 // in all services together; a server in two services counts twice
	MaxSources  = 64
	MaxMembers  = 256 // two addresses for each node that takes part in steering
)

// DefaultTunnelPort is the UDP port of the servers in ModeTunnel.
const DefaultTunnelPort = 7480

// Protocol is the transport protocol of a service.
type Protocol uint8

// The protocols.
const (
	TCP Protocol = iota + 1
	UDP
)

// Mode says how packets are forwarded to the servers.
type Mode uint8

// The modes.
const (
	// ModeNAT replaces the addresses in packets: packets to a server get the server's
	// address as destination and an address of this node as source, and answers get the VIP
	// and the client's address. Servers need no configuration, but see the node's address
	// instead of the client's.
	ModeNAT Mode = iota + 1
	// ModeDSR only changes the MAC address of the frame to that of the server. Servers
	// must be on the same network as the node, and must have the VIP on an interface that
	// does not answer ARP for it. They send answers directly to the client. A server may
	// be a node, also this one.
	ModeDSR
	// ModeTunnel sends the packet to the server inside of a UDP datagram. The server takes
	// it out of the tunnel (see Decapsulation). It must have the VIP, and sends answers
	// directly to the client.
	ModeTunnel
)

// State is the state of a server according to its health and the operator's settings.
type State uint8

// The states.
const (
	Serving  State = iota + 1 // gets new flows
	Draining                  // keeps its flows, but gets no new ones
	Down                      // gets no new flows; OnDown says what happens to its flows
)

// OnDown says what happens to the flows of a server that is down.
type OnDown uint8

// The values of OnDown.
const (
	// KeepFlows keeps the flows on the server, which may work although its checks fail.
	KeepFlows OnDown = iota + 1
	// ResetFlows answers the next packet of each TCP flow with a reset. UDP flows move to
	// another server.
	ResetFlows
	// MoveFlows moves the flows to another server, which then resets TCP flows.
	MoveFlows
)

// Table is the forwarding configuration of a node.
type Table struct {
	Services []Service
	// Sources are the addresses of this node that ModeNAT uses as source addresses. The
	// number of flows to each server is limited by the total number of ports of all Sources
	// in its address family.
	Sources []Source
	// ProxiedUDP has the addresses at which the proxy takes datagrams. If the table has no service there any more, the
	// kernel leaves its flows to the proxy. Otherwise no later change would reach a client that never pauses.
	ProxiedUDP []netip.AddrPort
	// NoPorts says why there are no Sources although the node has addresses, and what to do
	// about it. It is empty if there are Sources, or if the reason is unknown.
	NoPorts string
	// Interfaces are the interfaces on which packets of clients or answers of servers
	// arrive.
	Interfaces []string
	Detour     Detour
	// Native makes the interfaces' drivers forward packets, if they support it (native XDP).
	// This applies to packets of known flows that leave on the interface on which they
	// arrived.
	Native bool
	// AllUp has the drivers leave all packets to the ingress, since clients are denied: see package
	// deny.
	AllUp bool
	// FlowIdle and Unrest are as in steer.Table. With ModeNAT, datagrams of unknown flows are
	// steered to the other nodes for the time FlowIdle after each change of Unrest.
	// FlowIdle is 0 if there are no other nodes or steering is off.
	FlowIdle time.Duration
	Unrest   uint64
	// MaxFlows is the maximum number of concurrent flows. It cannot be changed without
	// losing all flows, neither by this process nor by one that replaces it.
	MaxFlows int
	// TunnelPort is the servers' UDP port in ModeTunnel. 0: DefaultTunnelPort.
	TunnelPort uint16
	// Members are the addresses of the other nodes, and SteeringPort is the port of the
	// steering tunnel, as in steer.Table. Packets that other nodes steer are forwarded here
	// if the flow belongs to this node.
	Members      []netip.Addr
	SteeringPort uint16
}

// Detour redirects the answers of ModeNAT, which leave by the interface on which the client's packets last arrived.
// Interfaces are given by their indexes. The zero value redirects nothing.
type Detour struct {
	Spare uint32    // takes the answers
	Lost  [3]uint32 // uplinks without a carrier
}

// Source is an address with a range of ports for forwarding. No socket of the node may use
// these ports. They must therefore be outside of net.ipv4.ip_local_port_range, or the
// address must not be used for anything else.
type Source struct {
	Address             netip.Addr
	FirstPort, LastPort uint16
}

// Service is one address and port of a VIP. The combination of address, port and protocol
// must be unique.
type Service struct {
	Name     string // name of the listener, for status and errors
	Address  netip.AddrPort
	Protocol Protocol
	Mode     Mode
	// Idle is the time without packets after which a flow has ended.
	Idle   time.Duration
	OnDown OnDown
	// BySource sends all flows of a client to the same server. Otherwise, the server is
	// chosen for each flow.
	BySource bool
	// LeastFlows sends a new flow to the server that has the fewest of this node's for its
	// weight. No other node can then tell a flow's server, as with ModeNAT.
	LeastFlows bool
	// AllPorts has the service take all ports of its address that no other service has. It
	// must not be set with ModeNAT, nor for two services of one address and protocol.
	AllPorts bool
	// MaxOpening limits the number of flows that no server has answered yet or, with TCP,
	// whose client has not completed the handshake. A flood of SYNs can thus not affect
	// other services. 0 means an eighth of Table.MaxFlows.
	MaxOpening int
	// Entrance is the index of the interface on which the service's clients arrive. With ModeNAT, answers leave by it
	// if a flow has begun through the steering tunnel. 0: they leave by the interface of the tunnel.
	Entrance int
	// Patience is how long the probes of a server that has worked may fail before it has a fault.
	Patience time.Duration
	// Servers may be in any order, which may differ between nodes.
	Servers []Server
}

// Server is a server to which a service's packets are forwarded.
type Server struct {
	Name string // unique in the service; all nodes must agree on it
	// Address must have the same family as the VIP, except with ModeTunnel. With ModeDSR and
	// ModeTunnel, the port must be that of the service.
	Address netip.AddrPort
	Weight  int // share of new flows; 0: none
	State   State
	// MaxFlows limits the number of flows from this node to the server in this service. New
	// flows above it go to other servers. 0 means no limit.
	MaxFlows int
	// Probed has the path to the server checked with ModeDSR and ModeTunnel: see package pathcheck.
	Probed bool
}

// Reason says why packets are not forwarded.
type Reason string

// The reasons.
const (
	// ReasonNone means that packets are forwarded, or that forwarding was not requested.
	ReasonNone Reason = ""
	// ReasonPermission means that the process is not allowed to load programs.
	ReasonPermission Reason = "permission"
	// ReasonKernel means that the kernel does not accept the program.
	ReasonKernel Reason = "kernel"
	// ReasonInterface means that the program cannot be attached to an interface.
	ReasonInterface Reason = "interface"
	// ReasonNoSource means that ModeNAT has no source address of the service's family.
	ReasonNoSource Reason = "no-source"
	// ReasonNoPorts means that the node has no ports that are reserved for ModeNAT.
	ReasonNoPorts Reason = "no-ports"
	// ReasonFamily means that no server has an address of the service's family.
	ReasonFamily Reason = "family"
	// ReasonNoServer means that no server accepts new flows.
	ReasonNoServer Reason = "no-server"
	// ReasonDraining means that the server drains or has a weight of 0.
	ReasonDraining Reason = "draining"
	// ReasonDown means that the server is down.
	ReasonDown Reason = "down"
	// ReasonUnreachable means that there is no route to a server or, with ModeDSR, that it
	// is behind a router.
	ReasonUnreachable Reason = "unreachable"
)

// Counts has the counts of a server in a service, or of a whole service.
type Counts struct {
	Flows       uint64 // flows that have begun
	Active      uint64 // present flows; flows that have timed out are counted until the next sweep
	Packets     uint64 // packets from clients
	Bytes       uint64 // bytes of these packets, without the frame header
	Answers     uint64 // packets from servers; counted only with ModeNAT
	AnswerBytes uint64
}

// ServerStatus is the status of a server in a service.
type ServerStatus struct {
	Name    string
	Address netip.AddrPort
	// Fault says why packets do not reach the server, with the remedy. It is empty if they do, or may.
	Fault   string
	Answers bool // Its probes pass.
	Counts  Counts
}

// ServiceStatus is the status of a service.
type ServiceStatus struct {
	Name     string
	Address  netip.AddrPort
	Protocol Protocol
	Mode     Mode
	// LeastFlows is as in Service.
	LeastFlows bool
	// On is true if the program forwards the service's packets. Otherwise, they go to the
	// node's own sockets.
	On     bool
	Reason Reason
	Why    string
	// Unreached says which servers the program cannot send to, and why. Their health checks may pass all the same.
	Unreached string
	// Probing means that no server is known to work yet, and that first probes are under way.
	Probing bool
	Servers []ServerStatus
	Counts  Counts // sums of the servers' counts, with the flows of removed servers
	Refused Refused
}

// Refused counts the new flows that were not assigned to a server.
type Refused struct {
	Opening uint64 // above MaxOpening: dropped; ModeDSR and ModeTunnel forward them without state instead, except with LeastFlows
	Server  uint64 // no server is available, or all are at their limits: reset
	Ports   uint64 // all ports towards the server are in use: dropped
	Table   uint64 // the flow table is full: treated like those above MaxOpening
}

// Status is the status of forwarding.
type Status struct {
	On         bool // the program is running
	Reason     Reason
	Why        string // explanation of Reason; both are empty if forwarding was not requested
	Interfaces []string
	Native     []string        // interfaces whose drivers also forward packets
	WhyNative  string          // This says why Native lacks some interfaces, although native XDP was requested.
	Services   []ServiceStatus // in the order of the table
	// Removed is the number of flows of services that are no longer in the table.
	Removed uint64
	// Warnings name what costs flows or may do so, such as limits that new flows have recently met.
	Warnings []string
}
