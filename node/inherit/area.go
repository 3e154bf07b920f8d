package inherit

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/proxy/policy/route"
)

// A closed area is a refusal with a route that differs from it only by its sources: "only the office may enter". Each inner
// route is an exception to a refusal, so one that was written to add a limit would let everybody in. Its sources cannot be
// inherited, since they would change which route wins. So it must have its own.

// openedAreas returns the routes that only add a guard inside a closed area, and have no sources.
func openedAreas(c config.Config) (all []Gap) {
	for at := range c.Listeners {
		l := &c.Listeners[at]
		for f := range families(l) {
			for i, r := range f.routes {
				refusal, gate := f.closedArea(i)
				if gate == None {
					continue
				}
				message := fmt.Sprintf(`would let everybody into route %s, which only the sources of route %s may enter: `+
					`give route %s these sources too, or [0.0.0.0/0, "::/0"] if it is for everybody`,
					diag.Quote(f.routes[refusal].Name), diag.Quote(f.routes[gate].Name), diag.Quote(r.Name))
				all = append(all, Gap{
					diag.FieldError{Path: fmt.Sprintf("listeners[%d].routes[%d]", at, f.indexes[i]), Message: message},
					"route " + l.Name + "/" + r.Name + " opens " + f.routes[refusal].Name,
				})
			}
		}
	}
	return all
}

// openToAll returns a route that says that it opens a closed area, or nil if it opens none.
func (f *family) openToAll(i int) *config.Route {
	if _, gate := f.closedArea(i); gate == None {
		return nil
	}
	r := *f.routes[i]
	r.Sources = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}
	return &r
}

// closedArea returns the refusal and the route with sources whose area a route opens without saying so, or None.
func (f *family) closedArea(i int) (refusal, gate int) {
	r := f.routes[i]
	adds := len(r.Limits) > 0 || r.WAF.On() || r.MaxBody != nil && *r.MaxBody != f.listener.Limits.Body
	if !adds || !admits(r) || len(r.Sources) > 0 || r.Auth != nil || f.areas() == nil {
		return None, None
	}
	n, around := f.areas(), f.areas().Around(i)
	for _, closed := range around {
		if !f.routes[closed.Rule].Refuses() || len(f.routes[closed.Rule].Sources) > 0 {
			continue
		}
		gate = None
		for _, o := range around {
			other := f.routes[o.Rule]
			if !admits(other) || !n.Inside(o.Rule, closed.Rule) {
				continue
			}
			if len(other.Sources) == 0 { // This route is inside an exception for everybody.
				gate = None
				break
			}
			if n.Inside(closed.Rule, o.Rule) {
				gate = o.Rule
			}
		}
		if gate != None {
			return closed.Rule, gate
		}
	}
	return None, None
}

// nestingOfAreas compares all routes without their sources. It returns nil if there can be no closed area.
func (f *family) nestingOfAreas() *route.Nesting {
	isGate := func(r *config.Route) bool { return admits(r) && len(r.Sources) > 0 }
	if !slices.ContainsFunc(f.routes, isGate) || !slices.ContainsFunc(f.routes, (*config.Route).Refuses) {
		return nil
	}
	rules := slices.Clone(f.matches())
	for i := range rules {
		rules[i].Sources = nil
	}
	return route.NewNesting(rules, func(int) bool { return true })
}
