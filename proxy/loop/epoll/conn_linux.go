package epoll

import (
	"errors"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/loop/splice"
)

// conn is one socket of a loop. All its methods run on the loop.
type conn struct {
	loop    *Loop
	fd      int
	slot    int
	handler loop.Handler // nil after Close, Reset, Abort or Closed
	peer    netip.AddrPort

	out    []byte // out[sent:] has the bytes that the kernel has not accepted yet
	sent   int
	redial loop.Timer     // see dialSocket
	full   uint8          // see socket.Again
	linger *socket.Linger // nil unless closing

	to, from *conn         // received data is spliced to "to"; data from "from" is spliced to this connection
	stream   splice.Stream // spliced data for "to"

	mark uint32 // used by the loop's pace
	flow loop.Flow

	broken     error // error of a failed send; c is read to its end and then fails with this error
	told       bool  // the handler was told that c is broken
	connecting bool
	holdsAck   bool // the socket needs loop.lastAcks when it has connected
	sendsFirst bool // the socket needs socket.AckIfUnsent when its handler has sent
	readable   bool // an edge reported data, and no read since then has found the socket empty
	hangup     bool // an edge reported the peer's FIN, so a short read does not mean that the socket is empty
	urgent     bool // an edge reported TCP's urgent mark, at which a read or a splice stops although more follows
	wantsRoom  bool // see AwaitRoom
	paused     bool
	eof        bool
	finish     bool // shut down writing after out was sent
	closing    bool // close when the peer has got all data
	dead       bool // fd is closed
	queued     bool // in loop.turns
}

func (c *conn) Peer() netip.AddrPort { return c.peer }
func (c *conn) Pending() int         { return len(c.out) - c.sent }

// Queued implements [loop.Queuer].
func (c *conn) Queued() int {
	if c.dead {
		return 0
	}
	return socket.Queued(c.fd)
}

// Space implements [loop.Spacer].
func (c *conn) Space() int {
	if c.dead {
		return loop.ReadSize
	}
	return socket.Space(c.fd)
}

// Local implements [loop.Near].
func (c *conn) Local() netip.AddrPort {
	if c.dead {
		return netip.AddrPort{}
	}
	return socket.Local(c.fd)
}

// Duplicate implements [loop.Socket].
func (c *conn) Duplicate() (int, error) {
	if c.dead || c.connecting {
		return -1, unix.EBADF
	}
	return socket.Duplicate(c.fd)
}

// Lend implements [loop.Socket].
func (c *conn) Lend() (fd int, ok bool) {
	c.flow.Sent()
	return c.fd, !c.dead && !c.connecting && !c.closing && !c.finish && c.broken == nil && c.Pending() == 0
}

// AwaitRoom implements [loop.Socket]. The edge may have passed already, so it makes epoll check the socket again.
func (c *conn) AwaitRoom() {
	if c.dead || c.closing {
		return
	}
	c.wantsRoom = true
	if err := c.loop.control(unix.EPOLL_CTL_MOD, c.slot, c.fd, connEvents); err != nil {
		c.fail(err)
	}
}

// Descriptor implements [socket.Dialled].
func (c *conn) Descriptor() (fd int, open bool) { return c.fd, !c.dead }

func (c *conn) Pause() { c.paused = true }

func (c *conn) Resume() {
	if !c.paused || c.dead || c.closing {
		return
	}
	c.paused = false
	if c.readable {
		c.loop.later(c) // not from within the caller's callback
	}
}

func (c *conn) Send(b []byte) {
	if c.dead || c.closing || c.finish || c.broken != nil || len(b) == 0 {
		return
	}
	c.flow.Sent()
	if !c.connecting && c.Pending() == 0 {
		n, errno := socket.Send(c.fd, b)
		switch errno {
		case 0:
			if n == len(b) {
				return
			}
			b = b[n:]
		case unix.EAGAIN:
		default:
			c.sendFailed(errno)
			return
		}
	}
	if c.sent > 0 && len(c.out)+len(b) > cap(c.out) {
		c.out = c.out[:copy(c.out, c.out[c.sent:])]
		c.sent = 0
	}
	c.out = c.loop.spares.Append(c.out, b)
}

// fail ends the connection after a system error. The handler's Closed is called
// later, since the handler may be in the middle of its own work now.
func (c *conn) fail(err error) {
	h := c.handler
	c.handler = nil
	c.shut()
	if h != nil {
		c.loop.failed.Add(h, err)
	}
}

// writable is called when the kernel has room again, or the socket has failed.
func (c *conn) writable(failed bool) {
	wanted := c.wantsRoom
	c.wantsRoom = false
	if c.Pending() > 0 {
		c.flush()
	} else if wanted && !failed && c.broken == nil && c.handler != nil {
		c.handler.Drained()
	}
}

// flush sends pending data when the kernel has room again.
func (c *conn) flush() {
	if c.Pending() == 0 {
		return
	}
	n, errno := socket.Send(c.fd, c.out[c.sent:])
	switch errno {
	case 0:
		c.sent += n
	case unix.EAGAIN:
		return
	default:
		c.sendFailed(errno)
		return
	}
	if c.Pending() > 0 {
		return // the kernel accepted only a part; the next edge reports when it has room again
	}
	c.loop.spares.Give(c.out)
	c.out, c.sent = nil, 0
	if c.finish {
		socket.Shutdown(c.fd)
	}
	if c.handler != nil {
		c.handler.Drained()
	}
}

// maxReads limits how many times one busy connection is read before the others
// have their turn.
const maxReads = 4

// read passes received data to the handler.
func (c *conn) read() {
	for reads := 0; c.readable && !c.paused && !c.eof && !c.dead && c.handler != nil; reads++ {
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
		c.loop.turns.Moved(&c.flow, n, n == len(in))
		switch {
		case errno == unix.EAGAIN && c.broken == nil:
			c.readable, c.urgent = false, false
		case errno == unix.EINTR:
		case (errno != 0 || n == 0) && c.broken != nil:
			c.readOut(errno == 0)
		case errno != 0:
			c.fail(errno)
		case n == 0:
			c.readable, c.eof = false, true
			c.handler.EOF()
		default:
			// A short read means that the socket is empty. Later data causes a
			// new edge.
			if n < len(in) && !c.hangup && !c.urgent && c.broken == nil {
				c.readable = false
			}
			c.loop.pace.Seen(&c.mark)
			c.flow.Deliver(c.handler, in[:n])
		}
	}
}

func (c *conn) CloseWrite() {
	if c.dead || c.finish || c.closing {
		return
	}
	c.finish = true
	if c.Pending() == 0 && !c.connecting {
		socket.Shutdown(c.fd)
	}
}

// connected processes the result of a dial. An event without an error means that the connection
// was made, see connect(2).
func (c *conn) connected(events uint32) {
	if events&(unix.EPOLLERR|unix.EPOLLHUP) != 0 {
		switch err := socket.Error(c.fd); {
		case err == nil:
		case socket.Unread(c.fd) > 0: // The server has accepted, spoken and reset already.
			c.sendFailed(err)
		default:
			c.fail(os.NewSyscallError("connect", err))
			return
		}
	}
	if err := c.loop.ports.RefuseItself(c.fd, c.peer); err != nil {
		c.fail(err)
		return
	}
	c.connecting = false
	if c.holdsAck {
		c.loop.lastAcks.Add(c)
	}
	if c.finish && c.Pending() == 0 {
		socket.Shutdown(c.fd) // CloseWrite came while connecting
	}
	c.handler.Opened()
	if !c.dead && c.Pending() > 0 {
		c.flush()
	}
	if !c.dead && c.sendsFirst {
		socket.AckIfUnsent(c.fd)
	}
}

var errHangup = errors.New("connection reset")

// event processes one edge from epoll.
func (c *conn) event(events uint32) {
	if c.connecting {
		if events&(unix.EPOLLOUT|unix.EPOLLERR|unix.EPOLLHUP) == 0 {
			return
		}
		c.connected(events)
		if c.dead || c.handler == nil && !c.closing {
			return
		}
	} else if events&unix.EPOLLOUT != 0 {
		c.writable(events&unix.EPOLLERR != 0)
		if c.from != nil && c.from.stream.Holds() {
			c.from.pump()
		}
		if c.dead {
			return
		}
	}
	if events&unix.EPOLLERR != 0 {
		err := socket.Error(c.fd)
		if err == nil {
			err = errHangup
		}
		c.sendFailed(err)
		return
	}
	if events&(unix.EPOLLRDHUP|unix.EPOLLHUP) != 0 {
		c.hangup, c.readable = true, true
	}
	if events&unix.EPOLLPRI != 0 {
		c.urgent = true
	}
	if events&unix.EPOLLIN != 0 {
		c.readable = true
	}
	c.read()
}
