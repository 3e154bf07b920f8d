package plan

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/vip/link"
)

// Forwarded is a listener that the kernel should forward, with all defaults filled in.
type Forwarded struct {
	config.Listener
	addresses []netip.Addr
	pool      config.Pool
	arp       *config.ARP               // nil: the VIP is not in ARP mode
	faults    map[netip.AddrPort]string // of the paths to the servers; set only while a table is made
}

// ForwardedOf returns the listeners of a configuration that the kernel should forward and can
// forward. If there are more than it has room for, those with dataplane auto are left out.
func ForwardedOf(c config.Config) []Forwarded {
	if !slices.ContainsFunc(c.Listeners, config.Listener.InKernel) {
		return nil
	}
	var room kernelRoom
	index := c.Index()
	taken := make([]*Forwarded, len(c.Listeners))
	for _, plane := range []config.Dataplane{config.DataplaneKernel, config.DataplaneAuto} {
		for i, l := range c.Listeners {
			if l.Dataplane != plane || len(index.Unforwardable(l.Name)) > 0 {
				continue
			}
			// A table that is too large for the listeners with dataplane kernel is refused
			// whole, with the reason.
			if f := forwardedListener(index, l); room.take(f) == nil || plane == config.DataplaneKernel {
				taken[i] = &f
			}
		}
	}
	var out []Forwarded
	for _, f := range taken {
		if f != nil {
			out = append(out, *f)
		}
	}
	return out
}

// ForwardedNames returns the set of the names of the listeners that ForwardedOf returns.
func ForwardedNames(c config.Config) map[string]bool {
	names := map[string]bool{}
	for _, f := range ForwardedOf(c) {
		names[f.Name] = true
	}
	return names
}

// forwardedListener returns a listener with its VIP addresses and its pool. It fills in the defaults of only these,
// since that takes long for a large configuration.
func forwardedListener(index *config.Index, l config.Listener) Forwarded {
	part := config.Config{Listeners: []config.Listener{l}, Pools: make([]config.Pool, 1)}
	if pool := index.Pool(l.Pool); pool != nil {
		part.Pools[0] = *pool
	}
	part = part.Effective()
	vip := index.VIP(l.VIP)
	out := Forwarded{Listener: part.Listeners[0], addresses: vip.Addresses, pool: part.Pools[0]}
	if vip.Mode == config.ModeARP {
		out.arp = new(vip.EffectiveARP())
	}
	return out
}

// Environment are the data on which forwarding depends, besides the configuration and the
// health of the servers.
type Environment struct {
	Interfaces []link.Interface
	Uplinks    []string // see Uplinks
	// FirstPort and LastPort are the range of ports for forwarding by NAT. The kernel gives
	// none of them to a socket automatically. They are 0 if there is no such range, for the
	// reason in NoPorts.
	FirstPort, LastPort uint16
	NoPorts             string
	// Members are the addresses of the other nodes. When packets of this node's flows reach
	// them, they pass them on through the tunnel at SteeringPort.
	Members      []netip.Addr
	SteeringPort uint16
	FlowIdle     time.Duration // as in xdp.Table, while steering is on
	Unrest       uint64
	// Absent are the addresses of the nodes that are draining or down. They have no VIPs, so a server
	// on such a node can pass its health checks but cannot accept DSR traffic.
	Absent []netip.Addr
	Faults backend.PathErrors
}

// detour returns the way around the uplinks that have no carrier.
func (e Environment) detour() (d forward.Detour) {
	var lost []uint32
	for _, i := range e.Interfaces {
		switch {
		case !slices.Contains(e.Uplinks, i.Name):
		case i.Carrier:
			d.Spare = uint32(i.Index)
		default:
			lost = append(lost, uint32(i.Index))
		}
	}
	if copy(d.Lost[:], lost) == 0 {
		return forward.Detour{}
	}
	return d
}

// AbsentNodes returns Environment.Absent.
func AbsentNodes(self string, voters []store.Voter, live []member.Member) []netip.Addr {
	var out []netip.Addr
	for _, v := range voters {
		present := v.Name == self
		if i := slices.IndexFunc(live, func(m member.Member) bool { return m.Name == v.Name }); i >= 0 {
			present = (present || live[i].Alive) && !live[i].Draining
		}
		if control, err := nodefile.ParseHostPort(v.Address); err == nil && !present {
			out = append(out, control.Addr().Unmap())
		}
	}
	return out
}

// ForwardTable returns the forwarding table for this node's kernel. If ending is true, the kernel
// accepts no new flows but keeps forwarding the existing ones.
func ForwardTable(listeners []Forwarded, pools []backend.PoolStatus, self nodefile.Config, s Environment, ending bool) *forward.Table {
	t := &forward.Table{
		MaxFlows: self.MaxFlows(), Native: self.ForwardNative, Interfaces: forwardInterfaces(listeners, pools, self, s.Uplinks, s.Interfaces), NoPorts: s.NoPorts,
		Members: s.Members, SteeringPort: s.SteeringPort, FlowIdle: s.FlowIdle, Unrest: s.Unrest, Detour: s.detour(),
	}
	if s.LastPort > 0 {
		for _, a := range self.Addresses {
			t.Sources = append(t.Sources, forward.Source{Address: a, FirstPort: s.FirstPort, LastPort: s.LastPort})
		}
	}
	for _, l := range listeners {
		i := slices.IndexFunc(pools, func(p backend.PoolStatus) bool { return p.Name == l.Pool })
		if i < 0 {
			continue // the proxy does not have this pool yet
		}
		l.faults = s.Faults[l.Pool]
		servers := l.servers(pools[i], ending)
		for _, a := range l.addresses {
			service := forward.Service{
				Name: l.Name, Address: netip.AddrPortFrom(a, l.Port), Protocol: forwardProtocol(l.Protocol), Mode: forwardMode(l.Forward.Mode),
				Idle: l.Timeouts.Idle, OnDown: onDown(l.Forward.ServerDown), BySource: l.pool.Balance == config.BalanceSourceHash,
				MaxOpening: l.Forward.MaxOpening, LeastFlows: l.pool.Balance == config.BalanceLeastConn, AllPorts: l.Forward.AllPorts,
			}
			if h := l.pool.HealthCheck; h != nil {
				service.Patience = time.Duration(h.Fall-1) * h.Interval // The first failed check comes at the start of this time.
			}
			if len(s.Members) > 0 {
				service.Entrance = l.entrance(a, self, s.Interfaces)
			}
			servers := servers
			if !slices.ContainsFunc(servers, func(s forward.Server) bool { return s.State == forward.Serving && s.Address.Addr().Is4() == a.Is4() }) {
				servers = l.servers(acrossZones(pools[i]), ending) // Only other zones may have servers of this address family.
			}
			for _, server := range servers {
				if service.Mode == forward.ModeDSR && server.State == forward.Serving && slices.Contains(s.Absent, server.Address.Addr()) {
					server.State = forward.Draining
				}
				if service.Mode == forward.ModeTunnel || server.Address.Addr().Is4() == a.Is4() {
					service.Servers = append(service.Servers, server)
				}
			}
			if len(service.Servers) == 0 && len(servers) > 0 {
				continue // all servers are of the other address family: the proxy serves this address
			}
			t.Services = append(t.Services, service)
		}
	}
	return t
}

// servers returns the servers of the listener's pool, with the states that follow from their
// health and from what operators have set.
func (l Forwarded) servers(p backend.PoolStatus, ending bool) []forward.Server {
	var out []forward.Server
	limits, unchecked := map[string]int{}, map[string]bool{}
	for _, s := range l.pool.AllServers() {
		if s.MaxRequests > 0 {
			limits[s.Name] = s.MaxRequests
		}
		if s.Unchecked {
			unchecked[s.Name] = true
		}
	}
	for _, s := range p.Servers {
		server := forward.Server{Name: s.Name, Address: s.Address, Weight: s.Weight, State: forward.Draining, MaxFlows: cmp.Or(limits[ConfiguredName(s.Name)], l.pool.MaxRequestsPerServer)}
		server.Probed = s.State != maintenance && !unchecked[ConfiguredName(s.Name)]
		fault := l.faults[s.Address]
		switch {
		// The path is the server's only fault. TCP connections may outlast it, so only the checks may have them reset.
		case fault != "" && s.LastReason == fault && (s.EffectiveWeight == 0 || !*l.pool.FailOpen && BypassesNode(l.Listener)):
			if l.Protocol == config.ProtocolUDP {
				server.State = forward.Down
			}
		case s.EffectiveWeight > 0: // also a server that is used only because none is healthy
			if !ending {
				server.State = forward.Serving
			}
		// A server that was not checked yet may work, and may have flows from before a
		// restart.
		case !s.Healthy && !s.LastCheck.IsZero() && s.State != maintenance:
			server.State = forward.Down
		case s.State == maintenance && l.Protocol == config.ProtocolUDP: // These flows may never end by themselves.
			server.State = forward.Down
		}
		out = append(out, server)
	}
	slices.SortFunc(out, func(a, b forward.Server) int { return strings.Compare(a.Name, b.Name) })
	if len(l.pool.Services) > 1 {
		return oneForEachAddress(out)
	}
	return out
}

// acrossZones returns a pool in which the usable servers of other zones get new flows too.
func acrossZones(p backend.PoolStatus) backend.PoolStatus {
	p.Servers = slices.Clone(p.Servers)
	for i := range p.Servers {
		if s := &p.Servers[i]; s.ZoneUse != "" {
			s.EffectiveWeight = float64(s.Weight)
		}
	}
	return p
}

// oneForEachAddress joins the servers with the same address, for which the kernel has only one entry.
func oneForEachAddress(servers []forward.Server) (out []forward.Server) {
	places := make(map[netip.AddrPort]int, len(servers))
	for _, s := range servers {
		switch i, seen := places[s.Address]; {
		case !seen:
			places[s.Address], out = len(out), append(out, s)
		case s.State != forward.Serving:
		case out[i].State == forward.Serving:
			out[i].Weight += s.Weight
		default:
			out[i] = s
		}
	}
	return out
}

// maintenance is the State of a proxy.ServerStatus in maintenance.
const maintenance = "MAINTENANCE"

// arpInterface returns the interface on which this node answers ARP or NDP for an address of the listener, if
// there is one.
func (l Forwarded) arpInterface(a netip.Addr, self nodefile.Config, all []link.Interface) (i link.Interface, found bool) {
	if l.arp == nil {
		return link.Interface{}, false
	}
	named, _ := l.arp.On(self.Name)
	i, _ = link.Choose(all, named, a) // The holder reports what is wrong with it.
	return i, i.Name != ""
}

// entrance returns forward.Service.Entrance for an address of the listener. Routers send clients to the node's
// addresses, while the other nodes use its control address.
func (l Forwarded) entrance(a netip.Addr, self nodefile.Config, all []link.Interface) int {
	if i, found := l.arpInterface(a, self, all); found {
		return i.Index
	}
	control, _ := nodefile.ParseHostPort(self.Address) // A host name matches no interface.
	hops := slices.DeleteFunc(slices.Clone(self.Addresses), func(own netip.Addr) bool { return own.Is4() != a.Is4() })
	var best link.Interface
	for _, i := range all {
		switch {
		case i.Name == "lo" || !hasOneOf(i, hops):
		case hasOneOf(i, []netip.Addr{control.Addr().Unmap()}):
			return 0
		case best.Name == "" || i.Carrier && !best.Carrier:
			best = i
		}
	}
	return best.Index
}

// forwardInterfaces returns the interfaces on which packets of routers, of other nodes, of the clients of VIPs in
// ARP mode, or of servers arrive.
func forwardInterfaces(listeners []Forwarded, pools []backend.PoolStatus, self nodefile.Config, uplinks []string, all []link.Interface) []string {
	used := make(map[string]bool, len(listeners))
	wanted := OwnInterfaces(self, uplinks, all)
	for i := range listeners {
		used[listeners[i].Pool] = true
		for _, a := range listeners[i].addresses {
			if on, found := listeners[i].arpInterface(a, self, all); found {
				wanted = append(wanted, on.Name)
			}
		}
	}
	var out []string
	for _, i := range all {
		if i.Name != "lo" && (slices.Contains(wanted, i.Name) || slices.ContainsFunc(i.Addresses, func(p netip.Prefix) bool {
			return slices.ContainsFunc(pools, func(of backend.PoolStatus) bool {
				return used[of.Name] && slices.ContainsFunc(of.Servers, func(s backend.ServerStatus) bool { return p.Contains(s.Address.Addr()) })
			})
		})) {
			out = append(out, i.Name)
		}
	}
	return out
}

// FreePorts returns the longest range of ports that the kernel never gives to a socket by
// itself. low and high are the range from which it does. If a socket of the node and a flow
// had the same port towards a server, they would get each other's packets. why is not empty
// if there are too few ports.
func FreePorts(low, high uint16) (first, last uint16, why string) {
	const least = 1024 // the kernel gives lower ports only to programs that ask for them
	below, above := max(int(low)-least, 0), 65535-int(high)
	switch {
	case max(below, above) < nodefile.MinForwardPorts:
		return 0, 0, fmt.Sprintf("net.ipv4.ip_local_port_range is %d to %d on this node, which leaves %d consecutive ports for forwarding by NAT, "+
			"but %d are needed: make the range smaller, for example with sysctl -w net.ipv4.ip_local_port_range=\"32768 60999\", or use forward: {mode: dsr}",
			low, high, max(below, above), nodefile.MinForwardPorts)
	case below >= above:
		return least, low - 1, ""
	}
	return high + 1, 65535, ""
}

// OwnPorts returns the range of ports from the node file. It refuses the range if the kernel
// may give some of these ports to sockets.
func OwnPorts(text string, low, high uint16) (first, last uint16, why string) {
	first, last, err := nodefile.ParsePorts(text)
	if err != nil {
		return 0, 0, err.Error() // cannot happen: nodefile.Load has checked it
	}
	if first <= high && last >= low {
		return 0, 0, fmt.Sprintf("forward_ports is %s in the node file, and net.ipv4.ip_local_port_range is %d to %d on this node: the two ranges overlap, so change one of them", text, low, high)
	}
	return first, last, ""
}

func forwardProtocol(p config.Protocol) forward.Protocol {
	if p == config.ProtocolUDP {
		return forward.UDP
	}
	return forward.TCP
}

func forwardMode(m config.ForwardMode) forward.Mode {
	switch m {
	case config.ForwardDSR:
		return forward.ModeDSR
	case config.ForwardTunnel:
		return forward.ModeTunnel
	}
	return forward.ModeNAT
}

func onDown(s config.ServerDown) forward.OnDown {
	switch s {
	case config.ServerDownReset:
		return forward.ResetFlows
	case config.ServerDownMove:
		return forward.MoveFlows
	}
	return forward.KeepFlows
}

// BypassesNode reports whether the servers of a listener answer their clients directly.
func BypassesNode(l config.Listener) bool {
	return l.InKernel() && (l.Forward.Mode == config.ForwardDSR || l.Forward.Mode == config.ForwardTunnel)
}

// VIPOf returns the VIP with this name, or the zero value.
func VIPOf(c config.Config, name string) config.VIP {
	for _, v := range c.VIPs {
		if v.Name == name {
			return v
		}
	}
	return config.VIP{}
}

// PathErrors returns the servers that the kernel's packets do not reach. It returns nil if there are none.
//
// An address that works on no server, such as the IPv6 address of a VIP that no server has, is no fault of the servers
// that answer at others. Taking them out would only cost those others too. The status has a warning for it.
func PathErrors(listeners []Forwarded, fs forward.Status) (all backend.PathErrors) {
	faulty := func(s forward.ServiceStatus) bool {
		return s.On && slices.ContainsFunc(s.Servers, func(server forward.ServerStatus) bool { return server.Fault != "" })
	}
	if !slices.ContainsFunc(fs.Services, faulty) {
		return nil
	}
	pools := map[string]string{} // by listener
	for _, l := range listeners {
		pools[l.Name] = l.Pool
	}
	type member struct {
		pool    string
		address netip.AddrPort
	}
	answers := map[member]bool{}
	for _, s := range fs.Services {
		for _, server := range s.Servers {
			if server.Answers {
				answers[member{pools[s.Name], server.Address}] = true
			}
		}
	}
	all = backend.PathErrors{}
	for _, s := range fs.Services {
		pool, works := pools[s.Name], slices.ContainsFunc(s.Servers, func(server forward.ServerStatus) bool { return server.Answers })
		for _, server := range s.Servers {
			if !s.On || server.Fault == "" || all[pool][server.Address] != "" || !works && answers[member{pool, server.Address}] {
				continue
			}
			if all[pool] == nil {
				all[pool] = map[netip.AddrPort]string{}
			}
			all[pool][server.Address] = fmt.Sprintf("%s (listener %s)", server.Fault, s.Name)
		}
	}
	return all
}
