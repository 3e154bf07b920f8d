package plan

import (
	"slices"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/memo"
)

// Weighted adds link bandwidths to the routes of VIPs. It returns its last result as long as its inputs are the same in memory.
type Weighted struct {
	plain, last bgp.State
	by          *announce.Bandwidths
}

// State returns a state whose routes have the bandwidths. The caller must not change it.
func (w *Weighted) State(plain bgp.State, by *announce.Bandwidths) bgp.State {
	if by == nil || by.Full == 0 {
		return plain
	}
	if by == w.by && SameRoutes(plain, w.plain) {
		return w.last
	}
	w.plain, w.by, w.last = plain, by, plain
	w.last.Neighbors = slices.Clone(plain.Neighbors)
	shared := memo.PerList[bgp.Route, []bgp.Route]{}
	for i := range w.last.Neighbors {
		n := &w.last.Neighbors[i]
		if !by.Uniform() {
			clear(shared) // Neighbors with the same routes may be at different steps.
		}
		n.Routes = shared.Of(n.Routes, func(routes []bgp.Route) []bgp.Route {
			routes = slices.Clone(routes)
			for k := range routes {
				routes[k].Bandwidth = by.Of(n.Name, routes[k].Prefix.Addr())
			}
			return routes
		})
	}
	return w.last
}
