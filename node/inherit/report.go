package inherit

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/proxy/policy/route"
)

// Inherited is what a route inherits from one outer route, or from its listener.
type Inherited struct {
	Listener string   `json:"listener"`
	Route    string   `json:"route"`
	From     string   `json:"from,omitempty"` // the outer route; empty: the listener
	Keys     []string `json:"keys"`           // auth, limits, waf, max_body
	// Plain says that the route, or one around it, adds no guard. If the previous release has stored it, it stays an exception.
	Plain bool `json:"plain"`
}

// List returns what the routes of a valid configuration inherit from outer routes, and their WAFs from the listener.
func List(c config.Config) (all []Inherited) {
	type heir struct{ listener, route, from string }
	stored := map[heir][]string{}
	for _, one := range list(Migrated(c)) {
		stored[heir{one.Listener, one.Route, one.From}] = one.Keys
	}
	for _, one := range list(c) {
		kept := func(key string) bool { return slices.Contains(stored[heir{one.Listener, one.Route, one.From}], key) }
		keys := one.Keys
		for _, one.Plain = range []bool{false, true} {
			one.Keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return kept(key) == one.Plain })
			if len(one.Keys) > 0 {
				all = append(all, one)
			}
		}
	}
	return all
}

func list(c config.Config) (all []Inherited) {
	for at := range c.Listeners {
		l := &c.Listeners[at]
		for f := range families(l) {
			for i, r := range f.routes {
				for _, o := range f.outers(i) {
					if keys := f.inheritedKeys(i, o.Rule); len(keys) > 0 {
						all = append(all, Inherited{Listener: l.Name, Route: r.Name, From: f.routes[o.Rule].Name, Keys: keys})
					}
				}
				if r.WAF.On() && len(f.firewall(i).from) == 0 && !reflect.DeepEqual(f.firewall(i).WAF, r.WAF) {
					all = append(all, Inherited{Listener: l.Name, Route: r.Name, Keys: []string{"waf"}})
				}
			}
		}
	}
	return all
}

// inheritedKeys returns the guards of an outer route that neither a route nor one between the two replaces.
func (f *family) inheritedKeys(i, outer int) (keys []string) {
	from, between := f.routes[outer], []*config.Route{f.routes[i]}
	for _, o := range f.outers(i) {
		if o.Rule != outer && o.Whole && f.guards.Inside(o.Rule, outer) && admits(f.routes[o.Rule]) {
			between = append(between, f.routes[o.Rule])
		}
	}
	add := func(key string, has bool, replaced func(*config.Route) bool) {
		if has && !slices.Contains(keys, key) && !slices.ContainsFunc(between, replaced) {
			keys = append(keys, key)
		}
	}
	add("auth", from.Auth.On(), hasAuth)
	if from.Refuses() {
		return keys
	}
	for _, l := range from.Limits {
		add("limits", true, func(r *config.Route) bool { return r.Limits != nil && (len(r.Limits) == 0 || replaces(r.Limits, l)) })
	}
	add("waf", from.WAF.On() && f.routes[i].Serves(), func(r *config.Route) bool { return r.WAF != nil && !r.WAF.On() })
	add("max_body", f.listener.Lowers(from.MaxBody), func(r *config.Route) bool { return r.MaxBody != nil })
	return keys
}

// Gap is a setting that goes off silently.
type Gap struct {
	diag.FieldError
	// ID stays the same while other objects change.
	ID string
}

// Gaps returns the guards of a valid configuration that can never apply, the routes that open a closed area,
// and the servers that lose their pool's TLS.
func Gaps(c config.Config) (all []Gap) {
	for at := range c.Listeners {
		l := &c.Listeners[at]
		for hidden, by := range Hidden(l) {
			r, remedy := &l.Routes[hidden], "remove one of the two"
			if l.RouteOrder == config.RouteOrderListed {
				remedy = "move this route before that one, or remove it"
			}
			all = append(all, Gap{
				diag.FieldError{Path: fmt.Sprintf("listeners[%d].routes[%d]", at, hidden), Message: fmt.Sprintf(
					"is a guard that can never apply, since route %s takes the requests of route %s: %s",
					diag.Quote(l.Routes[by].Name), diag.Quote(r.Name), remedy)},
				"route " + l.Name + "/" + r.Name + " behind " + l.Routes[by].Name,
			})
		}
	}
	all = append(all, openedAreas(c)...)
	for at := range c.Pools {
		all = append(all, lostTLS(diag.Element("pools", at), &c.Pools[at])...)
	}
	return all
}

// Hidden yields the indexes of the guarded routes whose requests another route serves without that guard, and of that route.
func Hidden(l *config.Listener) func(yield func(hidden, by int) bool) {
	listed := l.RouteOrder == config.RouteOrderListed
	return func(yield func(hidden, by int) bool) {
		for f := range families(l) {
			var serving *route.Nesting
			for i, r := range f.routes {
				// In the specific order, other routes get or inherit all other guards.
				if !r.Refuses() && r.Ban == 0 && (!listed || !restricts(l, r)) {
					continue
				}
				if serving == nil {
					serving = route.NewNesting(f.matches(), func(i int) bool { return admits(f.routes[i]) })
				}
				by := serving.Hidden(i, listed)
				if by != route.None && !sameGuards(r, f.routes[by]) && !yield(f.indexes[i], f.indexes[by]) {
					return
				}
			}
		}
	}
}

// HostsOutside returns the hosts of a hidden route for which the route that hides it does not.
func HostsOutside(hidden, by *config.Route) []string {
	return slices.DeleteFunc(slices.Clone(hidden.Hosts), func(host string) bool {
		rules := []route.Rule{{Hosts: []string{host}, HostRegex: hidden.HostRegex}, {Hosts: by.Hosts, HostRegex: by.HostRegex}}
		return route.NewNesting(rules, func(i int) bool { return i == 1 }).Inside(0, 1)
	})
}

func restricts(l *config.Listener, r *config.Route) bool {
	return r.Auth.On() || r.WAF.On() || len(r.Limits) > 0 || l.Lowers(r.MaxBody)
}

func sameGuards(a, b *config.Route) bool {
	guards := func(r *config.Route) []any { return []any{r.Refuses(), r.Ban, r.Auth, r.WAF, r.Limits, r.MaxBody} }
	return reflect.DeepEqual(guards(a), guards(b))
}
