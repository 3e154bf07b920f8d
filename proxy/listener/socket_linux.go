package listener

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

// backlog is the requested length of the queue of connections that wait to be
// accepted. It is so large that the kernel's limit applies (net.core.somaxconn).
const backlog = 65535

// Socket is one listening TCP socket, or one bound UDP socket. It belongs to an
// address, not to a configured listener. A listener can thus change its name or
// protocol without refusing connections for a moment.
type Socket struct {
	address netip.AddrPort
	standIn uint16 // the port that the socket is bound to instead; 0: none

	mu sync.Mutex
	fd int // -1 once closed
}

// Bind opens a socket that listens on address, non-blocking. The address need
// not be on an interface yet (IP_FREEBIND, ip(7)). Port 0 lets the kernel
// choose; see Address.
func Bind(address netip.AddrPort) (*Socket, error) { return bind(address, unix.SOCK_STREAM) }

// BindUDP opens a UDP socket, as Bind does. If it is bound to the unspecified
// address, it reports the destination address of each datagram (IP_PKTINFO,
// ip(7)), so that the answer can be sent from that address.
func BindUDP(address netip.AddrPort) (*Socket, error) { return bind(address, unix.SOCK_DGRAM) }

func bind(address netip.AddrPort, kind int) (*Socket, error) {
	family, sa := unix.AF_INET, unix.Sockaddr(nil)
	ip := address.Addr().Unmap()
	if ip.Is4() {
		sa = &unix.SockaddrInet4{Port: int(address.Port()), Addr: ip.As4()}
	} else {
		family = unix.AF_INET6
		six := &unix.SockaddrInet6{Port: int(address.Port()), Addr: ip.As16()}
		if zone := ip.Zone(); zone != "" {
			iface, err := net.InterfaceByName(zone)
			if err != nil {
				return nil, fmt.Errorf("zone %q of %v: %w", zone, address, err)
			}
			six.ZoneId = uint32(iface.Index)
		}
		sa = six
	}
	fd, err := unix.Socket(family, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	if err := setUp(fd, family, kind, sa, ip.IsUnspecified()); err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	s := &Socket{address: address, fd: fd}
	if address.Port() == 0 {
		bound, err := unix.Getsockname(fd)
		if err != nil {
			_ = unix.Close(fd)
			return nil, os.NewSyscallError("getsockname", err)
		}
		switch b := bound.(type) {
		case *unix.SockaddrInet4:
			s.address = netip.AddrPortFrom(address.Addr(), uint16(b.Port))
		case *unix.SockaddrInet6:
			s.address = netip.AddrPortFrom(address.Addr(), uint16(b.Port))
		}
	}
	return s, nil
}

func setUp(fd, family, kind int, sa unix.Sockaddr, anyAddress bool) error {
	// Connections in TIME-WAIT from before a restart must not keep the port. With
	// UDP, the option would let other processes take over the port unnoticed.
	if kind == unix.SOCK_STREAM {
		if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1); err != nil {
			return os.NewSyscallError("setsockopt SO_REUSEADDR", err)
		}
	}
	// The VIP may be added to lo after the listener is bound. One option
	// serves both families (ip(7); IPV6_FREEBIND is the same field).
	if err := unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_FREEBIND, 1); err != nil {
		return os.NewSyscallError("setsockopt IP_FREEBIND", err)
	}
	if family == unix.AF_INET6 {
		// [::]:80 and 0.0.0.0:80 are two addresses of two listeners.
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1); err != nil {
			return os.NewSyscallError("setsockopt IPV6_V6ONLY", err)
		}
	}
	if kind == unix.SOCK_DGRAM && anyAddress {
		level, option := unix.IPPROTO_IP, unix.IP_PKTINFO
		if family == unix.AF_INET6 {
			level, option = unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO
		}
		if err := unix.SetsockoptInt(fd, level, option, 1); err != nil {
			return os.NewSyscallError("setsockopt PKTINFO", err)
		}
	}
	if err := unix.Bind(fd, sa); err != nil {
		return os.NewSyscallError("bind", err)
	}
	if kind == unix.SOCK_DGRAM {
		return nil
	}
	// Accepted connections inherit these options.
	socket.KeepAlive(fd)
	socket.NoDelay(fd)
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, socket.MostUnsent); err != nil {
		return os.NewSyscallError("setsockopt TCP_NOTSENT_LOWAT", err)
	}
	if err := unix.Listen(fd, backlog); err != nil {
		return os.NewSyscallError("listen", err)
	}
	return nil
}

// Address is the address at which clients reach the socket.
func (s *Socket) Address() netip.AddrPort { return s.address }

// StandIn makes a new socket stand in for another port of its address: see package share.
func (s *Socket) StandIn(port uint16) {
	s.standIn = s.address.Port()
	s.address = netip.AddrPortFrom(s.address.Addr(), port)
}

// StandInPort returns the port that the socket is bound to, or 0 if that is the port of Address.
func (s *Socket) StandInPort() uint16 { return s.standIn }

var errClosed = errors.New("listening socket is closed")

// Dup returns a new descriptor of the same socket, non-blocking and
// close-on-exec; the caller closes it. Closing one descriptor does not stop
// the socket while another is open.
func (s *Socket) Dup() (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return -1, errClosed
	}
	fd, err := unix.FcntlInt(uintptr(s.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return -1, os.NewSyscallError("dup", err)
	}
	return fd, nil
}

// Close closes this descriptor. When the last descriptor of the socket is closed,
// the kernel stops listening and resets the connections that were not accepted.
func (s *Socket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fd < 0 {
		return nil
	}
	err := unix.Close(s.fd)
	s.fd = -1
	return os.NewSyscallError("close", err)
}

// AcceptQueued accepts one waiting connection, non-blocking and close-on-exec. ok
// is false if none waits. Use it before Close, so that connections which the
// kernel has already established are not reset.
func (s *Socket) AcceptQueued() (fd int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.fd >= 0 {
		fd, _, err := unix.Accept4(s.fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		switch err {
		case nil:
			return fd, true
		case unix.EINTR, unix.ECONNABORTED:
		default:
			return -1, false
		}
	}
	return -1, false
}
