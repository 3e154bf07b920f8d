package l4

import (
	"encoding/binary"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

const (
	batchSize = 16
	// datagramSize is enough for the largest datagram, so that none is
	// truncated.
	datagramSize = 64 << 10
	addressSize  = unix.SizeofSockaddrInet6
	controlSize  = 40 // size of an IPV6_PKTINFO message, the larger of the two
)

// undoQUIC resets the options of a socket that has served HTTP/3. GRO would merge datagrams, and those that exceed the
// MTU would not be fragmented. An option of the other address family fails, or has no effect.
func undoQUIC(fd int) {
	for _, o := range []struct{ level, option, quic, usual int }{
		{unix.IPPROTO_UDP, unix.UDP_GRO, 1, 0},
		{unix.IPPROTO_IP, unix.IP_RECVTOS, 1, 0},
		{unix.IPPROTO_IPV6, unix.IPV6_RECVTCLASS, 1, 0},
		{unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_PROBE, unix.IP_PMTUDISC_WANT},
		{unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_PMTUDISC_PROBE, unix.IPV6_PMTUDISC_WANT},
	} {
		if is, err := unix.GetsockoptInt(fd, o.level, o.option); err == nil && is == o.quic {
			_ = unix.SetsockoptInt(fd, o.level, o.option, o.usual)
		}
	}
}

// message is struct mmsghdr (recvmmsg(2)).
type message struct {
	unix.Msghdr
	n uint32
	_ uint32
}

// address is the source address of a datagram in the kernel's format: the
// sockaddr of its family, padded with zeros.
type address [addressSize]byte

// addressOf reverts addrPort.
func addressOf(from netip.AddrPort) (a address) {
	binary.BigEndian.PutUint16(a[2:], from.Port())
	if ip := from.Addr().Unmap(); ip.Is4() {
		binary.NativeEndian.PutUint16(a[:], unix.AF_INET)
		*(*[4]byte)(a[4:]) = ip.As4()
	} else {
		binary.NativeEndian.PutUint16(a[:], unix.AF_INET6)
		*(*[16]byte)(a[8:]) = ip.As16()
	}
	return a
}

func (a *address) family() int { return int(binary.NativeEndian.Uint16(a[:])) }

func (a *address) size() uint32 {
	if a.family() == unix.AF_INET {
		return unix.SizeofSockaddrInet4
	}
	return unix.SizeofSockaddrInet6
}

// addrPort returns the address. IPv4-mapped addresses are converted to IPv4.
func (a *address) addrPort() netip.AddrPort {
	port := uint16(a[2])<<8 | uint16(a[3]) // at the same position in both families
	if a.size() == unix.SizeofSockaddrInet4 {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(a[4:8])), port)
	}
	return netip.AddrPortFrom(netip.AddrFrom16([16]byte(a[8:24])).Unmap(), port)
}

// control is an IP_PKTINFO or IPV6_PKTINFO message, aligned as the kernel
// requires. All zeros mean that there is no message.
type control [controlSize / 8]uint64

func (c *control) size() int { return int((c[0] + 7) &^ 7) }

// batch has the buffers for the datagrams that are received in one system call.
// Its parts point to one another, so it must not be moved. Buffers that are not
// used take no physical memory.
type batch struct {
	messages [batchSize]message
	vectors  [batchSize]unix.Iovec
	from     [batchSize]address
	controls [batchSize]control
	bytes    [batchSize][datagramSize + 320]byte // With a power of two, all would compete for the same lines of the CPU cache.
}

func newBatch() *batch {
	b := &batch{}
	for i := range b.messages {
		b.vectors[i].Base = &b.bytes[i][0]
		b.messages[i].Iov = &b.vectors[i]
		b.messages[i].SetIovlen(1)
	}
	return b
}

// receive receives the waiting datagrams without blocking, from position at on. If named is true, it
// also records their source and destination addresses.
func (b *batch) receive(fd, at int, named bool) (int, unix.Errno) {
	for i := at; i < batchSize; i++ {
		m := &b.messages[i]
		b.vectors[i].SetLen(datagramSize)
		m.Name, m.Namelen, m.Control = nil, 0, nil
		m.SetControllen(0)
		if named {
			b.from[i], b.controls[i] = address{}, control{}
			m.Name, m.Namelen = &b.from[i][0], addressSize
			m.Control = (*byte)(unsafe.Pointer(&b.controls[i]))
			m.SetControllen(controlSize)
		}
	}
	for {
		n, _, errno := unix.RawSyscall6(unix.SYS_RECVMMSG, uintptr(fd), uintptr(unsafe.Pointer(&b.messages[at])), uintptr(batchSize-at), unix.MSG_DONTWAIT, 0, 0)
		if errno != unix.EINTR {
			return int(n), errno
		}
	}
}

// receiveAnswers adds datagrams of a connected socket to the batch, from position at on. If one is true, it reads only
// one. That costs less, since recvmmsg continues until it finds the socket empty, and reads a header for each try.
func (b *batch) receiveAnswers(fd, at int, one bool) (int, unix.Errno) {
	if !one {
		return b.receive(fd, at, false)
	}
	size, errno := socket.Recv(fd, b.bytes[at][:])
	b.messages[at].n = uint32(size)
	return 1, errno
}

// receiveFrom is like receive, for one datagram on a socket that is bound to one address.
func (b *batch) receiveFrom(fd int) (int, unix.Errno) {
	b.from[0], b.controls[0] = address{}, control{}
	size := uint32(addressSize)
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), uintptr(unsafe.Pointer(&b.bytes[0])), datagramSize, unix.MSG_DONTWAIT,
		uintptr(unsafe.Pointer(&b.from[0])), uintptr(unsafe.Pointer(&size)))
	b.messages[0].n = uint32(n)
	return 1, errno
}

// datagram returns the i-th received datagram.
func (b *batch) datagram(i int) []byte { return b.bytes[i][:b.messages[i].n] }

// reply sends the first n datagrams to the clients in from and controls, and returns how many the system accepted.
func (b *batch) reply(fd, n int) int {
	if to := &b.from[0]; n == 1 && b.controls[0].size() == 0 { // For one datagram, sendto costs less than sendmmsg.
		if sendDatagramTo(fd, b.datagram(0), unsafe.Pointer(to), to.size()) != 0 {
			return 0
		}
		return 1
	}
	for i := range n {
		m := &b.messages[i]
		b.vectors[i].SetLen(int(m.n))
		m.Name, m.Namelen = &b.from[i][0], b.from[i].size()
		m.Control = nil
		m.SetControllen(0)
		if size := b.controls[i].size(); size > 0 {
			m.Control = (*byte)(unsafe.Pointer(&b.controls[i]))
			m.SetControllen(size)
		}
	}
	sent := 0
	for next := 0; next < n; {
		k, _, errno := unix.RawSyscall6(unix.SYS_SENDMMSG, uintptr(fd), uintptr(unsafe.Pointer(&b.messages[next])), uintptr(n-next), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0)
		if errno == unix.EINTR {
			continue
		}
		if errno != 0 {
			next++ // The other clients may be reachable.
			continue
		}
		sent, next = sent+int(k), next+int(k)
	}
	return sent
}

// echo sends a datagram back to its sender.
func echo(fd int, b []byte, to flowKey) {
	data := unix.Iovec{Base: unsafe.SliceData(b)}
	data.SetLen(len(b))
	one := unix.Msghdr{Iov: &data}
	one.SetIovlen(1)
	one.Name, one.Namelen = &to.client[0], to.client.size()
	if size := to.local.size(); size > 0 {
		one.Control = (*byte)(unsafe.Pointer(&to.local))
		one.SetControllen(size)
	}
	// Ignore errors: if the datagram is lost, the probe fails.
	_, _, _ = unix.RawSyscall6(unix.SYS_SENDMSG, uintptr(fd), uintptr(unsafe.Pointer(&one)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, 0, 0, 0)
}

// answer returns the control message for sending an answer from the address to
// which the received datagram was sent. It is empty if the kernel did not
// report that address.
func (c *control) answer() control {
	h := (*unix.Cmsghdr)(unsafe.Pointer(c))
	data := unsafe.Pointer(&c[unix.SizeofCmsghdr/8])
	var out control
	o := (*unix.Cmsghdr)(unsafe.Pointer(&out))
	place := unsafe.Pointer(&out[unix.SizeofCmsghdr/8])
	switch {
	case h.Level == unix.IPPROTO_IP && h.Type == unix.IP_PKTINFO:
		// The route chooses the interface.
		(*unix.Inet4Pktinfo)(place).Spec_dst = (*unix.Inet4Pktinfo)(data).Addr
		o.SetLen(unix.SizeofCmsghdr + unix.SizeofInet4Pktinfo)
	case h.Level == unix.IPPROTO_IPV6 && h.Type == unix.IPV6_PKTINFO:
		info := *(*unix.Inet6Pktinfo)(data)
		if info.Addr[0] != 0xfe || info.Addr[1]&0xc0 != 0x80 { // link-local addresses need the interface
			info.Ifindex = 0
		}
		*(*unix.Inet6Pktinfo)(place) = info
		o.SetLen(unix.SizeofCmsghdr + unix.SizeofInet6Pktinfo)
	default:
		return out
	}
	o.Level, o.Type = h.Level, h.Type
	return out
}

// sendDatagram sends b on a connected socket, without waiting. b may be empty,
// but not nil.
func sendDatagram(fd int, b []byte) unix.Errno { return sendDatagramTo(fd, b, nil, 0) }

// sendDatagramTo is like sendDatagram, with a socket address of this size.
func sendDatagramTo(fd int, b []byte, to unsafe.Pointer, size uint32) unix.Errno {
	for {
		_, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL, uintptr(to), uintptr(size))
		if errno != unix.EINTR {
			return errno
		}
	}
}
