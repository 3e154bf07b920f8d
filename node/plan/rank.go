package plan

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/memo"
)

// Ranker gives routes the attributes of their ranks. It keeps its last result, since a standby site needs the same one in
// each step. The zero value is ready.
type Ranker struct {
	of, last bgp.State
	ranks    map[netip.Addr]announce.Rank
}

// Ranked returns a state whose routes to the addresses in ranks are demoted. The caller must not change it, nor ranks.
func (k *Ranker) Ranked(state bgp.State, ranks map[netip.Addr]announce.Rank) bgp.State {
	if len(ranks) == 0 {
		return state
	}
	if SameRoutes(k.of, state) && maps.Equal(k.ranks, ranks) {
		return k.last
	}
	k.of, k.ranks, k.last = state, ranks, state
	k.last.Neighbors = slices.Clone(state.Neighbors)
	lists := map[bool]memo.PerList[bgp.Route, []bgp.Route]{false: {}, true: {}}
	for i := range k.last.Neighbors {
		n := &k.last.Neighbors[i]
		within := n.ASN == n.LocalASN
		n.Routes = lists[within].Of(n.Routes, func(routes []bgp.Route) []bgp.Route {
			routes = slices.Clone(routes)
			for j := range routes {
				routes[j].Demote(int(ranks[routes[j].Prefix.Addr()]), within)
			}
			return routes
		})
	}
	return k.last
}
