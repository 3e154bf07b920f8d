package plan

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/memo"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// RoutePlan has the routes that a node announces if all gates are open. With 200 VIPs and 200
// neighbors there are 40,000, and the reconciler needs them in each step. So they are computed
// once for each configuration, and each step only selects those whose gates are open.
type RoutePlan struct {
	of  *fsm.Desired // the state whose configuration the plan is for
	all bgp.State    // with the routes of all addresses

	// open has the addresses that were announced in last, the result of the latest selection.
	// As long as the gates do not move, the same result serves again.
	open map[netip.Addr]bool
	last bgp.State
}

// NewRoutePlan computes the routes of the node self for a state.
func NewRoutePlan(of *fsm.Desired, s Secrets, self nodefile.Config) (*RoutePlan, error) {
	all, err := OpenBGPState(of.Snapshot.Config, s, self, func(string) bool { return true })
	if err != nil {
		return nil, err
	}
	return &RoutePlan{of: of, all: all}, nil
}

// Holds reports whether the plan is also that of another state. This is usual, since routes follow
// from the VIPs and the neighbors alone.
func (p *RoutePlan) Holds(of *fsm.Desired) bool {
	return p.of == of || sameNetwork(p.of.Snapshot.Config, of.Snapshot.Config)
}

// sameNetwork reports whether two configurations share their VIPs, neighbors and nodes in memory.
func sameNetwork(a, b config.Config) bool {
	return config.Config{VIPs: a.VIPs, Neighbors: a.Neighbors, Nodes: a.Nodes}.Is(config.Config{VIPs: b.VIPs, Neighbors: b.Neighbors, Nodes: b.Nodes})
}

// SameRoutes reports whether two states for the speaker are the same one in memory. To compare
// 40,000 routes takes 20 ms.
func SameRoutes(a, b bgp.State) bool {
	return len(a.Neighbors) == len(b.Neighbors) && len(a.Neighbors) > 0 && &a.Neighbors[0] == &b.Neighbors[0]
}

// Announced returns the state with the routes of those addresses for which open returns true.
// The caller must not change it.
func (p *RoutePlan) Announced(open func(netip.Addr) bool) bgp.State {
	selected := make(map[netip.Addr]bool)
	for _, a := range VIPAddresses(p.of.Snapshot.Config) {
		selected[a] = open(a)
	}
	if p.open != nil && maps.Equal(selected, p.open) {
		return p.last
	}
	closed := func(r bgp.Route) bool { return !selected[r.Prefix.Addr()] }
	state := p.all
	state.Neighbors = slices.Clone(p.all.Neighbors)
	chosen := memo.PerList[bgp.Route, []bgp.Route]{}
	for i := range state.Neighbors {
		n := &state.Neighbors[i]
		n.Routes = chosen.Of(n.Routes, func(routes []bgp.Route) []bgp.Route {
			if slices.ContainsFunc(routes, closed) {
				routes = slices.DeleteFunc(slices.Clone(routes), closed)
			}
			if len(routes) == 0 {
				return nil
			}
			return routes
		})
	}
	p.open, p.last = selected, state
	return state
}

// HopCount has the number of neighbors to which a node would announce each address if its gate
// were open. Gates depend on it, and it changes only with the configuration.
type HopCount struct {
	of *fsm.Desired // the state that the numbers are for
	by map[netip.Addr]int
}

// Count returns the number for an address of a VIP in the state of.
func (h *HopCount) Count(of *fsm.Desired, self nodefile.Config, v config.VIP, a netip.Addr) int {
	if h.of != of {
		if h.of == nil || !sameNetwork(h.of.Snapshot.Config, of.Snapshot.Config) {
			h.by = make(map[netip.Addr]int)
		}
		h.of = of
	}
	n, known := h.by[a]
	if !known {
		v.Addresses = []netip.Addr{a}
		n = nextHops(of.Snapshot.Config, self, v)
		h.by[a] = n
	}
	return n
}
