package plan

import (
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/proxy/xdp/forward/replica"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
	"github.com/pharos-lb/pharos/vip/link"
)

// SteeringTable returns the table by which this node steers. It is nil if nothing is to be
// steered. known reports whether the members are known: Raft runs, and this node is a member.
func SteeringTable(c config.Config, self nodefile.Config, voters []store.Voter, live []member.Member, interfaces []link.Interface) (t *steer.Table, known bool) {
	wanted := c.EffectiveSteering()
	if !wanted.On() {
		return nil, true
	}
	t = &steer.Table{Port: wanted.Port, Self: self.Name, VIPs: VIPAddresses(c), QUIC: quicPorts(c), FlowIdle: flowIdle(c)}
	for _, v := range voters {
		control, err := nodefile.ParseHostPort(v.Address)
		if err != nil {
			continue // the address is a host name, and steering needs an IP address
		}
		// A node without heartbeats so far counts as alive, since this node may have just
		// started.
		node := steer.Node{Name: v.Name, Address: control.Addr().Unmap(), Alive: true}
		if i := slices.IndexFunc(live, func(m member.Member) bool { return m.Name == v.Name }); i >= 0 {
			node.Alive, node.Leaving = live[i].Alive, live[i].Draining
		}
		t.Nodes = append(t.Nodes, node)
		known = known || v.Name == self.Name
	}
	t.Interfaces = OwnInterfaces(self, Uplinks(c, self, interfaces), interfaces)
	return t, known
}

// quicPorts returns the UDP ports of HTTP/3.
func quicPorts(c config.Config) (ports []netip.AddrPort) {
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.HTTP3 {
			if at := slices.IndexFunc(c.VIPs, func(v config.VIP) bool { return v.Name == l.VIP }); at >= 0 {
				for _, a := range c.VIPs[at].Addresses {
					ports = append(ports, netip.AddrPortFrom(a, l.Port))
				}
			}
		}
	}
	return ports
}

// flowIdle returns the longest idle timeout of all UDP listeners. It is 0 if there are none.
func flowIdle(c config.Config) time.Duration {
	var udp config.Config
	for _, l := range c.Listeners {
		if l.Protocol == config.ProtocolUDP {
			udp.Listeners = append(udp.Listeners, l)
		}
	}
	var longest time.Duration
	for _, l := range udp.Effective().Listeners {
		longest = max(longest, l.Timeouts.Idle)
	}
	return longest
}

// Uplinks returns the interfaces to the node's routers that its addresses do not reveal: unnumbered links and, if an
// address is on lo, the numbered ones too.
func Uplinks(c config.Config, self nodefile.Config, all []link.Interface) (names []string) {
	own := slices.DeleteFunc(self.AllAddresses(), netip.Addr.IsLoopback)
	onLoopback := slices.ContainsFunc(all, func(i link.Interface) bool { return i.Name == "lo" && hasOneOf(i, own) })
	for n := range c.NeighborsOf(self.Name) {
		for _, i := range all {
			// A default gateway may move to any subnet.
			leadsThere := func(p netip.Prefix) bool {
				return p.Contains(n.Address) || n.Gateway != "" && p.Addr().IsGlobalUnicast()
			}
			if i.Name == n.Interface || onLoopback && n.Interface == "" && i.Name != "lo" && slices.ContainsFunc(i.Addresses, leadsThere) {
				names = append(names, i.Name)
			}
		}
	}
	return names
}

// OwnInterfaces returns the uplinks, and the interfaces that have one of the node's addresses or its control address.
// Routers and other nodes send their packets to these.
func OwnInterfaces(self nodefile.Config, uplinks []string, all []link.Interface) []string {
	own := slices.Clone(self.Addresses)
	if control, err := nodefile.ParseHostPort(self.Address); err == nil {
		own = append(own, control.Addr().Unmap())
	}
	var out []string
	for _, i := range all {
		if i.Name != "lo" && (hasOneOf(i, own) || slices.Contains(uplinks, i.Name)) {
			out = append(out, i.Name)
		}
	}
	return out
}

func hasOneOf(i link.Interface, addresses []netip.Addr) bool {
	return slices.ContainsFunc(addresses, i.Has)
}

// WithForwarding adds the interfaces of forwarding to those of steering. Forwarding leaves datagrams of unknown flows
// to steering, and without steering on the same interface their flows would never begin.
func WithForwarding(steering, forwarding []string) []string {
	for _, name := range forwarding {
		if !slices.Contains(steering, name) {
			steering = append(steering, name)
		}
	}
	return steering
}

// FlowPeers returns the nodes with which flows are replicated. There are none unless a listener needs that.
func FlowPeers(c config.Config, self string, voters []store.Voter, live []member.Member) []replica.Peer {
	if !slices.ContainsFunc(c.Listeners, BypassesNode) {
		return nil
	}
	var out []replica.Peer
	for _, v := range voters {
		if v.Name == self {
			continue
		}
		// A new process has had no heartbeats yet. It asks such a member for its flows, but a drain must not wait
		// for one that is dead.
		p := replica.Peer{Name: v.Name, Address: v.Address, Alive: true, Draining: true}
		if i := slices.IndexFunc(live, func(m member.Member) bool { return m.Name == v.Name }); i >= 0 {
			p.Alive, p.Draining = live[i].Alive, live[i].Draining
		}
		out = append(out, p)
	}
	return out
}
