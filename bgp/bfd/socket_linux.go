package bfd

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// controlPort is the UDP port for control packets (RFC 5881 4).
	controlPort = 3784
	// Source ports must be in this range, and a session must keep its source port (RFC 5881 4).
	firstSourcePort, lastSourcePort = 49152, 65535
	// hopLimit is the TTL of sent packets. Received single-hop packets must also have it, which
	// proves that no router has forwarded them (RFC 5881 5).
	hopLimit = 255
	// networkControl is the traffic class CS6 (RFC 4594 3.2), so that a full queue drops other
	// packets first.
	networkControl = 0xc0
)

// source is the source address of a packet, with the interface's index instead of a zone name.
type source struct {
	addr  netip.Addr
	scope uint32 // index of the interface, for link-local addresses
}

// resolve turns a zone into the index of its interface.
func resolve(a netip.Addr) (source, error) {
	out := source{addr: a.WithZone("").Unmap()}
	if zone := a.Zone(); zone != "" {
		if n, err := strconv.ParseUint(zone, 10, 32); err == nil {
			out.scope = uint32(n)
			return out, nil
		}
		i, err := net.InterfaceByName(zone)
		if err != nil {
			return out, fmt.Errorf("find the interface of %s: %w", a, err)
		}
		out.scope = uint32(i.Index)
	}
	return out, nil
}

// sockaddr returns s with a port as a destination address.
func (s source) sockaddr(port uint16) unix.Sockaddr {
	if s.addr.Is4() {
		return &unix.SockaddrInet4{Port: int(port), Addr: s.addr.As4()}
	}
	return &unix.SockaddrInet6{Port: int(port), Addr: s.addr.As16(), ZoneId: s.scope}
}

// rawSockaddr is like sockaddr, but it writes the address into a buffer, in the kernel's format.
func (s source) rawSockaddr(port uint16, to *unix.RawSockaddrInet6) (length uint32) {
	network := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, port))
	if s.addr.Is4() {
		*(*unix.RawSockaddrInet4)(unsafe.Pointer(to)) = unix.RawSockaddrInet4{Family: unix.AF_INET, Port: network, Addr: s.addr.As4()}
		return unix.SizeofSockaddrInet4
	}
	*to = unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: network, Addr: s.addr.As16(), Scope_id: s.scope}
	return unix.SizeofSockaddrInet6
}

// unspecified returns the unspecified address of a family.
func unspecified(ipv4 bool) netip.Addr {
	if ipv4 {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}

// openSender opens the socket on which one session sends. It binds the socket to the given source
// address and port, or to a random port if port is 0. While one process takes over from another,
// both can use the same port, since nothing is received on it.
func openSender(from source, port uint16, random *rand.Rand) (fd int, bound uint16, err error) {
	ipv4 := from.addr.Is4()
	family := unix.AF_INET6
	if ipv4 {
		family = unix.AF_INET
	}
	fd, err = unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, 0, fmt.Errorf("open a socket to send on: %w", err)
	}
	if ipv4 {
		err = errors.Join(
			unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TTL, hopLimit),
			unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TOS, networkControl))
	} else {
		err = errors.Join(
			unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1),
			unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, hopLimit),
			unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_TCLASS, networkControl))
	}
	if err == nil && port != 0 {
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	}
	// Nothing is read from this socket, so the kernel should not buffer packets that are sent
	// to it.
	err = errors.Join(err, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 1))
	for try := 0; err == nil; try++ {
		if bound = port; port == 0 {
			bound = uint16(firstSourcePort + random.IntN(lastSourcePort-firstSourcePort+1))
		}
		bindErr := unix.Bind(fd, from.sockaddr(bound))
		if bindErr == nil {
			// Allow the next process to use the same port. Setting this only after bind ensures
			// that the random port was not in use.
			err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
			break
		}
		if port != 0 || try == 100 || !errors.Is(bindErr, unix.EADDRINUSE) {
			err = bindErr
		}
	}
	if err != nil {
		_ = unix.Close(fd)
		return -1, 0, fmt.Errorf("set up a socket to send from %s: %w", from.addr, err)
	}
	return fd, bound, nil
}

// receiver is the socket on which all sessions of an address family receive packets of one
// path. After it was opened, it does not allocate.
type receiver struct {
	fd      int
	ipv4    bool
	path    path
	payload [128]byte
	control [128]byte
	from    unix.RawSockaddrInet6 // large enough for both families
	vector  unix.Iovec
	header  unix.Msghdr
}

func openReceiver(ipv4 bool, way path, port uint16) (*receiver, error) {
	family := unix.AF_INET6
	if ipv4 {
		family = unix.AF_INET
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open a socket to receive on: %w", err)
	}
	if ipv4 {
		err = errors.Join(
			unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_PKTINFO, 1),
			unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_RECVTTL, 1))
	} else {
		err = errors.Join(
			unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1),
			unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1),
			unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_RECVHOPLIMIT, 1))
	}
	if err == nil {
		if err = unix.Bind(fd, source{addr: unspecified(ipv4)}.sockaddr(port)); errors.Is(err, unix.EADDRINUSE) {
			err = fmt.Errorf("UDP port %d: %w: check whether another BFD daemon runs on this node", port, err)
		}
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("set up a socket to receive on: %w", err)
	}
	r := &receiver{fd: fd, ipv4: ipv4, path: way}
	r.vector.Base = &r.payload[0]
	r.vector.SetLen(len(r.payload))
	r.header.Name = (*byte)(unsafe.Pointer(&r.from))
	r.header.Iov = &r.vector
	r.header.SetIovlen(1)
	r.header.Control = &r.control[0]
	return r, nil
}

// receive returns the next packet. ok is false if there is none. The packet is valid until the
// next call.
func (r *receiver) receive() (packet []byte, how arrival, ok bool) {
	r.header.Namelen = uint32(unsafe.Sizeof(r.from))
	r.header.SetControllen(len(r.control))
	n, _, errno := unix.RawSyscall(unix.SYS_RECVMSG, uintptr(r.fd), uintptr(unsafe.Pointer(&r.header)), unix.MSG_DONTWAIT)
	if errno != 0 {
		return nil, arrival{}, false
	}
	how = arrival{hops: -1, path: r.path}
	if r.ipv4 {
		four := (*unix.RawSockaddrInet4)(unsafe.Pointer(&r.from))
		how.from.addr = netip.AddrFrom4(four.Addr)
	} else {
		how.from.addr = netip.AddrFrom16(r.from.Addr)
		if how.from.addr.IsLinkLocalUnicast() {
			how.from.scope = r.from.Scope_id
		}
	}
	for b := r.control[:r.header.Controllen]; len(b) >= unix.SizeofCmsghdr; {
		h := (*unix.Cmsghdr)(unsafe.Pointer(&b[0]))
		size := int(h.Len)
		if size < unix.SizeofCmsghdr || size > len(b) {
			break
		}
		how.note(h.Level, h.Type, b[unix.SizeofCmsghdr:size])
		b = b[min(len(b), (size+7)&^7):]
	}
	return r.payload[:n], how, true
}

// note reads one of the control messages that openReceiver has requested.
func (a *arrival) note(level, kind int32, data []byte) {
	switch {
	case (level == unix.IPPROTO_IP && kind == unix.IP_TTL || level == unix.IPPROTO_IPV6 && kind == unix.IPV6_HOPLIMIT) && len(data) >= 4:
		a.hops = int(binary.NativeEndian.Uint32(data))
	case level == unix.IPPROTO_IP && kind == unix.IP_PKTINFO && len(data) >= unix.SizeofInet4Pktinfo:
		a.to = netip.AddrFrom4([4]byte(data[8:])) // ipi_addr
	case level == unix.IPPROTO_IPV6 && kind == unix.IPV6_PKTINFO && len(data) >= unix.SizeofInet6Pktinfo:
		a.to = netip.AddrFrom16([16]byte(data)) // ipi6_addr
	}
}

func (r *receiver) close() { _ = unix.Close(r.fd) }
