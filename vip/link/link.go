// Package link finds the interface of a machine on which a VIP belongs, and
// checks whether the interface is suitable.
package link

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Interface is a snapshot of a network interface.
type Interface struct {
	Name  string
	Index int
	MAC   net.HardwareAddr
	// Carrier is true if the interface is up and has a link to the network.
	Carrier bool
	// Addresses are the addresses of the interface with their subnets.
	// Addresses whose duplicate address detection is in progress or has failed
	// are left out.
	Addresses []netip.Prefix
}

// Has reports whether the interface has an address.
func (i Interface) Has(a netip.Addr) bool {
	return slices.ContainsFunc(i.Addresses, func(p netip.Prefix) bool { return p.Addr() == a })
}

// List returns the interfaces of this network namespace.
func List() ([]Interface, error) {
	links, err := Links()
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	addresses, err := Addresses()
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	of := make(map[int][]netip.Prefix)
	for _, a := range addresses {
		ip, ok := netip.AddrFromSlice(a.IP)
		bits, _ := a.Mask.Size()
		if ok && a.Flags&(unix.IFA_F_TENTATIVE|unix.IFA_F_DADFAILED) == 0 {
			of[a.LinkIndex] = append(of[a.LinkIndex], netip.PrefixFrom(ip.Unmap(), bits))
		}
	}
	list := make([]Interface, 0, len(links))
	for _, l := range links {
		a := l.Attrs()
		list = append(list, Interface{
			Name: a.Name, Index: a.Index, MAC: a.HardwareAddr, Addresses: of[a.Index],
			Carrier: a.Flags&net.FlagUp != 0 && a.RawFlags&unix.IFF_LOWER_UP != 0,
		})
	}
	return list, nil
}

// Choose returns the interface for a VIP's address. This is the named interface
// or, without a name, the one with the smallest subnet that contains the
// address. trouble says why no interface can be used; it is empty if there is
// one.
func Choose(all []Interface, named string, a netip.Addr) (i Interface, trouble string) {
	best := -1
	for _, candidate := range all {
		if named != "" {
			if candidate.Name == named {
				return candidate, candidate.unfit(a)
			}
			continue
		}
		for _, p := range candidate.Addresses {
			// Ignore the VIPs on lo, which are host addresses.
			if p.Contains(a) && !p.IsSingleIP() && p.Bits() > best {
				best, i = p.Bits(), candidate
			}
		}
	}
	switch {
	case named != "":
		return Interface{}, fmt.Sprintf("this node has no interface %s", named)
	case best < 0:
		return Interface{}, fmt.Sprintf("no interface of this node has an address in the subnet of %s: add such an address, or set the interface of the VIP", a)
	}
	return i, i.unfit(a)
}

// unfit returns why an interface cannot be used to answer for an address, or an
// empty string if it can.
func (i Interface) unfit(a netip.Addr) string {
	if len(i.MAC) != 6 {
		return fmt.Sprintf("%s is not an Ethernet interface", i.Name)
	}
	for _, p := range i.Addresses {
		if a.Is4() && p.Addr().Is4() || a.Is6() && p.Addr().Is6() && p.Addr().IsLinkLocalUnicast() {
			return ""
		}
	}
	if a.Is4() {
		return fmt.Sprintf("%s has no IPv4 address of its own", i.Name)
	}
	return fmt.Sprintf("%s has no link-local IPv6 address, or it is being checked for duplicates", i.Name)
}

// dumpTries limits how often a list is read, since a machine may change its interfaces without a pause.
const dumpTries = 10

// Whole reads a list from the kernel. If the list changes meanwhile, entries may be missing, and the
// kernel says so (NLM_F_DUMP_INTR). Then Whole reads it again.
func Whole[T any](dump func() ([]T, error)) (list []T, err error) {
	for range dumpTries {
		if list, err = dump(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return list, err
}

// Links returns the kernel's entries for all interfaces of this network namespace.
func Links() ([]netlink.Link, error) { return Whole(netlink.LinkList) }

// Addresses returns the kernel's entries for all addresses of this network namespace.
func Addresses() ([]netlink.Addr, error) {
	return Whole(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
}
