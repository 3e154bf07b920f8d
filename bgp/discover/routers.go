package discover

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

const (
	// patience is the number of ticks without an answer after which a router is considered gone.
	patience = 3
	// maxRouters limits the memory and the probes that forged advertisements can cause.
	maxRouters = 8
)

// routers chooses among the routers on a link. It is pure.
//
// Advertisements can be minutes apart, so they cannot tell a replaced router from a second one. Neighbor
// solicitations can, since every IPv6 node answers them at once (RFC 4861 7.2.4).
type routers struct {
	silence map[netip.Addr]int // ticks since each router was last heard, less than patience
	// current stays until it is gone and another router is there, since lost probes alone must not end a session.
	current netip.Addr
}

// advertised records a router advertisement, and reports whether the router is new.
func (r *routers) advertised(from netip.Addr) bool {
	_, known := r.silence[from]
	if !known && from != r.current && len(r.silence) >= maxRouters {
		return false
	}
	r.silence[from] = 0
	return !known
}

// answered records a neighbor advertisement.
func (r *routers) answered(target netip.Addr) {
	if _, known := r.silence[target]; known || target == r.current {
		r.silence[target] = 0
	}
}

// tick returns the routers to probe.
func (r *routers) tick() []netip.Addr {
	for a := range r.silence {
		if r.silence[a]++; r.silence[a] == patience {
			delete(r.silence, a)
		}
	}
	probe := slices.Collect(maps.Keys(r.silence))
	if r.current.IsValid() && !r.present() {
		probe = append(probe, r.current)
	}
	return probe
}

// present reports whether the current router answers.
func (r *routers) present() bool {
	_, ok := r.silence[r.current]
	return ok
}

// choose returns the router for the session, and what is wrong on the link.
func (r *routers) choose(link string) (router netip.Addr, problem string) {
	all := slices.SortedFunc(maps.Keys(r.silence), netip.Addr.Compare)
	switch len(all) {
	case 0:
		problem = "no router advertisement has arrived on " + link + ": check the cable, and that the router sends them on this link"
		if r.current.IsValid() {
			problem = fmt.Sprintf("the router %s on %s does not answer neighbor solicitations", r.current, link)
		}
	case 1:
		r.current = all[0]
	default:
		problem = fmt.Sprintf("%s has several routers %v, but BGP unnumbered needs a link with only one: give this neighbor an address instead", link, all)
	}
	return r.current, problem
}
