package uring

import (
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/splice"
)

// SpliceTo implements [loop.Splicer]. A receive through the ring would take data
// away from the stream, so it must have ended. This is the case when the connection
// has received much at a time: see received.
func (c *conn) SpliceTo(to loop.Conn, most int64) bool {
	d, ok := to.(*conn)
	if !ok || d.loop != c.loop || !c.loop.pipes.Usable() {
		return false
	}
	c.singles = singleReceives // If a receive is in the way now, the next message can be spliced.
	if c.dead || c.eof || c.connecting || c.receiving || c.ending != 0 || !c.stash.empty() || c.broken != nil || c.to != nil ||
		d.dead || d.closing || d.finish || d.connecting || d.broken != nil || d.from != nil || d.unsent() {
		return false
	}
	if _, ok := c.handler.(loop.SpliceHandler); !ok {
		return false
	}
	c.to, d.from = d, c
	c.stream.Limit(most)
	return true
}

// Lost implements [loop.Splicer].
func (c *conn) Lost() bool { return c.stream.Lost() }

// unsplice ends splicing. Data in the stream is lost.
func (c *conn) unsplice() {
	c.detach()
	c.stream.Drop(&c.loop.pipes)
}

// detach ends splicing. Data in the stream is left for read.
func (c *conn) detach() {
	if c.to != nil {
		c.to.from, c.to = nil, nil
	}
}

// orphan continues without the receiver, which has ended.
func (c *conn) orphan() {
	c.unsplice()
	c.loop.later(c)
}

// pump moves received data to the other connection, as far as it accepts data.
func (c *conn) pump() {
	d, read := c.to, c.readable && !c.paused
	if read && !c.loop.turns.MaySplice(&c.flow) {
		c.loop.later(c)
		read = false // The data in the pipe must go on, since a pause would cancel the turn.
	}
	moved, why, errno := c.stream.Move(&c.loop.pipes, c.fd, d.fd, read)
	if c.woken && read && moved == 0 && why == splice.Empty {
		// There is data, but it is behind TCP's urgent mark. Only a normal read
		// gets past that.
		why = splice.Copy
	}
	c.woken = c.woken && !read
	c.loop.pace.Spliced(moved)
	c.loop.turns.Spliced(&c.flow, moved, why == splice.Again)
	switch why {
	case splice.Unsent:
		c.unsplice()
		c.loop.later(c)
		d.sendFailed(errno)
		return
	case splice.Broken:
		c.unsplice()
		c.ending, c.readable = errno, false
		c.loop.later(c)
	case splice.Copy:
		c.unsplice()
		c.loop.later(c)
	case splice.Again:
		// A poll completes at once if there is more. Usually there is not, and
		// asking the socket would be in vain.
		if c.broken != nil {
			c.loop.later(c)
		} else {
			c.readable = false
			c.awaitReadable()
		}
	case splice.Full:
		d.awaitWritable()
		c.watch()
	case splice.Empty:
		if read && c.broken != nil {
			c.fail(c.broken)
		} else if read {
			c.readable = false
			c.awaitReadable()
		}
	}
	if moved == 0 || c.handler == nil {
		return
	}
	if h := c.handler.(loop.SpliceHandler); !h.Spliced(moved) && c.to != nil && !c.stream.Holds() {
		c.unsplice()
		if !c.awaiting {
			c.loop.later(c)
		}
	}
}

// awaitReadable starts a poll that completes when there is data to splice.
func (c *conn) awaitReadable() {
	if !c.awaiting {
		c.awaiting = true
		c.loop.push(sqe{opcode: opPollAdd, fd: int32(c.fd), opFlags: unix.POLLIN | unix.POLLRDHUP, userData: c.tag(kindReadable)})
	}
}

// arrived processes the completion of that poll. Errors are noticed when reading
// fails.
func (c *conn) arrived() {
	c.awaiting = false
	if c.receiving {
		return
	}
	c.readable, c.woken = true, c.to != nil
	if !c.queued && !c.paused {
		c.read()
	}
}
