package portfilter

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/vip/netnstest"
)

func (n *network) run(command string, arguments ...string) string {
	n.t.Helper()
	out, err := exec.Command(command, arguments...).CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s %s: %v: %s", command, arguments, err, out)
	}
	return string(out)
}

// publish translates a port of all local addresses, as Docker does. The target is port 9000 of the node's own address, which
// the filter does not cover either.
func (n *network) publish(iptables, port string) {
	for i, s := range sides {
		command := []string{"iptables", "ip6tables"}[i] + iptables
		for _, chain := range []string{"PREROUTING", "OUTPUT"} {
			for _, transport := range []string{"tcp", "udp"} {
				n.run(command, "-t", "nat", "-A", chain, "-m", "addrtype", "--dst-type", "LOCAL", "-p", transport, "--dport", port,
					"-j", "DNAT", "--to-destination", net.JoinHostPort(s.node, "9000"))
			}
		}
	}
}

// container serves the target of publish.
func (n *network) container() (stop func()) {
	l, c := must(net.Listen("tcp", ":9000")), must(net.ListenPacket("udp", ":9000"))
	go echo(c)
	stop = func() { _, _ = l.Close(), c.Close() }
	n.t.Cleanup(stop)
	return stop
}

func TestPublishedPortsGetNoTrafficOfAVIP(t *testing.T) {
	for _, row := range []struct {
		iptables string
		user     int // of the filter's access to files
	}{{"-nft", 0}, {"-legacy", 0}, {"-legacy", 65534}} {
		t.Run(fmt.Sprint(row), func(t *testing.T) {
			netnstest.Need(t)
			runtime.LockOSThread() // A legacy table cannot be removed, so it gets a namespace that ends with this thread.
			own := must(netns.New())
			t.Cleanup(func() { _ = own.Close() })
			netnstest.IP(t, "link", "set", "lo", "up")
			n := newNetwork(t)
			open := Open{Ports: map[Port]bool{}}
			for _, s := range sides {
				vip := netip.MustParseAddr(s.vip)
				open.Ports[Port{vip, TCP, 80}], open.Ports[Port{vip, UDP, 80}] = true, true
			}
			n.serve("80")
			keep := func() {
				_ = unix.Setfsuid(row.user) // This changes only the thread, and never reports an error.
				n.filter.Keep()
				_ = unix.Setfsuid(0)
			}
			n.filter.Allow(open)
			keep()
			if table := n.run("nft", "list table inet pharos_n1"); strings.Contains(table, "dnat ip") {
				t.Errorf("the table turns connection tracking on, although nothing uses NAT:\n%s", table)
			}
			stop := n.container()
			n.publish(row.iptables, "3000")
			n.publish(row.iptables, "80")
			for _, noticed := range []bool{false, true} {
				if noticed {
					keep()
				}
				for _, transport := range []string{"tcp", "udp"} {
					n.expect(transport, "3000", false)
					for _, s := range sides {
						n.asClient(func() {
							if err := exchange(transport, s.node, "3000", 1); err != nil {
								t.Errorf("%s at the node's own address: %v", transport, err)
							}
						})
					}
				}
			}

			stop() // Only the listener can answer now.
			for _, transport := range []string{"tcp", "udp"} {
				n.expect(transport, "80", true)
				for _, s := range sides {
					if err := exchange(transport, s.vip, "80", 1); err != nil {
						t.Errorf("%s from the node itself: %v", transport, err)
					}
					if err := exchange(transport, s.node, "80", 1); !errors.Is(err, syscall.ECONNREFUSED) {
						t.Errorf("%s at the node's own address is not translated: %v", transport, err)
					}
				}
			}
			n.expectReplies()
			n.run("nft", "flush ruleset\n"+n.run("nft", "list table inet pharos_n1")) // Administrators save and load the table.
		})
	}
}
