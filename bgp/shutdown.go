package bgp

import (
	"cmp"
	"math"
	"slices"
)

// gracefulShutdown is the community GRACEFUL_SHUTDOWN, 65535:0 (RFC 8326 section
// 5). A router of another AS that supports it gives the route the lowest
// preference.
const gracefulShutdown = 0xFFFF0000

// shutPrepend is the number of ASNs that are added to the path of a route that
// will soon be withdrawn, for routers of other ASes that do not support the
// community.
const shutPrepend = 3

// rankPrepend is the number of ASNs for each rank. It must outweigh the difference between the distances to two
// sites, and shutPrepend. Five ranks, 16 copies by the operator and shutPrepend stay below the usual limit of 50.
const rankPrepend = 5

// Demote makes routers prefer the routes of all lower ranks, of which 0 is the best and 5 the worst. within means that
// the router is in the same AS: there, each rank halves LOCAL_PREF, but never to the 0 of a route that is shut down.
// GRACEFUL_SHUTDOWN cannot express a rank, since routers give all routes with it the same preference.
func (r *Route) Demote(rank int, within bool) {
	switch {
	case rank == 0:
	case within:
		own := *cmp.Or(r.LocalPref, new(uint32(100)))
		r.LocalPref = new(max(own>>rank, min(own, uint32(6-rank))))
	default:
		r.Prepend += rank * rankPrepend
	}
}

// GracefulShutdown returns s with routes that routers use only if they have no
// other one (RFC 8326 section 4). It is valid if s is valid. For routers of the
// same AS, it sets LOCAL_PREF to 0 and does not make the path longer, since they
// would consider their own ASN in the path a loop (RFC 4271 9.1.2).
func (s State) GracefulShutdown() State {
	s.Neighbors = slices.Clone(s.Neighbors)
	for i, n := range s.Neighbors {
		routes := slices.Clone(n.Routes)
		for j := range routes {
			routes[j].shut(n.ASN == n.LocalASN)
		}
		s.Neighbors[i].Routes = routes
	}
	return s
}

func (r *Route) shut(within bool) {
	highest := uint32(math.MaxUint32)
	r.Communities, r.MED = append(slices.Clone(r.Communities), gracefulShutdown), &highest
	if within {
		r.LocalPref = new(uint32)
		return
	}
	r.Prepend += shutPrepend
}
