package config

import (
	"fmt"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// Dataplane says which part of a node carries the traffic of a listener to its servers.
type Dataplane string

// The dataplanes.
const (
	DataplaneUser   Dataplane = "user"   // the node's process: it terminates each connection, and opens its own connection to the server
	DataplaneKernel Dataplane = "kernel" // the node's kernel forwards packets, at a fraction of the cost; a node whose kernel cannot do this does not announce the VIP
	DataplaneAuto   Dataplane = "auto"   // the kernel on nodes that support it, otherwise the process
)

// Forward configures layer 4 forwarding in the kernel, by NAT, direct server return (DSR) or a tunnel, like LVS.
// slow_start and hash.bound do not apply: a recovered server gets its full share at once.
type Forward struct {
	Mode ForwardMode `json:"mode" default:"nat" words:"nat dsr tunnel"` // how packets reach the servers: by NAT, by direct server return (DSR), or through a tunnel
	// ServerDown is what happens to the flows of a server that fails its health check. With udp, it also applies to a server
	// that was removed or is in maintenance. Default: keep with tcp, move with udp.
	ServerDown ServerDown `json:"server_down" words:"keep reset move"`
	// MaxOpening limits the half-open flows of each node for each address. A flow is half-open until a server has
	// answered and the client has completed the handshake. A SYN flood fills only this quota, and takes no room
	// from other listeners. Default: an eighth of the kernel's flow table.
	MaxOpening int `json:"max_opening" range:"1..10000000"`
	// CountFlows lets the kernel forward to a pool with `balance: least_conn`. Each node counts the flows that it forwards
	// for each address of the listener. No other node can find their servers, so in every mode, the flows are lost if their
	// node fails.
	CountFlows bool `json:"count_flows"`
	// AllPorts makes the listener serve all ports of its VIP that no other listener uses, in addition to its own. It needs
	// `dataplane: kernel`, and the mode dsr or tunnel.
	AllPorts bool `json:"all_ports"`
}

// ForwardMode says how the kernel changes a packet on its way to a server.
type ForwardMode string

// The modes.
const (
	// The packet goes from the node's address to the server's address and port. Replies return through the node,
	// so its connections are lost if it fails.
	ForwardNAT ForwardMode = "nat"
	// The packet goes unchanged to the server's MAC address. Servers are on a network of the nodes, have the VIP
	// on lo without answering ARP for it, and answer clients directly. The nodes may be servers too. No connection
	// depends on a particular node.
	ForwardDSR ForwardMode = "dsr"
	// The packet is encapsulated and sent to the server. The server decapsulates it with `pharos decap`, has the
	// VIP on lo, and answers clients directly. No connection depends on a particular node.
	ForwardTunnel ForwardMode = "tunnel"
)

// ServerDown says what happens to the flows of a server that is down.
type ServerDown string

// The values of ServerDown.
const (
	ServerDownKeep  ServerDown = "keep"  // the flows stay, since the server may work although its checks fail
	ServerDownReset ServerDown = "reset" // connections are reset, so that clients can reconnect; datagrams go to another server
	ServerDownMove  ServerDown = "move"  // another server gets the packets, and resets connections that it does not know
)

// InKernel reports whether the kernel should carry the listener's traffic, if it can.
func (l Listener) InKernel() bool {
	return l.Dataplane == DataplaneKernel || l.Dataplane == DataplaneAuto
}

// forwarding checks the listeners whose traffic the kernel must carry. It refuses settings that
// the kernel cannot carry out, so that they are not silently ignored.
func (c relations) forwarding() {
	index := c.cfg.Index()
	for i, l := range c.cfg.Listeners {
		path := diag.Element("listeners", i)
		if l.Protocol != ProtocolTCP && l.Protocol != ProtocolUDP || !c.Sure(path+".dataplane") {
			continue
		}
		switch l.Dataplane {
		case "", DataplaneUser:
			c.Useless(path, l, "dataplane kernel or auto only", "forward")
			continue
		case DataplaneKernel:
			for _, o := range index.obstacles(i) {
				c.Add(o.Path, "%s: listener %s has dataplane kernel", o.Message, diag.Quote(l.Name))
			}
		}
		if l.Forward.AllPorts {
			c.allPorts(i)
		}
		if !l.Forward.CountFlows {
			continue
		}
		// The indexes of c.known do not fit where cfg is only the part that has changed.
		j, ok := index.pools()[l.Pool]
		if ok && c.cfg.Pools[j].Balance != BalanceLeastConn && c.Sure(diag.Element("pools", j)+".balance") {
			c.Add(path+".forward.count_flows", "works with balance least_conn only, which pool %s does not have", diag.Quote(l.Pool))
		}
	}
}

// allPorts checks a listener that takes all ports of its VIP.
func (c relations) allPorts(i int) {
	l, path := c.cfg.Listeners[i], diag.Element("listeners", i)+".forward.all_ports"
	if l.Dataplane != DataplaneKernel || l.Forward.Mode != ForwardDSR && l.Forward.Mode != ForwardTunnel {
		c.Add(path, "needs dataplane kernel, and mode dsr or tunnel")
		return
	}
	for j, other := range c.cfg.Listeners {
		switch {
		case other.VIP != l.VIP || !other.Uses(l.Protocol == ProtocolUDP):
		case other.servesQUIC() && l.Protocol == ProtocolUDP:
			c.Add(path, "would take the HTTP/3 packets of listener %s: remove http3 there, or give it another VIP", diag.Quote(other.Name))
			return
		case other.Dataplane != DataplaneKernel:
			c.Add(path, "would take the packets of listener %s: give that listener dataplane kernel, or another VIP", diag.Quote(other.Name))
			return
		case other.Forward.AllPorts && j < i:
			c.Add(path, "is set for listener %s of this VIP already", diag.Quote(other.Name))
			return
		}
	}
}

// Unforwardable returns the reasons why no node's kernel can carry the traffic of a listener,
// whatever its dataplane is. It is empty if the kernel can.
func (x *Index) Unforwardable(listener string) []string {
	i, ok := x.listeners()[listener]
	if !ok {
		return nil
	}
	var all []string
	for _, o := range x.obstacles(i) {
		all = append(all, o.Path+" "+o.Message)
	}
	return all
}

// LostInKernel returns what a TCP or UDP listener loses if the kernel forwards it by NAT, although no setting is refused. It
// returns nil if the kernel cannot forward the listener.
func (x *Index) LostInKernel(l *Listener) []string {
	p := x.Pool(l.Pool)
	if p == nil || len(x.Unforwardable(l.Name)) > 0 {
		return nil
	}
	lost := []string{"retries and timeouts of connects"}
	if l.Protocol == ProtocolUDP {
		lost[0] = "retries after ICMP errors"
	}
	lost = append(lost, "counts of server errors")
	if p.Balance == "" || p.Balance == BalanceRoundRobin {
		lost = append(lost, "exact round robin")
	}
	if p.SlowStart == nil || *p.SlowStart > 0 {
		lost = append(lost, "slow start")
	}
	if p.Hash.Bound > 0 {
		lost = append(lost, "hash.bound")
	}
	return lost
}

// obstacles returns the settings of a listener and its pool that need more than forwarding
// packets, each as an error of its field.
func (x *Index) obstacles(i int) diag.FieldErrors {
	l, at := &x.config.Listeners[i], diag.Element("listeners", i)
	var all obstacles
	all.add(l.Others != nil, at+".others", "needs the user-space proxy to read the client's first bytes")
	all.add(l.FirstBytes != nil, at+".first_bytes", "needs the user-space proxy to read the client's first bytes")
	all.add(len(l.ConnectionRoutes) > 0, at+".connection_routes", "needs the user-space proxy to choose the pool")
	all.add(l.Datagrams != nil, at+".datagrams", "needs the user-space proxy to count the datagrams")
	all.add(l.TLS != nil, at+".tls", "needs the user-space proxy to decrypt")
	all.add(len(l.Allow) > 0, at+".allow", "needs the user-space proxy to check each client")
	all.add(len(l.Deny) > 0, at+".deny", "needs the user-space proxy to check each client")
	all.add(len(l.AllowFiles) > 0, at+".allow_files", "needs the user-space proxy to check each client")
	all.add(len(l.DenyFiles) > 0, at+".deny_files", "needs the user-space proxy to check each client")
	all.add(len(l.AcceptProxy) > 0, at+".accept_proxy", "needs the user-space proxy to read the header")
	all.add(l.AccessLog != nil && *l.AccessLog, at+".access_log", "needs the user-space proxy to track the connections")
	all.add(l.ClientLimit != nil, at+".client_limit", "needs the user-space proxy to count each client's connections")
	all.add(len(l.AcceptRates) > 0, at+".accept_rates", "needs the user-space proxy to delay connections")
	j, ok := x.pools()[l.Pool]
	if !ok {
		return all.FieldErrors
	}
	p := x.config.Pools[j]
	direct := l.Forward.Mode == ForwardDSR || l.Forward.Mode == ForwardTunnel
	all.add(p.Balance == BalanceLeastConn && !l.Forward.CountFlows, diag.Element("pools", j)+".balance",
		"is least_conn, which needs the user-space proxy to track the connections, or forward.count_flows")
	all.pool(diag.Element("pools", j), p, !direct && p.limitsServers() && x.poolUsers()[p.Name] == 1)
	if direct {
		for k, s := range p.Servers {
			_, port := s.Address.Split()
			all.add(port != 0 && port != l.Port, diag.Element(diag.Element("pools", j)+".servers", k)+".address",
				"has port %d, but mode %s leaves packets as they are, with port %d", port, l.Forward.Mode, l.Port)
		}
	}
	// With dataplane auto, the node's process serves an address without such a server.
	if l.Dataplane == DataplaneKernel && l.Forward.Mode != ForwardTunnel && len(p.Servers) > 0 {
		for _, a := range x.VIP(l.VIP).Addresses {
			// A host name may have addresses of both families.
			same := func(s Server) bool {
				return s.Address.Host() != "" || s.Address.Socket() != "" || s.Address.AddrPort().Addr().Is4() == a.Is4()
			}
			all.add(!slices.ContainsFunc(p.Servers, same), at+".pool",
				"has no server for the VIP's address %s: only mode tunnel takes packets to servers of the other family", a)
		}
	}
	return all.FieldErrors
}

// limitsServers reports whether a server of the pool has a limit on its requests.
func (p Pool) limitsServers() bool {
	return p.MaxRequestsPerServer > 0 || slices.ContainsFunc(p.AllServers(), func(s Server) bool { return s.MaxRequests > 0 })
}

// obstacles collects these errors.
type obstacles struct{ diag.FieldErrors }

func (o *obstacles) add(found bool, path, format string, args ...any) {
	if found {
		o.FieldErrors = append(o.FieldErrors, diag.FieldError{Path: path, Message: fmt.Sprintf(format, args...)})
	}
}

// pool adds the obstacles in the settings of a pool. counted says whether the kernel can
// enforce limits for the connections to a server. It counts the connections for each listener,
// so no other listener may use the pool. It also counts them on each node. So it cannot enforce
// limits in the modes in which all nodes must choose the same server for a flow, since the
// nodes would choose different ones.
func (o *obstacles) pool(at string, p Pool, counted bool) {
	const uncounted = "is enforced by the kernel in mode nat only, and where no other listener uses the pool"
	for at, way := range p.connections(at) {
		o.add(way.TLS != nil, at+".tls", "needs the user-space proxy to encrypt")
		o.add(way.SendProxy != "", at+".send_proxy", "needs the user-space proxy to send the header")
	}
	switch p.Balance {
	case BalanceRandom, BalanceLatency, BalanceFirst:
		o.add(true, at+".balance", "is %s, which needs the user-space proxy to track the connections", p.Balance)
	case BalanceActivePassive:
		o.add(true, at+".balance", "is %s, which needs the user-space proxy to choose the active server", p.Balance)
	}
	o.add(p.Hash.ByMachine, at+".hash.by_machine", "needs the user-space proxy: the kernel tells servers apart by their names, so give them the same ones in each pool")
	o.add(p.MaxRequests > 0, at+".max_requests", "needs the user-space proxy to count the connections to all servers")
	o.add(p.Adaptive != nil, at+".adaptive", "needs the user-space proxy to measure the servers")
	o.add(p.Agent != nil, at+".agent", "needs the user-space proxy: the kernel has only the weights and limits of the configuration")
	o.add(p.HealthCheck != nil && p.HealthCheck.OnFailback == OnDownClose, at+".health_check.on_failback", "needs the user-space proxy to close the connections")
	o.add(p.MaxFails > 0, at+".max_fails", "needs the user-space proxy to detect failed connections")
	o.add(p.Outlier != nil, at+".outlier", "needs the user-space proxy to detect failed connections")
	o.add(!counted && p.MaxRequestsPerServer > 0, at+".max_requests_per_server", uncounted)
	for k, d := range p.ServersByDNS {
		o.add(!counted && d.MaxRequests > 0, diag.Element(at+".servers_by_dns", k)+".max_requests", uncounted)
	}
	for k, s := range p.Servers {
		o.add(!counted && s.MaxRequests > 0, diag.Element(at+".servers", k)+".max_requests", uncounted)
		o.add(s.Address.Socket() != "", diag.Element(at+".servers", k)+".address", "is a unix socket, which needs the user-space proxy to connect to it")
	}
}
