package bgp

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/bgp/discover"
)

// bareLink starts a router whose link, r1 for the index 1, has only link-local addresses. That of the router is given.
func bareLink(t *testing.T, index int, dir, address string) *router {
	t.Helper()
	r := startMachine(t, index, dir)
	link := "r" + string(rune('0'+index))
	run(t, "ip", "addr", "flush", "dev", link)
	run(t, "ip", "addr", "add", "fe80::2/64", "dev", link, "nodad")
	r.run("sh", "-c", "ip addr flush dev eth0 && ip addr add "+address+"/64 dev eth0 nodad && echo 1 >/proc/sys/net/ipv6/conf/all/forwarding")
	return r
}

func startUnnumberedFRR(t *testing.T, index int, address, extra string) *router {
	t.Helper()
	needFRR(t)
	r := bareLink(t, index, frrOwnedDir(t), address)
	r.write("zebra.conf", "no zebra nexthop kernel enable\n")
	r.write("bfdd.conf", "")
	r.write("bgpd.conf", `frr defaults datacenter
router bgp 65000
 bgp router-id 10.0.0.1
 neighbor eth0 interface remote-as external
 neighbor eth0 timers connect 1
`+extra+`
 address-family ipv6 unicast
  neighbor eth0 activate
 exit-address-family
`)
	r.startDaemon("zebra")
	r.startDaemon("bfdd")
	r.startDaemon("bgpd")
	return r
}

// discovered returns a neighbor without an address or ASN that announces both VIPs from the session's address.
func discovered(index int, target discover.Target) Neighbor {
	n := neighbor(index, 0, 65010, route(vip4, "::"), route(vip6, "::"))
	n.Address, n.Discover = netip.Addr{}, target
	return n
}

// awaitForwarding waits until the router's kernel sends both VIPs to the node's link-local address.
func (r *router) awaitForwarding() {
	r.t.Helper()
	eventually(r.t, "the router has both routes", func() bool {
		// For IPv4, FRR may use 169.254.0.1, with a static ARP entry for the node.
		routes := strings.ReplaceAll(r.run("sh", "-c", "ip route show "+vip4+"; ip -6 route show "+vip6), "169.254.0.1", "fe80::2")
		return strings.Count(routes, "fe80::2 dev eth0") == 2
	})
}

func TestUnnumberedWithFRR(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	r := startUnnumberedFRR(t, 1, "fe80::1", " neighbor eth0 bfd")
	s := startSpeaker(t)
	reconcile(t, s, state(watched(discovered(1, discover.Target{Interface: "r1"}), wide)))
	st := awaitStatus(t, s, "tor1", "BGP and BFD up", bfdUp)
	if st.Address.String() != "fe80::1%r1" || st.ASN != 65000 {
		t.Errorf("the status has the router %s in AS %d", st.Address, st.ASN)
	}
	r.awaitForwarding()
}
