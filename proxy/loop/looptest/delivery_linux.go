package looptest

import (
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

var deliveryTests = map[string]func(*testing.T, Engine){
	"a reset waits for a paused handler":     breaksWhilePaused(false),
	"the end before a reset is told":         breaksWhilePaused(true),
	"close, while the peer still sends":      endsBehindData((*check).Close, false),
	"reset, while the peer still sends":      endsBehindData((*check).Reset, true),
	"a reset for a peer that reads nothing":  testResetBounded,
	"many resets are sent when it says so":   testAfterCloses,
	"an answer and a reset during a connect": testAnswerDuringConnect,
}

// Broken implements [loop.BreakHandler].
func (c *check) Broken() (readOn bool) {
	defer c.enter("Broken")()
	if c.broken != nil {
		close(c.broken)
	}
	return c.broken != nil
}

func (c *check) Reset() { c.over = true; c.Conn.Reset() }

// breaksWhilePaused returns a test whose peer sends data and resets. finished puts a FIN between the two.
func breaksWhilePaused(finished bool) func(*testing.T, Engine) {
	return func(t *testing.T, e Engine) {
		both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
			const n = 30_000 // fits the socket's buffer
			got := 0
			l.do(func() {
				c.broken, c.data = make(chan struct{}), func(b []byte) { got += len(b) }
				c.Pause()
			})
			l.settle()
			_, _ = peer.Write(make([]byte, n))
			if finished {
				_ = peer.CloseWrite()
			}
			l.settle()
			reset(peer)
			wait(t, "the break", c.broken)
			l.do(func() { c.Send([]byte("in vain")); c.Resume() })
			if err := wait(t, "the reset", c.closed); !isReset(err) || got != n || c.ended != finished {
				t.Errorf("%d bytes, EOF: %v, then %v; want %d, EOF: %v, and a reset", got, c.ended, err, n, finished)
			}
		}, nil)
	}
}

// endsBehindData returns a test in which most data still waits in the kernel when the connection ends.
func endsBehindData(end func(*check), resets bool) func(*testing.T, Engine) {
	return func(t *testing.T, e Engine) {
		for _, n := range []int{500_000, 10 << 20} {
			both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
				l.do(func() { c.Send(make([]byte, n)); end(c) })
				l.settle()
				_, _ = io.WriteString(peer, "more")
				l.settle()
				if got, err := io.Copy(io.Discard, peer); int(got) != n || isReset(err) != resets {
					t.Errorf("%d bytes, then %v; want %d, and a reset: %v", got, err, n, resets)
				}
				l.empty()
			}, nil)
		}
	}
}

func testResetBounded(t *testing.T, e Engine) {
	l, c := e.start(t), newCheck(t)
	peer := l.adopted(c)
	l.do(func() { c.Send(make([]byte, 500_000)); c.Reset() })
	eventually(t, "the connection is released", func() bool {
		_, _ = io.WriteString(peer, "this is no progress")
		return l.Load() == 0
	})
	if n := l.Undelivered(); n != 0 {
		t.Errorf("%d connections count as undelivered", n)
	}
}

// A server says why it refuses a client, before the loop has seen the connection open.
func testAnswerDuringConnect(t *testing.T, e Engine) {
	const why = "too many connections"
	l, c := e.start(t), newCheck(t)
	ln, addr := listen(t)
	got := ""
	c.data = func(b []byte) { got += string(b) }
	refuse := func() {
		peer := accept(t, ln)
		_, err := io.WriteString(peer, why)
		reset(peer)
		if err != nil {
			t.Error(err)
		}
	}
	early := false
	l.do(func() {
		c.Conn = l.Dial(addr, c)
		fd, _ := c.Conn.(socket.Dialled).Descriptor()
		if early = socket.Local(fd).Port() != 0; early { // An engine may connect only at the end of the round.
			refuse()
		}
	})
	if !early {
		refuse()
	}
	if err := wait(t, "the reset", c.closed); !isReset(err) || got != why {
		t.Errorf("read %q, %v; want %q and a reset", got, err, why)
	}
}

// A draining node removes its VIPs next, so a reset that the kernel has not sent by then is lost.
func testAfterCloses(t *testing.T, e Engine) {
	l := e.start(t)
	var conns []*check
	var peers []*net.TCPConn
	for range 300 {
		c := newCheck(t)
		conns, peers = append(conns, c), append(peers, l.adopted(c))
	}
	l.settle()
	open := make(chan int)
	l.do(func() {
		var sockets []string
		for _, c := range conns {
			fd, _ := c.Conn.(socket.Dialled).Descriptor()
			sockets = append(sockets, fmt.Sprintf(":%04X 0100007F:%04X 01 ", socket.Local(fd).Port(), socket.Peer(fd).Port()))
			c.Abort()
		}
		l.AfterCloses(func() {
			table, _ := os.ReadFile("/proc/net/tcp")
			left := slices.DeleteFunc(sockets, func(s string) bool { return !strings.Contains(string(table), s) })
			go func() { open <- len(left) }()
		})
	})
	if n := <-open; n != 0 {
		t.Errorf("%d of %d sockets are still established", n, len(peers))
	}
}
