package route

import (
	"encoding/binary"
	"net"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// bufferSize is the size of the kernel's buffers for forwarded packets.
const bufferSize = 4 << 20

// enlarge sets a socket's buffers, beyond the system's limit if the process may. Smaller ones only drop more of a burst.
func enlarge(c syscall.Conn) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			for _, option := range []int{unix.SO_RCVBUF, unix.SO_SNDBUF, unix.SO_RCVBUFFORCE, unix.SO_SNDBUFFORCE} {
				_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, option, bufferSize)
			}
		})
	}
}

// writeNow never waits, because the caller reads the packets of all clients.
func writeNow(c syscall.Conn, message []byte) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var failure error
	if err := raw.Control(func(fd uintptr) { _, failure = unix.Write(int(fd), message) }); err != nil {
		return err
	}
	return failure
}

// keepErrors makes a socket queue ICMP errors with their senders, until refusedByPeer reads them (see IP_RECVERR in ip(7)).
func keepErrors(c *net.UDPConn) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { // The option of the other family fails, or has no effect.
			_ = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_RECVERR, 1)
			_ = unix.SetsockoptInt(int(fd), unix.SOL_IPV6, unix.IPV6_RECVERR, 1)
		})
	}
}

// refusedByPeer empties the error queue of a connected socket, and reports whether the peer itself has said that the port
// is closed. A firewall on the way sends the same error, but from its own address.
func refusedByPeer(c *net.UDPConn) (refused bool) {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) {
		for oob := make([]byte, 128); ; {
			_, n, _, _, err := unix.Recvmsg(int(fd), nil, oob, unix.MSG_ERRQUEUE)
			if err != nil {
				return
			}
			if _, body, _, err := unix.ParseOneSocketControlMessage(oob[:n]); err == nil {
				refused = refused || refuser(body).Equal(c.RemoteAddr().(*net.UDPAddr).IP)
			}
		}
	})
	return refused
}

// refuser returns the sender of a "port unreachable", or nil. The queued error is followed by that socket address.
func refuser(queued []byte) net.IP {
	const size = int(unsafe.Sizeof(unix.SockExtendedErr{}))
	if len(queued) < size || unix.Errno(binary.NativeEndian.Uint32(queued)) != unix.ECONNREFUSED {
		return nil
	}
	switch sender := queued[size:]; len(sender) {
	case unix.SizeofSockaddrInet4:
		return sender[4:8]
	case unix.SizeofSockaddrInet6:
		return sender[8:24]
	}
	return nil
}
