package forward

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/xdp/steer"
	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// held opens connections that must survive the rest of the test.
func (s *segment) held(n int) []xdptest.Connection {
	s.t.Helper()
	var out []xdptest.Connection
	for range n {
		out = append(out, s.MustDial("c", vip4), s.MustDial("c", vip6))
	}
	return out
}

func (s *segment) mustWork(held []xdptest.Connection, when string) {
	s.t.Helper()
	for i, c := range held {
		if err := c.Exchange(10000); err != nil {
			s.t.Errorf("connection %d by %s, %s: %v", i, c.Server, when, err)
		}
	}
}

const (
	childEnv    = "PHAROS_FORWARD_TEST_MODE"
	childNative = "PHAROS_FORWARD_TEST_NATIVE"
)

// TestChild is the process that TestForwardingOutlivesItsProcess kills.
func TestChild(t *testing.T) {
	mode, err := strconv.Atoi(os.Getenv(childEnv))
	if err != nil {
		t.Skip("it is run by another test")
	}
	f := New(Config{})
	table := (&segment{}).table("n1", Mode(mode))
	table.Native = os.Getenv(childNative) != ""
	if err := f.Apply(table); err != nil {
		t.Fatal(err)
	}
	go func() {
		for changes := f.Changes(); !f.Ready(); changes = f.Changes() {
			<-changes
		}
		_, _ = os.Stdout.WriteString("ready\n")
	}()
	ctx, cancel := context.WithTimeout(context.Background(), 10*xdptest.Patience)
	defer cancel()
	_ = f.Run(ctx)
}

// Clients do not notice that the process was killed. Flows continue, new ones are forwarded, and
// the next process takes all of them over.
func TestForwardingOutlivesItsProcess(t *testing.T) {
	t.Run("at the ingress", func(t *testing.T) { outlivesItsProcess(t, false) })
	t.Run("in the driver", func(t *testing.T) { outlivesItsProcess(t, true) })
}

func outlivesItsProcess(t *testing.T, native bool) {
	s := newSegment(t)
	table := s.table("n1", ModeNAT)
	table.Native = native
	s.In("r", func() { s.Wire("n1") })
	s.serve("s1")
	s.serve("s2")
	child := exec.Command("ip", "netns", "exec", s.Path("n1"), os.Args[0], "-test.run=^TestChild$")
	child.Env = append(os.Environ(), childEnv+"="+strconv.Itoa(int(ModeNAT)))
	if native {
		child.Env = append(child.Env, childNative+"=1")
	}
	out, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		t.Fatalf("the process says %q, %v", line, err)
	}
	held := s.held(3)
	if err := child.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = child.Wait()
	s.mustWork(held, "its process killed")
	held = append(held, s.held(3)...)
	next, stop := s.forward("n1", table)
	s.mustWork(held, "the next process there")
	if got := next.Status().Services[0].Counts; got.Active != 6 || got.Flows != 6 {
		t.Errorf("the next process counts %+v, want 6 flows", got)
	}
	// In an upgrade, the third process takes over from the second and fails. Then the second
	// continues.
	third, stopThird := s.forward("n1", table)
	s.mustWork(append(held, s.held(1)...), "upgraded")
	third.Leave()
	stopThird()
	s.mustWork(held, "the third process ended")
	if third.Status().On {
		t.Error("it says that it forwards after it has ended")
	}
	next.Reclaim()
	s.await(next, "it forwards again", func() bool {
		// A probe also succeeds while the third process's program is there, which stop would not remove.
		id, err := place.Attached("eth0")
		return err == nil && id == next.latest().program.id && next.Probe(vip4, TCP) == nil && (len(next.Status().Native) > 0) == native
	})
	s.mustWork(append(held, s.held(1)...), "the upgrade failed")
	stop()
	if _, err := s.Dial("c", vip4); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("after forwarding has ended: %v, want that it is refused", err)
	}
}

// An interface may be deleted, or created again, before the table follows.
func TestFlowsSurviveTheLossOfAnotherInterface(t *testing.T) {
	s := newSegmentOf(t, "n1")
	s.serve("s1")
	s.serve("s2")
	create := func() { s.Command("ip", "link", "add", "spare", "type", "veth", "peer", "name", "other") }
	s.In("n1", create)
	table := s.table("n1", ModeNAT)
	table.Interfaces = append(table.Interfaces, "spare")
	f, _ := s.forward("n1", table)
	held := s.held(1)
	s.In("n1", func() { s.Command("ip", "link", "del", "spare") })
	s.apply(f, table) // This saves waiting for a tick.
	if got := f.Status(); !got.On || got.Reason != ReasonInterface || !strings.Contains(got.Why, "spare") {
		t.Fatalf("without the interface, the status is %+v", got)
	}
	s.mustWork(held, "the interface deleted")
	s.In("n1", func() {
		if err := f.Probe(vip4, TCP); err != nil {
			t.Errorf("the probe fails without the interface: %v", err)
		}
		create()
	})
	s.await(f, "the program is on both interfaces", func() bool {
		got := f.Status()
		return got.Reason == ReasonNone && len(got.Interfaces) == 2
	})
	s.mustWork(held, "the interface created again")
}

// A process does not take over the flows of a version that stores them in another layout.
func TestFlowsOfAnotherLayout(t *testing.T) {
	r := newRig(t, natTable(8))
	n := xdptest.NewNet(t, "n1")
	n.In("n1", func() {
		if err := place.Attach("lo", r.fd()); err != nil {
			t.Fatal(err)
		}
		for _, of := range []uint32{layout, layout + 1} {
			var s forwardSettings
			if err := r.objects.Settings.Lookup(uint32(0), &s); err != nil {
				t.Fatal(err)
			}
			s.Layout = of
			if err := r.objects.Settings.Put(uint32(0), &s); err != nil {
				t.Fatal(err)
			}
			next, err := load([]string{"lo"}, 1024)
			if err != nil {
				t.Fatal(err)
			}
			next.close()
			if next.inherited != (of == layout) {
				t.Errorf("flows of layout %d are taken over by one of %d: %t", of, layout, next.inherited)
			}
		}
	})
}

// await waits until a condition holds. It checks the condition after each change, and ten times
// a second.
func (s *segment) await(f *Forwarding, what string, is func() bool) {
	s.t.Helper()
	deadline := time.NewTimer(xdptest.Patience)
	defer deadline.Stop()
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for !inNode(s, is) {
		select {
		case <-f.Changes():
		case <-ticker.C:
		case <-deadline.C:
			s.t.Fatalf("waited for: %s; it is %+v", what, f.Status())
		}
	}
}

func inNode(s *segment, is func() bool) (yes bool) {
	s.In("n1", func() { yes = is() })
	return yes
}

// With DSR and the tunnel, connections survive the death of their node, since the other node
// sends them to the same servers. With NAT, steering preserves them while their node lives.
func TestConnectionsSurviveTheRoutersMoves(t *testing.T) {
	for _, row := range []struct {
		name string
		mode Mode
	}{{"nat", ModeNAT}, {"dsr", ModeDSR}, {"tunnel", ModeTunnel}} {
		t.Run(row.name, func(t *testing.T) {
			s := newSegment(t)
			for _, server := range []string{"s1", "s2"} {
				s.serve(server)
				if row.mode == ModeTunnel {
					s.decapsulate(server)
				}
			}
			_, stop := s.forward("n1", s.table("n1", row.mode))
			s.forward("n2", s.table("n2", row.mode))
			if row.mode == ModeNAT {
				s.steer()
			}
			held := s.held(10)
			s.bring("n2")
			s.mustWork(held, "brought to the other node")
			if row.mode != ModeNAT {
				stop()
				s.mustWork(held, "their node dead")
			}
			held = append(held, s.held(3)...)
			s.bring("n1")
			if row.mode == ModeNAT {
				s.mustWork(held, "brought back")
			}
		})
	}
}

// Flows of datagrams also stay with their node while other nodes are asked for them. New flows
// begin where the router sends them, whether there are nodes to ask or not.
func TestDatagramsSurviveTheRoutersMoves(t *testing.T) {
	for _, row := range []struct {
		name string
		idle time.Duration
		stay bool
	}{{"the other node is asked", time.Minute, true}, {"nobody is asked", 0, false}} {
		t.Run(row.name, func(t *testing.T) {
			s := newSegment(t)
			s.serve("s1")
			s.serve("s2")
			tables := map[string]*Table{}
			for _, n := range s.nodes {
				tables[n] = s.table(n, ModeNAT)
				tables[n].FlowIdle, tables[n].Unrest = row.idle, 1
			}
			_, stop := s.forward("n1", tables["n1"])
			s.forward("n2", tables["n2"])
			steering := s.steer()["n2"]
			for _, vip := range []netip.AddrPort{vip4, vip6} {
				s.bring("n1")
				first := s.Datagrams("c", vip)
				before := s.seen(first)
				if before.Addr() != host("n1", vip.Addr()) {
					t.Errorf("a flow that n1 was brought first is seen from %s", before)
				}
				s.bring("n2")
				for range 3 {
					if after := s.seen(first); (after == before) != row.stay {
						t.Errorf("the flow is seen from %s, and was from %s", after, before)
					}
				}
				if got := s.seen(s.Datagrams("c", vip)); got.Addr() != host("n2", vip.Addr()) {
					t.Errorf("a flow that n2 was brought first is seen from %s", got)
				}
			}
			stop()
			if got := s.seen(s.Datagrams("c", vip4)); got.Addr() != host("n2", vip4.Addr()) {
				t.Errorf("without the other node's program, a new flow is seen from %s", got)
			}
			s.In("n1", func() { s.Command("ip", "link", "set", "eth0", "down") })
			s.awaitSteering(steering, func() bool { return !steering.Whole() })
			if got := s.seen(s.Datagrams("c", vip4)); got.Addr() != host("n2", vip4.Addr()) {
				t.Errorf("without the other node, a new flow is seen from %s", got)
			}
		})
	}
}

// A node that forwards a flow reports this to the node that asked all others for it. From then
// on, that node hands the flow's packets directly to it.
func TestMovedFlowsTakeOneHop(t *testing.T) {
	s := newSegmentOf(t, "n1", "n2", "n3")
	s.serve("s1")
	s.serve("s2")
	forwarding := map[string]*Forwarding{}
	for _, n := range s.nodes {
		table := s.table(n, ModeNAT)
		table.FlowIdle, table.Unrest = time.Minute, 1
		forwarding[n], _ = s.forward(n, table)
	}
	steering := s.steer()
	s.bring("n3") // n1 asks this node last
	connection, datagrams := s.MustDial("c", vip4), s.Datagrams("c", vip4)
	s.seen(datagrams)
	s.bring("n1")
	sum := func() (hops, packets uint64) {
		for _, n := range s.nodes {
			hops += steering[n].Status().Counts.Handed
			for _, service := range forwarding[n].Status().Services {
				packets += service.Counts.Packets
			}
		}
		return hops, packets
	}
	s.OneHop("a connection", sum, func() { s.mustWork([]xdptest.Connection{connection}, "brought to another node") })
	s.OneHop("datagrams", sum, func() { s.seen(datagrams) })
}

// seen sends a datagram, and returns the client's address as the server sees it.
func (s *segment) seen(c net.Conn) netip.AddrPort {
	s.t.Helper()
	if err := c.SetDeadline(time.Now().Add(xdptest.Patience)); err != nil {
		s.t.Fatal(err)
	}
	if _, err := c.Write([]byte("hello")); err != nil {
		s.t.Fatal(err)
	}
	answer := make([]byte, 1500)
	n, err := c.Read(answer)
	if err != nil {
		s.t.Fatal(err)
	}
	head, _, _ := strings.Cut(string(answer[:n]), "\n")
	_, text, _ := strings.Cut(head, " ")
	client, err := netip.ParseAddrPort(text)
	if err != nil {
		s.t.Fatal(err)
	}
	return client
}

// steer runs steering between the nodes until the test ends.
func (s *segment) steer() map[string]*steer.Steering {
	s.t.Helper()
	return s.steerBetween(func(node string) netip.Addr { return host(node, vip4.Addr()) }, "eth0")
}

// steerBetween does the same with other addresses of the nodes, and on other interfaces.
func (s *segment) steerBetween(address func(node string) netip.Addr, interfaces ...string) map[string]*steer.Steering {
	s.t.Helper()
	all := map[string]*steer.Steering{}
	for _, node := range s.nodes {
		steering := steer.New(steer.Config{})
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() {
			if err := s.Enter(node); err != nil {
				done <- err
				return
			}
			done <- steering.Run(ctx)
		}()
		s.t.Cleanup(func() {
			cancel()
			if err := <-done; err != nil {
				s.t.Error(err)
			}
		})
		table := steer.Table{Port: 7479, Self: node, FlowIdle: time.Minute, VIPs: []netip.Addr{vip4.Addr(), vip6.Addr()}, Interfaces: interfaces}
		for _, n := range s.nodes {
			table.Nodes = append(table.Nodes, steer.Node{Name: n, Address: address(n), Alive: true})
		}
		if err := steering.Apply(&table); err != nil {
			s.t.Fatal(err)
		}
		all[node] = steering
	}
	for _, steering := range all {
		s.awaitSteering(steering, steering.Whole)
	}
	return all
}

func (s *segment) awaitSteering(steering *steer.Steering, is func() bool) {
	s.t.Helper()
	deadline := time.NewTimer(xdptest.Patience)
	defer deadline.Stop()
	for changes := steering.Changes(); !is(); changes = steering.Changes() {
		select {
		case <-changes:
		case <-deadline.C:
			s.t.Fatalf("steering is %+v", steering.Status())
		}
	}
}

// The cases are changes of a server's state by operators and checks.
func TestServersThatLeave(t *testing.T) {
	table := natTable(100)
	table.Services = table.Services[:1]
	table.Services[0].Servers = append(table.Services[0].Servers, Server{Name: "b", Address: netip.MustParseAddrPort("10.9.22.2:8080"), Weight: 1, State: Serving})
	for _, row := range []struct {
		name   string
		state  State
		onDown OnDown
		gone   bool  // the server is no longer in the table
		action int32 // what happens to the next packet of one of the server's flows
		stays  bool  // the packet goes to the same server
	}{
		{name: "draining", state: Draining, onDown: ResetFlows, action: actionRedirect, stays: true},
		{name: "out of the configuration", gone: true, onDown: ResetFlows, action: actionRedirect, stays: true},
		{name: "down, its flows kept", state: Down, onDown: KeepFlows, action: actionRedirect, stays: true},
		{name: "down, its flows reset", state: Down, onDown: ResetFlows, action: actionOK},
		{name: "down, its flows moved", state: Down, onDown: MoveFlows, action: actionRedirect},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := newRig(t, table)
			var syn, at packet
			for port := uint16(1); at.to != server4; port++ {
				syn = packet{from: netip.AddrPortFrom(client4.Addr(), port), to: vip4, flags: xdptest.SYN}
				at = r.forwarded(syn)
				r.forwarded(syn.with(xdptest.ACK))
			}
			changed := r.table.normal()
			changed.Services[0].OnDown = row.onDown
			if row.gone {
				changed.Services[0].Servers = changed.Services[0].Servers[1:]
			} else {
				changed.Services[0].Servers[0].State = row.state
			}
			r.apply(changed)
			action, after := r.run(syn.with(xdptest.ACK).bytes())
			if action != row.action || action == actionRedirect && (parse(after).to == server4) != row.stays {
				t.Errorf("action %d, it goes on as %+v", action, parse(after))
			}
			for port := range uint16(50) {
				if got := r.forwarded(packet{from: netip.AddrPortFrom(client4.Addr(), 1000+port), to: vip4, flags: xdptest.SYN}); got.to == server4 {
					t.Fatalf("a new flow goes to the server that has left")
				}
			}
		})
	}
}

// Nobody checks a removed server any more, and the flow of a client that never pauses does not end by itself.
func TestDatagramsLeaveARemovedServer(t *testing.T) {
	other := Server{Name: "b", Address: netip.MustParseAddrPort("10.9.22.2:8080"), Weight: 1}
	for _, tt := range []struct {
		onDown OnDown
		other  State
		want   netip.AddrPort
	}{{MoveFlows, Serving, other.Address}, {ResetFlows, Serving, other.Address}, {KeepFlows, Serving, server4}, {MoveFlows, Down, server4}} {
		table := natTable(100)
		udp := &table.Services[2]
		udp.OnDown, other.State = tt.onDown, tt.other
		r, datagram := newRig(t, table), packet{from: client4, to: vip4, udp: true}
		r.forwarded(datagram)
		udp.Servers = []Server{other}
		r.apply(table)
		if got := r.forwarded(datagram).to; got != tt.want {
			t.Errorf("%+v: the datagram goes to %s", tt, got)
		}
	}
}

func TestDatagramsFollowTheirListenerIntoTheProxy(t *testing.T) {
	for _, tt := range []struct{ inTable, proxied, forwarded bool }{{true, true, true}, {false, false, true}, {false, true, false}} {
		table := natTable(100)
		r, datagram, syn := newRig(t, table), packet{from: client4, to: vip4, udp: true}, packet{from: client4, to: vip4, flags: xdptest.SYN}
		r.forwarded(datagram)
		r.forwarded(syn)
		if !tt.inTable {
			table.Services = nil
		}
		if tt.proxied {
			table.ProxiedUDP = []netip.AddrPort{vip4}
		}
		r.apply(table)
		if action, after := r.run(datagram.bytes()); (action == actionRedirect) != tt.forwarded || (parse(after).to == server4) != tt.forwarded {
			t.Errorf("%+v: the action is %d, and the datagram goes to %s", tt, action, parse(after).to)
		}
		r.forwarded(syn.with(xdptest.ACK)) // The proxy cannot continue a TCP connection.
	}
}

// A new process may take the maps over in the middle of a tick of the old one, and must keep them.
func TestATickDoesNotTakeTheMapsBack(t *testing.T) {
	r := newRig(t, natTable(8))
	next := *r.program
	next.owner++
	if err := next.setSettings(r.table); err != nil {
		t.Fatal(err)
	}
	r.apply(r.table)
	if r.isOurs() || !next.isOurs() {
		t.Errorf("the maps belong to the old process: %v, and to the new one: %v", r.isOurs(), next.isOurs())
	}
}
