package forward

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// segment is a network with nodes and two servers, behind a router, and a client. The
// router brings the VIPs to one of the nodes. Node i has 10.9.50.i, server i 10.9.50.10i.
type segment struct {
	*xdptest.Net
	t     testing.TB
	nodes []string
}

var places = map[string]int{"n1": 1, "n2": 2, "n3": 3, "s1": 101, "s2": 102}

func newSegment(t testing.TB) *segment { return newSegmentOf(t, "n1", "n2") }

func newSegmentOf(t testing.TB, nodes ...string) *segment {
	t.Helper()
	hosts := append([]string{"s1", "s2"}, nodes...)
	s := &segment{Net: xdptest.NewNet(t, append([]string{"r", "c"}, hosts...)...), t: t, nodes: nodes}
	s.In("r", func() {
		s.Command("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
		s.Command("ip", "link", "add", "br0", "type", "bridge")
		s.Command("ip", "link", "set", "br0", "up")
		s.Address("br0", 50, 254)
		s.Command("ip", "link", "add", "c", "type", "veth", "peer", "name", "eth0", "netns", s.Path("c"))
		s.Command("ip", "link", "set", "c", "up")
		s.Address("c", 100, 254)
		for _, name := range hosts {
			s.Command("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", s.Path(name))
			s.Command("ip", "link", "set", name, "master", "br0", "up")
		}
	})
	s.In("c", func() { s.join(100, 2) })
	for _, name := range hosts {
		s.In(name, func() {
			s.join(50, places[name])
			s.Command("ip", "addr", "add", vip4.Addr().String()+"/32", "dev", "lo")
			s.Command("ip", "addr", "add", vip6.Addr().String()+"/128", "dev", "lo", "nodad")
		})
	}
	s.bring("n1")
	s.AwaitLinks()
	return s
}

func (s *segment) join(net, host int) {
	s.Command("ip", "link", "set", "eth0", "up")
	s.Address("eth0", net, host)
	s.DefaultBy(net, 254)
}

// host returns the address of a node or a server, in the VIP's family.
func host(name string, like netip.Addr) netip.Addr {
	if like.Is4() {
		return netip.MustParseAddr(fmt.Sprintf("10.9.50.%d", places[name]))
	}
	return netip.MustParseAddr(fmt.Sprintf("2001:db8:9:50::%d", places[name]))
}

// bring makes the router send everything for the VIPs to one node.
func (s *segment) bring(node string) {
	s.t.Helper()
	s.In("r", func() {
		for _, vip := range []netip.Addr{vip4.Addr(), vip6.Addr()} {
			s.Command("ip", "route", "replace", netip.PrefixFrom(vip, vip.BitLen()).String(), "via", host(node, vip).String())
		}
	})
}

// table returns a table that forwards port 80 of both VIPs, TCP and UDP, to both servers.
func (s *segment) table(node string, mode Mode) *Table {
	t := &Table{Interfaces: []string{"eth0"}, MaxFlows: 1 << 16, SteeringPort: 7479}
	for _, vip := range []netip.AddrPort{vip4, vip6} {
		t.Sources = append(t.Sources, Source{host(node, vip.Addr()), 10000, 29999})
		for _, other := range s.nodes {
			if other != node {
				t.Members = append(t.Members, host(other, vip.Addr()))
			}
		}
		for _, protocol := range []Protocol{TCP, UDP} {
			service := Service{Name: "web", Address: vip, Protocol: protocol, Mode: mode, Idle: time.Minute, OnDown: ResetFlows}
			for _, server := range []string{"s1", "s2"} {
				service.Servers = append(service.Servers, Server{Name: server, Address: netip.AddrPortFrom(host(server, vip.Addr()), 80), Weight: 1, State: Serving})
			}
			t.Services = append(t.Services, service)
		}
	}
	return t
}

// forward runs forwarding on a node until the test ends, or stop is called.
func (s *segment) forward(node string, table *Table) (f *Forwarding, stop func()) {
	s.t.Helper()
	f = New(Config{})
	stop = s.Start(node, f.Run)
	s.apply(f, table)
	if status := f.Status(); !status.On {
		s.t.Fatalf("%s does not forward: %+v", node, status)
	}
	return f, stop
}

func (s *segment) apply(f *Forwarding, table *Table) {
	s.t.Helper()
	if err := f.Apply(table); err != nil {
		s.t.Fatal(err)
	}
	deadline := time.NewTimer(xdptest.Patience)
	defer deadline.Stop()
	for {
		changes := f.Changes()
		if f.Ready() {
			return
		}
		select {
		case <-changes:
		case <-deadline.C:
			s.t.Fatalf("the table is not carried out: %+v", f.Status())
		}
	}
}

// decapsulate makes a server unpack the tunnel's packets until the test ends.
func (s *segment) decapsulate(server string) {
	s.t.Helper()
	c := DecapsulationConfig{VIPs: []netip.Addr{vip4.Addr(), vip6.Addr()}, Interfaces: []string{"eth0"}}
	for _, node := range s.nodes {
		c.Nodes = append(c.Nodes, host(node, vip4.Addr()), host(node, vip6.Addr()))
	}
	d, err := NewDecapsulation(c)
	if err != nil {
		s.t.Fatal(err)
	}
	s.Start(server, d.Run)
	// A datagram that arrives before the program is there is lost, and nobody sends it again.
	s.In(server, func() {
		s.Await(func() error {
			if id, err := decapPlace.Attached("eth0"); err != nil || id != 0 {
				return err
			}
			return fmt.Errorf("%s does not unpack the tunnel's packets", server)
		})
	})
	s.t.Cleanup(func() {
		counts, err := d.Counts()
		if err != nil || counts.Taken == 0 || counts.Strangers != 0 || counts.Failed != 0 {
			s.t.Errorf("%s has counted %+v, %v", server, counts, err)
		}
	})
}

// serve makes a server echo TCP and UDP on all its addresses.
func (s *segment) serve(name string) {
	s.t.Helper()
	s.Echo(name, ":80")
	// Each address has its own socket, so that answers come from this address.
	for _, a := range []netip.Addr{vip4.Addr(), vip6.Addr(), host(name, vip4.Addr()), host(name, vip6.Addr())} {
		s.EchoDatagrams(name, netip.AddrPortFrom(a, 80))
	}
}
