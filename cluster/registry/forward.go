package registry

// Dataplane says which part of a node carries the traffic of a listener to its servers.
type Dataplane string

// The dataplanes.
const (
	DataplaneUser   Dataplane = "user"   // the node's process: it ends each connection, and opens one of its own to the server
	DataplaneKernel Dataplane = "kernel" // the node's kernel forwards packets, at a small part of the cost; a node that cannot does not announce the VIP
	DataplaneAuto   Dataplane = "auto"   // the kernel on nodes that can, else the process
)

// Forward is how the kernel gets packets to the servers. Slow start, and the bound of
// the hash algorithms, are not its: a server that is back has its whole share at once.
type Forward struct {
	Mode ForwardMode `json:"mode" default:"nat" words:"nat dsr tunnel"`
	// ServerDown is what becomes of the flows of a server that checks have found
	// dead. Default keep with tcp, move with udp.
	ServerDown ServerDown `json:"server_down" words:"keep reset move"`
	// MaxOpening is how many flows each node has, for each address, that no server has
	// answered yet or whose client has not completed the handshake: a flood of SYNs
	// fills these, and takes nothing from other listeners. Default: an eighth of the
	// kernel's flow table.
	MaxOpening int `json:"max_opening" range:"1..10000000"`
	// CountFlows lets the kernel forward to a pool with balance least_conn. Each node
	// counts the flows that it forwards for each address of the listener. No other node
	// knows their servers, so a node that dies takes them with it in every mode.
	CountFlows bool `json:"count_flows"`
	// AllPorts has the listener take all ports of its VIP that no other listener has,
	// beside its own. It needs dataplane kernel, and mode dsr or tunnel.
	AllPorts bool `json:"all_ports"`
}

// ForwardMode says how the kernel changes a packet on its way to a server.
type ForwardMode string

// The modes.
const (
	// To the server's address and port, from the node's: answers come back through
	// the node, and a node that dies takes its connections with it.
	ForwardNAT ForwardMode = "nat"
	// As it is, to the server's link address: servers are on a network of the nodes,
	// have the VIP on lo without answering ARP for it, and answer clients themselves.
	// The nodes may be among them.
	// No connection is a node's own.
	ForwardDSR ForwardMode = "dsr"
	// As it is, within a packet to the server, which takes it out with `pharos decap`,
	// has the VIP on lo, and answers clients itself. No connection is a node's own.
	ForwardTunnel ForwardMode = "tunnel"
)

// ServerDown says what happens to the flows of a server that is down.
type ServerDown string

// The values of ServerDown.
const (
	ServerDownKeep  ServerDown = "keep"  // they stay: the server may work in spite of its checks
	ServerDownReset ServerDown = "reset" // clients are told, and can begin anew; datagrams go to another server
	ServerDownMove  ServerDown = "move"  // another server gets what comes, and resets connections that it does not know
)

// InKernel reports whether the kernel should carry the listener's traffic, if it can.
func (l Listener) InKernel() bool {
	return l.Dataplane == DataplaneKernel || l.Dataplane == DataplaneAuto
}
