package steer

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/attach"
	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// These are the actions of the program (linux/pkt_cls.h).
const (
	actOK       = 0
	actShot     = 2
	actRedirect = 7
)

var (
	client4   = netip.MustParseAddr("203.0.113.9")
	client6   = netip.MustParseAddr("2001:db8:203::9")
	elsewhere = netip.MustParseAddr("198.51.100.99")
	node1     = netip.MustParseAddr("10.9.1.2") // this node
	node2     = netip.MustParseAddr("10.9.2.2")
	node3     = netip.MustParseAddr("10.9.3.2")
)

// bench runs the program in a network namespace of the test's own, on one thread.
type bench struct {
	*program
	table Table
}

// loaded returns the program that all benches share: the kernel takes half a second for it.
var loaded = sync.OnceValues(load)

// newBench makes a bench whose program knows no flows. This node is n1, and it asks n2 and n3,
// in this order. On both VIPs, sockets listen at TCP port 80 and UDP port 53.
func newBench(t testing.TB) *bench {
	t.Helper()
	xdptest.NeedRoot(t)
	runtime.LockOSThread() // never unlocked: the thread has another namespace, and ends with the test
	own, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = own.Close() })
	for _, argv := range [][]string{
		{"link", "set", "lo", "up"}, {"addr", "add", vip4.String() + "/32", "dev", "lo"}, {"addr", "add", vip6.String() + "/128", "dev", "lo", "nodad"},
	} {
		if out, err := exec.Command("ip", argv...).CombinedOutput(); err != nil {
			t.Fatalf("ip %v: %v: %s", argv, err, out)
		}
	}
	for _, vip := range []netip.Addr{vip4, vip6} {
		l, err := net.Listen("tcp", netip.AddrPortFrom(vip, 80).String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		p, err := net.ListenPacket("udp", netip.AddrPortFrom(vip, 53).String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = p.Close() })
	}
	p, err := loaded()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range []*ebpf.Map{p.objects.Flows, p.objects.Fragments} {
		for key := make([]byte, m.KeySize()); m.NextKey(nil, key) == nil; {
			if err := m.Delete(key); err != nil {
				t.Fatal(err)
			}
		}
	}
	b := &bench{program: p, table: Table{
		Port: selfTestPort, Self: "n1", VIPs: []netip.Addr{vip4, vip6}, FlowIdle: time.Hour,
		Nodes: []Node{{Name: "n1", Address: node1, Alive: true}, {Name: "n2", Address: node2, Alive: true}, {Name: "n3", Address: node3, Alive: true}},
	}}
	if err := p.setSets(b.table); err != nil {
		t.Fatal(err)
	}
	b.ask(t, asked{order: []int{1, 2}})
	return b
}

// ask sets which nodes the program asks. All of them are reachable.
func (b *bench) ask(t testing.TB, a asked) {
	t.Helper()
	a.ways = map[int]way{}
	for _, slot := range a.order {
		a.ways[slot] = way{ifindex: 1, mtu: 1500}
	}
	if err := b.setTable(encode(b.table, a)); err != nil {
		t.Fatal(err)
	}
}

// run runs the program on a frame. It returns the action and the changed frame.
func (b *bench) run(t testing.TB, frame []byte) (action uint32, after []byte) {
	t.Helper()
	o := &ebpf.RunOptions{Data: frame, DataOut: make([]byte, len(frame)+256)}
	action, err := b.objects.Steer.Run(o)
	if err != nil {
		t.Fatal(err)
	}
	return action, o.DataOut
}

// me returns the tunnel header of packets that this node steers.
func (b *bench) me(flags uint8) carried {
	return carried{hops: 1, generation: b.table.generation(), flags: flags, tried: slotsOf(0)}
}

// handed checks that a packet is on its way to another node, unchanged in the tunnel.
func handed(t *testing.T, after []byte, to netip.Addr, want carried, packet []byte) {
	t.Helper()
	from, got, c, ip, ok := outer(after)
	if !ok || from != node1 || got != to || c != want || !bytes.Equal(ip, packet) {
		t.Errorf("goes from %s to %s as %+v, %d bytes; want to %s as %+v, %d bytes unchanged", from, got, c, len(ip), to, want, len(packet))
	}
	if after[xdptest.EthernetSize]>>4 == 4 && xdptest.Sum(after[xdptest.EthernetSize:xdptest.EthernetSize+20]) != 0 {
		t.Error("the outer header's checksum is wrong")
	}
}

func packet4(protocol uint8, payload []byte) []byte {
	return xdptest.IPv4(client4, vip4, protocol, 0, nil, payload)
}

func packet6(protocol uint8, payload []byte) []byte {
	return xdptest.IPv6(client6, vip6, protocol, nil, payload)
}

// This test covers each branch for packets from the network.
func TestPacketsOfTheNetwork(t *testing.T) {
	ack := xdptest.TCP(40000, 80, xdptest.ACK, []byte("data"))
	sent4 := xdptest.IPv4(vip4, client4, unix.IPPROTO_TCP, 0, nil, xdptest.TCP(80, 40000, xdptest.ACK, nil))
	sent6 := xdptest.IPv6(vip6, client6, unix.IPPROTO_TCP, nil, xdptest.TCP(80, 40000, xdptest.ACK, nil))
	for _, row := range []struct {
		name   string
		packet []byte // the IP packet
		hands  bool   // the packet is steered; otherwise it stays
	}{
		{"IPv4, to another address", xdptest.IPv4(client4, elsewhere, unix.IPPROTO_TCP, 0, nil, ack), false},
		{"IPv4, a SYN where somebody listens", packet4(unix.IPPROTO_TCP, xdptest.TCP(40000, 80, xdptest.SYN, nil)), false},
		{"IPv4, a SYN where nobody listens", packet4(unix.IPPROTO_TCP, xdptest.TCP(40000, 81, xdptest.SYN, nil)), true},
		{"IPv4, a segment of an unknown connection", packet4(unix.IPPROTO_TCP, ack), true},
		{"IPv4, a SYN and ACK", packet4(unix.IPPROTO_TCP, xdptest.TCP(40000, 80, xdptest.SYN|xdptest.ACK, nil)), true},
		{"IPv4, a reset", packet4(unix.IPPROTO_TCP, xdptest.TCP(40000, 80, xdptest.RST, nil)), true},
		{"IPv4, with options", xdptest.IPv4(client4, vip4, unix.IPPROTO_TCP, 0, make([]byte, 12), ack), true},
		{"IPv4, TCP cut off", packet4(unix.IPPROTO_TCP, ack[:10]), false},
		{"IPv4, a later fragment of an unknown packet", xdptest.IPv4(client4, vip4, unix.IPPROTO_TCP, 100, nil, ack), false},
		{"IPv4, of a protocol that is not steered", packet4(unix.IPPROTO_GRE, ack), false},
		{"IPv4, a datagram where nobody listens", packet4(unix.IPPROTO_UDP, xdptest.UDP(40000, 54, []byte("x"))), true},
		{"IPv4, a datagram of a new flow", packet4(unix.IPPROTO_UDP, xdptest.UDP(40000, 53, []byte("x"))), false},
		{"IPv4, echo request", packet4(unix.IPPROTO_ICMP, xdptest.ICMP(8, sent4)), false},
		{"IPv4, redirect", packet4(unix.IPPROTO_ICMP, xdptest.ICMP(5, sent4)), false},
		{"IPv4, unreachable", packet4(unix.IPPROTO_ICMP, xdptest.ICMP(3, sent4)), true},
		{"IPv4, time exceeded", packet4(unix.IPPROTO_ICMP, xdptest.ICMP(11, sent4)), true},
		{"IPv4, parameter problem", packet4(unix.IPPROTO_ICMP, xdptest.ICMP(12, sent4)), true},
		{"IPv4, unreachable, quoting 8 bytes of TCP", packet4(unix.IPPROTO_ICMP, xdptest.ICMP(3, sent4[:28])), true},
		{"IPv4, unreachable, quoting too little", packet4(unix.IPPROTO_ICMP, xdptest.ICMP(3, sent4[:22])), false},
		{"IPv4, unreachable, quoting another protocol", packet4(unix.IPPROTO_ICMP, xdptest.ICMP(3, xdptest.IPv4(vip4, client4, unix.IPPROTO_GRE, 0, nil, ack))), false},
		{"IPv4, unreachable, quoting an unknown datagram", packet4(unix.IPPROTO_ICMP, xdptest.ICMP(3, xdptest.IPv4(vip4, client4, unix.IPPROTO_UDP, 0, nil, xdptest.UDP(53, 40000, nil)))), true},
		{"IPv6, a SYN where somebody listens", packet6(unix.IPPROTO_TCP, xdptest.TCP(40000, 80, xdptest.SYN, nil)), false},
		{"IPv6, a segment of an unknown connection", packet6(unix.IPPROTO_TCP, ack), true},
		{"IPv6, behind extension headers", xdptest.IPv6(client6, vip6, unix.IPPROTO_TCP, []uint8{unix.IPPROTO_HOPOPTS, unix.IPPROTO_DSTOPTS}, ack), true},
		{"IPv6, behind more of them than are walked over", xdptest.IPv6(client6, vip6, unix.IPPROTO_TCP, slices.Repeat([]uint8{unix.IPPROTO_DSTOPTS}, 5), ack), false},
		{"IPv6, extension headers cut off", xdptest.IPv6(client6, vip6, unix.IPPROTO_TCP, []uint8{unix.IPPROTO_HOPOPTS}, nil)[:44], false},
		{"IPv6, unreachable", packet6(unix.IPPROTO_ICMPV6, xdptest.ICMP(1, sent6)), true},
		{"IPv6, too big", packet6(unix.IPPROTO_ICMPV6, xdptest.ICMP(2, sent6)), true},
		{"IPv6, time exceeded", packet6(unix.IPPROTO_ICMPV6, xdptest.ICMP(3, sent6)), true},
		{"IPv6, parameter problem", packet6(unix.IPPROTO_ICMPV6, xdptest.ICMP(4, sent6)), true},
		{"IPv6, echo request", packet6(unix.IPPROTO_ICMPV6, xdptest.ICMP(128, sent6)), false},
	} {
		t.Run(row.name, func(t *testing.T) {
			b := newBench(t)
			frame := xdptest.Ethernet(row.packet)
			action, after := b.run(t, frame)
			switch {
			case !row.hands && (action != actOK || !bytes.Equal(after, frame)):
				t.Errorf("action %d, %d of %d bytes: want that it stays as it is", action, len(after), len(frame))
			case row.hands && action != actRedirect:
				t.Errorf("action %d, want that it is handed on", action)
			case row.hands:
				want := b.me(asks)
				if row.packet[9] == unix.IPPROTO_UDP && row.packet[0]>>4 == 4 {
					want.flags |= homeless // the flow cannot begin here
				}
				handed(t, after, node2, want, row.packet)
			}
		})
	}
}

// The program steers ICMP errors by the packet that they quote. All other types of ICMP stay.
func TestEveryTypeOfICMP(t *testing.T) {
	b := newBench(t)
	sent4 := xdptest.IPv4(vip4, client4, unix.IPPROTO_TCP, 0, nil, xdptest.TCP(80, 40000, xdptest.ACK, nil))
	sent6 := xdptest.IPv6(vip6, client6, unix.IPPROTO_TCP, nil, xdptest.TCP(80, 40000, xdptest.ACK, nil))
	for kind := range 256 {
		for _, row := range []struct {
			packet []byte
			errors []int // RFC 792; RFC 4443 2.1
		}{
			{packet4(unix.IPPROTO_ICMP, xdptest.ICMP(uint8(kind), sent4)), []int{3, 11, 12}},
			{packet6(unix.IPPROTO_ICMPV6, xdptest.ICMP(uint8(kind), sent6)), []int{1, 2, 3, 4}},
		} {
			want := uint32(actOK)
			if slices.Contains(row.errors, kind) {
				want = actRedirect
			}
			if action, _ := b.run(t, xdptest.Ethernet(row.packet)); action != want {
				t.Errorf("type %d by IPv%d: action %d, want %d", kind, row.packet[0]>>4, action, want)
			}
		}
	}
}

// The program first compares the last byte of an address. VIPs with the same last byte must
// still be distinguished.
func TestAddressesThatEndAlike(t *testing.T) {
	b := newBench(t)
	table := b.table
	table.VIPs = []netip.Addr{vip4, netip.MustParseAddr("198.51.101.1"), vip6, netip.MustParseAddr("2001:db8:101::1")}
	if err := b.setSets(table); err != nil {
		t.Fatal(err)
	}
	segment := xdptest.TCP(1024, 81, xdptest.ACK, nil) // no node has this connection
	for _, to := range append(table.VIPs, netip.MustParseAddr("198.51.102.1"), netip.MustParseAddr("2001:db8:102::1")) {
		want := uint32(actOK)
		if slices.Contains(table.VIPs, to) {
			want = actRedirect
		}
		packet := xdptest.IPv6(client6, to, unix.IPPROTO_TCP, nil, segment)
		if to.Is4() {
			packet = xdptest.IPv4(client4, to, unix.IPPROTO_TCP, 0, nil, segment)
		}
		if action, _ := b.run(t, xdptest.Ethernet(packet)); action != want {
			t.Errorf("to %s: action %d, want %d", to, action, want)
		}
	}
}

func TestWhatIsNotIPStays(t *testing.T) {
	b := newBench(t)
	frame := xdptest.Ethernet(make([]byte, 28))
	frame[12], frame[13] = 0x08, 0x06 // ARP
	if action, after := b.run(t, frame); action != actOK || !bytes.Equal(after, frame) {
		t.Errorf("action %d", action)
	}
}

// This test covers which nodes are asked, and what happens to packets that no node knows.
func TestWhoIsAsked(t *testing.T) {
	b := newBench(t)
	packet := packet4(unix.IPPROTO_TCP, xdptest.TCP(40000, 80, xdptest.ACK, nil))
	b.ask(t, asked{order: []int{2}})
	if action, after := b.run(t, xdptest.Ethernet(packet)); action != actRedirect {
		t.Errorf("action %d, want that it is handed on", action)
	} else {
		handed(t, after, node3, b.me(0), packet) // no further node can be asked
	}
	b.ask(t, asked{})
	if action, _ := b.run(t, xdptest.Ethernet(packet)); action != actOK {
		t.Errorf("action %d where nobody can be asked, want that it stays, to be reset", action)
	}
	b.ask(t, asked{awaited: []int{1}})
	if action, _ := b.run(t, xdptest.Ethernet(packet)); action != actShot {
		t.Errorf("action %d where somebody may know it who cannot be asked yet, want that it is dropped", action)
	}
}

// ownedPort is the client's port of flows that no other test uses. The program remembers the
// owner of a flow even from one run of a test to the next.
var ownedPort uint16 = 41000

// The node that was found to have a flow is asked first, as long as it can be asked.
func TestTheOwnerOfAFlowIsAskedFirst(t *testing.T) {
	ownedPort += 2
	port := ownedPort
	b := newBench(t)
	flow := func(from uint16) []byte { return packet4(unix.IPPROTO_TCP, xdptest.TCP(from, 80, xdptest.ACK, nil)) }
	goes := func(what string, from uint16, to netip.Addr) {
		t.Helper()
		action, after := b.run(t, xdptest.Ethernet(flow(from)))
		if _, got, _, _, ok := outer(after); action != actRedirect || !ok || got != to {
			t.Errorf("%s: action %d, to %s, want %s", what, action, got, to)
		}
	}
	found := func(from netip.Addr) {
		t.Helper()
		message := tunnel(b.me(asks), flow(port))
		message[3] = 4 // KIND_FOUND
		if action, _ := b.run(t, xdptest.Ethernet(xdptest.IPv4(from, node1, unix.IPPROTO_UDP, 0, nil, xdptest.UDP(1, selfTestPort, message)))); action != actShot {
			t.Errorf("action %d for the message that %s has a flow", action, from)
		}
	}
	found(client4)
	goes("a stranger says that it has it", port, node2)
	found(node3)
	goes("n3 has it", port, node3)
	goes("another flow", port+1, node2)
	b.ask(t, asked{order: []int{1}})
	goes("n3 cannot be reached", port, node2)
	b.table.Nodes = append(b.table.Nodes, Node{Name: "n4", Address: elsewhere, Alive: true})
	b.ask(t, asked{order: []int{1, 2}})
	goes("the slots are of other nodes", port, node2)
}

// A flood of packets that no node knows must not reach all nodes. Above the limit, the program
// drops segments of TCP, and datagrams are served where they arrive.
func TestAFloodIsNotHandedOn(t *testing.T) {
	b := newBench(t)
	b.ask(t, asked{order: []int{1, 2}, unrest: attach.Monotonic() + time.Hour})
	searched := func(until time.Duration) {
		if err := b.objects.Searches.Put(uint32(0), uint64(until)); err != nil {
			t.Fatal(err)
		}
	}
	defer searched(0)
	before, err := b.counts()
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		name   string
		packet []byte
		action uint32 // the action during a flood
	}{
		{"a segment", packet4(unix.IPPROTO_TCP, xdptest.TCP(42000, 80, xdptest.ACK, nil)), actShot},
		{"a SYN where nobody listens", packet6(unix.IPPROTO_TCP, xdptest.TCP(42000, 81, xdptest.SYN, nil)), actShot},
		{"a segment with options of IP", xdptest.IPv4(client4, vip4, unix.IPPROTO_TCP, 0, make([]byte, 4), xdptest.TCP(42000, 80, xdptest.ACK, nil)), actShot},
		{"a datagram", packet4(unix.IPPROTO_UDP, xdptest.UDP(42000, 53, []byte("x"))), actOK},
	} {
		searched(0)
		if action, _ := b.run(t, xdptest.Ethernet(row.packet)); action != actRedirect {
			t.Errorf("%s: action %d, want that it is handed on", row.name, action)
		}
		searched(attach.Monotonic() + time.Hour)
		if action, _ := b.run(t, xdptest.Ethernet(row.packet)); action != row.action {
			t.Errorf("%s, in a flood: action %d, want %d", row.name, action, row.action)
		}
	}
	after, err := b.counts()
	if err != nil || after.Excess-before.Excess != 3 {
		t.Errorf("%d packets were counted as dropped, want the 3 of connections (%v)", after.Excess-before.Excess, err)
	}
}

// With as many nodes as possible, a packet that no node knows visits each of them once.
func TestEachOfManyNodesIsAskedOnce(t *testing.T) {
	b := newBench(t)
	b.table.Nodes = nil
	for i := range MaxNodes {
		b.table.Nodes = append(b.table.Nodes, Node{Name: fmt.Sprintf("n%d", i+1), Address: netip.AddrFrom4([4]byte{10, 9, 1, byte(i)}), Alive: true})
	}
	if err := b.setSets(b.table); err != nil {
		t.Fatal(err)
	}
	packet := packet4(unix.IPPROTO_TCP, xdptest.TCP(40000, 80, xdptest.ACK, nil))
	frame, seen := xdptest.Ethernet(packet), map[int]bool{}
	for at := 70; ; {
		if seen[at] {
			t.Fatalf("it is at n%d again, after %d nodes", at+1, len(seen))
		}
		seen[at] = true
		b.table.Self = b.table.Nodes[at].Name
		b.ask(t, asked{order: b.table.others()})
		action, after := b.run(t, frame)
		if action == actOK {
			break
		}
		_, to, _, _, ok := outer(after)
		if action != actRedirect || !ok {
			t.Fatalf("at n%d: action %d", at+1, action)
		}
		at, frame = slices.IndexFunc(b.table.Nodes, func(n Node) bool { return n.Address == to }), after
	}
	if len(seen) != MaxNodes {
		t.Errorf("%d nodes were asked, want %d", len(seen), MaxNodes)
	}
}

// This test covers each branch for packets from the tunnel.
func TestPacketsOfTheTunnel(t *testing.T) {
	b := newBench(t)
	generation := b.table.generation()
	unknown := packet4(unix.IPPROTO_TCP, xdptest.TCP(40000, 80, xdptest.ACK, nil))
	syn := packet4(unix.IPPROTO_TCP, xdptest.TCP(40000, 80, xdptest.SYN, nil))
	datagram := packet4(unix.IPPROTO_UDP, xdptest.UDP(40000, 53, []byte("x")))
	by2 := carried{hops: 1, generation: generation, asker: 1, tried: slotsOf(1)}
	with := func(c carried, change func(*carried)) carried { change(&c); return c }
	for _, row := range []struct {
		name   string
		from   netip.Addr
		header carried
		packet []byte
		action uint32
		to     netip.Addr // the next node, if the packet is steered
		as     carried
	}{
		{name: "known here", from: node2, header: by2, packet: syn, action: actOK},
		{
			name: "unknown, one is left to be asked", from: node2, header: by2, packet: unknown, action: actRedirect,
			to: node3, as: carried{hops: 2, generation: generation, asker: 1, flags: asks, tried: slotsOf(0, 1)},
		},
		{name: "unknown to all", from: node3, header: with(by2, func(c *carried) { c.hops, c.tried = 2, slotsOf(1, 2) }), packet: unknown, action: actOK},
		{
			name: "unknown, by bits of other members", from: node3, header: carried{hops: 2, generation: generation + 1, tried: slotsOf(1, 2)}, packet: unknown, action: actRedirect,
			to: node2, as: carried{hops: 3, generation: generation, flags: asks, tried: slotsOf(0, 2)},
		},
		{
			name: "a sender with other members does not get its packet back", from: node2, header: with(by2, func(c *carried) { c.generation++ }), packet: unknown, action: actRedirect,
			to: node3, as: carried{hops: 2, generation: generation, asker: 1, flags: asks, tried: slotsOf(0, 1)},
		},
		{name: "after as many hops as there may be", from: node3, header: carried{hops: MaxNodes, generation: generation + 1}, packet: unknown, action: actShot},
		{
			name: "a datagram that nobody knows goes back to where it came to", from: node3, header: carried{hops: 2, generation: generation, asker: 1, tried: slotsOf(1, 2)},
			packet: packet4(unix.IPPROTO_UDP, xdptest.UDP(40001, 54, nil)), action: actRedirect,
			to: node2, as: carried{hops: 3, generation: generation, asker: 1, flags: settled, tried: slotsOf(0, 1, 2)},
		},
		{name: "a datagram that nobody knows, back here", from: node3, header: carried{hops: 3, generation: generation, flags: settled, tried: slotsOf(0, 1, 2)}, packet: datagram, action: actOK},
		{name: "from a stranger", from: client4, header: by2, packet: syn, action: actShot},
		{name: "of no VIP", from: node2, header: by2, packet: xdptest.IPv4(client4, elsewhere, unix.IPPROTO_TCP, 0, nil, xdptest.TCP(1, 2, 0, nil)), action: actShot},
		{name: "of no IP packet", from: node2, header: by2, packet: []byte{0x40}, action: actShot},
		{name: "a later fragment of an unknown packet", from: node2, header: by2, packet: xdptest.IPv4(client4, vip4, unix.IPPROTO_TCP, 9, nil, make([]byte, 8)), action: actOK},
	} {
		t.Run(row.name, func(t *testing.T) {
			b := newBench(t)
			frame := xdptest.Ethernet(xdptest.IPv4(row.from, node1, unix.IPPROTO_UDP, 0x4000, nil, xdptest.UDP(50000, selfTestPort, tunnel(row.header, row.packet))))
			action, after := b.run(t, frame)
			switch {
			case action != row.action:
				t.Errorf("action %d, want %d", action, row.action)
			case action == actRedirect:
				handed(t, after, row.to, row.as, row.packet)
			case action == actOK && !bytes.Equal(after, xdptest.Ethernet(row.packet)):
				t.Errorf("taken as % x, want % x", after, xdptest.Ethernet(row.packet))
			}
		})
	}
}

// The tunnel and the packet that it carries may have different address families. Debian 12's
// kernel accepted the program, but refused to unpack such packets.
func TestEachFamilyIsCarriedByEach(t *testing.T) {
	segment := xdptest.TCP(40000, 80, xdptest.ACK, []byte("data")) // belongs to no connection
	for _, nodes := range [][]netip.Addr{{node1, node2}, {netip.MustParseAddr("2001:db8:9:1::2"), netip.MustParseAddr("2001:db8:9:2::2")}} {
		for _, packet := range [][]byte{packet4(unix.IPPROTO_TCP, segment), packet6(unix.IPPROTO_TCP, segment)} {
			t.Run(fmt.Sprintf("IPv%d from %s", packet[0]>>4, nodes[0]), func(t *testing.T) {
				b := newBench(t)
				b.table.Nodes = []Node{{Name: "n1", Address: nodes[0], Alive: true}, {Name: "n2", Address: nodes[1], Alive: true}}
				if err := b.setSets(b.table); err != nil {
					t.Fatal(err)
				}
				b.ask(t, asked{order: []int{1}})
				action, between := b.run(t, xdptest.Ethernet(packet))
				if from, to, _, carried, ok := outer(between); action != actRedirect || !ok || from != nodes[0] || to != nodes[1] || !bytes.Equal(carried, packet) {
					t.Fatalf("action %d, from %s to %s: % x", action, from, to, carried)
				}
				b.table.Self = "n2"
				b.ask(t, asked{})
				if action, after := b.run(t, between); action != actOK || !bytes.Equal(after, xdptest.Ethernet(packet)) {
					t.Errorf("action %d, comes out as % x", action, after)
				}
			})
		}
	}
}

// Each fragment of a packet goes where the first one went.
func TestFragmentsFollowTheFirstOne(t *testing.T) {
	b := newBench(t)
	first := xdptest.IPv4(client4, vip4, unix.IPPROTO_TCP, 0x2000, nil, xdptest.TCP(40000, 80, xdptest.ACK, make([]byte, 20)))
	later := xdptest.IPv4(client4, vip4, unix.IPPROTO_TCP, 5, nil, make([]byte, 20))
	flags := uint8(asks)
	for _, packet := range [][]byte{first, later, later} {
		if action, after := b.run(t, xdptest.Ethernet(packet)); action != actRedirect {
			t.Errorf("action %d, want that it is handed on", action)
		} else {
			handed(t, after, node2, b.me(flags), packet)
		}
		flags = 0
	}
}

// While routers may have moved flows, the program asks other nodes for an unknown flow of
// datagrams. Otherwise the flow is new.
func TestNewFlowsOfDatagrams(t *testing.T) {
	b := newBench(t)
	datagram := func(port uint16) []byte { return packet4(unix.IPPROTO_UDP, xdptest.UDP(port, 53, []byte("x"))) }
	if action, _ := b.run(t, xdptest.Ethernet(datagram(1))); action != actOK {
		t.Errorf("action %d for a new flow in calm times", action)
	}
	b.ask(t, asked{order: []int{1, 2}, unrest: attach.Monotonic() + time.Hour})
	if action, _ := b.run(t, xdptest.Ethernet(datagram(1))); action != actOK {
		t.Errorf("action %d for a flow that is known", action)
	}
	if action, after := b.run(t, xdptest.Ethernet(datagram(2))); action != actRedirect {
		t.Errorf("action %d for a flow that may be another node's", action)
	} else {
		handed(t, after, node2, b.me(asks), datagram(2))
	}
	b.ask(t, asked{order: []int{1, 2}})
	if action, _ := b.run(t, xdptest.Ethernet(datagram(2))); action != actRedirect {
		t.Errorf("action %d for a flow that was handed on, in calm times again", action)
	}
	back := carried{hops: 3, generation: b.table.generation(), flags: settled}
	b.run(t, xdptest.Ethernet(xdptest.IPv4(node3, node1, unix.IPPROTO_UDP, 0, nil, xdptest.UDP(1, selfTestPort, tunnel(back, datagram(2))))))
	if action, _ := b.run(t, xdptest.Ethernet(datagram(2))); action != actOK {
		t.Errorf("action %d for a flow that nobody knew", action)
	}
}

// QUIC is routed by the process, so it has no flows. But a closed port would answer with an ICMP error.
func TestQUICIsSteeredOnlyWithoutASocket(t *testing.T) {
	b := newBench(t)
	b.table.QUIC = []netip.AddrPort{netip.AddrPortFrom(vip4, 53), netip.AddrPortFrom(vip6, 53), netip.AddrPortFrom(vip4, 443), netip.AddrPortFrom(vip6, 443)}
	if err := b.setSets(b.table); err != nil {
		t.Fatal(err)
	}
	for _, b.table.FlowIdle = range []time.Duration{0, time.Hour} {
		b.ask(t, asked{order: []int{1, 2}, unrest: attach.Monotonic() + time.Hour})
		for port, want := range map[uint16]uint32{53: actOK, 443: actRedirect} {
			for _, packet := range []func(uint8, []byte) []byte{packet4, packet6} {
				if action, _ := b.run(t, xdptest.Ethernet(packet(unix.IPPROTO_UDP, xdptest.UDP(1, port, []byte("x"))))); action != want {
					t.Errorf("port %d, flows of %v: action %d, want %d", port, b.table.FlowIdle, action, want)
				}
			}
		}
	}
}

// Nodes send probes back, and the program records a probe that has come back.
func TestProbes(t *testing.T) {
	b := newBench(t)
	probe := appendProbe(nil, 7, 9, 0)
	action, after := b.run(t, xdptest.Ethernet(xdptest.IPv4(node2, node1, unix.IPPROTO_UDP, 0, nil, xdptest.UDP(50000, selfTestPort, probe))))
	ip := after[xdptest.EthernetSize:]
	if action != actRedirect || !bytes.Equal(ip[12:16], node1.AsSlice()) || !bytes.Equal(ip[16:20], node2.AsSlice()) ||
		binary.BigEndian.Uint16(ip[20:]) != selfTestPort || binary.BigEndian.Uint16(ip[22:]) != 50000 {
		t.Fatalf("action %d: sent back as % x", action, ip)
	}
	echoed := ip[28:]
	if e, ok := parseEcho(echoed, 7); !ok || e != (echo{number: 9}) {
		t.Errorf("sent back as %+v, %v", e, ok)
	}
	if xdptest.Sum(probe) != xdptest.Sum(echoed) {
		t.Error("the checksum would be another one")
	}
	action, after = b.run(t, xdptest.Ethernet(xdptest.IPv4(node2, node1, unix.IPPROTO_UDP, 0, nil, xdptest.UDP(selfTestPort, 50000, echoed))))
	if e, ok := parseEcho(after[xdptest.EthernetSize+28:], 7); action != actOK || !ok || e != (echo{number: 9, seen: true}) {
		t.Errorf("action %d, noted as %+v, %v", action, e, ok)
	}
	if action, _ := b.run(t, xdptest.Ethernet(xdptest.IPv4(client4, node1, unix.IPPROTO_UDP, 0, nil, xdptest.UDP(50000, selfTestPort, probe)))); action != actShot {
		t.Errorf("action %d for a stranger's probe, want that it is dropped", action)
	}
}
