package deny

import (
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// TestDeniedPacketsAreDropped sends datagrams over a real cable: from a denied client and another one, to a VIP and
// to the node's own address.
func TestDeniedPacketsAreDropped(t *testing.T) {
	n := xdptest.NewNet(t, "node", "net")
	n.Command("ip", "link", "add", "n0", "netns", n.Path("node"), "type", "veth", "peer", "name", "c0", "netns", n.Path("net"))
	in := func(space string, argv ...string) { n.In(space, func() { n.Command(argv...) }) }
	for _, a := range []string{"10.0.0.1/24", "198.51.100.1/32", "2001:db8::1/64", "2001:db8:100::1/128"} {
		in("node", "ip", "addr", "add", a, "dev", "n0", "nodad")
	}
	for _, a := range []string{"10.0.0.7/24", "10.0.0.8/24", "2001:db8::7/64", "2001:db8::8/64"} {
		in("net", "ip", "addr", "add", a, "dev", "c0", "nodad")
	}
	const mac = "02:00:00:00:00:01"
	in("node", "ip", "link", "set", "n0", "address", mac, "up")
	in("net", "ip", "link", "set", "c0", "up")
	in("net", "ip", "route", "add", "198.51.100.1/32", "via", "10.0.0.1")
	in("net", "ip", "route", "add", "2001:db8:100::1/128", "via", "2001:db8::1")
	// A datagram that had to wait for its neighbor could be overtaken by the one that is sent after it.
	for _, a := range []string{"10.0.0.1", "2001:db8::1"} {
		in("net", "ip", "neigh", "replace", a, "lladdr", mac, "dev", "c0", "nud", "permanent")
	}
	n.AwaitLinks()

	var d *Dropper
	var socket *net.UDPConn
	n.In("node", func() {
		var err error
		if d, err = New(); err != nil {
			t.Fatal(err)
		}
		if socket, err = net.ListenUDP("udp", &net.UDPAddr{Port: 99}); err != nil { // of both families
			t.Fatal(err)
		}
	})
	defer func() { _ = socket.Close() }()
	// arrives sends a datagram, and then one that always comes through: what did not come before that was dropped.
	arrives := func(client, to string) bool {
		t.Helper()
		send := func(client, to, text string) {
			n.In("net", func() {
				c, err := (&net.Dialer{LocalAddr: net.UDPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(client), 0))}).Dial("udp", net.JoinHostPort(to, "99"))
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = c.Close() }()
				if _, err := c.Write([]byte(text)); err != nil {
					t.Fatal(err)
				}
			})
		}
		send(client, to, "probe")
		send("10.0.0.8", "10.0.0.1", "mark")
		_ = socket.SetReadDeadline(time.Now().Add(20 * time.Second))
		came := false
		for b := make([]byte, 16); ; {
			size, _, err := socket.ReadFrom(b)
			if err != nil {
				t.Fatal(err)
			}
			if string(b[:size]) == "mark" {
				return came
			}
			came = true
		}
	}
	vips := []netip.Addr{netip.MustParseAddr("198.51.100.1"), netip.MustParseAddr("2001:db8:100::1")}
	deny := func(until time.Duration, networks ...string) {
		t.Helper()
		var all []Denial
		for _, one := range networks {
			all = append(all, Denial{netip.MustParsePrefix(one), time.Now().Add(until)})
		}
		n.In("node", func() {
			if err := d.Set(vips, all); err != nil {
				t.Fatal(err)
			}
			if err := d.Attach([]string{"n0"}); err != nil {
				t.Fatal(err)
			}
		})
	}
	expect := func(name string, want map[[2]string]bool) {
		t.Helper()
		for way, pass := range want {
			if got := arrives(way[0], way[1]); got != pass {
				t.Errorf("%s: a packet from %s to %s arrives: %t, want %t", name, way[0], way[1], got, pass)
			}
		}
	}
	all := func(pass bool) map[[2]string]bool {
		return map[[2]string]bool{
			{"10.0.0.7", "198.51.100.1"}: pass, {"2001:db8::7", "2001:db8:100::1"}: pass,
			{"10.0.0.8", "198.51.100.1"}: true, {"2001:db8::8", "2001:db8:100::1"}: true, // others
			{"10.0.0.7", "10.0.0.1"}: true, {"2001:db8::7", "2001:db8::1"}: true, // the node's own addresses
		}
	}
	expect("nothing is denied", all(true))
	deny(time.Hour, "10.0.0.7/32", "2001:db8::7/128")
	expect("denied", all(false))
	if d.Dropped() != 2 {
		t.Errorf("%d packets were counted, want 2", d.Dropped())
	}
	deny(time.Hour, "::/0")
	expect("all of IPv6", map[[2]string]bool{{"10.0.0.7", "198.51.100.1"}: true, {"2001:db8::8", "2001:db8:100::1"}: false, {"2001:db8::8", "2001:db8::1"}: true})
	deny(-time.Minute, "10.0.0.7/32", "2001:db8::7/128")
	expect("over, though nobody has removed it", all(true))

	// The process is killed: its program stays. The next one takes the place over, or removes it.
	deny(time.Hour, "10.0.0.7/32", "2001:db8::7/128")
	_ = d.objects.Close()
	expect("after a crash", all(false))
	n.In("node", func() {
		if err := CleanUp(); err != nil {
			t.Fatal(err)
		}
	})
	expect("after the next start", all(true))
}

// A VLAN is another network, where a client may have the same address. Its packets pass the interface below it first.
func TestPacketsOfAVLANAreNotOfTheInterfaceBelow(t *testing.T) {
	n := xdptest.NewNet(t, "node", "net")
	n.Command("ip", "link", "add", "n0", "netns", n.Path("node"), "type", "veth", "peer", "name", "c0", "netns", n.Path("net"))
	denied, other, vip := netip.MustParseAddr("10.0.0.7"), netip.MustParseAddr("10.0.0.8"), netip.MustParseAddr("10.0.0.1")
	var d *Dropper
	var socket *net.UDPConn
	var mac []byte
	n.In("node", func() {
		n.Command("ip", "addr", "add", "10.0.0.1/24", "dev", "n0")
		n.Command("ip", "link", "set", "n0", "up")
		link, err := netlink.LinkByName("n0")
		if err == nil {
			mac = link.Attrs().HardwareAddr
			d, err = New()
		}
		if err == nil {
			err = d.Set([]netip.Addr{vip}, []Denial{{netip.PrefixFrom(denied, 32), time.Now().Add(time.Hour)}})
		}
		if err == nil {
			err = d.Attach([]string{"n0"})
		}
		if err == nil {
			socket, err = net.ListenUDP("udp4", &net.UDPAddr{Port: 99})
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	defer func() { _, _ = socket.Close(), d.Close() }()
	n.In("net", func() {
		n.Command("ip", "link", "set", "c0", "up")
		link, err := netlink.LinkByName("c0")
		if err != nil {
			t.Fatal(err)
		}
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = unix.Close(fd) }()
		frame := func(from netip.Addr) []byte {
			f := xdptest.Ethernet(xdptest.Fill(xdptest.IPv4(from, vip, unix.IPPROTO_UDP, 0, nil, xdptest.UDP(5000, 99, []byte("mark")))))
			copy(f, mac)
			return f
		}
		tagged := slices.Insert(frame(denied), 12, 0x81, 0, 0, 10)
		for _, f := range [][]byte{tagged, frame(other)} {
			if err := unix.Sendto(fd, f, 0, &unix.SockaddrLinklayer{Ifindex: link.Attrs().Index}); err != nil {
				t.Fatal(err)
			}
		}
	})
	_ = socket.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, _, err := socket.ReadFrom(make([]byte, 16)); err != nil { // of the other client, whose packet came later
		t.Fatal(err)
	}
	if n := d.Dropped(); n != 0 {
		t.Errorf("%d packets were dropped", n)
	}
}

// A cluster denies up to 10,000 networks, and all of them may be replaced by others at once.
func TestOtherDenialsTakeThePlaceOfAll(t *testing.T) {
	n := xdptest.NewNet(t, "node")
	n.In("node", func() {
		d, err := New()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.Close() }()
		for first := range byte(2) {
			var all []Denial
			for i := range 10_000 {
				a := netip.AddrFrom4([4]byte{10 + first, 0, byte(i >> 8), byte(i)})
				all = append(all, Denial{netip.PrefixFrom(a, 32), time.Now().Add(time.Hour)})
			}
			if err := d.Set(nil, all); err != nil {
				t.Fatal(err)
			}
		}
	})
}
