// Package socket has the functions that the epoll and io_uring engines share.
// They use TCP and unix sockets by raw, non-blocking system calls.
package socket

import (
	"encoding/binary"
	"net/netip"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/endpoint"
)

// Again returns how long to wait before the next try to connect to a unix socket whose server has
// its queue of new connections full. *tries counts them. With TCP, the kernel tries again by
// itself. With unix sockets, connect fails with EAGAIN (unix(7)).
func Again(tries *uint8) time.Duration {
	wait := time.Millisecond << *tries
	*tries = min(*tries+1, 5)
	return wait
}

// New returns a socket for address's family. It is non-blocking and close-on-exec. A
// TCP socket has Nagle's algorithm turned off. It has no keep-alives yet: see [KeepAlives]. When it
// has connected, it must be added to [LastAcks]. It is for traffic, so it is never one of the reserved descriptors.
func New(address netip.AddrPort) (int, error) {
	fd, err := Plain(address)
	if err == nil {
		err = budget.Descriptors.Keep(fd)
	}
	if err == nil && endpoint.Socket(address) == "" {
		NoDelay(fd)
		delayAck(fd)
	}
	return fd, err
}

// Plain does the same as New, but keeps the kernel's defaults for TCP. This saves system
// calls.
func Plain(address netip.AddrPort) (int, error) {
	if endpoint.Socket(address) != "" {
		fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		return fd, os.NewSyscallError("socket", err)
	}
	family := unix.AF_INET6
	if address.Addr().Unmap().Is4() {
		family = unix.AF_INET
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_TCP)
	return fd, os.NewSyscallError("socket", err)
}

// Sending does the same as Plain, for a client that sends as soon as it is connected. The last ACK
// of TCP's handshake then travels with that data. Call [AckIfUnsent] after sending it.
func Sending(address netip.AddrPort) (int, error) {
	fd, err := Plain(address)
	if err == nil && endpoint.Socket(address) == "" {
		delayAck(fd)
	}
	return fd, err
}

// NoDelay turns Nagle's algorithm off, since the proxy sends complete messages.
// Accepted connections inherit this from their listening socket.
func NoDelay(fd int) { _ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1) }

// ResetOnClose makes closing fd reset the connection, and drop what the
// kernel has not sent.
func ResetOnClose(fd int) {
	_ = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
}

// Duplicate returns another descriptor of fd's socket.
func Duplicate(fd int) (int, error) {
	other, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	return other, os.NewSyscallError("fcntl", err)
}

// Descriptor returns another descriptor of a socket of package net, which the caller closes. Unlike
// the methods File and Fd, it leaves the socket non-blocking. That mode belongs to all descriptors of
// a socket, in all processes (fcntl(2)).
func Descriptor(c syscall.Conn) (fd int, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return -1, err
	}
	if closed := raw.Control(func(own uintptr) { fd, err = Duplicate(int(own)) }); closed != nil {
		return -1, closed
	}
	return fd, err
}

// Error returns and clears the pending error of fd, or nil if there is none.
func Error(fd int) error {
	soerr, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
	if err == nil && soerr != 0 {
		err = unix.Errno(soerr)
	}
	return err
}

// Unread returns the number of received bytes that wait in the kernel.
func Unread(fd int) int { return queued(fd, unix.SIOCINQ) }

// Queued returns the number of bytes that wait in the kernel, in both directions.
func Queued(fd int) int { return Unread(fd) + queued(fd, unix.SIOCOUTQ) }

// queued returns the length of a queue by an ioctl of tcp(7), or 0 if the socket has no such queue.
func queued(fd int, request uintptr) int {
	var n int32
	_, _, _ = unix.RawSyscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(unsafe.Pointer(&n)))
	return int(n)
}

// FinishedBefore reports whether the peer had sent its FIN when its connection broke with err. Linux reports a
// reset behind a FIN as EPIPE, and other resets as ECONNRESET. Only the first error of a socket tells, since later sends
// always fail with EPIPE.
func FinishedBefore(err error) bool { return err == unix.EPIPE }

// Sockaddr converts an address for package unix.
func Sockaddr(a netip.AddrPort) unix.Sockaddr {
	if path := endpoint.Socket(a); path != "" {
		return &unix.SockaddrUnix{Name: path}
	}
	ip := a.Addr().Unmap()
	if ip.Is4() {
		return &unix.SockaddrInet4{Port: int(a.Port()), Addr: ip.As4()}
	}
	return &unix.SockaddrInet6{Port: int(a.Port()), Addr: ip.As16()}
}

// AddrPort converts an address of a TCP socket.
func AddrPort(sa unix.Sockaddr) netip.AddrPort {
	switch sa := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(sa.Addr), uint16(sa.Port))
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(sa.Addr), uint16(sa.Port))
	}
	return netip.AddrPort{}
}

// Peer returns the address that fd is connected to, or the zero value if it is
// not connected.
func Peer(fd int) netip.AddrPort { return address(unix.SYS_GETPEERNAME, fd) }

// Local returns the local address of fd, or the zero value if there is none.
func Local(fd int) netip.AddrPort { return address(unix.SYS_GETSOCKNAME, fd) }

// address calls getpeername or getsockname. The functions of package unix allocate, and make
// a second system call to learn the protocol.
func address(call uintptr, fd int) netip.AddrPort {
	var six unix.RawSockaddrInet6
	size := uint32(unix.SizeofSockaddrInet6)
	if _, _, errno := unix.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(&six)), uintptr(unsafe.Pointer(&size))); errno != 0 {
		return netip.AddrPort{}
	}
	return fromRaw(&six)
}

// fromRaw converts an address that the kernel has written. It returns the zero value for a unix socket.
func fromRaw(six *unix.RawSockaddrInet6) netip.AddrPort {
	port := binary.BigEndian.Uint16((*[2]byte)(unsafe.Pointer(&six.Port))[:]) // at the same position in both families
	switch six.Family {
	case unix.AF_INET:
		return netip.AddrPortFrom(netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(six)).Addr), port)
	case unix.AF_INET6:
		return netip.AddrPortFrom(netip.AddrFrom16(six.Addr), port)
	}
	return netip.AddrPort{}
}

// The following functions use raw system calls without notifying Go's scheduler, since
// they never block. This saves more than a microsecond for each call on slow
// machines.

// A loop accepts only fewAccepts connections at a time, so that other loops can accept the rest. But a saturated
// loop comes back to the socket only after all of its other events, and the queue would grow until all new
// clients time out. So it accepts that many for each millisecond since the last time, up to maxAccepts.
const fewAccepts, maxAccepts = 16, 1024

// AcceptsAfter returns how many connections a loop may accept if it last did so some time ago.
func AcceptsAfter(d time.Duration) int {
	return min(fewAccepts*max(1, int(d.Milliseconds())), maxAccepts)
}

// Backlog returns how many connections can wait in the queue of a listening TCP socket. Linux reports that in place of tcpi_sacked.
func Backlog(listener int) int {
	info, err := unix.GetsockoptTCPInfo(listener, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return unix.SOMAXCONN
	}
	return int(info.Sacked)
}

// AcceptWaiting passes the connections in a listening socket's queue to accepted, but not more than most, and only while there is room. They are
// non-blocking and close-on-exec. It returns only errors that do not concern a single client, such as a lack of
// descriptors. The listening socket must be non-blocking at all times: see [Descriptor].
func AcceptWaiting(listener, most int, room func() int, accepted func(fd int, peer netip.AddrPort)) error {
	for ; most > 0 && room() > 0; most-- {
		var peer unix.RawSockaddrInet6
		size := uint32(unix.SizeofSockaddrInet6)
		fd, _, errno := unix.RawSyscall6(unix.SYS_ACCEPT4, uintptr(listener), uintptr(unsafe.Pointer(&peer)), uintptr(unsafe.Pointer(&size)),
			unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0, 0)
		switch errno {
		case 0:
			accepted(int(fd), fromRaw(&peer))
		case unix.EAGAIN:
			return nil
		case unix.EINTR, unix.ECONNABORTED, unix.EPERM:
		default:
			return os.NewSyscallError("accept", errno)
		}
	}
	return nil
}

// Send sends as much of b as the kernel accepts. b must not be empty.
func Send(fd int, b []byte) (int, unix.Errno) { return send(fd, b, 0) }

// SendMore is like Send, but lets b share a packet with the data that the caller sends next.
func SendMore(fd int, b []byte) (int, unix.Errno) { return send(fd, b, unix.MSG_MORE) }

// SendLast is like Send, for the last bytes of a stream. If the kernel accepts
// all of them, SendLast also ends the stream, and the FIN travels in the same
// packet as they do.
func SendLast(fd int, b []byte) (int, unix.Errno) {
	n, errno := send(fd, b, unix.MSG_MORE)
	if n == len(b) {
		// This cannot be left to close: if unread data makes it reset the
		// connection, it drops what MSG_MORE has held back.
		Shutdown(fd)
	}
	return n, errno
}

// Shutdown sends a FIN after all data that the kernel has accepted.
func Shutdown(fd int) { _, _, _ = unix.RawSyscall(unix.SYS_SHUTDOWN, uintptr(fd), unix.SHUT_WR, 0) }

func send(fd int, b []byte, flags uintptr) (int, unix.Errno) {
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), flags|unix.MSG_NOSIGNAL|unix.MSG_DONTWAIT, 0, 0)
		if errno != unix.EINTR {
			return Moved(n, errno)
		}
	}
}

// Recv reads received bytes into b, which must not be empty. A result of 0
// without an error means that the peer has sent a FIN.
func Recv(fd int, b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), unix.MSG_DONTWAIT, 0, 0)
	return Moved(n, errno)
}

// Moved returns how many bytes a raw system call has transferred. It returns 0
// if the call failed, since the kernel's own result is then -1, which must not
// be used to slice.
func Moved(n uintptr, errno unix.Errno) (int, unix.Errno) {
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}
