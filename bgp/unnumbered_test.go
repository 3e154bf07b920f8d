package bgp

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/ipv6"

	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/bgp/discover"
)

// The node's end of a bareLink has this MAC address, from which this link-local address is derived.
const bareMAC, bareLocal = "02:00:00:00:00:22", "fe80::ff:fe00:22"

// bareLink starts a machine whose link, r1 for the index 1, has only link-local addresses: the given one at the
// router, and fe80::2 at the node. Like those from NetworkManager, that one is not derived from the MAC address.
func bareLink(t *testing.T, index int, dir, address string) *router {
	t.Helper()
	r, link := startMachine(t, index, dir), fmt.Sprint("r", index)
	run(t, "ip", "link", "set", link, "address", bareMAC)
	run(t, "ip", "addr", "flush", "dev", link)
	run(t, "ip", "addr", "add", "fe80::2/64", "dev", link, "nodad")
	r.run("sh", "-c", "ip addr flush dev eth0 && ip addr add "+address+"/64 dev eth0 nodad && echo 1 >/proc/sys/net/ipv6/conf/all/forwarding")
	return r
}

// startUnnumberedFRR starts FRR on a bareLink. extra has more lines for bgpd.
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
 neighbor eth0 passive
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

// awaitForwarding waits until the router's kernel sends both VIPs to the node.
func (r *router) awaitForwarding() {
	r.t.Helper()
	// For IPv4, FRR uses 169.254.0.1, with a static ARP entry for the node.
	eventually(r.t, "the router has the node's MAC address", func() bool {
		return strings.Contains(r.run("ip", "neigh", "show", "169.254.0.1"), bareMAC)
	})
	eventually(r.t, "the router has both routes", func() bool {
		routes := strings.ReplaceAll(r.run("sh", "-c", "ip route show "+vip4+"; ip -6 route show "+vip6), "169.254.0.1", bareLocal)
		return strings.Count(routes, bareLocal+" dev eth0") == 2
	})
}

func says(text string) func(SessionStatus) bool {
	return func(st SessionStatus) bool { return strings.Contains(st.LastError, text) }
}

func peersWith(router string) func(SessionStatus) bool {
	return func(st SessionStatus) bool { return len(st.Announced) > 0 && st.Address.String() == router }
}

func TestTwoUnnumberedRoutersWithOneAddressSurviveAnUpgrade(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	r1 := startUnnumberedFRR(t, 1, "fe80::1", " neighbor eth0 bfd")
	r2 := startUnnumberedFRR(t, 2, "fe80::1", " neighbor eth0 bfd\n neighbor eth0 password unnumbered\n neighbor eth0 ttl-security hops 1")
	guarded := watched(discovered(2, discover.Target{Interface: "r2"}), wide)
	guarded.Password, guarded.TTLSecurity = "unnumbered", 1
	both := state(watched(discovered(1, discover.Target{Interface: "r1"}), wide), guarded)
	sessions := detached(t, both, func(s *Speaker) {
		for i, r := range []*router{r1, r2} {
			st := awaitStatus(t, s, fmt.Sprint("tor", i+1), "BGP and BFD up", bfdUp)
			if st.Address.String() != fmt.Sprint("fe80::1%r", i+1) || st.ASN != 65000 {
				t.Errorf("the status has the router %s in AS %d", st.Address, st.ASN)
			}
			r.awaitForwarding()
		}
	})
	if len(sessions) != 2 {
		t.Fatalf("%d sessions were handed over", len(sessions))
	}
	s := successor(t, both, sessions)
	for _, e := range sessions {
		st := awaitStatus(t, s, e.Neighbor, "continued", func(st SessionStatus) bool { return bfdUp(st) && st.Since.Equal(e.Since) })
		if st.BFD.Discriminator == 0 || !st.BFD.Since.Equal(e.BFD.Since) {
			t.Errorf("BFD with %s started again: %+v", e.Neighbor, st.BFD)
		}
	}
	both.Neighbors[0].Routes = nil
	reconcile(t, s, both)
	eventually(t, "the withdrawal", func() bool { return len(r1.paths("ipv4", vip4))+len(r1.paths("ipv6", vip6)) == 0 })
	r2.awaitForwarding()
}

func TestTheNodesOwnTrafficAvoidsASilentRouter(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	r := startUnnumberedFRR(t, 1, "fe80::1", " neighbor eth0 bfd")
	r.run("ip", "addr", "add", "192.0.2.254/24", "dev", "eth0") // A route's next hop need not be the session's address.
	bareLink(t, 2, t.TempDir(), "fe80::1")
	run(t, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/fib_multipath_use_neigh && ip route add 203.0.113.0/24 nexthop via 192.0.2.254 dev r1 onlink nexthop via inet6 fe80::1 dev r2")
	run(t, "ip", "neigh", "add", "192.0.2.254", "dev", "r1", "nud", "stale", "lladdr", strings.Fields(r.run("ip", "-br", "link", "show", "eth0"))[2])
	used := func() bool {
		return exec.Command("sh", "-c", "for i in $(seq 32); do echo route get 203.0.113.$i; done | ip -batch - | grep -q 'dev r1'").Run() == nil
	}
	s := successor(t, state(watched(discovered(1, discover.Target{Interface: "r1"}), wide)), nil)
	awaitStatus(t, s, "tor1", "BGP and BFD up", bfdUp)
	if !used() {
		t.Fatal("the route does not use the router")
	}
	r.run("nft", "add table inet silent; add chain inet silent in { type filter hook input priority 0; policy drop; }")
	eventually(t, "the route avoids the router", func() bool { return !used() })
	r.run("nft", "delete table inet silent")
	eventually(t, "the route uses the router again", used)
}

func TestAnUnnumberedSessionFollowsItsLink(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	needFRR(t)
	s := startSpeaker(t)
	n := discovered(1, discover.Target{Interface: "r1"})
	n.HoldTime = time.Minute // A replaced router must be found without the help of BGP.
	reconcile(t, s, state(n))
	awaitStatus(t, s, "tor1", "the missing interface", says("this node has no interface r1"))

	const patient = " neighbor eth0 timers 20 60"
	r := startUnnumberedFRR(t, 1, "fe80::1", patient)
	awaitStatus(t, s, "tor1", "the first router", peersWith("fe80::1%r1"))

	// Another router takes the port, and the link stays up.
	r.run("ip", "addr", "flush", "dev", "eth0")
	r.kill("bgpd")
	r.kill("zebra")
	r.run("sh", "-c", "ip link set eth0 address 02:00:00:00:00:07 && ip addr add fe80::7/64 dev eth0 nodad")
	r.startDaemon("zebra")
	r.startDaemon("bgpd")
	replaced := time.Now()
	awaitStatus(t, s, "tor1", "the second router", peersWith("fe80::7%r1"))
	t.Logf("the new router had the routes after %s", time.Since(replaced))
	r.awaitForwarding()

	run(t, "ip", "link", "set", "r1", "down")
	awaitStatus(t, s, "tor1", "the link down", says("interface r1 is down"))
	run(t, "ip", "link", "del", "r1")
	startUnnumberedFRR(t, 1, "fe80::1", patient)
	awaitStatus(t, s, "tor1", "the router on the new interface", peersWith("fe80::1%r1"))

	run(t, "sh", "-c", "ip link set r1 down && ip addr add fe80::3/64 dev r1 && ip link set r1 up")
	awaitStatus(t, s, "tor1", "duplicate address detection", says("tentative"))
}

// FRR before version 10 may forget an earlier advertisement, and then ignores all later ones.
func TestTheFirstAdvertisementFollowsTheLinkByASecond(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	run(t, "sh", "-ec", `echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad; ip link add r1 type veth peer name port; ip link set port up`)
	port, err := net.ListenPacket("ip6:ipv6-icmp", "::")
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	s := startSpeaker(t)
	reconcile(t, s, state(discovered(1, discover.Target{Interface: "r1"})))
	awaitStatus(t, s, "tor1", "the link down", says("interface r1 is down"))
	before := time.Now()
	run(t, "ip", "link", "set", "r1", "up")
	_ = port.SetDeadline(time.Now().Add(20 * time.Second))
	for message := make([]byte, 1500); ipv6.ICMPType(message[0]) != ipv6.ICMPTypeRouterAdvertisement; {
		if _, _, err := port.ReadFrom(message); err != nil {
			t.Fatal(err)
		}
	}
	if after := time.Since(before); after < time.Second {
		t.Errorf("it came after %s", after)
	}
}

func TestARouterWithoutExtendedNextHopsGetsOnlyIPv6(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	needDaemon(t, birdBin, "bird2")
	b := &bird{router: bareLink(t, 1, t.TempDir(), "fe80::1")}
	b.write("bird.conf", `router id 10.0.0.1;
protocol device {}
protocol radv { interface "eth0" { default lifetime 0; }; }
protocol bgp node { local as 65000; neighbor `+bareLocal+`%eth0 external; passive on; ipv4 { import all; export none; }; ipv6 { import all; export none; }; }
`)
	b.start()
	s := startSpeaker(t)
	reconcile(t, s, state(discovered(1, discover.Target{Interface: "r1"})))
	st := awaitStatus(t, s, "tor1", "an announcement", peersWith("fe80::1%r1"))
	if fmt.Sprint(st.Announced, st.Unspoken) != "["+vip6+"] ["+vip4+"]" || !says("RFC 8950")(st) {
		t.Errorf("status: %+v", st)
	}
}

// Two nodes and the router are on one switch.
func TestNodesDoNotTakeEachOtherForRouters(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	startUnnumberedFRR(t, 1, "fe80::1", "")
	run(t, "sh", "-ec", `ip link add switch type bridge mcast_snooping 0; ip addr flush dev r1; ip link set r1 master switch; ip link set switch up
for n in 4 5; do
	ip link add n$n type veth peer name port$n; ip link set n$n addrgenmode none; ip addr add fe80::$n/64 dev n$n nodad
	ip link set port$n master switch up; ip link set n$n up
done`)
	results := make(chan discover.Result)
	for _, link := range []string{"n4", "n5"} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		go discover.Target{Interface: link}.Watch(ctx, discover.Result{}, func(r discover.Result) {
			select {
			case results <- r:
			case <-ctx.Done():
			}
		})
	}
	for found := 0; found < 2; {
		select {
		case r := <-results:
			if r.Router.IsValid() && (r.Router.WithZone("").String() != "fe80::1" || r.Problem != "") {
				t.Fatalf("found %+v", r)
			} else if r.Router.IsValid() {
				found++
			}
		case <-time.After(20 * time.Second):
			t.Fatal("the router was not found")
		}
	}
	if routes := output(t, exec.Command("ip", "-6", "route", "show", "default")); strings.Contains(routes, "fe80::4") || strings.Contains(routes, "fe80::5") {
		t.Errorf("a node became a default router: %s", routes)
	}
}

func TestASessionFollowsTheDefaultGateway(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	routers := []*router{startRouter(t, routerConfig{index: 1, asn: 65001, remote: 65010}), startRouter(t, routerConfig{index: 2, asn: 65002, remote: 65010})}
	s := startSpeaker(t)
	n := discovered(1, discover.Target{Gateway: discover.IPv4})
	n.Routes = n.Routes[:1]
	reconcile(t, s, state(n))
	awaitStatus(t, s, "tor1", "no gateway", says("has no IPv4 default gateway"))
	run(t, "ip", "route", "add", "default", "nexthop", "via", "10.0.1.1", "nexthop", "via", "10.0.2.1")
	awaitStatus(t, s, "tor1", "two gateways", says("[10.0.1.1 10.0.2.1]: set this neighbor's interface"))
	carries := func(index int) {
		t.Helper()
		awaitStatus(t, s, "tor1", "the gateway", peersWith(fmt.Sprintf("10.0.%d.1", index)))
		eventually(t, "only the gateway has the route, to the node's address on its link", func() bool {
			p := routers[index-1].paths("ipv4", vip4)
			return len(p) == 1 && p[0].Nexthops[0].IP == fmt.Sprintf("10.0.%d.2", index) && len(routers[2-index].paths("ipv4", vip4)) == 0
		})
	}
	run(t, "ip", "route", "replace", "default", "via", "10.0.1.1")
	carries(1)
	run(t, "ip", "route", "replace", "default", "via", "10.0.2.1")
	carries(2)

	// The kernel still lists a gateway whose link has no carrier.
	run(t, "sh", "-ec", `ip link add unplugged type veth; ip addr add 10.0.9.2/24 dev unplugged; ip link set unplugged up
echo 1 >/proc/sys/net/ipv4/conf/unplugged/ignore_routes_with_linkdown
ip route replace default via 10.0.9.1; ip route add default via 10.0.1.1 metric 100`)
	carries(1)
	run(t, "ip", "route", "replace", "default", "nexthop", "via", "10.0.9.1", "nexthop", "via", "10.0.2.1")
	carries(2)

	run(t, "ip", "route", "replace", "default", "nexthop", "via", "10.0.1.1", "nexthop", "via", "10.0.2.1")
	n.Discover.Interface = "r1"
	reconcile(t, s, state(n))
	carries(1)

	n.Discover = discover.Target{Gateway: discover.IPv6}
	n.Routes = []Route{route(vip6, "::")}
	run(t, "ip", "route", "add", "default", "via", "fd00:2::1")
	reconcile(t, s, state(n))
	awaitStatus(t, s, "tor1", "the IPv6 gateway", peersWith("fd00:2::1"))
}

func TestAnExternalRouterMayNotHaveTheLocalASN(t *testing.T) {
	r := newFakeRouter(t, bothFamilies())
	n := r.neighbor("one", route(vip4, "10.0.1.2"))
	n.ASN, n.LocalASN = 0, n.ASN
	s := startSpeaker(t)
	reconcile(t, s, state(n))
	r.acceptOnly().send(r.open)
	awaitStatus(t, s, "one", "the refusal", says("the router reports AS 65000, but asn is external"))
}

func TestBFDIsDownWhileNoRouterIsFound(t *testing.T) {
	s := startSpeaker(t)
	n := discovered(1, discover.Target{Interface: "missing"})
	n.BFD = &bfd.Config{Interval: time.Second, Multiplier: 3}
	reconcile(t, s, state(n))
	if st := awaitStatus(t, s, "tor1", "the missing interface", says("no interface missing")); st.BFD == nil || st.BFD.State != bfd.Down || st.BFD.RemoteState != bfd.Down {
		t.Errorf("BFD is %+v", st.BFD)
	}
}
