// Package udpio has the system calls of a UDP socket for quic-go. It differs from [net.UDPConn] in three ways: any number
// of goroutines send at once, a send wakes no other thread, and reads are coalesced (GRO) and make no garbage.
package udpio

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

// Socket is a bound UDP socket. It implements quic.OOBCapablePacketConn.
type Socket struct {
	local netip.AddrPort
	// poller is an epoll instance that watches the socket for datagrams. Go's own poller would also watch it for room
	// to write, which the kernel reports after each send.
	poller *os.File
	ready  syscall.RawConn // of poller

	open sync.RWMutex // held for reading while fd is in use
	fd   int          // -1 after Close
	full sync.Mutex   // held by the one sender that waits for room in the kernel

	reader reader
}

// New returns a socket with its own duplicate of a descriptor.
func New(fd int) (*Socket, error) {
	own, err := socket.Duplicate(fd)
	if err != nil {
		return nil, err
	}
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, errors.Join(os.NewSyscallError("epoll_create1", err), unix.Close(own))
	}
	err = errors.Join(unix.SetNonblock(epoll, true), unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, own, &unix.EpollEvent{Events: unix.EPOLLIN}))
	s := &Socket{local: socket.Local(own), fd: own, poller: os.NewFile(uintptr(epoll), "udp")}
	if err == nil {
		s.ready, err = s.poller.SyscallConn()
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.reader.try = s.receive
	_ = unix.SetsockoptInt(own, unix.IPPROTO_UDP, unix.UDP_GRO, 1) // Without it, uploads only cost more.
	return s, nil
}

// Close ends a read that waits, and closes the descriptor.
func (s *Socket) Close() error {
	if err := s.poller.Close(); err != nil {
		return net.ErrClosed
	}
	s.open.Lock()
	defer s.open.Unlock()
	fd := s.fd
	s.fd = -1
	return os.NewSyscallError("close", unix.Close(fd))
}

// Control calls f with the descriptor, unless the socket is closed.
func (s *Socket) Control(f func(fd uintptr)) error {
	s.open.RLock()
	defer s.open.RUnlock()
	if s.fd < 0 {
		return net.ErrClosed
	}
	f(uintptr(s.fd))
	return nil
}

// Dup returns another descriptor of the socket.
func (s *Socket) Dup() (fd int, ok bool) {
	fd, err := socket.Descriptor(s)
	return fd, err == nil
}

// roomWithin is how long a datagram waits for room in the socket's buffer. After that it counts as lost on the way.
const roomWithin = 100 * time.Millisecond

// WriteMsgUDP sends a datagram, or several if oob has a segment size (GSO).
func (s *Socket) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	var name address
	data := unix.Iovec{Base: unsafe.SliceData(b)}
	data.SetLen(len(b))
	m := unix.Msghdr{Name: &name[0], Namelen: name.set(to), Iov: &data, Iovlen: 1, Control: unsafe.SliceData(oob)}
	m.SetControllen(len(oob))
	s.open.RLock()
	defer s.open.RUnlock()
	if s.fd < 0 {
		return 0, 0, net.ErrClosed
	}
	errno := s.send(&m)
	for until := (time.Time{}); errno == unix.EAGAIN; errno = s.send(&m) {
		if until.IsZero() {
			until = time.Now().Add(roomWithin)
		}
		if !s.awaitRoom(until) {
			return len(b), len(oob), nil
		}
	}
	if errno != 0 {
		return 0, 0, os.NewSyscallError("sendmsg", errno)
	}
	return len(b), len(oob), nil
}

// send never waits, so it need not tell Go's scheduler, which would pass the goroutine's P to another thread during a large send.
func (s *Socket) send(m *unix.Msghdr) unix.Errno {
	_, _, errno := unix.RawSyscall(unix.SYS_SENDMSG, uintptr(s.fd), uintptr(unsafe.Pointer(m)), unix.MSG_DONTWAIT)
	return errno
}

// awaitRoom reports whether a send should be tried again. It blocks at most one thread.
func (s *Socket) awaitRoom(until time.Time) bool {
	s.full.Lock()
	defer s.full.Unlock()
	left := time.Until(until)
	if left > 0 {
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(s.fd), Events: unix.POLLOUT}}, int(left.Milliseconds())+1) // The next send tells.
	}
	return left > 0
}

// WriteTo implements [net.PacketConn].
func (s *Socket) WriteTo(b []byte, to net.Addr) (int, error) {
	n, _, err := s.WriteMsgUDP(b, nil, to.(*net.UDPAddr))
	return n, err
}

// LocalAddr implements [net.PacketConn].
func (s *Socket) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(s.local) }

// These methods implement [net.PacketConn]. Writes need no deadline.
func (s *Socket) SetReadDeadline(t time.Time) error { return s.poller.SetReadDeadline(t) }
func (s *Socket) SetDeadline(t time.Time) error     { return s.SetReadDeadline(t) }
func (s *Socket) SetWriteDeadline(time.Time) error  { return nil }

// These methods set the sizes of the kernel's buffers.
func (s *Socket) SetReadBuffer(size int) error  { return s.setOption(unix.SO_RCVBUF, size) }
func (s *Socket) SetWriteBuffer(size int) error { return s.setOption(unix.SO_SNDBUF, size) }

func (s *Socket) setOption(option, value int) (err error) {
	closed := s.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, option, value) })
	return errors.Join(closed, os.NewSyscallError("setsockopt", err))
}

// SyscallConn gives access to the socket's options.
func (s *Socket) SyscallConn() (syscall.RawConn, error) { return options{s}, nil }

type options struct{ *Socket }

func (options) Read(func(uintptr) bool) error  { return errors.ErrUnsupported }
func (options) Write(func(uintptr) bool) error { return errors.ErrUnsupported }
