package l4

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// onLane calls f during one turn of a new listener's lane, in which no time passes and no event is handled. The
// function start makes a flow for a new client.
func onLane(t *testing.T, servers []netip.AddrPort, f func(p *packets, start func() *flow)) *udpBench {
	t.Helper()
	b := newUDPBench(t, "127.0.0.1:0", time.Hour, DefaultFlows, servers...)
	clients := uint16(0)
	b.onReader(func(p *packets) {
		start := func() *flow {
			clients++
			return p.begin(flowKey{client: addressOf(netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), clients))})
		}
		p.end(start(), noReason) // A lane's first flow leaves no socket.
		f(p, start)
	})
	return b
}

func complete(p *packets, f *flow) {
	p.rest(f)
	p.end(f, noReason)
}

func inode(fd int) uint64 {
	var st unix.Stat_t
	_ = unix.Fstat(fd, &st)
	return st.Ino
}

func TestUDPReusedSocketHasANewPort(t *testing.T) {
	for name, at := range map[string][]string{"IPv4": {"127.0.0.1:0"}, "IPv6": {"[::1]:0"}, "both": {"127.0.0.1:0", "[::1]:0"}} {
		t.Run(name, func(t *testing.T) {
			var servers []netip.AddrPort
			for _, at := range at {
				server, _ := proxytest.UDP(t, at, "a")
				servers = append(servers, server)
			}
			sockets, ports := map[uint64]bool{}, map[uint16]bool{}
			b := onLane(t, servers, func(p *packets, start func() *flow) {
				for range 100 {
					f := start()
					if peer := socket.Peer(f.fd); peer != f.pick.server.Address {
						t.Errorf("a flow for %v is connected to %v", f.pick.server.Address, peer)
					}
					sockets[inode(f.fd)], ports[socket.Local(f.fd).Port()] = true, true
					complete(p, f)
				}
			})
			if len(sockets) != len(servers) || len(ports) < 90 {
				t.Errorf("100 flows had %d sockets and %d ports", len(sockets), len(ports))
			}
			exchange(t, b.client("127.0.0.1"), "x")
			proxytest.Eventually(t, "the end of the rest", func() (none bool) {
				b.onReader(func(p *packets) { none = len(p.resting.all) == 0 })
				return none
			})
		})
	}
}

func TestUDPSurplusAnswerDoesNotReachTheNextClient(t *testing.T) {
	server, conn := proxytest.UDP(t, "127.0.0.1:0", "a")
	for name, next := range map[string]func(p *packets, start func() *flow, slot int){
		"a flow comes first": func(_ *packets, start func() *flow, _ int) {
			if n, errno := socket.Recv(start().fd, make([]byte, 10)); errno != unix.EAGAIN {
				t.Errorf("the next flow reads %d bytes (%v)", n, errno)
			}
		},
		"its event comes first": func(p *packets, _ func() *flow, slot int) { p.event(slot) },
	} {
		onLane(t, []netip.AddrPort{server}, func(p *packets, start func() *flow) {
			f := start()
			for range 2 {
				_, _ = conn.WriteTo([]byte("surplus"), net.UDPAddrFromAddrPort(socket.Local(f.fd)))
			}
			for n := 0; n < 1; { // A signal may end the wait.
				n, _ = unix.Poll([]unix.PollFd{{Fd: int32(f.fd), Events: unix.POLLIN}}, -1)
			}
			complete(p, f)
			before := len(p.resting.all)
			if next(p, start, f.slot); before != 1 || len(p.resting.all) != 0 {
				t.Errorf("%s: %d sockets rested, and then %d; want 1 and 0", name, before, len(p.resting.all))
			}
		})
	}
}
