package firewall

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
)

// network is a range of source addresses that a rule names.
type network struct{ first, last netip.Addr }

// networkOf returns the network of addresses with size bytes. from, to and mask can be shorter, and have the leading bytes.
func networkOf(size int, from, to, mask []byte) (n network) {
	first, last := make([]byte, size), slices.Repeat([]byte{0xff}, size)
	copy(first, from)
	copy(last, to)
	for i := range min(len(mask), size) {
		last[i] |= ^mask[i]
	}
	n.first, _ = netip.AddrFromSlice(first)
	n.last, _ = netip.AddrFromSlice(last)
	return n
}

func (n network) String() string {
	if n.first == n.last {
		return n.first.String()
	}
	for bits := range n.first.BitLen() {
		p := netip.PrefixFrom(n.first, bits)
		if p == p.Masked() && p.Contains(n.last) && !p.Contains(n.last.Next()) {
			return p.String()
		}
	}
	return n.first.String() + "-" + n.last.String()
}

// nameNetworks names fewer networks than a set has samples, so it never takes the samples for the whole set.
func nameNetworks(all []network) string {
	slices.SortFunc(all, func(a, b network) int { return cmp.Or(a.first.Compare(b.first), a.last.Compare(b.last)) })
	var named []string
	for i, n := range slices.Compact(all) {
		if i == fewSamples-1 {
			return strings.Join(named, ", ") + " and others"
		}
		named = append(named, n.String())
	}
	return strings.Join(named, ", ")
}
