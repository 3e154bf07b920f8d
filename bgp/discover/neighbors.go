package discover

import (
	"bytes"
	"errors"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
)

// A multipath route skips a next hop whose neighbor entry has failed. The kernel takes up to a minute to find that out
// for a router whose link stays up, and BFD a fraction of a second. These functions pass BFD's verdict on.

// Avoid marks the entries of all addresses of a router as failed. Routes may use another address than the session.
func Avoid(router netip.Addr) error {
	own, onLink, err := entriesAround(router)
	for _, e := range onLink {
		if len(own.HardwareAddr) > 0 && bytes.Equal(e.HardwareAddr, own.HardwareAddr) && e.State&(netlink.NUD_PERMANENT|netlink.NUD_NOARP) == 0 {
			err = errors.Join(err, netlink.NeighSet(&netlink.Neigh{LinkIndex: e.LinkIndex, IP: e.IP, State: netlink.NUD_FAILED}))
		}
	}
	return err
}

// Restore removes the failed entries of a router's link. The kernel would keep them, since it sends nothing that way.
func Restore(router netip.Addr) error {
	_, onLink, err := entriesAround(router)
	for _, e := range onLink {
		if e.State == netlink.NUD_FAILED {
			_ = netlink.NeighDel(&e) // The kernel may have removed it meanwhile.
		}
	}
	return err
}

// entriesAround returns a router's neighbor entry, and all entries of its link.
func entriesAround(router netip.Addr) (own netlink.Neigh, onLink []netlink.Neigh, err error) {
	all, err := netlink.NeighList(0, netlink.FAMILY_ALL)
	i := slices.IndexFunc(all, func(e netlink.Neigh) bool {
		a, _ := netip.AddrFromSlice(e.IP)
		return OnLink(a, e.LinkIndex) == router
	})
	if i < 0 {
		return own, nil, err
	}
	own = all[i]
	return own, slices.DeleteFunc(all, func(e netlink.Neigh) bool { return e.LinkIndex != own.LinkIndex || e.IP == nil }), nil
}
