package uring

import (
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

// sendFailed is called when no more data can be sent. There may still be data
// from the peer to read: a server may answer and close before it has read the
// whole request.
func (c *conn) sendFailed(err error) {
	if c.closing || c.eof {
		c.fail(err)
		return
	}
	if c.broken != nil {
		return
	}
	if c.ending != 0 && c.ending != errEOF {
		err = c.ending // A read has taken the first error.
	}
	c.broken = err
	c.dismissSource()
	c.revoke()
	c.dropOut(&c.loop.spares)
	c.stopReceiving() // the remaining data is read after this has completed
	c.readable = true
	c.loop.later(c)
}

// tellBroken asks the handler whether it wants the rest of a broken connection's data.
func (c *conn) tellBroken() {
	c.told = true
	if loop.PassBroken(c.handler) {
		c.detach()
	} else if c.paused && !c.closing {
		c.fail(c.broken)
	}
}

// readOut ends a broken connection whose data was read. atEnd says that the last read found the end of the stream.
func (c *conn) readOut(atEnd bool) {
	if atEnd && socket.FinishedBefore(c.broken) {
		c.eof = true
		c.handler.EOF()
	}
	c.fail(c.broken)
}

// dismissSource ends the splicing to c.
func (c *conn) dismissSource() {
	if c.from != nil {
		c.from.orphan()
	}
}

// Close implements [loop.Conn].
func (c *conn) Close() { c.end(false) }

// Reset implements [loop.Conn].
func (c *conn) Reset() { c.end(true) }

// end closes or resets the connection when the peer has got all data.
func (c *conn) end(reset bool) {
	if c.dead || c.closing {
		return
	}
	c.handler = nil
	if reset = reset && !c.finish; reset {
		socket.ResetOnClose(c.fd)
	} else if c.sending == sendGathered {
		_ = c.sendLast() // after an error, nothing is left to send
	}
	how := socket.EndingOf(reset, c.finish, c.eof)
	if c.connecting || c.broken != nil || !c.unsent() && !how.Endangers(c.fd) {
		c.shut()
		return
	}
	c.unsplice()
	c.dismissSource()
	c.dropStash()
	c.hold()
	c.loop.Disarm(&c.timer)
	if !reset {
		c.CloseWrite()
	}
	c.closing = true
	c.linger = c.loop.lingering.Add(c.loop, c, c.fd, how)
}

// Unsent implements [socket.Lingerer].
func (c *conn) Unsent() int {
	if c.sending == sendNone {
		return c.Pending()
	}
	return c.Pending() + c.loop.sends.all[c.send].len
}

// Release implements [socket.Lingerer].
func (c *conn) Release() {
	if c.unsent() {
		socket.ResetOnClose(c.fd)
	}
	c.shut()
}

// Abort implements [loop.Conn].
func (c *conn) Abort() {
	if c.dead || c.closing {
		return
	}
	c.handler = nil
	if b := c.revoke(); len(b) > 0 {
		_, _ = socket.Send(c.fd, b) // Pending did not count this data, so the caller assumes that it was sent
	}
	if c.fd >= 0 {
		socket.ResetOnClose(c.fd)
	}
	c.shut()
}

// shut closes the descriptor. It cancels the active operations first, since a
// socket stays open as long as an operation refers to it.
func (c *conn) shut() {
	if c.dead {
		return
	}
	c.dead = true
	l := c.loop
	c.unsplice()
	c.dismissSource()
	l.Disarm(&c.timer)
	if c.linger != nil {
		c.linger.Stop()
	}
	c.revoke()
	c.dropOut(&c.loop.spares)
	c.dropStash()
	for _, op := range []struct {
		k  kind
		on bool
	}{{kindReceive, c.receiving && (c.connecting || !l.endReceive(c.fd))}, {kindWritable, c.polling}, {kindHangup, c.watching}, {kindConnect, c.connecting}, {kindReadable, c.awaiting}} {
		if op.on {
			l.cancel(c.tag(op.k))
		}
	}
	if c.fd >= 0 {
		l.pushInstant(sqe{opcode: opClose, fd: int32(c.fd), userData: userData(kindNone, 0, 0)})
	}
	l.release(int(c.slot))
	l.load.Add(-1)
}

// crowdedFrom is the number of connections from which a loop avoids cancelling their receives.
const crowdedFrom = 8192

// endReceive makes a socket's receive complete by shutdown(2), which the peer does not notice, and reports whether it did. To cancel
// an operation, the kernel searches 1/256 of all that wait. Among a million, that takes most of a millisecond.
func (l *Loop) endReceive(fd int) bool {
	return l.Load() >= l.crowdedFrom && unix.Shutdown(fd, unix.SHUT_RD) == nil
}
