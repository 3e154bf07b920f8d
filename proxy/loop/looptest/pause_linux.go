package looptest

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
)

var pauseTests = map[string]func(*testing.T, Engine){
	"holds data and the end back":          testPauseHolds,
	"within data, after every call":        testPauseInData,
	"bulk transfers take turns":            testBulkTakesTurns,
	"new transfers take turns":             testNewTransfersTakeTurns,
	"little is read for a full outlet":     testFullOutlet,
	"storm":                                testPauseStorm,
	"bounds what is read":                  testPauseBounds,
	"resumed before anything came":         testPauseIdle,
	"a reset is told while paused":         testResetWhilePaused,
	"a reset is told after the end":        testResetAfterEOF,
	"the peer's end while paused is quiet": testEOFWhilePaused,
}

func testPauseHolds(t *testing.T, e Engine) {
	both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
		got := 0
		first := make(chan struct{}, 1)
		l.do(func() {
			c.data = func(b []byte) {
				if got += len(b); got == len(b) {
					c.Pause()
					first <- struct{}{}
				}
			}
		})
		_, _ = io.WriteString(peer, "a")
		wait(t, "the first byte", first)
		_, _ = peer.Write(make([]byte, 100_000))
		_ = peer.CloseWrite()
		l.settle()
		l.do(func() {
			if got != 1 {
				t.Errorf("%d bytes came while paused, want 1", got)
			}
			c.Resume()
		})
		wait(t, "the end", c.eof)
		l.do(func() {
			if got != 100_001 {
				t.Errorf("%d bytes came, want 100001", got)
			}
		})
	}, nil)
}

func testPauseInData(t *testing.T, e Engine) {
	both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
		const n = 3 << 20
		var s stream
		l.do(func() {
			c.data = func(b []byte) {
				if err := s.check(b); err != nil {
					t.Error(err)
				}
				c.Pause()
				l.Post(func() { c.Resume() })
			}
		})
		if err := errors.Join(writeStream(peer, n), peer.CloseWrite()); err != nil {
			t.Fatal(err)
		}
		wait(t, "the end", c.eof)
		l.do(func() {
			if s.off != n {
				t.Errorf("%d bytes came, want %d", s.off, n)
			}
		})
	}, nil)
}

// testPauseStorm pauses and resumes at random, inside and outside of Data,
// while much data arrives.
func testPauseStorm(t *testing.T, e Engine) {
	both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
		const n = 8 << 20
		dice := rand.New(rand.NewPCG(4, 5)) // the loop's
		var s stream
		throw := func() {
			for range dice.IntN(4) {
				if dice.IntN(2) == 0 {
					c.Pause()
				} else {
					c.Resume()
				}
			}
		}
		var tm loop.Timer
		tm.Fire = func() {
			if !c.over {
				c.Resume()
				throw()
				l.Arm(&tm, 0)
			}
		}
		l.do(func() {
			l.Arm(&tm, 0)
			c.data = func(b []byte) {
				if err := s.check(b); err != nil {
					t.Error(err)
				}
				throw()
				if dice.IntN(3) == 0 {
					l.Post(func() { c.Resume(); throw() })
				}
			}
		})
		if err := errors.Join(writeStream(peer, n), peer.CloseWrite()); err != nil {
			t.Fatal(err)
		}
		wait(t, "the end", c.eof)
		l.do(func() {
			if s.off != n {
				t.Errorf("%d bytes came, want %d", s.off, n)
			}
			c.Close()
		})
	}, nil)
}

// testPauseBounds checks that a peer that writes to a paused connection is
// blocked after some time.
func testPauseBounds(t *testing.T, e Engine) {
	both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
		l.do(func() { c.Pause() })
		_ = peer.SetWriteDeadline(time.Now().Add(time.Second))
		n, err := peer.Write(make([]byte, 256<<20))
		if err == nil {
			t.Errorf("%d bytes were taken by a paused connection", n)
		}
	}, nil)
}

// testPauseIdle pauses and resumes a connection as the proxy does when it keeps the connection for
// reuse.
func testPauseIdle(t *testing.T, e Engine) {
	both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
		came := make(chan string, 10)
		l.do(func() { c.data = func(b []byte) { came <- string(b) } })
		for range 3 {
			l.do(func() { c.Pause() })
			l.settle()
			l.do(func() { c.Resume() })
			_, _ = io.WriteString(peer, "x")
			wait(t, "data after a pause", came)
			l.do(func() { c.Pause(); c.Resume(); c.Pause(); c.Resume() })
			_, _ = io.WriteString(peer, "y")
			wait(t, "data after two pauses", came)
		}
	}, nil)
}

func reset(c *net.TCPConn) {
	_ = c.SetLinger(0)
	_ = c.Close()
}

func testResetWhilePaused(t *testing.T, e Engine) {
	both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
		l.do(func() { c.Pause() })
		_, _ = io.WriteString(peer, "never read")
		l.settle()
		reset(peer)
		if err := wait(t, "the reset", c.closed); !isReset(err) {
			t.Errorf("closed with %v, want a reset", err)
		}
	}, nil)
}

func testResetAfterEOF(t *testing.T, e Engine) {
	both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
		_ = peer.CloseWrite()
		wait(t, "the end", c.eof)
		l.settle()
		l.do(func() { c.Send([]byte("unread")) }) // so that closing resets
		l.settle()
		reset(peer)
		if err := wait(t, "the reset", c.closed); !isReset(err) {
			t.Errorf("closed with %v, want a reset", err)
		}
	}, nil)
}

func testEOFWhilePaused(t *testing.T, e Engine) {
	both(t, e, func(t *testing.T, l *testLoop, c *check, peer *net.TCPConn) {
		l.do(func() { c.Pause() })
		_ = peer.CloseWrite()
		for range 5 {
			l.settle()
		}
		select {
		case err := <-c.closed:
			t.Fatalf("closed with %v", err)
		default:
		}
		var before, after syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &before)
		began := time.Now()
		for range 5 {
			l.settle()
		}
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &after)
		used := time.Duration(after.Utime.Nano() + after.Stime.Nano() - before.Utime.Nano() - before.Stime.Nano())
		if took := time.Since(began); used > took*9/10 {
			t.Errorf("%v of %v were busy: it spins", used, took)
		}
		l.do(func() { c.Resume() })
		wait(t, "the end", c.eof)
		l.do(func() { c.Close() })
	}, nil)
}

// If a round served all bulk transfers, hundreds of downloads would delay each small request by a second.
func testBulkTakesTurns(t *testing.T, e Engine) {
	const transfers, fullRead = 4, 64 << 10
	l, paused, served := e.start(t), make(chan *check, 1), make(chan bool, transfers)
	var all []*check
	for range transfers {
		c, bulk := newCheck(t), false
		c.data = func(b []byte) {
			if bulk {
				useUpRound()
				served <- true
			} else if bulk = len(b) == fullRead; bulk {
				c.Pause()
				paused <- c
			}
		}
		// Unlike TCP, a unix socket has all bytes when Write returns. The loop reads none before that.
		peer := l.dialOn("unix", c)
		l.do(func() { _, _ = peer.Write(make([]byte, 2*fullRead-1)) })
		all = append(all, wait(t, "a full read", paused))
	}
	l.settle()
	inOneRound := make(chan int, 1)
	l.do(func() {
		for _, c := range all {
			c.Resume()
		}
		l.Post(func() { inOneRound <- len(served) })
	})
	if n := wait(t, "the next round", inOneRound); n != 1 {
		t.Errorf("one round served %d transfers, want 1", n)
	}
	for range transfers {
		wait(t, "the turn of each transfer", served)
	}
}

// Transfers once got around the queue if a few reads emptied their sockets.
func testNewTransfersTakeTurns(t *testing.T, e Engine) {
	const transfers, size = 40, 3*loop.BulkFrom - 1
	l, complete := e.start(t), make(chan bool, transfers)
	var peers []io.Writer
	for range transfers {
		c, got := newCheck(t), 0
		c.data = func(b []byte) {
			if got += len(b); got == size {
				useUpRound()
				complete <- true
			}
		}
		peers = append(peers, l.dialOn("unix", c))
	}
	l.settle()
	mostInARound := make(chan int, 1)
	l.do(func() {
		for _, peer := range peers {
			_, _ = peer.Write(make([]byte, size))
		}
		before, most := 0, 0
		var count func()
		count = func() {
			if before, most = len(complete), max(most, len(complete)-before); before < transfers {
				l.Post(count)
			} else {
				mostInARound <- most
			}
		}
		l.Post(count)
	})
	// Eleven transfers fit into the first MiB, which needs no turns. Ten fit into the longest share of a round.
	if n := wait(t, "all transfers", mostInARound); n > 15 {
		t.Errorf("one round completed %d of %d transfers", n, transfers)
	}
}

// useUpRound takes more time than a quiet round has for bulk transfers.
func useUpRound() {
	for began := time.Now(); time.Since(began) < 5*time.Millisecond; {
	}
}

// forwarder is a check with an outlet.
type forwarder struct {
	*check
	to loop.Conn
}

// Outlet implements [loop.Forwarder].
func (f forwarder) Outlet() loop.Conn { return f.to }

func testFullOutlet(t *testing.T, e Engine) {
	const least = 12 << 10
	l, from, to := e.start(t), newCheck(t), newCheck(t)
	l.adoptedWith(to, func(fd int) { _ = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_SNDBUF, 64<<10) })
	ln, addr := listen(t)
	small := make(chan struct{})
	l.do(func() {
		if space := loop.Space(to.Conn); space != loop.ReadSize {
			t.Errorf("an empty socket has space for %d bytes, want %d", space, loop.ReadSize)
		}
		to.Send(make([]byte, 16<<20))
		var s stream
		inRow := 0
		from.data = func(b []byte) {
			if err := s.check(b); err != nil {
				t.Error(err)
			}
			if inRow++; len(b) != least {
				inRow = 0
			} else if inRow == 3 {
				from.Pause()
				close(small)
			}
		}
		from.Conn = l.Dial(addr, forwarder{from, to.Conn})
	})
	sender, written := accept(t, ln), make(chan error)
	go func() { written <- writeStream(sender, 64<<20) }()
	wait(t, "small pieces", small)
	_ = sender.Close()
	wait(t, "the sender's end", written)
}
