package listener

import (
	"fmt"
	"net"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

// Adopt makes a Socket of a descriptor that another process opened with Bind
// and passed on. It takes ownership of fd, which must be a TCP socket that
// listens on address. On an error, it closes fd.
//
// Both processes share the socket's queue of waiting connections. Both may
// accept from it, and no connection is lost when one of them stops.
func Adopt(address netip.AddrPort, fd int) (*Socket, error) {
	if err := checkListening(address, fd); err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return &Socket{address: address, fd: fd}, nil
}

func checkListening(address netip.AddrPort, fd int) error {
	unix.CloseOnExec(fd)
	if err := unix.SetNonblock(fd, true); err != nil {
		return os.NewSyscallError("fcntl O_NONBLOCK", err)
	}
	listens, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
	if err != nil {
		return os.NewSyscallError("getsockopt SO_ACCEPTCONN", err)
	}
	kind, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TYPE)
	if err != nil {
		return os.NewSyscallError("getsockopt SO_TYPE", err)
	}
	if listens == 0 || kind != unix.SOCK_STREAM {
		return fmt.Errorf("the socket that was passed for %v does not listen", address)
	}
	bound, err := unix.Getsockname(fd)
	if err != nil {
		return os.NewSyscallError("getsockname", err)
	}
	if got, ok := addrPort(bound); !ok || got != netip.AddrPortFrom(address.Addr().Unmap(), address.Port()) {
		return fmt.Errorf("the socket that was passed for %v listens on %v", address, got)
	}
	return nil
}

// PortOf returns the port that a socket is bound to, or 0.
func PortOf(fd int) uint16 {
	bound, _ := unix.Getsockname(fd)
	at, _ := addrPort(bound)
	return at.Port()
}

// addrPort converts a socket's own address to a netip.AddrPort, with its zone.
func addrPort(sa unix.Sockaddr) (netip.AddrPort, bool) {
	switch a := sa.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port)), true
	case *unix.SockaddrInet6:
		ip := netip.AddrFrom16(a.Addr)
		if a.ZoneId != 0 {
			iface, err := net.InterfaceByIndex(int(a.ZoneId))
			if err != nil {
				return netip.AddrPort{}, false
			}
			ip = ip.WithZone(iface.Name)
		}
		return netip.AddrPortFrom(ip, uint16(a.Port)), true
	}
	return netip.AddrPort{}, false
}

// AdoptUDP makes a Socket of a descriptor that was opened with BindUDP, here or
// in another process. It takes ownership of fd, which must be a UDP socket that
// is bound to address. On an error, it closes fd.
//
// All descriptors of a socket share one queue, so each datagram is read through
// only one of them.
func AdoptUDP(address netip.AddrPort, fd int) (*Socket, error) {
	if err := checkUDP(address, fd); err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return &Socket{address: address, fd: fd}, nil
}

func checkUDP(address netip.AddrPort, fd int) error {
	unix.CloseOnExec(fd)
	if err := unix.SetNonblock(fd, true); err != nil {
		return os.NewSyscallError("fcntl O_NONBLOCK", err)
	}
	kind, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TYPE)
	if err != nil {
		return os.NewSyscallError("getsockopt SO_TYPE", err)
	}
	bound, err := unix.Getsockname(fd)
	if err != nil {
		return os.NewSyscallError("getsockname", err)
	}
	// Zones are not compared, because they only have a meaning on this machine.
	want := netip.AddrPortFrom(address.Addr().Unmap().WithZone(""), address.Port())
	if got := socket.AddrPort(bound); kind != unix.SOCK_DGRAM || got != want {
		return fmt.Errorf("the socket that was passed for %v is not a UDP socket, or is bound to %v", address, got)
	}
	return nil
}
