package addr

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

// decision says what to do with the addresses. Each list is sorted.
type decision struct {
	add    []netip.Addr // wanted, and not on any interface
	remove []netip.Addr // this program's addresses on the interface that are not wanted
	forget []netip.Addr // recorded addresses that are not wanted and no longer on the interface
	refuse []error      // errors for wanted addresses that are not usable or belong to another program
}

// decide compares the addresses of this machine, have, with the wanted ones and
// with those that this program has added, ours. An address is ours only on link;
// on another interface, it is foreign, whatever the record says. noIPv6 says why
// link cannot have IPv6 addresses; it is empty if it can.
func decide(link string, have map[netip.Addr][]string, want []netip.Addr, ours map[netip.Addr]bool, noIPv6 string) decision {
	var d decision
	wanted := map[netip.Addr]bool{}
	for _, a := range slices.SortedFunc(slices.Values(want), netip.Addr.Compare) {
		if wanted[a] {
			continue
		}
		wanted[a] = true
		if problem := unusable(a); problem != "" {
			d.refuse = append(d.refuse, &AddressError{a, fmt.Errorf("VIP %s: %s", a, problem)})
			continue
		}
		foreign := slices.IndexFunc(have[a], func(on string) bool { return on != link || !ours[a] })
		switch {
		case foreign >= 0:
			d.refuse = append(d.refuse, &AddressError{a, &ForeignError{Addr: a, Link: have[a][foreign]}})
		case len(have[a]) == 0 && a.Is6() && noIPv6 != "":
			d.refuse = append(d.refuse, &AddressError{a, fmt.Errorf("VIP %s: %s", a, noIPv6)})
		case len(have[a]) == 0:
			d.add = append(d.add, a)
		}
	}
	for _, a := range slices.SortedFunc(maps.Keys(ours), netip.Addr.Compare) {
		switch {
		case wanted[a]:
		case slices.Contains(have[a], link):
			d.remove = append(d.remove, a)
		default:
			d.forget = append(d.forget, a)
		}
	}
	return d
}

// unusable returns why a cannot be a VIP, or an empty string if it can.
func unusable(a netip.Addr) string {
	switch {
	case !a.IsValid(), a.IsUnspecified():
		return "not an address"
	case a.IsLoopback():
		return "a loopback address cannot be reached from other machines"
	case a.IsMulticast():
		return "multicast"
	case a.IsLinkLocalUnicast():
		return "link-local"
	case a.Is4In6():
		return "an IPv4-mapped IPv6 address: write it as IPv4"
	case a.Zone() != "":
		return "has a zone"
	}
	return ""
}
