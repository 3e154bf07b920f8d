package nodefile

import (
	"net"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestTheMainAddressOfAMachine(t *testing.T) {
	on := func(link int, address string) netlink.Addr {
		ip, network, err := net.ParseCIDR(address)
		if err != nil {
			t.Fatal(err)
		}
		network.IP = ip
		return netlink.Addr{IPNet: network, LinkIndex: link, Flags: unix.IFA_F_PERMANENT}
	}
	to := func(network string, link int) netlink.Route {
		_, destination, err := net.ParseCIDR(network)
		if err != nil {
			t.Fatal(err)
		}
		return netlink.Route{Dst: destination, LinkIndex: link}
	}
	loopback, office, bridge, storage := on(1, "127.0.0.1/8"), on(2, "10.0.1.2/24"), on(3, "172.17.0.1/16"), on(4, "10.9.0.2/24")
	six := on(2, "2001:db8:1::2/64")
	linkLocal := on(2, "fe80::1/64")
	linkLocal.Scope = int(netlink.SCOPE_LINK)
	temporary := on(2, "2001:db8:1::77/64")
	temporary.Flags = unix.IFA_F_TEMPORARY
	for name, tt := range map[string]struct {
		addresses []netlink.Addr
		routes    []netlink.Route
		want      string // the address, or what the error says
	}{
		"one":                              {[]netlink.Addr{loopback, office}, nil, "10.0.1.2"},
		"one towards the default route":    {[]netlink.Addr{loopback, office, bridge}, []netlink.Route{to("172.17.0.0/16", 3), to("0.0.0.0/0", 2)}, "10.0.1.2"},
		"a route without a destination":    {[]netlink.Addr{office, bridge}, []netlink.Route{{LinkIndex: 2}}, "10.0.1.2"},
		"a default route with two hops":    {[]netlink.Addr{office, bridge}, []netlink.Route{{MultiPath: []*netlink.NexthopInfo{{LinkIndex: 2}}}}, "10.0.1.2"},
		"on lo, with unnumbered uplinks":   {[]netlink.Addr{loopback, on(1, "10.0.0.11/32"), linkLocal, storage}, []netlink.Route{to("0.0.0.0/0", 2)}, "10.0.0.11"},
		"both families":                    {[]netlink.Addr{six, office, linkLocal}, nil, "10.0.1.2"},
		"IPv6 alone":                       {[]netlink.Addr{loopback, linkLocal, temporary, six}, nil, "2001:db8:1::2"},
		"none":                             {[]netlink.Addr{loopback, linkLocal}, nil, "no address"},
		"two that could be meant":          {[]netlink.Addr{storage, office}, nil, "several addresses: 10.0.1.2, 10.9.0.2"},
		"two on the default route's links": {[]netlink.Addr{storage, office, bridge}, []netlink.Route{to("0.0.0.0/0", 2), to("0.0.0.0/0", 4)}, "several addresses: 10.0.1.2, 10.9.0.2"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := mainOf(tt.addresses, tt.routes)
			if err != nil && strings.Contains(err.Error(), tt.want) {
				return
			}
			if err != nil || got.String() != tt.want {
				t.Errorf("got %v, %v; want %s", got, err, tt.want)
			}
		})
	}
}
