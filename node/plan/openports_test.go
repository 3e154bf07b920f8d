package plan

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/vip/portfilter"
)

func TestOpenPorts(t *testing.T) {
	a := nodetest.Addrs("198.51.100.1", "198.51.100.2", "198.51.100.3", "198.51.100.4")
	c := config.Config{
		VIPs: []config.VIP{
			{Name: "web", Addresses: a[:1]},
			{Name: "all", Addresses: a[1:2]},
			{Name: "gateway", Addresses: a[2:3], WithoutListener: true},
			{Name: "database", Addresses: a[3:], Check: &config.HealthCheck{}},
		},
		Listeners: []config.Listener{
			{VIP: "web", Port: 25, Protocol: config.ProtocolTCP, Dataplane: config.DataplaneKernel},
			{VIP: "all", Port: 53, Protocol: config.ProtocolUDP, Dataplane: config.DataplaneKernel, Forward: config.Forward{AllPorts: true}},
		},
	}
	got := OpenPorts(c, []proxy.Listener{
		{Protocol: proxy.HTTP, Addresses: []netip.AddrPort{netip.AddrPortFrom(a[0], 80)}},
		{Protocol: proxy.HTTPS, HTTP3: true, Addresses: []netip.AddrPort{netip.AddrPortFrom(a[0], 443)}},
		{Protocol: proxy.UDP, Addresses: []netip.AddrPort{netip.AddrPortFrom(a[0], 53)}},
	})
	want := portfilter.Open{
		Ports: map[portfilter.Port]bool{
			{Address: a[0], Protocol: portfilter.TCP, Number: 80}: true, {Address: a[0], Protocol: portfilter.UDP, Number: 53}: true,
			{Address: a[0], Protocol: portfilter.TCP, Number: 443}: true, {Address: a[0], Protocol: portfilter.UDP, Number: 443}: true,
			{Address: a[0], Protocol: portfilter.TCP, Number: 25}: true, {Address: a[1], Protocol: portfilter.UDP}: true,
		},
		Addresses: map[netip.Addr]bool{a[2]: true, a[3]: true},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
