package quicnet

import (
	"net"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

// socket reads and writes the datagrams of a port.
type socket struct {
	*net.UDPConn
	batches *ipv4.PacketConn
}

func newSocket(c *net.UDPConn) *socket { return &socket{c, ipv4.NewPacketConn(c)} }

// ReadBatch reads one datagram into each of the first messages. quic-go uses it in place of the other methods that read.
func (s *socket) ReadBatch(ms []ipv4.Message, flags int) (int, error) {
	return s.batches.ReadBatch(ms, flags)
}

// dup returns another descriptor of the socket.
func (s *socket) dup() (fd int, ok bool) {
	raw, err := s.SyscallConn()
	if err != nil {
		return 0, false
	}
	_ = raw.Control(func(own uintptr) { // If it fails, ok stays false.
		fd, err = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0)
		ok = err == nil
	})
	return fd, ok
}
