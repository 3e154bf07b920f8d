package l4

import (
	"bytes"
	"net"
	"runtime/debug"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// stalled calls f while the loop of the listener handles no events.
func (b *udpBench) stalled(f func()) {
	stopped, resume := make(chan struct{}), make(chan struct{})
	defer close(resume)
	b.acceptor.packets.post(func() {
		close(stopped)
		<-resume
	})
	<-stopped
	f()
}

func (b *udpBench) loops() int {
	b.d.mu.Lock()
	defer b.d.mu.Unlock()
	return len(b.d.loops)
}

// A thread for each socket once took all Ps of the process.
func TestUDPSocketsShareFewLoops(t *testing.T) {
	server, _ := proxytest.UDP(t, "127.0.0.1:0", "a")
	first := newUDPBench(t, "127.0.0.1:0", time.Hour, DefaultFlows, server)
	exchange(t, first.client("127.0.0.1"), "x")
	for range 100 {
		exchange(t, listenUDP(t, first.d, "127.0.0.1:0", time.Hour, server).client("127.0.0.1"), "x")
	}
	if n := first.loops(); n > first.d.mostLoops {
		t.Errorf("there are %d loops, want at most %d", n, first.d.mostLoops)
	}
	// Each socket keeps its own timeout.
	brief := listenUDP(t, first.d, "127.0.0.1:0", 20*time.Millisecond, server)
	_, _ = brief.client("127.0.0.1").Write([]byte("x"))
	proxytest.Eventually(t, "the end of one flow", func() bool { return brief.l.Requests.Load() == 1 && first.d.Open() == 101 })
}

func TestUDPSocketMovesToAnotherLoopWithItsFlows(t *testing.T) {
	server, _ := proxytest.UDP(t, "127.0.0.1:0", "a")
	one := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows, server)
	one.stalled(func() { one.d.mostLoops, one.d.spreadAfter = 2, time.Hour })
	two := listenUDP(t, one.d, "127.0.0.1:0", patience, server)
	clients := []*net.UDPConn{one.client("127.0.0.1"), two.client("127.0.0.1")}
	for _, c := range clients {
		exchange(t, c, "x")
	}
	one.stalled(func() {
		one.d.spreadAfter = -time.Hour
		for _, c := range clients {
			_, _ = c.Write([]byte("y"))
		}
	})
	for _, c := range clients {
		if _, err := c.Read(make([]byte, 10)); err != nil {
			t.Fatalf("an answer was lost in the move: %v", err)
		}
	}
	one.stalled(func() { exchange(t, clients[1], "z") })
	two.stalled(func() { exchange(t, clients[0], "z") })
	if n := one.l.Accepted.Load() + two.l.Accepted.Load(); n != 2 || one.loops() != 2 {
		t.Errorf("there were %d flows on %d loops, want 2 of each", n, one.loops())
	}
}

// The drill listener-hang once stopped a thread that had become Go's network poller, which froze the whole node.
func TestUDPLoopKeepsItsThread(t *testing.T) {
	b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows)
	stack := make(chan []byte)
	b.acceptor.packets.post(func() { stack <- debug.Stack() })
	if s := <-stack; !bytes.Contains(s, []byte("locked to thread")) {
		t.Errorf("the loop has no thread of its own:\n%s", s)
	}
}
