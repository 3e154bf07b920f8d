package nodefile

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/vip/link"
)

// HostName returns the name of this machine without its domain.
func HostName() (string, error) {
	host, err := os.Hostname()
	if err != nil {
		return "", err
	}
	name, _, _ := strings.Cut(strings.ToLower(host), ".")
	if name == "" || name == "localhost" {
		return "", fmt.Errorf("the host name %q cannot be used as a node name", host)
	}
	return name, nil
}

// MainAddress returns the address by which other machines reach this one: the only one on the
// interfaces with a default route or, without such a route, on all of them. Unnumbered interfaces stand for lo.
// IPv4 comes first. If there are several, the error names them, since only a person can choose.
func MainAddress() (netip.Addr, error) {
	addresses, err := link.Addresses()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("read the addresses of this machine: %w", err)
	}
	routes, err := netlink.RouteList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("read the routes of this machine: %w", err)
	}
	return mainOf(addresses, routes)
}

// loopbackIndex is that of lo, in every network namespace.
const loopbackIndex = 1

func mainOf(addresses []netlink.Addr, routes []netlink.Route) (netip.Addr, error) {
	outside := map[int]bool{} // the interfaces with a default route
	for _, r := range routes {
		if r.Dst != nil {
			if bits, _ := r.Dst.Mask.Size(); bits > 0 {
				continue
			}
		}
		if r.LinkIndex > 0 {
			outside[r.LinkIndex] = true
		}
		for _, hop := range r.MultiPath {
			outside[hop.LinkIndex] = true
		}
	}
	numbered := func(a netlink.Addr) bool { return outside[a.LinkIndex] && a.IP.IsGlobalUnicast() && isStable(a) }
	if len(outside) > 0 && !slices.ContainsFunc(addresses, numbered) {
		outside[loopbackIndex] = true
	}
	var four, six []string
	for _, a := range addresses {
		ip, _ := netip.AddrFromSlice(a.IP)
		ip = ip.Unmap()
		if !ip.IsGlobalUnicast() || !isStable(a) || len(outside) > 0 && !outside[a.LinkIndex] {
			continue
		}
		if ip.Is4() {
			four = append(four, ip.String())
		} else {
			six = append(six, ip.String())
		}
	}
	candidates := four
	if len(candidates) == 0 {
		candidates = six
	}
	slices.Sort(candidates)
	switch len(candidates) {
	case 0:
		return netip.Addr{}, errors.New("this machine has no address that others could reach")
	case 1:
		return netip.ParseAddr(candidates[0])
	}
	return netip.Addr{}, fmt.Errorf("this machine has several addresses: %s", strings.Join(candidates, ", "))
}

// isStable reports whether an address has global scope, and is neither temporary nor about to be removed.
func isStable(a netlink.Addr) bool {
	return a.Scope == int(netlink.SCOPE_UNIVERSE) && a.Flags&(unix.IFA_F_TEMPORARY|unix.IFA_F_DEPRECATED|unix.IFA_F_DADFAILED) == 0
}

// OwnAddresses returns the addresses that a new node announces as next hops. told is one of
// them. The other is the address of the other family (IPv4 or IPv6) on the same interface:
// without it, the node could not announce VIPs of that family. If there are several such
// addresses, OwnAddresses returns only told.
func OwnAddresses(told netip.Addr) []netip.Addr {
	all, err := link.Addresses()
	if err != nil {
		return []netip.Addr{told} // as on a machine without other addresses
	}
	if other, ok := besides(all, told); ok {
		return []netip.Addr{told, other}
	}
	return []netip.Addr{told}
}

// besides returns the only address of the other family on the interface that has told. It
// prefers addresses that were configured to those that the network assigned (RFC 4862).
func besides(all []netlink.Addr, told netip.Addr) (netip.Addr, bool) {
	link := 0
	for _, a := range all {
		if ip, _ := netip.AddrFromSlice(a.IP); ip.Unmap() == told {
			link = a.LinkIndex
		}
	}
	var configured, given []netip.Addr
	for _, a := range all {
		ip, _ := netip.AddrFromSlice(a.IP)
		ip = ip.Unmap()
		if a.LinkIndex != link || ip.Is4() == told.Is4() || !isStable(a) {
			continue
		}
		if a.Flags&unix.IFA_F_PERMANENT != 0 {
			configured = append(configured, ip)
		} else {
			given = append(given, ip)
		}
	}
	if len(configured) == 0 {
		configured = given
	}
	if len(configured) != 1 {
		return netip.Addr{}, false
	}
	return configured[0], true
}
