package inherit

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// Migrated returns a configuration that was stored before routes inherited guards, as it must be written now. A plain inner
// route was the way to make an exception, so it gets one. A route that adds a guard inherits the others.
// The result shares all that stays the same, and migrating it again changes nothing.
func Migrated(c config.Config) config.Config {
	return mapRoutes(c, func(f *family, i int) *config.Route {
		if !plain(f.routes[i]) {
			return nil
		}
		return f.excepted(i)
	})
}

func plain(r *config.Route) bool {
	return !r.Auth.On() && r.WAF == nil && r.Limits == nil && r.MaxBody == nil
}

// Isolated returns a configuration in which no route inherits anything. It is for those that were made from another
// proxy's, where each route has all its settings.
func Isolated(c config.Config) config.Config {
	c = mapRoutes(c, (*family).excepted)
	c = mapRoutes(c, (*family).openToAll)
	c.Pools = slices.Clone(c.Pools)
	for i := range c.Pools {
		spreadTLS(&c.Pools[i])
	}
	return c
}

// mapRoutes replaces the routes for which change does not return nil.
func mapRoutes(c config.Config, change func(f *family, i int) *config.Route) config.Config {
	before := c.Listeners
	for at := range before {
		for f := range families(&before[at]) {
			for i, index := range f.indexes {
				if r := change(f, i); r != nil {
					*ownRoute(&c, before, at, index) = *r
				}
			}
		}
	}
	return c
}

// ownListener returns a listener of c that may be changed. It copies the list if c still shares that with before.
func ownListener(c *config.Config, before []config.Listener, at int) *config.Listener {
	if &c.Listeners[0] == &before[0] {
		c.Listeners = slices.Clone(before)
	}
	return &c.Listeners[at]
}

// ownRoute is the same for a route.
func ownRoute(c *config.Config, before []config.Listener, at, index int) *config.Route {
	l := ownListener(c, before, at)
	if &l.Routes[0] == &before[at].Routes[0] {
		l.Routes = slices.Clone(l.Routes)
	}
	return &l.Routes[index]
}

// excepted returns a route with the keys that keep it from inheriting anything, or nil if it needs none.
func (f *family) excepted(i int) *config.Route {
	was := f.routes[i]
	if len(f.outers(i)) == 0 && was.WAF == nil {
		return nil
	}
	r := *was
	for _, o := range f.outers(i) {
		outer := f.routes[o.Rule]
		// A secret for tokens is sealed for its place, so it cannot be copied. That route inherits the outer login.
		if r.Auth == nil && outer.Auth.On() && !f.auth.HasSealedSecrets() {
			r.Auth = cmp.Or(f.auth, &config.Auth{Enabled: new(false)})
		}
		if r.WAF == nil && outer.WAF.On() && r.Serves() {
			r.WAF = cmp.Or(f.waf, &config.WAF{Enabled: new(false)})
		}
		if r.MaxBody == nil && !outer.Refuses() && f.listener.Lowers(outer.MaxBody) {
			r.MaxBody = new(f.listener.Limits.Body)
		}
	}
	if r.WAF.On() {
		r.WAF = r.WAF.Despite(f.widerFirewall(i).wider)
	}
	f.eachOuterLimit(i, func(outer, k int) {
		switch l := f.routes[outer].Limits[k]; {
		case len(r.Limits) == 0:
			r.Limits = []config.RouteLimit{}
		case !replaces(r.Limits, l) && len(r.Limits) < mostLimits:
			r.Limits = append(slices.Clip(r.Limits), l.Lifted())
		}
	})
	if reflect.DeepEqual(&r, was) {
		return nil
	}
	return &r
}

var mostLimits = schema.Of(reflect.TypeFor[config.Route]()).ByKey["limits"].Max

// Unmigrated returns the form of next that means the same in a cluster that still migrates what it has stored, which the
// previous release can run too. It keeps the routes of stored that have not changed. ok is false if there is no such form.
func Unmigrated(next, stored config.Config) (_ config.Config, ok bool) {
	next = withoutIdleBlanks(next)
	old, migrated := stored.Index(), Migrated(stored).Index()
	form := next
	for at := range next.Listeners {
		l := &next.Listeners[at]
		was, shown := old.Listener(l.Name), migrated.Listener(l.Name)
		rewritten := map[string]int{}
		for k := 0; was != nil && k < len(was.Routes) && &was.Routes[0] != &shown.Routes[0]; k++ {
			if plain(&was.Routes[k]) {
				rewritten[was.Routes[k].Name] = k
			}
		}
		for index := range l.Routes {
			r := &l.Routes[index]
			if k, found := rewritten[r.Name]; found && reflect.DeepEqual(r, &shown.Routes[k]) {
				r = ownRoute(&form, next.Listeners, at, index)
				*r = was.Routes[k]
			}
			if hasBlanks(r) { // It may be what a plain route becomes, which is checked below.
				r = ownRoute(&form, next.Listeners, at, index)
				*r = *withoutGuards(r)
			}
		}
	}
	again := Migrated(form)
	return form, again.Is(next) || reflect.DeepEqual(again.Listeners, next.Listeners)
}

func withoutGuards(r *config.Route) *config.Route {
	plain := *r
	plain.Auth = nil
	plain.Limits = nil
	plain.WAF = nil
	plain.MaxBody = nil
	return &plain
}

// hasBlanks reports whether a route has a value that turns an inherited one off. The previous release would drop it.
func hasBlanks(r *config.Route) bool {
	return r.Limits != nil && len(r.Limits) == 0 || r.WAF.WithoutBlanks(nil) != r.WAF
}

// withoutIdleBlanks removes the values that would turn an inherited one off, where none is inherited.
func withoutIdleBlanks(c config.Config) config.Config {
	before := c.Listeners
	for at := range before {
		l := &before[at]
		if w := l.WAF.WithoutBlanks(nil); w != l.WAF {
			ownListener(&c, before, at).WAF = w
		}
		for index := range l.Routes {
			if r := &l.Routes[index]; r.Limits != nil && len(r.Limits) == 0 {
				ownRoute(&c, before, at, index).Limits = nil // The pass below restores those that have an effect.
			}
		}
		for f := range families(l) {
			for i, r := range f.routes {
				if !hasBlanks(r) {
					continue
				}
				own := ownRoute(&c, before, at, f.indexes[i])
				f.eachOuterLimit(i, func(int, int) { own.Limits = r.Limits })
				if r.WAF != nil {
					own.WAF = r.WAF.WithoutBlanks(f.firewall(i).wider)
				}
			}
		}
	}
	return c
}
