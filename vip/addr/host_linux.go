package addr

import (
	"errors"
	"math"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// hostAddr returns a as a host address. For IPv6, it turns off duplicate
// address detection, which is useless on lo, and the address must be usable at
// once.
func hostAddr(a netip.Addr) *netlink.Addr {
	n := &netlink.Addr{IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())}}
	if a.Is6() {
		// A link without a global address takes its source address from lo. A deprecated one is the last choice
		// (RFC 6724 5, rule 3), so that the node's connections do not start from a VIP.
		n.Flags, n.PreferedLft, n.ValidLft = unix.IFA_F_NODAD, 0, math.MaxUint32
	}
	return n
}

// isNotThere reports whether the kernel's error means that the address does not
// exist any more.
func isNotThere(err error) bool { return errors.Is(err, unix.EADDRNOTAVAIL) }
