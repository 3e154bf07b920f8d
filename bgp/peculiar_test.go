package bgp

import (
	"encoding/json"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/bgp/relay"
)

// These tests cover routers with less common demands.

func TestFRRAsksForARole(t *testing.T) {
	r := startRouter(t, routerConfig{index: 1, asn: 65000, remote: 65010, extra: " neighbor NODES local-role provider strict-mode\n"})
	s := startSpeaker(t)
	n := neighbor(1, 65000, 65010, route(vip4, "10.0.1.2"))
	reconcile(t, s, state(n))
	awaitStatus(t, s, "tor1", "what is missing", func(st SessionStatus) bool { return strings.Contains(st.LastError, "local_role") })
	n.LocalRole = relay.Peer
	reconcile(t, s, state(n))
	awaitStatus(t, s, "tor1", "what does not fit", func(st SessionStatus) bool {
		return strings.Contains(st.LastError, "peer") && strings.Contains(st.LastError, "provider")
	})
	n.LocalRole = relay.Customer
	reconcile(t, s, state(n))
	awaitStatus(t, s, "tor1", "established", established)
	eventually(t, "the route in FRR", func() bool { return len(r.paths("ipv4", vip4)) == 1 })
}

// A provider marks its routes as meant for the customer alone (RFC 9234 5).
func TestFRRSeesOnlyToCustomer(t *testing.T) {
	r := startRouter(t, routerConfig{index: 1, asn: 65000, remote: 65010, extra: " neighbor NODES local-role customer\n"})
	s := startSpeaker(t)
	n := neighbor(1, 65000, 65010, route(vip4, "10.0.1.2"))
	n.LocalRole = relay.Provider
	reconcile(t, s, state(n))
	eventually(t, "the mark in FRR", func() bool {
		var answer struct {
			Paths []struct {
				OTC uint32 `json:"otc"`
			} `json:"paths"`
		}
		_ = json.Unmarshal(r.ask("bgpd", "show bgp ipv4 unicast "+vip4+" json"), &answer)
		return len(answer.Paths) == 1 && answer.Paths[0].OTC == 65010
	})
}

func TestFRRWithoutAHoldTime(t *testing.T) {
	r := startRouter(t, routerConfig{index: 1, asn: 65000, remote: 65010, extra: " neighbor NODES timers 0 0\n"})
	s := startSpeaker(t)
	reconcile(t, s, state(neighbor(1, 65000, 65010, route(vip4, "10.0.1.2"))))
	eventually(t, "the route in FRR", func() bool { return len(r.paths("ipv4", vip4)) == 1 })
	if st := s.Status()[0]; !st.Established || st.Flaps != 0 {
		t.Errorf("status: %+v", st)
	}
}

// Once a router advertisement has given the node another address of the router's
// subnet, the kernel prefers that address. The router has no neighbor of that
// address.
func TestFRRIsDialledFromTheAddressThatItKnows(t *testing.T) {
	startRouter(t, routerConfig{index: 1, asn: 65000, remote: 65010})
	run(t, "ip", "addr", "add", "fd00:1::1:0:0:2/64", "dev", "r1", "valid_lft", "3600", "preferred_lft", "3600", "nodad")
	if got := output(t, exec.Command("ip", "route", "get", "fd00:1::1")); !strings.Contains(got, "src fd00:1::1:0:0:2") {
		t.Fatalf("the kernel would dial from the right address by itself: %s", got)
	}
	for name, own := range map[string][]netip.Addr{
		"the node's own address": {netip.MustParseAddr("fd00:1::2")},
		"the one that is set":    nil,
	} {
		t.Run(name, func(t *testing.T) {
			s := startSpeaker(t)
			n := neighbor(1, 65000, 65010, route(vip6, "fd00:1::2"))
			n.Address = netip.MustParseAddr("fd00:1::1")
			st := state(n)
			st.Addresses = own
			reconcile(t, s, st)
			if up := awaitStatus(t, s, "tor1", "established", established); up.LastError != "" {
				t.Errorf("status: %+v", up)
			}
		})
	}
	t.Run("an address that it does not know", func(t *testing.T) {
		s := startSpeaker(t)
		n := neighbor(1, 65000, 65010, route(vip6, "fd00:1::2"))
		n.Address, n.Source = netip.MustParseAddr("fd00:1::1"), netip.MustParseAddr("fd00:1::1:0:0:2")
		reconcile(t, s, state(n))
		awaitStatus(t, s, "tor1", "its name", func(st SessionStatus) bool { return strings.Contains(st.LastError, "fd00:1::1:0:0:2") })
	})
}

// FRR has BFD sessions of several hops (RFC 5883) with neighbors that may be
// farther away, and with those that have TTL security.
func TestBFDOverSeveralHopsWithFRR(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	for _, c := range []struct {
		name, router, us, extra string
		asn                     uint32
		change                  func(*Neighbor)
	}{
		{"multihop", "fd00:1::1", "fd00:1::2", " neighbor NODES ebgp-multihop 3\n", 65000, func(n *Neighbor) { n.Multihop = 3 }},
		{"within an AS", "10.0.1.1", "10.0.1.2", "", 65010, func(*Neighbor) {}},
		{"TTL security of the router's alone", "10.0.1.1", "10.0.1.2", " neighbor NODES ttl-security hops 1\n", 65000, func(*Neighbor) {}},
		{"TTL security", "10.0.1.1", "10.0.1.2", " neighbor NODES ttl-security hops 1\n", 65000, func(n *Neighbor) { n.TTLSecurity = 1 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := startRouter(t, routerConfig{index: 1, asn: int(c.asn), remote: 65010, bfd: true, extra: c.extra + " neighbor NODES bfd profile nodes\n"})
			s := startSpeaker(t)
			n := watched(neighbor(1, c.asn, 65010, route(vip4, "10.0.1.2")), wide)
			n.Address = netip.MustParseAddr(c.router)
			c.change(&n)
			reconcile(t, s, state(n))
			awaitStatus(t, s, "tor1", "BGP and BFD up", bfdUp)
			eventually(t, "FRR says up", func() bool { return r.bfd(c.us).Status == "up" })
			if c.name != "TTL security" {
				return
			}
			// The router fails for a while and comes back.
			r.kill("bfdd")
			awaitStatus(t, s, "tor1", "the loss", func(st SessionStatus) bool { return st.BFD.State != bfd.Up })
			r.startDaemon("bfdd")
			awaitStatus(t, s, "tor1", "BGP and BFD up again", bfdUp)
		})
	}
}

func TestBFDBeginsFirstWhereTheRouterWaitsForIt(t *testing.T) {
	r := startRouter(t, routerConfig{index: 1, asn: 65000, remote: 65010, bfd: true, extra: " neighbor 10.0.1.2 shutdown\n"})
	awaitBFDBeforeBGP(t, r, "10.0.1.2", neighbor(1, 65000, 65010, route(vip4, "10.0.1.2")))
}

// No attempt fails with a passive neighbor, and no attempt chooses the address from which BFD is sent.
func TestBFDBeginsFirstWhereAPassiveNeighborWaitsForIt(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	r := startRouter(t, routerConfig{index: 1, asn: 65000, remote: 65010, bfd: true, extra: " neighbor fd00:1::2 shutdown\n", dials: true})
	// The kernel prefers this address, which the router does not know.
	run(t, "ip", "addr", "add", "fd00:1::1:0:0:2/64", "dev", "r1", "valid_lft", "3600", "preferred_lft", "3600", "nodad")
	n := neighbor(1, 65000, 65010, route(vip6, "fd00:1::2"))
	n.Address, n.Passive = netip.MustParseAddr("fd00:1::1"), true
	awaitBFDBeforeBGP(t, r, "fd00:1::2 local-address fd00:1::1", n)
}

// awaitBFDBeforeBGP makes FRR behave like a router in strict mode, which takes no BGP session before BFD is up. The
// router must have shut down its neighbor, whose address is the first word of peer.
func awaitBFDBeforeBGP(t *testing.T, r *router, peer string, n Neighbor) {
	t.Helper()
	us, _, _ := strings.Cut(peer, " ")
	configure := func(commands ...string) {
		args := []string{"vtysh", "--vty_socket", r.dir, "-c", "configure"}
		for _, c := range commands {
			args = append(args, "-c", c)
		}
		r.run(args...)
	}
	configure("bfd", "peer "+peer, "profile nodes")
	s := startSpeaker(t)
	reconcile(t, s, state(watched(n, wide)))
	st := awaitStatus(t, s, "tor1", "BFD up", func(st SessionStatus) bool { return st.BFD != nil && st.BFD.State == bfd.Up })
	if st.Established {
		t.Error("BGP is established with a neighbor that is shut down")
	}
	configure("router bgp 65000", "no neighbor "+us+" shutdown")
	if st := awaitStatus(t, s, "tor1", "BGP up", func(st SessionStatus) bool { return bfdUp(st) && len(st.Announced) == 1 }); st.Flaps != 0 || st.BFD.Failures != 0 {
		t.Errorf("status: %+v, %+v", st, st.BFD)
	}

	// Only a new session shows whether such a router does without BFD.
	before := s.Status()[0].Since
	reconcile(t, s, state(n))
	if st := s.Status()[0]; st.Since.Equal(before) || st.BFD != nil && st.BFD.State == bfd.Up {
		t.Errorf("the sessions continue after BFD was turned off: %+v, %+v", st, st.BFD)
	}
}
