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
func newOverlaps(rules []Rule, a *Access) *overlaps {
	d := newDraft(0)
	d.all = true
	for i, g := range a.Guards {
		if !g.own().restricts() || g.Refuses && rules[i].isFallback() {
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

// comparePaths reports whether a guarded rule for the request's host has a path. o may be nil.
func (o *overlaps) comparePaths(r Request) bool {
	return o != nil && o.guarded.hosts[o.guarded.host(r.Host())].pathsUp
}

// eachOverlap calls visit for the guarded rules that match, unless the request is an exception to them. It may visit a
// rule several times.
func (i *inquiry) eachOverlap(taken int, path []byte, visit func(rule int)) {
	o, r, repeated := i.t.overlaps, i.r, i.repeated
	h := o.guarded.host(r.Host())
	try := func(e entry, _ rank) {
		rule := int(e.rule)
		if rule != taken && e.condition.matches(r, repeated) && (i.t.absolute || !i.inside(taken, rule) && !i.excepted(rule, path)) {
			visit(rule)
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

// excepted reports whether a rule inside a guarded one would take the request from it, if a third rule did not.
func (i *inquiry) excepted(guarded int, path []byte) bool {
	guard, exception := rank(math.MaxUint64), rank(math.MaxUint64)
	i.t.eachCandidate(i.host, path, i.r, false, func(e entry, at rank) {
		switch rule := int(e.rule); {
		case rule == guarded:
			guard = min(guard, at)
		case at < exception && i.t.access.guard(rule).admits() && e.condition.outcome(i.r) == always && i.inside(rule, guarded):
			exception = at
		}
	})
	return exception < guard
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
		is = extentInside(i.t.rules[inner], &i.t.rules[outer])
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
