package plan

import (
	"net/netip"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/vip/portfilter"
)

// OpenPorts returns what clients may reach at the VIPs. served are the listeners of the proxy, which include a
// temporary one for ACME. Those that the kernel forwards are open as well, since the node itself may be their server.
func OpenPorts(c config.Config, served []proxy.Listener) portfilter.Open {
	open := portfilter.Open{Ports: make(map[portfilter.Port]bool, len(served)), Addresses: map[netip.Addr]bool{}}
	add := func(a netip.Addr, udp bool, number uint16) {
		port := portfilter.Port{Address: a, Protocol: portfilter.TCP, Number: number}
		if udp {
			port.Protocol = portfilter.UDP
		}
		open.Ports[port] = true
	}
	for i := range served {
		for _, a := range served[i].Addresses {
			add(a.Addr(), served[i].Protocol == proxy.UDP, a.Port())
			if served[i].HTTP3 {
				add(a.Addr(), true, a.Port())
			}
		}
	}
	addresses := make(map[string][]netip.Addr, len(c.VIPs))
	for _, v := range c.VIPs {
		addresses[v.Name] = v.Addresses
		if v.ForOtherServices() {
			for _, a := range v.Addresses {
				open.Addresses[a] = true
			}
		}
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if l.Dataplane != config.DataplaneKernel {
			continue
		}
		number := l.Port
		if l.Forward.AllPorts {
			number = 0
		}
		for _, a := range addresses[l.VIP] {
			add(a, l.Protocol == config.ProtocolUDP, number)
		}
	}
	return open
}
