package uring

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/ports"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

// dialSocket connects to a unix socket, which succeeds or fails at once. While the server's queue of
// new connections is full, it tries again after a while, until the handler gives up. The ring is not
// asked to connect, since it would use a thread of the kernel for each connection that waits.
func (c *conn) dialSocket() {
	err := unix.Connect(c.fd, socket.Sockaddr(c.peer))
	switch {
	case err == nil:
		// The handler gets the result in the next round, as it does with TCP.
		c.loop.push(sqe{opcode: opNop, userData: c.tag(kindConnect)})
	case errors.Is(err, unix.EAGAIN):
		c.timer.Fire = c.expired
		c.loop.Arm(&c.timer, socket.Again(&c.full))
	default:
		c.connecting = false
		c.fail(os.NewSyscallError("connect", err))
	}
}

// dialNow connects by a system call, and the ring only waits for the result. If the ring connected, it would search in
// vain for the source port of each connection of this round, before the loop heard of the first failure.
func (c *conn) dialNow() {
	l := c.loop
	if err := l.ports.Connect(c.fd, c.peer, l.Now()); err != nil {
		c.connecting = false
		c.fail(err)
		return
	}
	l.push(sqe{opcode: opPollAdd, fd: int32(c.fd), opFlags: unix.POLLOUT, userData: c.tag(kindConnect)})
}

// dialError returns why a dial has failed, or nil. res is the result of a connect, or the events of the poll in dialNow.
func (c *conn) dialError(res int32) error {
	switch {
	case res < 0:
		err := ports.Explain(os.NewSyscallError("connect", unix.Errno(-res)), c.peer)
		return c.loop.ports.Note(err, c.peer, c.loop.Now())
	case res&(unix.POLLERR|unix.POLLHUP) != 0:
		return os.NewSyscallError("connect", socket.Error(c.fd))
	}
	return c.loop.ports.RefuseItself(c.fd, c.peer)
}
