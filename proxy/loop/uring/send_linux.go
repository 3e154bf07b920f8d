package uring

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

// sends has the sends of a loop through the ring. Each connection has at most
// one send that has not completed. Otherwise, the kernel might accept only a
// part of one send and then the next one, and bytes would be missing in
// between.
type sends struct {
	all   []send
	free  []int
	round []int // indexes of sends that are not submitted yet
}

// send is one send operation.
type send struct {
	piece
	conn *conn // nil: revoked before its submission
}

const (
	// gatherPiece is the largest piece that is sent through the ring. For a larger one, a separate system call
	// costs less than copying. It is below the size of a receive buffer, since a gathered send prevents splicing.
	gatherPiece = 24 << 10
	// gatherMost limits a connection's pieces of one round together. With HTTP/2, they belong to several responses.
	gatherMost = 96 << 10
)

// Gathers implements [loop.Gatherer].
func (c *conn) Gathers(size int) bool { return size <= gatherPiece && !c.tight }

// Space implements [loop.Spacer].
func (c *conn) Space() int {
	if c.dead {
		return loop.ReadSize
	}
	space := socket.Space(c.fd)
	c.tight = space < loop.ReadSize
	if c.tight && c.sending != sendNone {
		space -= c.loop.sends.all[c.send].len
	}
	return max(space, 0)
}

// sendState is the state of a connection's send.
type sendState uint8

const (
	sendNone     sendState = iota
	sendGathered           // in sends.round; more data may be added
	sendFlying             // submitted
)

// gather adds b to the data that c sends at the end of this round. It returns
// false if this would be too much data.
func (c *conn) gather(b []byte) bool {
	l := c.loop
	if !c.Gathers(len(b)) {
		return false
	}
	if c.sending == sendGathered {
		s := &l.sends.all[c.send]
		return s.len+len(b) <= gatherMost && l.arena.extend(&s.piece, b)
	}
	p, ok := l.arena.add(b)
	if !ok {
		return false
	}
	i := len(l.sends.all)
	if n := len(l.sends.free); n > 0 {
		i, l.sends.free = l.sends.free[n-1], l.sends.free[:n-1]
	} else {
		l.sends.all = append(l.sends.all, send{})
	}
	l.sends.all[i] = send{p, c}
	l.sends.round = append(l.sends.round, i)
	c.sending, c.send = sendGathered, int32(i)
	return true
}

// revoke cancels the send that c has gathered, and returns its bytes, which are
// valid until the end of the round.
func (c *conn) revoke() []byte {
	if c.sending != sendGathered {
		return nil
	}
	s := &c.loop.sends.all[c.send]
	s.conn = nil
	c.sending = sendNone
	return s.bytes()
}

// sendLast sends the gathered data at once, together with the FIN. That saves a
// packet and its acknowledgement, which is a tenth of the cost of a short
// connection.
func (c *conn) sendLast() unix.Errno {
	b := c.revoke()
	n, errno := socket.SendLast(c.fd, b)
	if errno != 0 && errno != unix.EAGAIN {
		return errno
	}
	if n < len(b) {
		c.keep(b[n:], &c.loop.spares)
		c.awaitWritable()
	}
	return 0
}

// submitSends submits the gathered sends.
func (l *Loop) submitSends() {
	for _, i := range l.sends.round {
		s := &l.sends.all[i]
		if s.conn == nil {
			l.sent(i, 0)
			continue
		}
		s.conn.sending = sendFlying
		l.pushInstant(sqe{
			opcode:   opSend,
			fd:       int32(s.conn.fd),
			addr:     uint64(uintptr(unsafe.Pointer(&s.chunk.mem[s.off]))),
			len:      uint32(s.len),
			opFlags:  unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL,
			userData: userData(kindSend, 0, i),
		})
	}
	l.sends.round = l.sends.round[:0]
}

// sent processes the result of a send.
func (l *Loop) sent(i int, res int32) {
	s := l.sends.all[i]
	l.sends.all[i] = send{}
	l.sends.free = append(l.sends.free, i)
	if s.conn != nil && !s.conn.dead {
		s.conn.sent(s.bytes(), res)
	}
	l.arena.release(s.piece)
}

// sent processes the result of sending b: the kernel accepted res bytes, or res
// is a negative error number.
func (c *conn) sent(b []byte, res int32) {
	c.sending = sendNone
	switch {
	case int(res) == len(b):
		if c.Pending() > 0 {
			c.flush()
		} else {
			c.emptied()
		}
		return
	case res < 0 && unix.Errno(-res) != unix.EAGAIN && unix.Errno(-res) != unix.EINTR:
		c.sendFailed(unix.Errno(-res))
		return
	}
	c.unsend(b[max(res, 0):], &c.loop.spares)
	c.awaitWritable()
}

// Send implements [loop.Conn].
func (c *conn) Send(b []byte) {
	if c.dead || c.closing || c.finish || c.broken != nil || len(b) == 0 {
		return
	}
	c.flow.Sent()
	if c.connecting || c.sending == sendFlying || c.Pending() > 0 {
		c.keep(b, &c.loop.spares)
		return
	}
	if c.gather(b) {
		return
	}
	c.tight = false
	before := c.revoke()
	n, errno := sendBoth(c.fd, before, b)
	switch {
	case errno != 0 && errno != unix.EAGAIN:
		c.sendFailed(errno)
	case n < len(before)+len(b):
		c.keep(before[min(n, len(before)):], &c.loop.spares)
		c.keep(b[max(n-len(before), 0):], &c.loop.spares)
		c.awaitWritable()
	}
}

// flush sends pending data when the kernel has room again.
func (c *conn) flush() {
	if c.Pending() == 0 || c.polling {
		return
	}
	n, errno := socket.Send(c.fd, c.out[c.taken:])
	switch errno {
	case 0:
		c.taken += n
	case unix.EAGAIN:
	default:
		c.sendFailed(errno)
		return
	}
	if c.Pending() > 0 {
		c.awaitWritable()
		return
	}
	c.dropOut(&c.loop.spares)
	if c.emptied(); c.handler != nil {
		c.handler.Drained()
	}
}

// emptied is called when the kernel has accepted all data.
func (c *conn) emptied() {
	if c.finish {
		socket.Shutdown(c.fd)
	}
}

// awaitWritable starts a poll that completes when the kernel has room for more
// data.
func (c *conn) awaitWritable() {
	if c.polling {
		return
	}
	c.polling = true
	c.loop.push(sqe{opcode: opPollAdd, fd: int32(c.fd), opFlags: unix.POLLOUT, userData: c.tag(kindWritable)})
	if c.handler == nil {
		c.hold() // stop receiving, since closing may take a while
	}
}

// Lend implements [loop.Socket].
func (c *conn) Lend() (fd int, ok bool) {
	c.flow.Sent()
	return c.fd, !c.dead && !c.connecting && !c.closing && !c.finish && c.broken == nil && !c.unsent()
}

// AwaitRoom implements [loop.Socket].
func (c *conn) AwaitRoom() {
	if !c.dead && !c.closing {
		c.wantsRoom = true
		c.awaitWritable()
	}
}

// writable processes the completion of the poll for room. Errors are noticed when
// sending fails.
func (c *conn) writable(int32) {
	wanted := c.wantsRoom
	c.polling, c.wantsRoom = false, false
	switch {
	case wanted && c.Pending() == 0 && c.broken == nil && c.handler != nil:
		c.handler.Drained()
	case c.sending != sendFlying:
		c.flush()
	}
	if c.from != nil && c.from.stream.Holds() {
		c.from.pump()
	}
}

// sendBoth sends a and b with one system call; a may be empty. It returns the
// same values as [socket.Send].
func sendBoth(fd int, a, b []byte) (int, unix.Errno) {
	if len(a) == 0 {
		return socket.Send(fd, b)
	}
	iov := [2]unix.Iovec{{Base: &a[0]}, {Base: &b[0]}}
	iov[0].SetLen(len(a))
	iov[1].SetLen(len(b))
	msg := unix.Msghdr{Iov: &iov[0], Iovlen: 2}
	for {
		n, _, errno := unix.RawSyscall(unix.SYS_SENDMSG, uintptr(fd), uintptr(unsafe.Pointer(&msg)), unix.MSG_NOSIGNAL|unix.MSG_DONTWAIT)
		if errno != unix.EINTR {
			runtime.KeepAlive(&iov)
			return socket.Moved(n, errno)
		}
	}
}

// sendBuffer has the bytes of a connection that the kernel has not accepted yet.
type sendBuffer struct {
	out   []byte // out[taken:] has these bytes
	taken int
}

// Pending implements [loop.Conn].
func (s *sendBuffer) Pending() int { return len(s.out) - s.taken }

// keep appends b to the pending data.
func (s *sendBuffer) keep(b []byte, spares *loop.Spares) {
	if len(b) == 0 {
		return
	}
	if s.taken > 0 && len(s.out)+len(b) > cap(s.out) {
		s.out = s.out[:copy(s.out, s.out[s.taken:])]
		s.taken = 0
	}
	s.out = spares.Append(s.out, b)
}

// unsend puts b in front of the pending data.
func (s *sendBuffer) unsend(b []byte, spares *loop.Spares) {
	if s.Pending() == 0 {
		s.keep(b, spares)
		return
	}
	rest := s.out[s.taken:]
	s.out = append(append(make([]byte, 0, len(b)+len(rest)), b...), rest...)
	s.taken = 0
}

func (s *sendBuffer) dropOut(spares *loop.Spares) {
	if s.out != nil {
		spares.Give(s.out)
		s.out, s.taken = nil, 0
	}
}
