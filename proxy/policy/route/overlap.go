package route

import (
	"maps"
	"math"
	"slices"
	"sync/atomic"
)

// overlaps finds the guarded rules that match a request in addition to the rule that takes it.
type overlaps struct {
	guarded *Table // It has the guarded rules in their widened form, under their own indexes.
	// known has for each rule where it lies inside other rules. A pair is compared when a request first needs it,
	// since comparing all pairs would take quadratic time. The maps do not change once they are stored.
	known []atomic.Pointer[map[int]extent]
}

// newOverlaps returns nil if no rule has a guard of its own.
func newOverlaps(rules []Rule, a *Access, listed bool) *overlaps {
	d := newDraft(0)
	d.all = true
	for i, g := range a.Guards {
		if listed {
			g = g.heritable()
		}
		if !g.own().restricts() || a.Guards[i].Refuses && rules[i].isFallback() {
			continue
		}
		d.add(i, widened(rules[i]))
	}
	if len(d.hosts) == 0 {
		return nil
	}
	return &overlaps{guarded: d.table(), known: make([]atomic.Pointer[map[int]extent], len(rules))}
}

// isFallback reports whether a rule stands in for a pool that is down. Its error page must not take other routes down too.
func (r *Rule) isFallback() bool {
	return slices.ContainsFunc(r.When, func(w When) bool { return w.Pool != "" && w.Not })
}

// widened returns a guarded rule as it must be compared. Many servers ignore the letter case of paths, and answer HEAD
// with the code for GET.
func widened(r Rule) Rule {
	if r.Path != "" && r.PathKind != Regex {
		path, _ := normalise(nil, []byte(r.Path), strict)
		r.Path = string(appendLower(nil, path))
	}
	if slices.Contains(r.Methods, "GET") && !slices.Contains(r.Methods, "HEAD") {
		r.Methods = append(slices.Clip(r.Methods), "HEAD")
	}
	return r
}

// comparePaths reports whether a guarded rule with a path may apply to a request whose own rule has none.
func (t *Table) comparePaths(r Request) bool {
	o := t.overlaps
	return o != nil && !t.listed && o.guarded.hosts[o.guarded.host(r.Host())].pathsUp
}

// demandOverlaps collects the demands of the guarded rules that match a request which another rule takes.
func (i *inquiry) demandOverlaps(taken int, path []byte) {
	o, r, repeated := i.t.overlaps, i.r, i.repeated
	h := o.guarded.host(r.Host())
	try := func(e entry, _ rank) {
		if rule := int(e.rule); rule != taken && e.condition.matches(r, repeated) {
			i.demandOverlap(taken, rule, path)
		}
	}
	spelled := func(path []byte) {
		o.guarded.eachCandidate(h, path, r, repeated, try)
		if n := len(path) - 1; n > 0 && path[n] == '/' { // Express and Rails ignore a final slash.
			o.guarded.eachCandidate(h, path[:n], r, repeated, try)
		}
	}
	spelled(path)
	if o.guarded.hosts[h].pathsUp && slices.ContainsFunc(path, isUpper) {
		s := scratches.Get().(*scratch)
		defer scratches.Put(s)
		spelled(appendLower(s.a[:0], path))
	}
}

// demandOverlap adds what remains of a guard for a request that another rule takes.
func (i *inquiry) demandOverlap(taken, guarded int, path []byte) {
	g := i.t.access.guard(guarded).own()
	if i.t.absolute {
		i.demand(guarded, g, guarded)
		return
	}
	protected := guarded
	switch inner := i.t.access.guard(taken); {
	case i.inside(taken, guarded):
		g.passTo(inner)
		if inner.Fixed {
			g.Checks[Firewall] = 0
		}
		protected = taken
	case i.t.listed:
		return
	}
	if g.restricts() {
		i.except(&g, guarded, path)
		i.demand(guarded, g, protected)
	}
}

// except reduces a guard by each rule inside it that would take the request from it, if a third rule did not.
func (i *inquiry) except(g *Guard, guarded int, path []byte) {
	own := rank(math.MaxUint64)
	i.t.eachCandidate(i.host, path, i.r, false, func(e entry, at rank) {
		if int(e.rule) == guarded {
			own = min(own, at)
		}
	})
	i.t.eachCandidate(i.host, path, i.r, false, func(e entry, at rank) {
		inner := i.t.access.guard(int(e.rule))
		if at < own && inner.admits() && e.condition.outcome(i.r) == always && i.inside(int(e.rule), guarded) {
			g.passTo(inner)
			i.keepReplacement(int(e.rule))
		}
	})
}

// keepReplacement demands the checks of a rule that has lifted those of an outer one. Only the listed order needs that:
// otherwise they are demanded like those of any rule that matches.
func (i *inquiry) keepReplacement(rule int) {
	if i.t.listed && rule != i.Rule {
		i.demand(rule, i.t.access.guard(rule).own().heritable(), rule)
	}
}

// inside reports whether a rule lies inside a guarded one, for the request's host.
func (i *inquiry) inside(inner, outer int) bool {
	if inner == None {
		return false
	}
	o := i.t.overlaps
	var known map[int]extent
	if stored := o.known[inner].Load(); stored != nil {
		known = *stored
	}
	is, compared := known[outer]
	if !compared {
		is = new(comparer).extent(&i.t.rules[inner], new(widened(i.t.rules[outer])))
		more := map[int]extent{outer: is}
		maps.Copy(more, known)
		o.known[inner].Store(&more) // If this replaces the map of another goroutine, that pair is compared again.
	}
	return is.has(i.r.Host())
}

func isUpper(c byte) bool { return 'A' <= c && c <= 'Z' }

// appendLower appends a text with the letters of ASCII in lower case.
func appendLower(dst, text []byte) []byte {
	for _, c := range text {
		if isUpper(c) {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}
