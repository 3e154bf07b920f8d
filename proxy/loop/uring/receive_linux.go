package uring

import (
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/loop"
)

// receive begins a multishot receive. From now on, the kernel delivers data
// without further operations.
//
// A multishot receive reads again only after a new event, or if the socket says
// that it has more. TCP says so for a FIN behind the data, but a unix socket
// does not, and its end would get lost (liburing issue 1549). So each receive
// from a unix socket completes only once. TCP does not say so for a reset,
// which is missed if it arrives together with any message. A poll finds it: see
// watch.
//
// A multishot receive also copies all that has arrived before the handler sees
// the first byte, which leaves nothing to splice. So a connection whose handler
// has asked to splice lately gets one buffer at a time. So does a bulk transfer, which would
// otherwise not wait for its turn, and any connection while bulk transfers wait.
// Other connections keep the multishot receive, which costs less.
// A handler cannot pause a multishot receive before it has copied all data: see stashLimit.
func (c *conn) receive(flags uint16) {
	if c.dead || c.receiving || c.paused || c.handler == nil || c.broken != nil {
		return
	}
	c.receiving = true
	if endpoint.Socket(c.peer) == "" && c.singles == 0 && c.loop.stashed < stashLimit && !c.loop.turns.Backlog() {
		flags |= recvMultishot
	}
	c.loop.push(sqe{
		opcode:   opRecv,
		flags:    sqeBufferSelect,
		ioprio:   flags,
		fd:       int32(c.fd),
		bufGroup: bufferGroup,
		userData: c.tag(kindReceive),
	})
}

// stopReceiving cancels the receive. Data that arrives until the cancellation
// has completed is still valid.
func (c *conn) stopReceiving() {
	if c.receiving && !c.cancelling {
		c.cancelling = true
		c.loop.cancel(c.tag(kindReceive))
	}
}

// hold stops the receive at the end of the round, if this is still necessary
// then.
func (c *conn) hold() {
	if c.receiving && !c.held {
		c.held = true
		c.loop.held = append(c.loop.held, c)
	}
}

// holdBack stops the receives for which hold was called.
func (l *Loop) holdBack() {
	for i, c := range l.held {
		l.held[i] = nil
		c.held = false
		if !c.dead && (c.paused || c.handler == nil) {
			c.stopReceiving()
		}
	}
	l.held = l.held[:0]
}

// Pause implements [loop.Conn].
func (c *conn) Pause() {
	if c.paused || c.dead || c.closing {
		return
	}
	c.paused = true
	c.hold()
	c.watch()
}

// Resume implements [loop.Conn].
func (c *conn) Resume() {
	if !c.paused || c.dead || c.closing {
		return
	}
	c.paused = false
	if !c.receiving || !c.stash.empty() {
		c.loop.later(c) // not from within the caller's callback
	}
}

// singleReceives is the number of short messages after which a connection gets
// multishot receives again.
const singleReceives = 8

// received processes a completion of the receive. res is the number of bytes in
// data, 0 for the peer's FIN, or a negative error number. more says that the
// receive continues.
func (c *conn) received(res int32, data []byte, more bool) {
	if !more {
		c.receiving, c.cancelling = false, false
	}
	switch errno := unix.Errno(-res); {
	case c.handler == nil: // closing
		return
	case res > 0:
		c.loop.pace.Seen(&c.mark)
		if more {
			c.watch() // a reset may be behind this data
		}
		if c.loop.turns.Moved(&c.flow, len(data), len(data) == bufferSize); c.flow.Bulk() {
			c.stopReceiving() // there is probably much more
		} else if c.singles > 0 {
			c.singles--
		}
		if c.paused || !c.stash.empty() {
			c.addToStash(data)
			if len(data) == bufferSize {
				c.singles = singleReceives // The next large message would probably be copied here as well.
			}
		} else {
			c.flow.Deliver(c.handler, data)
		}
	case res == 0:
		c.ending = errEOF
	case errno == unix.ECANCELED, errno == unix.ENOBUFS, errno == unix.EINTR, errno == unix.EAGAIN, errno == unix.ENOMEM:
		// Read by normal system calls, and begin a new receive when there is no
		// more data.
	default:
		c.ending = errno
		if c.broken != nil {
			c.broken = errno // The receive has taken the first error.
		} else if c.paused || !c.stash.empty() {
			c.sendFailed(errno)
			return
		}
	}
	if c.dead || c.receiving {
		return
	}
	emptied := res > 0 && len(data) < bufferSize && c.broken == nil // probably; if not, the next receive reads the rest
	c.readable = c.ending == 0 && !emptied || c.broken != nil
	if c.queued || c.paused {
		return // read is called later
	}
	c.read()
}

// maxReads limits how many times one busy connection is read before the others
// have their turn.
const maxReads = 4

// read passes data to the handler: first the data that was received while
// paused, then that in the kernel. When there is no more, it begins a new
// receive.
func (c *conn) read() {
	if !c.unstash() {
		return
	}
	for reads := 0; c.readable && c.reads(); reads++ {
		if c.to != nil {
			c.pump()
			return
		}
		room := c.loop.turns.Room(&c.flow)
		if reads == maxReads || room == 0 {
			c.loop.later(c)
			return
		}
		in := c.loop.in[:c.flow.Fit(c.handler, room)]
		n, errno := c.stream.Recv(&c.loop.pipes, c.fd, in)
		if c.loop.turns.Moved(&c.flow, n, n == len(in)); c.flow.Bulk() {
			c.singles = singleReceives
		}
		switch {
		case errno == unix.EAGAIN && c.broken == nil:
			c.readable = false
		case errno == unix.EINTR:
		case errno != 0:
			c.ending, c.readable = errno, false
		case n == 0:
			c.ending, c.readable = errEOF, false
		default:
			c.loop.pace.Seen(&c.mark)
			if n < len(in) && c.broken == nil {
				c.readable = false // the socket is probably empty; if not, a receive reads the rest
			}
			c.flow.Deliver(c.handler, in[:n])
		}
	}
	switch {
	case !c.reads() || c.readable:
	case c.to != nil:
		c.awaitReadable()
	case c.ending == 0:
		c.receive(recvPollFirst)
	case c.broken != nil:
		c.readOut(c.ending == errEOF)
	case c.ending == errEOF:
		c.eof = true
		c.handler.EOF()
		if !c.dead {
			c.watch()
		}
	default:
		c.fail(c.ending)
	}
}

// reads reports whether data must be read by normal system calls, because the
// handler accepts data and no receive is active.
func (c *conn) reads() bool {
	return !c.dead && c.handler != nil && !c.paused && !c.eof && !c.receiving && !c.connecting
}

// A loop begins no multishot receive while its stashes hold stashLimit bytes or more. Such a receive
// can take megabytes from a fast server before the handler pauses it, and a slow client then keeps them in memory.
const stashLimit = 1 << 20

// stash keeps the data that a connection receives during a pause. Loop.stashed counts the memory of all stashes.
type stash struct {
	data []byte
	size int // These bytes were allocated for data. They are in use until all of it is delivered.
}

func (s *stash) empty() bool { return s == nil || len(s.data) == 0 }

func (c *conn) addToStash(data []byte) {
	if c.stash == nil {
		c.stash = new(stash)
	}
	s := c.stash
	before := cap(s.data)
	s.data = append(s.data, data...)
	s.size += cap(s.data) - before
	c.loop.stashed += cap(s.data) - before
}

func (c *conn) dropStash() {
	if c.stash != nil {
		c.loop.stashed -= c.stash.size
		c.stash = nil
	}
}

// unstash passes the data that was received while paused to the handler, and
// reports whether this was complete.
func (c *conn) unstash() bool {
	for !c.stash.empty() {
		if c.dead || c.handler == nil || c.paused {
			return false
		}
		b := c.stash.data
		n := min(len(b), loop.ReadSize)
		c.stash.data = b[n:]
		c.flow.Deliver(c.handler, b[:n])
	}
	c.dropStash()
	return true
}
