package bgp

import (
	"cmp"
	"net/netip"
	"slices"
)

// action says what a step does with a prefix.
type action int

const (
	announce action = iota
	withdraw
)

// step is one change to the announced routes of a session.
type step struct {
	action action
	route  Route // for withdraw, only Prefix is used
}

// plan returns the steps, in order, from the announced routes of a session to
// the desired ones.
//
// A route whose attributes change is announced again without a withdrawal. The
// new route replaces the old one (RFC 4271 3.1), so the router always has a
// route.
//
// Withdrawals come before announcements, so that a prefix that is no longer served stops getting
// traffic first, even if a later step fails. Announcements that overlap a withdrawn prefix are an
// exception, for example when an aggregate is split. They come first, so that the addresses in both
// prefixes always have a route.
func plan(announced map[netip.Prefix]Route, desired []Route) []step {
	wanted := make(map[netip.Prefix]bool, len(desired))
	for _, r := range desired {
		wanted[r.Prefix] = true
	}
	var withdrawals []step
	for p := range announced {
		if !wanted[p] {
			withdrawals = append(withdrawals, step{withdraw, Route{Prefix: p}})
		}
	}
	slices.SortFunc(withdrawals, func(a, b step) int { return comparePrefix(a.route.Prefix, b.route.Prefix) })

	var before, after []step
	for _, r := range desired {
		r = r.canonical()
		if old, ok := announced[r.Prefix]; ok && old.Equal(r) {
			continue
		}
		overlaps := slices.ContainsFunc(withdrawals, func(w step) bool { return w.route.Prefix.Overlaps(r.Prefix) })
		if overlaps {
			before = append(before, step{announce, r})
		} else {
			after = append(after, step{announce, r})
		}
	}
	return slices.Concat(before, withdrawals, after)
}

// canonical returns r with sorted communities without duplicates, since they are
// sets (RFC 1997, RFC 8092 5). A different order is thus not a change, and nodes
// with the same configuration send equal attributes, which ECMP requires.
func (r Route) canonical() Route {
	c := slices.Clone(r.Communities)
	slices.Sort(c)
	r.Communities = slices.Compact(c)
	large := slices.Clone(r.LargeCommunities)
	slices.SortFunc(large, LargeCommunity.compare)
	r.LargeCommunities = slices.Compact(large)
	r.MED, r.LocalPref = clone(r.MED), clone(r.LocalPref)
	return r
}

func (c LargeCommunity) compare(o LargeCommunity) int {
	return cmp.Or(cmp.Compare(c.ASN, o.ASN), cmp.Compare(c.Function, o.Function), cmp.Compare(c.Value, o.Value))
}

func clone(n *uint32) *uint32 {
	if n == nil {
		return nil
	}
	own := *n
	return &own
}

// Equal reports whether two routes are equal, with their communities in the
// same order.
func (r Route) Equal(o Route) bool {
	return r.Prefix == o.Prefix && r.NextHop == o.NextHop && r.Prepend == o.Prepend && r.Bandwidth == o.Bandwidth &&
		same(r.MED, o.MED) && same(r.LocalPref, o.LocalPref) &&
		slices.Equal(r.Communities, o.Communities) && slices.Equal(r.LargeCommunities, o.LargeCommunities)
}

func same(a, b *uint32) bool {
	return a == nil && b == nil || a != nil && b != nil && *a == *b
}

func comparePrefix(a, b netip.Prefix) int {
	if c := a.Addr().Compare(b.Addr()); c != 0 {
		return c
	}
	return a.Bits() - b.Bits()
}
