package share

import (
	"encoding/binary"
	"errors"
	"math"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// isBound reports whether a listening TCP socket, or a UDP socket, is bound to exactly this address. Package netlink could only
// list all sockets, of which a node may have a million.
func isBound(a Address) (bound bool, err error) {
	protocol, states := byte(unix.IPPROTO_TCP), uint32(1<<netlink.TCP_LISTEN)
	if a.UDP {
		protocol, states = unix.IPPROTO_UDP, math.MaxUint32
	}
	// These are the sizes of struct inet_diag_req_v2 and inet_diag_msg, and the offsets of the local port and address in the latter.
	const requestSize, answerSize, portAt, addressAt = 56, 72, 4, 8
	for family, length := range map[byte]int{unix.AF_INET: 4, unix.AF_INET6: 16} { // An IPv6 socket can have an IPv4 address.
		b := binary.BigEndian.AppendUint16(binary.NativeEndian.AppendUint32([]byte{family, protocol, 0, 0}, states), a.Port())
		request := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
		request.AddRawData(append(b, make([]byte, requestSize-len(b))...))
		err := request.ExecuteIter(unix.NETLINK_INET_DIAG, nl.SOCK_DIAG_BY_FAMILY, func(m []byte) bool {
			if len(m) >= answerSize && binary.BigEndian.Uint16(m[portAt:]) == a.Port() {
				local, _ := netip.AddrFromSlice(m[addressAt : addressAt+length])
				bound = bound || local.Unmap() == a.Addr().Unmap()
			}
			return true
		})
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return false, err
		}
	}
	return bound, nil
}
