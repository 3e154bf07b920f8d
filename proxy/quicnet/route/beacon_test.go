package route

import (
	"net"
	"net/netip"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// The sender has the VIP on lo too, so the kernel would rather deliver a beacon locally.
func TestBeaconsLeaveByTheUplink(t *testing.T) {
	xdptest.NeedRoot(t)
	vips := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:443"), netip.MustParseAddrPort("[2001:db8::1]:443")}
	ip := func(commands ...string) {
		cmd := exec.Command("ip", "-batch", "-")
		cmd.Stdin = strings.NewReader(strings.Join(commands, "\n"))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("ip %q: %v: %s", commands, err, out)
		}
	}
	enter := func() netns.NsHandle {
		ns, err := netns.New()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ns.Close() })
		ip("link set lo up", "addr add 192.0.2.1/32 dev lo", "addr add 2001:db8::1/128 dev lo nodad")
		return ns
	}
	move := func(to netns.NsHandle) {
		if err := netns.Set(to); err != nil {
			t.Fatal(err)
		}
	}
	runtime.LockOSThread() // The thread ends with the test.
	sender, receiver := enter(), enter()
	ip("link add up0 type veth peer name up0 netns /proc/"+strconv.Itoa(unix.Getpid())+"/fd/"+strconv.Itoa(int(sender)),
		"addr add 10.0.0.2/24 dev up0", "addr add fd00::2/64 dev up0 nodad", "link set up0 up")
	move(sender)
	ip("addr add 10.0.0.1/24 dev up0", "addr add fd00::1/64 dev up0 nodad", "link set up0 up", "route add default via 10.0.0.2", "route add default via fd00::2")

	own := []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")}
	all := meshOf(t, "a", "b")
	for _, vip := range vips {
		move(receiver)
		port, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(vip))
		if err != nil {
			t.Fatal(err)
		}
		defer port.Close()
		move(sender)
		all[0].sendBeacons(all[0].view.Load(), []netip.AddrPort{vip}, Cluster{Addresses: own, Uplinks: []string{"up0"}})
		_ = port.SetReadDeadline(time.Now().Add(5 * time.Second))
		sources, b := map[netip.AddrPort]bool{}, make([]byte, 100)
		for len(sources) < beaconsEach {
			n, from, err := port.ReadFromUDPAddrPort(b)
			if err != nil {
				t.Fatalf("beacons to %v came from %d ports: %v", vip, len(sources), err)
			}
			sources[from] = true
			all[1].route(b[:n])
		}
	}
	if n := all[1].Status().Packets[Unknown]; n > 0 {
		t.Errorf("%d beacons were not understood", n)
	}
}
