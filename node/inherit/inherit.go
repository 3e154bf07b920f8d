// Package inherit works out what a route gets from the routes around it and from its listener. It is pure.
//
// The router adds the guards of outer routes to each request (package route, "Guards"). This package has what must be known
// before: the keys of a WAF, the outer login that replaces the listener's, and the limits that a route replaces.
package inherit

import (
	"cmp"
	"slices"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/policy/route"
)

// None stands in place of a route's index.
const None = -1

// Heritage is what one route inherits.
type Heritage struct {
	// Auth is the outer route whose login this one has instead of the listener's, or None.
	Auth int
	// Firewall is the same for the WAF.
	Firewall int
	// WAF is the route's own, with the keys that it inherits. It is nil if the route has none.
	WAF *config.WAF
	// Firewalls are the outer routes whose keys are in WAF, so that their own WAFs need not run.
	Firewalls []int
	// Limits are the limits of outer routes that this one replaces.
	Limits []Limit
}

// Limit is the place of a limit in a listener.
type Limit struct{ Route, Index int }

// Of returns what each route of a valid listener inherits. The listener must not have its defaults filled in.
func Of(l *config.Listener) []Heritage {
	all := make([]Heritage, len(l.Routes))
	for i := range all {
		all[i] = Heritage{Auth: None, Firewall: None}
	}
	for f := range families(l) {
		for i, r := range f.routes {
			if r.WAF != nil || len(r.Limits) > 0 || f.auth != nil || f.waf != nil {
				all[f.indexes[i]] = f.heritage(i)
			}
		}
	}
	return all
}

// family has the routes of one owner in a listener. Only these inherit from each other.
type family struct {
	listener *config.Listener
	routes   []*config.Route
	indexes  []int // the places of routes in the listener
	// These are the listener's, if they are on. They are nil for a guest, whose guards add to them.
	auth *config.Auth
	waf  *config.WAF

	rules   []route.Rule
	guards  *route.Nesting
	areas   func() *route.Nesting // see closedArea
	around  map[int][]route.Outer
	merging map[int]*firewall // A nil entry is being merged.
}

// families yields the families of a listener that have a guard.
func families(l *config.Listener) func(yield func(*family) bool) {
	return func(yield func(*family) bool) {
		var all []*family
		byOwner := map[string]*family{}
		for i := range l.Routes {
			if r := &l.Routes[i]; guarded(r) && byOwner[r.Owner] == nil {
				byOwner[r.Owner] = newFamily(l, r.Owner)
				all = append(all, byOwner[r.Owner])
			}
		}
		for i := range l.Routes {
			if f := byOwner[l.Routes[i].Owner]; f != nil {
				f.routes = append(f.routes, &l.Routes[i])
				f.indexes = append(f.indexes, i)
			}
		}
		for _, f := range all {
			if !yield(f) {
				return
			}
		}
	}
}

func newFamily(l *config.Listener, owner string) *family {
	f := &family{listener: l, around: map[int][]route.Outer{}, merging: map[int]*firewall{}}
	f.areas = sync.OnceValue(f.nestingOfAreas)
	if owner == l.Owner && l.Auth.On() {
		f.auth = l.Auth
	}
	if owner == l.Owner && l.WAF.On() {
		f.waf = l.WAF
	}
	return f
}

func guarded(r *config.Route) bool { return bequeaths(r) || r.Refuses() || r.Ban > 0 }

// bequeaths reports whether a route has a setting for the routes inside it. A refusal's limits are for the refused.
func bequeaths(r *config.Route) bool {
	return r.Auth != nil || !r.Refuses() && (r.WAF != nil || len(r.Limits) > 0 || r.MaxBody != nil)
}

func admits(r *config.Route) bool { return !r.Refuses() && r.Redirect == nil }

func (f *family) matches() []route.Rule {
	if f.rules == nil {
		for _, r := range f.routes {
			f.rules = append(f.rules, Rule(r))
		}
	}
	return f.rules
}

// outers returns the routes around one that have a setting for it.
func (f *family) outers(i int) []route.Outer {
	if !admits(f.routes[i]) {
		return nil
	}
	all, known := f.around[i]
	if !known {
		if f.guards == nil {
			f.guards = route.NewNesting(f.matches(), func(i int) bool { return bequeaths(f.routes[i]) })
		}
		all = f.guards.Around(i)
		f.around[i] = all
	}
	return all
}

// nearest returns the innermost route that lies around all hosts of one and has a setting, or None.
func (f *family) nearest(i int, has func(*config.Route) bool) int {
	best := None
	for _, o := range f.outers(i) {
		if o.Whole && has(f.routes[o.Rule]) && (best == None || f.guards.Inside(o.Rule, best)) {
			best = o.Rule
		}
	}
	return best
}

func hasAuth(r *config.Route) bool { return r.Auth != nil }
func hasWAF(r *config.Route) bool  { return r.WAF != nil }

func (f *family) heritage(i int) Heritage {
	r, h := f.routes[i], Heritage{Auth: None, Firewall: None}
	if outer := f.loginFrom(i); outer != None {
		h.Auth = f.indexes[outer]
	}
	if r.WAF != nil {
		merged := f.firewall(i)
		h.WAF, h.Firewalls = merged.WAF, merged.from
	} else if outer := f.nearest(i, hasWAF); f.waf != nil && r.Serves() && outer != None && f.routes[outer].WAF.On() {
		h.Firewall = f.indexes[outer]
	}
	if len(r.Limits) > 0 {
		f.eachOuterLimit(i, func(outer, k int) {
			if replaces(r.Limits, f.routes[outer].Limits[k]) {
				h.Limits = append(h.Limits, Limit{f.indexes[outer], k})
			}
		})
	}
	return h
}

// loginFrom returns the route whose login replaces the listener's for another one, or None.
func (f *family) loginFrom(i int) int {
	if f.auth == nil || f.routes[i].Auth != nil {
		return None
	}
	if outer := f.nearest(i, hasAuth); outer != None && f.routes[outer].Auth.On() {
		return outer
	}
	return None
}

func (f *family) eachOuterLimit(i int, visit func(outer, k int)) {
	for _, o := range f.outers(i) {
		if outer := f.routes[o.Rule]; !outer.Refuses() {
			for k := range outer.Limits {
				visit(o.Rule, k)
			}
		}
	}
}

// replaces reports whether some limits restrict all that an outer limit does: the rate or the concurrency of the same requests
// and clients. So a rate limit does not replace a limit on failed logins.
func replaces(own []config.RouteLimit, outer config.RouteLimit) bool {
	rate, concurrency := outer.Rate == 0, outer.Requests == 0
	for _, l := range own {
		if l.CountsLike(outer) {
			rate = rate || l.Rate > 0 && sameSet(l.Status, outer.Status)
			concurrency = concurrency || l.Requests > 0
		}
	}
	return rate && concurrency
}

func sameSet[T cmp.Ordered](a, b []T) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// firewall is a route's WAF with the keys that it inherits.
type firewall struct {
	*config.WAF
	wider *config.WAF // where the keys come from; nil: the defaults
	from  []int       // the outer routes among these, by their places in the listener
}

// firewall merges the WAF of a route that has one. It returns nil while it does so already: two routes can lie inside each other.
func (f *family) firewall(i int) *firewall {
	if merged, known := f.merging[i]; known {
		return merged
	}
	f.merging[i] = nil
	merged := f.widerFirewall(i)
	merged.WAF = f.routes[i].WAF.Over(merged.wider)
	f.merging[i] = merged
	return merged
}

// widerFirewall returns the WAF from which a route inherits, without the route's own keys.
func (f *family) widerFirewall(i int) *firewall {
	if outer := f.nearest(i, hasWAF); outer != None {
		if of := f.firewall(outer); of != nil {
			return &firewall{wider: of.WAF, from: append(slices.Clip(of.from), f.indexes[outer])}
		}
	}
	if f.routes[i].Owner == f.listener.Owner {
		return &firewall{wider: f.listener.WAF}
	}
	return &firewall{}
}
