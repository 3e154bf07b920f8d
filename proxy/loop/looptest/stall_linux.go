package looptest

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
)

// In these tests, reading stops although the socket has more, and no further event comes.
var stallTests = map[string]func(*testing.T, Engine){
	"urgent data, copied":            testUrgentCopied,
	"urgent data, spliced":           testUrgentSpliced,
	"the receiver of a splice ends":  testSpliceOrphaned,
	"the owner writes to the socket": testLent,
}

// sendUrgent sends "before" and "after" with an urgent byte between them, as Telnet and FTP do to
// interrupt (RFC 9293 section 3.8.5). That byte is not part of the stream.
func sendUrgent(t *testing.T, peer *net.TCPConn) {
	raw, err := peer.SyscallConn()
	if err != nil {
		t.Error(err)
		return
	}
	var urgent error
	_, before := io.WriteString(peer, "before")
	err = raw.Control(func(fd uintptr) { urgent = unix.Send(int(fd), []byte("!"), unix.MSG_OOB) })
	_, after := io.WriteString(peer, "after")
	if err := errors.Join(before, err, urgent, after); err != nil {
		t.Error(err)
	}
}

func testUrgentCopied(t *testing.T, e Engine) {
	both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
		got, whole := "", make(chan struct{})
		l.do(func() {
			c.data = func(b []byte) {
				if got += string(b); got == "beforeafter" {
					close(whole)
				}
			}
			sendUrgent(t, peer)
		})
		wait(t, "the bytes behind the urgent one", whole)
	}, nil)
}

// source is a check that may be spliced.
type source struct{ *check }

// Spliced implements [loop.SpliceHandler].
func (source) Spliced(int) bool { return true }

// spliced returns two connections and their peers. The first connection is spliced to the second,
// and copies the data that it cannot splice.
func (l *testLoop) spliced() (from, to *check, sender, receiver *net.TCPConn) {
	l.t.Helper()
	from, to = newCheck(l.t), newCheck(l.t)
	receiver = l.dialled(to)
	from.data = func(b []byte) { to.Send(b) }
	ln, addr := listen(l.t)
	l.do(func() { from.Conn = l.Dial(addr, source{from}) })
	sender = accept(l.t, ln)
	wait(l.t, "the connection to open", from.opened)
	l.do(from.Pause) // an engine may refuse to splice while it receives
	eventually(l.t, "splicing begins", func() (ok bool) {
		l.do(func() { ok = from.Conn.(loop.Splicer).SpliceTo(to.Conn, 0) })
		return ok
	})
	l.do(from.Resume)
	return from, to, sender, receiver
}

func testUrgentSpliced(t *testing.T, e Engine) {
	l := e.start(t)
	_, _, sender, receiver := l.spliced()
	l.do(func() { sendUrgent(t, sender) })
	got := make([]byte, len("beforeafter"))
	if n, err := io.ReadFull(receiver, got); string(got) != "beforeafter" {
		t.Errorf("read %q, %v; want the bytes before and behind the urgent one", got[:n], err)
	}
}

// testSpliceOrphaned lets the receiver fail when the source's last event has already come.
func testSpliceOrphaned(t *testing.T, e Engine) {
	l := e.start(t)
	from, _, sender, receiver := l.spliced()
	l.do(func() {
		_, _ = io.WriteString(sender, strings.Repeat("x", 1000))
		_ = sender.CloseWrite()
		reset(receiver)
	})
	wait(t, "the end of the source", from.eof)
}

// testLent fills a socket past the engine, and waits for room, both before and after the peer has made some.
func testLent(t *testing.T, e Engine) {
	both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
		s, piece := c.Conn.(loop.Socket), make([]byte, loop.ReadSize)
		for _, early := range []bool{true, false} {
			var sent int64
			l.do(func() {
				fd, ok := s.Lend()
				for ok {
					n, err := unix.Write(fd, piece)
					sent, ok = sent+int64(max(n, 0)), err == nil
				}
				if early {
					s.AwaitRoom()
				}
			})
			if _, err := io.CopyN(io.Discard, peer, sent); err != nil || sent == 0 {
				t.Fatalf("reading %d bytes: %v", sent, err)
			}
			if !early {
				l.settle()
				l.do(s.AwaitRoom)
			}
			wait(t, "room in the socket", c.drained)
		}
		l.do(func() {
			for c.Pending() == 0 {
				c.Send(piece)
			}
			if _, ok := s.Lend(); ok {
				t.Error("the socket is lent although data is pending")
			}
			c.Abort()
		})
	}, nil)
}
