package uring

import (
	"errors"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/loop/splice"
)

// conn is one socket of a loop. All its methods run on the loop. The order of its fields leaves no padding.
type conn struct {
	loop    *Loop
	fd      int // -1: no socket was made
	slot    int32
	send    int32        // index in loop.sends, unless sending is sendNone
	handler loop.Handler // nil after Close, Reset, Abort or Closed
	peer    netip.AddrPort
	timer   loop.Timer     // time to dial again, or to check for a reset
	linger  *socket.Linger // nil unless closing

	sendBuffer

	stash *stash // nil: nothing was received during a pause

	to, from *conn         // received data is spliced to "to"; data from "from" is spliced to this connection
	stream   splice.Stream // spliced data for "to"

	broken  error      // error of a failed send; c is read to its end and then fails with this error
	ending  unix.Errno // Receiving has ended with this error (errEOF after a FIN), and the handler was not notified yet.
	mark    uint32
	flow    loop.Flow
	singles uint8 // number of short messages until receives are multishot again
	full    uint8 // see socket.Again
	sending sendState

	// Operations that are active in the kernel.
	connecting bool
	receiving  bool // a receive
	cancelling bool // the receive was cancelled, but has not completed yet
	polling    bool // a poll that waits until data can be sent
	watching   bool // a poll that waits for a reset
	awaiting   bool // a poll that waits for data to splice

	readable  bool // there may be more data to read
	woken     bool // the poll has reported data to splice, and pump has not run since
	erred     bool // the poll has seen an error, which the receive should report
	told      bool // the handler was told that c is broken
	tight     bool // The next piece is sent at once, since a gathered one would hide from its source that the socket is full.
	wantsRoom bool // see AwaitRoom
	paused    bool
	eof       bool // the handler's EOF was called
	finish    bool // shut down writing after all data was sent
	closing   bool // close when the peer has got all data
	dead      bool // fd is closed, or will be at the end of the round
	queued    bool // in loop.turns
	held      bool // in loop.held
}

// watchAfter is the delay after which a connection starts a poll to detect
// a reset: if it does not receive, because it is paused or at its end, or if
// its receive may have missed one. The poll then stays. Short connections
// need none.
const watchAfter = 50 * time.Millisecond

// errEOF stands for the end of the stream. It is no error number of the system.
const errEOF = ^unix.Errno(0)

var errHangup = errors.New("connection reset")

// newConn makes a connection; fd may be set later.
func (l *Loop) newConn(fd int, peer netip.AddrPort) *conn {
	c := &conn{loop: l, fd: fd, peer: peer, singles: l.firstSingles}
	c.slot = int32(l.take(c, nil))
	l.load.Add(1)
	return c
}

// tag returns the user data for an operation of c.
func (c *conn) tag(k kind) uint64 { return c.loop.data(k, int(c.slot)) }

// Peer implements [loop.Conn].
func (c *conn) Peer() netip.AddrPort { return c.peer }

// Queued implements [loop.Queuer].
func (c *conn) Queued() int {
	if c.dead {
		return 0
	}
	return socket.Queued(c.fd)
}

// Local implements [loop.Near].
func (c *conn) Local() netip.AddrPort {
	if c.dead || c.fd < 0 {
		return netip.AddrPort{}
	}
	return socket.Local(c.fd)
}

// Descriptor implements [socket.Dialled].
func (c *conn) Descriptor() (fd int, open bool) { return c.fd, !c.dead }

// Duplicate implements [loop.Socket].
func (c *conn) Duplicate() (int, error) {
	if c.dead || c.connecting || c.fd < 0 || c.unsent() {
		return -1, unix.EBUSY
	}
	return socket.Duplicate(c.fd)
}

// connected processes the result of a dial.
func (c *conn) connected(res int32) {
	c.connecting = false
	if err := c.dialError(res); err != nil {
		var errno unix.Errno
		if !errors.As(err, &errno) || socket.Unread(c.fd) == 0 {
			c.fail(err)
			return
		}
		c.sendFailed(errno) // The server has accepted, spoken and reset already.
	}
	if endpoint.Socket(c.peer) == "" {
		c.loop.lastAcks.Add(c)
		c.loop.instant = true
	}
	if c.finish && !c.unsent() {
		socket.Shutdown(c.fd) // CloseWrite came while connecting
	}
	c.receive(recvPollFirst)
	c.handler.Opened()
	if !c.dead {
		c.flush()
	}
}

// fail ends the connection after a system error. The handler's Closed is called
// at the end of the round, since the handler may be in the middle of its own
// work now.
func (c *conn) fail(err error) {
	h := c.handler
	c.handler = nil
	c.shut()
	if h != nil {
		c.loop.failed.Add(h, err)
	}
}

// CloseWrite implements [loop.Conn].
func (c *conn) CloseWrite() {
	if c.dead || c.finish || c.closing {
		return
	}
	c.finish = true
	switch {
	case c.sending == sendGathered:
		if errno := c.sendLast(); errno != 0 {
			c.sendFailed(errno)
		}
	case !c.unsent() && !c.connecting:
		socket.Shutdown(c.fd)
	}
}

// unsent reports whether there is data that the kernel has not accepted yet.
func (c *conn) unsent() bool { return c.sending != sendNone || c.Pending() > 0 }

// expired is called when timer fires.
func (c *conn) expired() {
	switch {
	case c.connecting:
		c.dialSocket()
	case c.erred:
		c.erred = false
		if err := socket.Error(c.fd); err != nil {
			c.sendFailed(err)
		}
	case (c.receiving || c.paused || c.eof || c.stream.Holds()) && !c.watching:
		// Without event flags, the poll reports only errors, not received data.
		// It is a multishot poll, since a peer's FIN would complete a single
		// one again and again.
		c.watching = true
		c.loop.push(sqe{opcode: opPollAdd, fd: int32(c.fd), len: pollAddMulti, userData: c.tag(kindHangup)})
	}
}

// watch starts the timer after which c polls for a reset.
func (c *conn) watch() {
	if c.watching || c.closing || c.timer.Armed() {
		return
	}
	if c.timer.Fire == nil {
		c.timer.Fire = c.expired
	}
	c.loop.Arm(&c.timer, watchAfter)
}

// hungUp processes the result of the poll for a reset.
func (c *conn) hungUp(res int32, more bool) {
	c.watching = more
	if res < 0 || res&unix.POLLERR == 0 {
		return
	}
	if c.receiving && !c.paused && !c.closing {
		// Give the receive time to report it, since that also tells whether a
		// FIN came first. Taking the error now would hide it from the receive.
		c.erred = true
		c.loop.Arm(&c.timer, watchAfter)
		return
	}
	err := socket.Error(c.fd)
	if err == nil {
		err = errHangup
	}
	c.sendFailed(err)
}
