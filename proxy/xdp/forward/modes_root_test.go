package forward

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

// Clients of both families reach servers through a node that has no socket for them, with
// small and large packets, by each mode.
func TestClientsReachServers(t *testing.T) {
	for _, mode := range []Mode{ModeNAT, ModeDSR, ModeTunnel} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			s := newSegment(t)
			f, _ := s.forward("n1", s.table("n1", mode))
			for _, server := range []string{"s1", "s2"} {
				s.serve(server)
				if mode == ModeTunnel {
					s.decapsulate(server)
				}
			}
			for _, vip := range []netip.AddrPort{vip4, vip6} {
				want := host("n1", vip.Addr())
				if mode != ModeNAT {
					want = netip.MustParseAddr("10.9.100.2")
					if vip.Addr().Is6() {
						want = netip.MustParseAddr("2001:db8:9:100::2")
					}
				}
				servers := map[string]int{}
				// A hash of a random port chooses the server, so 20 connections may all go to one.
				for made := 0; made < 20 || len(servers) < 2 && made < 64; made++ {
					c := s.MustDial("c", vip)
					servers[c.Server]++
					if !strings.HasPrefix(c.Seen, netip.AddrPortFrom(want, 0).String()[:len(netip.AddrPortFrom(want, 0).String())-1]) {
						t.Errorf("%s sees the client as %s, want %s", c.Server, c.Seen, want)
					}
					large := 64 << 10
					if servers[c.Server] == 1 { // One MiB for each server is enough, and emulated kernels are slow.
						large = 1 << 20
					}
					for _, size := range []int{1, large} {
						if err := c.Exchange(size); err != nil {
							t.Errorf("%s by %s: %v", vip, c.Server, err)
						}
					}
				}
				if len(servers) != 2 {
					t.Errorf("the connections went to %v", servers)
				}
				for _, size := range []int{1, 1400, 4000} {
					if server := s.Ask(s.Datagrams("c", vip), size); server != "s1" && server != "s2" {
						t.Errorf("a datagram is answered by %q", server)
					}
				}
			}
			status := f.Status()
			for _, service := range status.Services {
				if service.Counts.Flows == 0 || service.Refused != (Refused{}) {
					t.Errorf("%s has counted %+v", service.Address, service)
				}
			}
		})
	}
}

// The tunnel makes packets longer. A client whose fragments do not fit any more is told so, and its
// next datagram arrives.
func TestFragmentsFitIntoTheTunnel(t *testing.T) {
	s := newSegment(t)
	s.forward("n1", s.table("n1", ModeTunnel))
	for _, server := range []string{"s1", "s2"} {
		s.serve(server)
		s.decapsulate(server)
	}
	for _, vip := range []netip.AddrPort{vip4, vip6} {
		s.MustDial("c", vip) // now the node knows the way to the servers, and the client knows nothing of their MTU
		answered := map[string]bool{}
		for flows := 0; len(answered) < 2 && flows < 64; flows++ { // each flow goes to either server, by chance
			server := s.Ask(s.Datagrams("c", vip), 4000)
			if server != "s1" && server != "s2" {
				t.Fatalf("a datagram to %s is answered by %q", vip, server)
			}
			answered[server] = true
		}
	}
}
