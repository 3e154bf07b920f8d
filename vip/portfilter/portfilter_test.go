//test:external
package portfilter

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netns"

	"github.com/pharos-lb/pharos/vip/netnstest"
)

func TestMain(m *testing.M) { netnstest.Run(m, netnstest.LoUp) }

const patience = 20 * time.Second

// side has the addresses of one family. The test's own namespace is the node, and the client is in another one.
type side struct{ name, node, client, vip string }

var sides = []side{{"IPv4", "10.0.0.1", "10.0.0.2", "198.51.100.1"}, {"IPv6", "2001:db8::1", "2001:db8::2", "2001:db8:100::1"}}

type network struct {
	t      *testing.T
	client netns.NsHandle
	filter *Filter
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// newNetwork returns a node whose VIPs are covered, and have no open port.
func newNetwork(t *testing.T) *network {
	t.Helper()
	netnstest.Need(t)
	n := &network{t: t, filter: New("n1", slog.New(slog.DiscardHandler))}
	n.onThread(func() {
		node := must(netns.Get())
		defer func() { _ = node.Close() }()
		n.client = must(netns.New())
		netnstest.IP(t, "link", "add", "client", "type", "veth", "peer", "name", "node", "netns", "/proc/"+strconv.Itoa(syscall.Getpid())+"/fd/"+strconv.Itoa(int(node)))
		netnstest.IP(t, "link", "set", "client", "up")
	})
	t.Cleanup(func() {
		n.filter.Retire()
		netnstest.IP(t, "link", "del", "node")
		netnstest.IP(t, "addr", "flush", "dev", "lo", "scope", "global")
		_ = n.client.Close()
	})
	netnstest.IP(t, "link", "set", "node", "up")
	var vips []netip.Addr
	for _, s := range sides {
		add := func(address, link string) {
			if strings.Contains(address, ":") {
				netnstest.IP(t, "addr", "add", address, "dev", link, "nodad")
			} else {
				netnstest.IP(t, "addr", "add", address, "dev", link)
			}
		}
		add(s.node+"/24", "node")
		add(s.vip, "lo")
		n.asClient(func() {
			add(s.client+"/24", "client")
			netnstest.IP(t, "route", "add", s.vip, "via", s.node)
		})
		vips = append(vips, netip.MustParseAddr(s.vip))
	}
	n.filter.Cover(vips)
	if err := n.filter.Trouble(); err != nil {
		t.Fatal(err)
	}
	return n
}

// onThread calls do, which may enter another namespace.
func (n *network) onThread(do func()) {
	runtime.LockOSThread()
	own := must(netns.Get())
	defer func() {
		if err := errors.Join(netns.Set(own), own.Close()); err != nil {
			panic(err)
		}
		runtime.UnlockOSThread()
	}()
	do()
}

func (n *network) asClient(do func()) {
	n.onThread(func() {
		if err := netns.Set(n.client); err != nil {
			n.t.Fatal(err)
		}
		do()
	})
}

// allow opens ports at both VIPs.
func (n *network) allow(protocol Protocol, numbers ...uint16) {
	n.t.Helper()
	open := Open{Ports: map[Port]bool{}}
	for _, s := range sides {
		for _, number := range numbers {
			open.Ports[Port{netip.MustParseAddr(s.vip), protocol, number}] = true
		}
	}
	if n.filter.Allow(open); n.filter.Trouble() != nil {
		n.t.Fatal(n.filter.Trouble())
	}
}

// serve starts another program of the node: TCP at all addresses, and a UDP echo at each VIP.
func (n *network) serve(port string) {
	l := must(net.Listen("tcp", ":"+port))
	n.t.Cleanup(func() { _ = l.Close() })
	for _, s := range sides {
		c := must(net.ListenPacket("udp", net.JoinHostPort(s.vip, port)))
		n.t.Cleanup(func() { _ = c.Close() })
		go echo(c)
	}
}

func echo(c net.PacketConn) {
	for b := make([]byte, 1<<16); ; {
		size, from, err := c.ReadFrom(b)
		if err != nil {
			return
		}
		_, _ = c.WriteTo(b[:size], from)
	}
}

// exchange connects. By UDP, it also expects the echo of a datagram with this length.
func exchange(transport, host, port string, length int) error {
	c, err := net.DialTimeout(transport, net.JoinHostPort(host, port), patience)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	if transport == "tcp" {
		return nil
	}
	sent, got := bytes.Repeat([]byte("x"), length), make([]byte, 5000)
	_ = c.SetDeadline(time.Now().Add(patience))
	if _, err := c.Write(sent); err != nil {
		return err
	}
	size, err := c.Read(got)
	if err == nil && size != len(sent) {
		err = errors.New("the echo is incomplete")
	}
	return err
}

// expect checks at both VIPs that a client is served, or refused.
func (n *network) expect(transport, port string, served bool) {
	n.t.Helper()
	length := 1 // The kernel sends no error about a fragment that it refuses.
	if served {
		length = 4000 // several fragments
	}
	for _, s := range sides {
		var err error
		n.asClient(func() { err = exchange(transport, s.vip, port, length) })
		if served && err != nil || !served && !errors.Is(err, syscall.ECONNREFUSED) {
			n.t.Errorf("%s port %s by %s: got %v, want served: %v", transport, port, s.name, err, served)
		}
	}
}

func TestAVIPAnswersOnlyOnOpenPorts(t *testing.T) {
	n := newNetwork(t)
	n.serve("22")
	n.serve("80")
	n.allow(TCP, 80)
	n.expect("tcp", "80", true)
	n.expect("udp", "80", false)
	n.expect("tcp", "22", false)
	n.allow(UDP, 80)
	n.expect("tcp", "80", false)
	n.expect("udp", "80", true)
	n.expect("udp", "22", false)
	for _, s := range sides {
		n.asClient(func() {
			if err := exchange("tcp", s.node, "22", 0); err != nil {
				t.Errorf("the node's own address: %v", err)
			}
		})
		if err := exchange("tcp", s.vip, "22", 0); err != nil {
			t.Errorf("the node itself: %v", err)
		}
	}
}

func TestIgnoredClientsGetInByRepeatingTheirSYN(t *testing.T) {
	n := newNetwork(t)
	n.serve("80")
	n.allow(TCP, 80)
	four, six := sides[0].vip, sides[1].vip
	if err := errors.Join(n.filter.Ignore([]netip.Addr{netip.MustParseAddr(four)}, 200*time.Millisecond), n.filter.Ignore([]netip.Addr{netip.MustParseAddr(six)}, time.Hour)); err != nil {
		t.Fatal(err)
	}
	n.asClient(func() {
		if err := exchange("tcp", four, "80", 0); err != nil {
			t.Errorf("after the time: %v", err)
		}
		_, err := net.DialTimeout("tcp", net.JoinHostPort(six, "80"), 200*time.Millisecond)
		if e, ok := errors.AsType[net.Error](err); !ok || !e.Timeout() {
			t.Errorf("within the time: got %v, want no answer", err)
		}
	})
	if err := exchange("tcp", six, "80", 0); err != nil {
		t.Errorf("the node's own probe: %v", err)
	}
}

func TestOnlyTheInitialPacketsOfQUICAreIgnored(t *testing.T) {
	n := newNetwork(t)
	n.serve("443")
	n.allow(UDP, 443)
	const initial, handshake, short = "\xc3\x00\x00\x00\x01", "\xe3\x00\x00\x00\x01", "\x43\x00\x00\x00\x01"
	for _, s := range sides {
		var c net.Conn
		n.asClient(func() { c = must(net.Dial("udp", net.JoinHostPort(s.vip, "443"))) })
		t.Cleanup(func() { _ = c.Close() })
		_ = c.SetDeadline(time.Now().Add(patience))
		expect := func(want string, sent ...string) {
			for _, datagram := range sent {
				must(c.Write([]byte(datagram)))
			}
			b := make([]byte, 16)
			if got := string(b[:must(c.Read(b))]); got != want {
				t.Errorf("%s: the first echo of %q is %q, want %q", s.name, sent, got, want)
			}
		}
		expect(initial, initial)
		if err := n.filter.Ignore([]netip.Addr{netip.MustParseAddr(s.vip)}, time.Hour); err != nil {
			t.Fatal(err)
		}
		for _, other := range []string{handshake, short, "x"} {
			expect(other, initial, other)
		}
	}
}

func TestAllPortsOfOneProtocol(t *testing.T) {
	n := newNetwork(t)
	n.serve("22")
	n.allow(TCP, 0)
	n.expect("tcp", "22", true)
	n.expect("udp", "22", false)
}

func TestTheMostListeners(t *testing.T) {
	netnstest.NeedRoot(t) // Only root may enlarge the socket's buffer.
	n := newNetwork(t)
	n.serve("10000")
	var many []uint16
	for port := range uint16(10_000) {
		many = append(many, port+1)
	}
	n.allow(TCP, many...)
	n.expect("tcp", "10000", true)
	n.allow(TCP, 1)
	n.expect("tcp", "10000", false)
}

func TestVIPsForOtherServicesNeedNoTable(t *testing.T) {
	n := newNetwork(t)
	n.serve("22")
	n.filter.Allow(Open{Addresses: map[netip.Addr]bool{netip.MustParseAddr(sides[0].vip): true, netip.MustParseAddr(sides[1].vip): true}})
	n.expect("tcp", "22", true)
	n.expect("udp", "22", true)
	if tables := must((&nftables.Conn{}).ListTables()); len(tables) > 0 {
		t.Errorf("table %s is left", tables[0].Name)
	}
}

func TestICMPPasses(t *testing.T) {
	n := newNetwork(t)
	// These are echo requests (RFC 792, RFC 4443 section 4.1). The kernel computes the checksum of the second.
	for i, ping := range []struct {
		network string
		request []byte
		reply   byte
	}{{"ip4:icmp", []byte{8, 0, 0xf7, 0xff, 0, 0, 0, 0}, 0}, {"ip6:ipv6-icmp", []byte{128, 0, 0, 0, 0, 0, 0, 0}, 129}} {
		var c net.PacketConn
		n.asClient(func() { c = must(net.ListenPacket(ping.network, sides[i].client)) })
		_ = c.SetDeadline(time.Now().Add(patience))
		must(c.WriteTo(ping.request, &net.IPAddr{IP: net.ParseIP(sides[i].vip)}))
		for b := make([]byte, 1500); ; {
			_, from, err := c.ReadFrom(b)
			if err != nil {
				t.Fatalf("%s: %v", sides[i].name, err)
			}
			if from.String() == sides[i].vip && b[0] == ping.reply {
				break
			}
		}
		_ = c.Close()
	}
}

func TestRepliesToTheMachinePass(t *testing.T) { newNetwork(t).expectReplies() }

// expectReplies checks that connections and datagrams from the VIPs are answered.
func (n *network) expectReplies() {
	t := n.t
	for i, s := range sides {
		var l net.Listener
		var remote net.PacketConn
		n.asClient(func() {
			l, remote = must(net.Listen("tcp", net.JoinHostPort(s.client, "7"))), must(net.ListenPacket("udp", net.JoinHostPort(s.client, "7")))
		})
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(s.vip)}, Timeout: patience}
		stream := must(dialer.Dial("tcp", l.Addr().String()))

		own := must(net.ListenPacket("udp", net.JoinHostPort(s.vip, "0")))
		must(own.WriteTo([]byte("?"), remote.LocalAddr()))
		n.allow(TCP, uint16(80+i)) // A change must not forget who was asked.
		go echo(remote)
		_ = own.SetDeadline(time.Now().Add(patience))
		if _, _, err := own.ReadFrom(make([]byte, 1)); err != nil {
			t.Errorf("%s: the reply to a datagram: %v", s.name, err)
		}
		_, _, _, _ = stream.Close(), own.Close(), l.Close(), remote.Close()
	}
}

func TestTheTableComesBackAfterAFirewallIsReloaded(t *testing.T) {
	n := newNetwork(t)
	n.serve("22")
	c := &nftables.Conn{}
	c.FlushRuleset()
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	n.expect("tcp", "22", true)
	n.filter.Keep()
	n.expect("tcp", "22", false)
}

// Administrators save their rules with "nft list ruleset", and load that file at the next boot.
func TestNftCanSaveAndLoadTheTable(t *testing.T) {
	n := newNetwork(t)
	n.serve("22")
	n.allow(TCP, 22)
	saved, err := exec.Command("nft", "list", "ruleset").Output()
	if err != nil {
		t.Fatalf("%v: install Debian's package nftables", err)
	}
	n.allow(UDP, 22)
	load := exec.Command("nft", "-f", "-")
	load.Stdin = strings.NewReader("flush ruleset\n" + string(saved))
	if out, err := load.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s\n%s", err, out, saved)
	}
	n.expect("tcp", "22", true)
	n.filter.Keep()
	n.expect("tcp", "22", false)
	n.expect("udp", "22", true)
}

func TestASuccessorChangesNothingUntilItResumes(t *testing.T) {
	n := newNetwork(t)
	n.serve("22")
	n.serve("80")
	n.allow(TCP, 80)
	old := n.filter
	n.filter = New("n1", old.log)
	n.filter.Pause()
	n.filter.Cover(old.vips)
	n.allow(TCP, 22)
	n.expect("tcp", "80", true)
	n.expect("tcp", "22", false)
	old.Pause()
	n.filter.Resume()
	old.Keep()
	n.expect("tcp", "80", false)
	n.expect("tcp", "22", true)
}
