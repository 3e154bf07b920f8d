package udpio

import (
	"encoding/binary"
	"net"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// address is a sockaddr_in or a sockaddr_in6, padded with zeros. The zone of a link-local address is its interface's index.
type address [unix.SizeofSockaddrInet6]byte

// set fills an empty address, and returns its size.
func (a *address) set(to *net.UDPAddr) uint32 {
	binary.BigEndian.PutUint16(a[2:], uint16(to.Port))
	if ip := to.IP.To4(); ip != nil {
		binary.NativeEndian.PutUint16(a[:], unix.AF_INET)
		copy(a[4:], ip)
		return unix.SizeofSockaddrInet4
	}
	binary.NativeEndian.PutUint16(a[:], unix.AF_INET6)
	copy(a[8:], to.IP)
	if to.Zone != "" {
		index, _ := strconv.ParseUint(to.Zone, 10, 32) // Without an index, the kernel refuses a link-local address.
		binary.NativeEndian.PutUint32(a[24:], uint32(index))
	}
	return unix.SizeofSockaddrInet6
}

// sender is an address in both forms. It never changes, since quic-go keeps the addresses that it gets.
type sender struct {
	raw address
	udp net.UDPAddr
}

// senders has the latest sender for each hash value, so that a busy connection's datagrams share one address.
type senders [256]*sender

func (s *senders) of(a *address) *net.UDPAddr {
	slot := &s[a[2]^a[3]^a[7]^a[23]] // the port, and the last byte of the address
	if *slot == nil || (*slot).raw != *a {
		udp := net.UDPAddr{Port: int(binary.BigEndian.Uint16(a[2:]))}
		if binary.NativeEndian.Uint16(a[:]) == unix.AF_INET {
			udp.IP = slices.Clone(a[4:8])
		} else {
			udp.IP = slices.Clone(a[8:24])
		}
		if index := binary.NativeEndian.Uint32(a[24:]); index != 0 {
			udp.Zone = strconv.FormatUint(uint64(index), 10)
		}
		*slot = &sender{*a, udp}
	}
	return &(*slot).udp
}
