package discover

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// gateway is one next hop of a default route.
type gateway struct {
	address netip.Addr
	metric  int
}

// gateways returns the next hops of the default routes in the main table, on the target's interface if it has one.
func (t Target) gateways() (all []gateway, err error) {
	index := 0
	if t.Interface != "" {
		link, err := netlink.LinkByName(t.Interface)
		if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
			return nil, nil
		} else if err != nil {
			return nil, fmt.Errorf("look up interface %s: %w", t.Interface, err)
		}
		index = link.Attrs().Index
	}
	routes, err := netlink.RouteListFiltered(int(t.Gateway), &netlink.Route{}, netlink.RT_FILTER_DST)
	if err != nil {
		return nil, fmt.Errorf("list the default routes: %w", err)
	}
	for _, r := range routes {
		for _, hop := range append(r.MultiPath, &netlink.NexthopInfo{LinkIndex: r.LinkIndex, Gw: r.Gw, Flags: r.Flags}) {
			if hop.Flags&unix.RTNH_F_DEAD != 0 {
				continue // Its link is down, and the kernel uses the next gateway.
			}
			if a, ok := netip.AddrFromSlice(hop.Gw); ok && (index == 0 || index == hop.LinkIndex) {
				all = append(all, gateway{OnLink(a, hop.LinkIndex), r.Priority})
			}
		}
	}
	return all, nil
}

// choose returns the gateway with the lowest metric. Only another gateway displaces the current one: a DHCP client
// may delete the route and add it again, and the session does not need it.
func (t Target) choose(all []gateway, current netip.Addr) Result {
	slices.SortFunc(all, func(a, b gateway) int { return cmp.Or(cmp.Compare(a.metric, b.metric), a.address.Compare(b.address)) })
	var best []netip.Addr
	for _, g := range slices.Compact(all) {
		if g.metric == all[0].metric {
			best = append(best, g.address)
		}
	}
	what, remedy := "IPv4 default gateway", "set this neighbor's interface to select one"
	if t.Gateway == IPv6 {
		what = "IPv6 default gateway"
	}
	if t.Interface != "" {
		what, remedy = what+" on "+t.Interface, "give this neighbor an address instead"
	}
	switch {
	case len(best) == 0:
		return Result{Router: current, Problem: "this node has no " + what + ": add a default route, or give this neighbor an address instead"}
	case len(best) == 1:
		return Result{Router: best[0]}
	case !slices.Contains(best, current):
		current = netip.Addr{}
	}
	return Result{Router: current, Problem: fmt.Sprintf("this node has more than one %s %v: %s", what, best, remedy)}
}
