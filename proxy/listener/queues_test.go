package listener

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

func bindMany(t testing.TB, bind func(netip.AddrPort) (*Socket, error), n int) (sockets []*Socket) {
	t.Helper()
	for range n {
		s, err := bind(netip.MustParseAddrPort("127.0.0.1:0"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		sockets = append(sockets, s)
	}
	return sockets
}

// queueClient returns when a client waits at a socket.
func queueClient(t *testing.T, network string, s *Socket) {
	t.Helper()
	c, err := net.Dial(network, s.Address().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if _, err := c.Write([]byte("?")); err != nil {
		t.Fatal(err)
	}
	for { // the kernel may finish the handshake after the client has
		if _, err := unix.Poll([]unix.PollFd{{Fd: int32(s.fd), Events: unix.POLLIN}}, 20_000); err != unix.EINTR {
			return
		}
	}
}

func TestSocketsAtWhichClientsWait(t *testing.T) {
	for _, n := range []int{3, 2 * fewQueues} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			tcp, udp := bindMany(t, Bind, n), bindMany(t, BindUDP, 2)
			q := NewQueues(tcp, udp)
			defer q.Close()
			expect := func(when string, sockets ...*Socket) {
				t.Helper()
				var want []netip.AddrPort
				for _, s := range sockets {
					want = append(want, s.Address())
				}
				at := q.Waiting()
				slices.SortFunc(at, netip.AddrPort.Compare)
				if slices.SortFunc(want, netip.AddrPort.Compare); !slices.Equal(at, want) {
					t.Errorf("%s, clients wait at %v, want %v", when, at, want)
				}
			}
			_ = tcp[0].Close()
			expect("at first")
			last := tcp[n-1]
			queueClient(t, "tcp", last)
			queueClient(t, "udp", udp[1])
			expect("after two have come", last, udp[1])
			expect("at the next call", last, udp[1])
			if fd, ok := last.AcceptQueued(); ok {
				_ = unix.Close(fd)
			}
			expect("after the accept", udp[1])

			other, err := last.Dup()
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = unix.Close(other) }()
			queueClient(t, "tcp", last)
			_ = last.Close()
			expect("after the socket was handed over", udp[1])
			q.Close()
			expect("after Close")
		})
	}
}

func BenchmarkWaiting(b *testing.B) {
	for _, n := range []int{4, 200, 2000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			q := NewQueues(bindMany(b, Bind, n), nil)
			defer q.Close()
			q.Waiting()
			b.ReportAllocs()
			for b.Loop() {
				q.Waiting()
			}
		})
	}
}
