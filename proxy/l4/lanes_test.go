package l4

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// newLanesBench returns a listener with two servers on a node with eight CPUs. Only the test changes its lanes.
func newLanesBench(t *testing.T, at string, most int) *udpBench {
	t.Helper()
	one, _ := proxytest.UDP(t, "127.0.0.1:0", "1")
	two, _ := proxytest.UDP(t, "127.0.0.1:0", "2")
	b := newUDPBench(t, at, time.Hour, most, one, two)
	b.stalled(func() { b.d.mostLoops, b.d.spreadAfter, b.d.reviewEvery = 8, time.Hour, time.Hour })
	return b
}

// onReader calls f during the turn of the listener's reader, and returns the lanes after it.
func (b *udpBench) onReader(f func(*packets)) []*packets {
	p, lanes := b.acceptor.packets, make(chan []*packets)
	p.post(func() {
		f(p)
		lanes <- p.lanes.all
	})
	return <-lanes
}

func (b *udpBench) lanes() int { return len(b.onReader(func(*packets) {})) }

// widen doubles the lanes until there are n.
func (b *udpBench) widen(n int) (lanes []*packets) {
	b.t.Helper()
	proxytest.Eventually(b.t, "free loops", func() bool {
		lanes = b.onReader((*packets).widen)
		return len(lanes) >= n
	})
	return lanes
}

// clients returns n clients with flows, and the name of each one's server.
func (b *udpBench) clients(n int) map[*net.UDPConn]string {
	b.t.Helper()
	all := map[*net.UDPConn]string{}
	for range n {
		c := b.client("127.0.0.1")
		all[c] = exchange(b.t, c, "")
	}
	return all
}

func keepServers(t *testing.T, clients map[*net.UDPConn]string) {
	t.Helper()
	for c, server := range clients {
		if got := exchange(t, c, ""); got != server {
			t.Errorf("a client has moved from server %s to %s", server, got)
		}
	}
}

func TestUDPOverloadedPortUsesMoreLoopsUntilItIsQuiet(t *testing.T) {
	b := newLanesBench(t, "127.0.0.1:0", DefaultFlows)
	b.stalled(func() { b.d.spreadAfter = -time.Hour })
	clients := b.clients(1)
	keepServers(t, clients)
	if n := b.lanes(); n != 1 {
		t.Fatalf("one flow has %d lanes", n)
	}
	more := b.clients(50)
	proxytest.Eventually(t, "a lane on each CPU", func() bool { return b.lanes() == 8 && b.loops() == 8 })
	keepServers(t, more)
	b.stalled(func() { b.d.spreadAfter, b.d.reviewEvery = time.Hour, 10*time.Millisecond })
	proxytest.Eventually(t, "the end of the added loops", func() bool { return b.loops() == 1 })
	keepServers(t, clients)
	keepServers(t, more)
	if n := b.l.Accepted.Load(); n != 51 {
		t.Errorf("there were %d flows, want 51", n)
	}
}

func TestUDPLanesWorkIndependently(t *testing.T) {
	b := newLanesBench(t, "127.0.0.1:0", DefaultFlows)
	clients := b.clients(64)
	stalled := b.widen(2)[1]
	stalled.turn.Lock()
	defer stalled.turn.Unlock()
	for c := range clients {
		for _, f := range stalled.table {
			if f.client == c.LocalAddr().(*net.UDPAddr).AddrPort() {
				_, _ = c.Write([]byte("waits"))
				delete(clients, c)
			}
		}
	}
	if n := len(clients); n == 0 || n == 64 {
		t.Errorf("the reader has %d of 64 flows", n)
	}
	keepServers(t, clients)
}

func TestUDPDatagramsKeepTheirOrderWhileLanesChange(t *testing.T) {
	b := newLanesBench(t, "0.0.0.0:0", DefaultFlows)
	clients := b.clients(12)
	const burst = 8 // All bursts together fit into a server's queue.
	for round := range 60 {
		for i := range burst {
			for c := range clients {
				_, _ = c.Write(binary.BigEndian.AppendUint16(nil, uint16(round*burst+i)))
			}
			if i == round%burst {
				b.acceptor.packets.post(func() {
					if p := b.acceptor.packets; round%5 < 3 {
						p.widen()
					} else {
						p.narrow(9 - 2*(round%5))
					}
				})
			}
		}
		for c, server := range clients {
			for i := range burst {
				got, want := make([]byte, 10), binary.BigEndian.AppendUint16([]byte(server), uint16(round*burst+i))
				if n, err := c.Read(got); err != nil || string(got[:n]) != string(want) {
					t.Fatalf("the answer is %q (%v), want %q", got[:n], err, want)
				}
			}
		}
	}
	proxytest.Eventually(t, "the count of all datagrams", func() bool { return b.d.Forwarded.Load() == 2*12*(1+60*burst) })
}

func TestUDPReaderDoesTheWorkOfALaneThatIsFarBehind(t *testing.T) {
	b := newUDPBench(t, "127.0.0.1:0", time.Hour, DefaultFlows, silentServer(t).address)
	b.stalled(func() { b.d.mostLoops, b.d.reviewEvery = 2, time.Hour })
	lane := b.widen(2)[1]
	b.onReader(func(p *packets) {
		key := flowKey{client: addressOf(netip.MustParseAddrPort("127.0.0.1:9"))}
		for range 1000 { // The lane gets no event meanwhile.
			p.pass(lane, &key, make([]byte, 1200))
			lane.mu.Lock()
			if n := len(lane.queue.bytes); n > mostQueued {
				t.Errorf("%d bytes wait", n)
			}
			lane.mu.Unlock()
		}
		p.lanes.wake()
	})
	proxytest.Eventually(t, "all datagrams", func() bool { return b.d.Forwarded.Load() == 1000 })
}

func TestUDPPortWithLanesStaysExclusive(t *testing.T) {
	b := newLanesBench(t, "127.0.0.1:0", DefaultFlows)
	b.widen(4)
	for _, option := range []int{unix.SO_REUSEPORT, unix.SO_REUSEADDR} {
		config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
			return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, option, 1) })
		}}
		c, err := config.ListenPacket(t.Context(), "udp", b.socket.Address().String())
		if !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("binding with option %d = %v, want address in use", option, err)
		}
		if err == nil {
			_ = c.Close()
		}
	}
}

func TestUDPLanesShareTheLimitOfFlows(t *testing.T) {
	b := newLanesBench(t, "127.0.0.1:0", 40)
	b.widen(4)
	for i := range 200 {
		b.query(i)
	}
	proxytest.Eventually(t, "the limit", func() bool { return b.d.Open() == 40 && b.d.Evicted.Load() == 160 })
	quiet := listenUDP(t, b.d, "127.0.0.1:0", time.Hour, b.l.Frontend().Pool.Members()[0].Address)
	quiet.clients(10)
	proxytest.Eventually(t, "room for the quiet listener", func() bool { return b.l.Open.Load() == 30 && quiet.l.Open.Load() == 10 })
}

func TestUDPLanesOfAllPortsAreLimited(t *testing.T) {
	first := newLanesBench(t, "127.0.0.1:0", DefaultFlows)
	added := 0
	for range 30 {
		b := listenUDP(t, first.d, "127.0.0.1:0", time.Hour)
		b.onReader((*packets).widen)
		added += len(b.onReader((*packets).widen)) - 1
	}
	if added < 7 || added > lanesPerLoop*8 || first.loops() > 8 {
		t.Errorf("%d lanes were added, on %d loops", added, first.loops())
	}
}

func TestUDPLanesFollowTheirListener(t *testing.T) {
	b := newLanesBench(t, "127.0.0.1:0", DefaultFlows)
	b.widen(4)
	clients := b.clients(30)

	next := listener.New("next", b.l.Frontend())
	a := b.accept(next)
	b.acceptor.Stop()
	b.acceptor = a
	a.Start()
	keepServers(t, clients)
	if b.clients(30); next.Open.Load() != 30 {
		t.Errorf("the new listener has %d flows, want 30", next.Open.Load())
	}

	servers := map[netip.AddrPort]string{}
	flows := b.d.Flows()
	for _, f := range flows {
		servers[f.Client] = f.Server
	}
	if len(flows) != 60 || len(servers) != 60 {
		t.Errorf("the next process would get %d flows of %d clients, want 60", len(flows), len(servers))
	}

	a.Stop()
	keepServers(t, clients)
	for i := range 30 {
		_, _ = fmt.Fprint(b.client("127.0.0.1"), i)
	}
	proxytest.Eventually(t, "the refusal of new flows", func() bool { return b.d.Dropped.Load() == 30 })
	if cut, older := b.d.Drain(noTime(), time.Now()); cut != 60 || older != 60 {
		t.Errorf("Drain cut %d flows, %d of them older; want 60", cut, older)
	}
	b.acceptor = b.accept(b.l) // The test's cleanup stops this acceptor.
}

// The last flow may end in any lane, and only the reader can close the socket.
func TestUDPPortWithLanesClosesAfterItsLastFlow(t *testing.T) {
	b := newLanesBench(t, "127.0.0.1:0", DefaultFlows)
	lanes := b.widen(2)
	b.clients(64)
	b.acceptor.Linger()
	b.acceptor.Stop()
	b.clients(20)
	for _, lane := range lanes {
		done := make(chan int)
		lane.post(func() { done <- lane.evict(84, nil) })
		<-done
	}
	b.d.Drain(context.Background(), time.Now())
	if _, ok := b.d.Dup(b.socket.Address()); ok || b.d.lanes != 0 {
		t.Errorf("the socket is open: %v; %d lanes are left", ok, b.d.lanes)
	}
	b.acceptor = b.accept(b.l) // The test's cleanup stops this acceptor.
}
