package route

import (
	"bytes"
	"slices"
)

// Decision says what becomes of a request; see the package's comment, "Guards".
type Decision struct {
	Rule   int // None: Reason says why
	Reason Reason
	// Checks are those of other rules, which the request must pass besides those of Rule. They are in no order.
	Checks []Check
	// Path is the path that the server must get. It is nil if that is the one that the client has sent.
	Path []byte
}

// Check is one check of a rule, which is None for the listener's own.
type Check struct {
	Rule int
	Kind CheckKind
}

// Decide is like Find, but also applies the guards of the other rules. It allocates only for Checks and Path.
func (t *Table) Decide(r Request) Decision {
	if t.sharing != nil {
		return t.sharing.decide(r)
	}
	h, path := t.host(r.Host()), r.Path()
	usual := plain(path) || string(path) == "*"
	rule, why := t.findAt(h, path, usual, r)
	if why != Found && why != NoRule || usual && !t.guarded {
		return Decision{Rule: rule, Reason: why}
	}
	i := t.inquire(h, r, Decision{Rule: rule, Reason: why})
	if usual {
		i.resource(path, rule)
		return i.decision()
	}
	return i.unusual(path)
}

// Reach extends a decision for a request that turns out to ask for another path, such as the index file of a directory.
// The path is decoded. Only rules that single out that path count: a refusal of everything else does not.
func (t *Table) Reach(r Request, d Decision, path []byte) Decision {
	if t.sharing != nil {
		return t.sharing.extend(r, d, path, false)
	}
	if !t.guarded || d.Rule != None && t.rules[d.Rule].PathKind == Exact { // Such a rule names its one resource.
		return d
	}
	i := t.inquire(t.host(r.Host()), r, d)
	if other := t.find(i.host, path, r); other == d.Rule ||
		other != None && d.Rule != None && !new(comparer).inside(&t.rules[d.Rule], new(widened(t.rules[other]))) {
		i.reading(path, other)
	}
	return i.decision()
}

// inquiry collects what the guards demand of one request.
type inquiry struct {
	Decision
	t        *Table
	host     uint32
	r        Request
	taken    *Guard // that of Rule
	repeated bool   // Servers may find different values in the request for what a rule tests.
	refused  bool   // refusal is a rule that refuses the request, or None.
	refusal  int
	unclear  bool // The request has too many readings.
	moved    bool // The paths are those to which Rule rewrites the request.
}

func (t *Table) inquire(h uint32, r Request, d Decision) inquiry {
	i := inquiry{Decision: d, t: t, host: h, r: r, taken: t.access.guard(d.Rule)}
	i.repeated = i.taken.admits() && t.mayRepeat(r)
	return i
}

func (i *inquiry) decision() Decision {
	switch {
	case i.refused:
		rule, why := answer(i.refusal)
		return Decision{Rule: rule, Reason: why, Path: i.Path}
	case i.unclear:
		return Decision{Rule: None, Reason: AmbiguousPath}
	}
	return i.Decision
}

// unusual decides on a path that is not plain.
func (i *inquiry) unusual(path []byte) Decision {
	t, n := i.t, i.t.access.Normalization
	guarded := t.guarded && i.taken.admits()
	s := scratches.Get().(*scratch)
	defer scratches.Put(s)
	own, why := n.reading(s.a[:0], path)
	if why != Found { // Find has not needed the path, but a guard may.
		if guarded && t.hosts[i.host].pathsUp && (i.repeated || t.comparePaths(i.r)) {
			return Decision{Rule: None, Reason: why}
		}
		i.resource(path, i.Rule)
		return i.decision()
	}
	has := traitsOf(path)
	if has&unresolved != 0 {
		if kept, _ := normalise(s.b[:0], path, n.manner()|unresolved); !bytes.Equal(kept, own) {
			i.Path = n.Read(path).sent
			path = i.Path
		}
	}
	i.resource(own, i.Rule)
	if i.refused || !i.taken.Forwards || !t.hosts[i.host].pathsUp {
		return i.decision()
	}
	if i.leadsOut(own, s.b[:0]) || guarded && i.misread(path, own, has, s.b[:0]) {
		return Decision{Rule: None, Reason: AmbiguousPath}
	}
	if rest, is := afterAuthority(path); guarded && is && i.bypassedBy(normalise(s.b[:0], rest, lax)) {
		path = append([]byte("/"), bytes.TrimLeft(path, `/\`)...) // misread has found no guard for this reading.
		i.Path = path
	}
	if guarded && has&literal != 0 && i.bypassedBy(normalise(s.b[:0], path, n.manner()|literal)) {
		i.Path = decodeUnreserved(path) // RFC 3986 section 6.2.2.2 makes both the same path.
	}
	return i.decision()
}

// leadsOut reports whether a server could read a path as outside the prefix to which its rule moves it, as /api/..;/a.
func (i *inquiry) leadsOut(own, buffer []byte) bool {
	if i.taken.Moves == nil || !bytes.Contains(own, []byte("..")) {
		return false
	}
	reading, ok := normalise(buffer, own, lax)
	return !ok || i.t.find(i.host, reading, i.r) != i.Rule
}

// misread reports whether a server could read the path that it gets as one with a guard that the request has not passed.
func (i *inquiry) misread(sent, own []byte, has manner, buffer []byte) bool {
	var always manner
	if i.t.access.Normalization == MergeSlashes {
		always = merging // Finding nothing at //a does not count as a protection.
	}
	differs := func(reading []byte, ok bool) bool {
		return !(ok && bytes.Equal(reading, own)) && i.bypassedBy(reading, ok)
	}
	has &^= literal
	for m := range has.subsets {
		if has != 0 && differs(normalise(buffer, sent, m|always)) {
			return true
		}
	}
	return has != 0 && differs(normalise(buffer, own, lax)) || // a rewritten path is made of own
		differs(bytes.TrimSuffix(own, []byte("\n")), true) // the $ of most kinds of regexes matches before a last line feed
}

// bypassedBy reports whether another reading demands more than has been demanded. ok is false if there is no such reading.
func (i *inquiry) bypassedBy(reading []byte, ok bool) bool {
	if !ok { // A server's interpretation cannot be predicted.
		return !i.t.access.coversAll(*i.taken)
	}
	other := *i
	other.Checks = slices.Clip(i.Checks)
	other.resource(reading, i.t.find(i.host, reading, i.r))
	return other.refused || other.unclear || len(other.Checks) > len(i.Checks)
}

// mostScripts limits the scripts that one path can name, so that its cost does not grow with their number.
const mostScripts = 4

// resource collects the demands for a reading, whose rule is known, and for the scripts in it: servers run /admin.php
// for /admin.php/x.
func (i *inquiry) resource(path []byte, rule int) {
	if !i.t.guarded || !i.taken.admits() {
		return
	}
	i.reading(path, rule)
	if !i.taken.Forwards || !i.t.hosts[i.host].pathsUp {
		return
	}
	for n, end := 0, nextScript(path, 0); end > 0; n, end = n+1, nextScript(path, end) {
		if n == mostScripts {
			i.unclear = true
			return
		}
		meant := rule != None && i.t.rules[rule].begins(path[:end+1]) || i.moved && i.taken.Moves.begins(path[:end])
		if script := path[:end]; !meant {
			i.reading(script, i.t.find(i.host, script, i.r))
		}
	}
}

// reading collects the demands for one reading. rule is the one for the first values of the request.
func (i *inquiry) reading(path []byte, rule int) {
	if !i.repeated {
		i.takenBy(rule, path)
		return
	}
	i.t.eachPossible(i.host, path, i.r, func(rule int) { i.takenBy(rule, path) })
}

// takenBy collects the demands that hold if a rule takes a path: its own, and those of the rules that it overlaps.
func (i *inquiry) takenBy(rule int, path []byte) {
	g := i.t.access.guard(rule)
	if rule != i.Rule {
		i.demand(rule, *g, rule)
	}
	if g.admits() && i.t.overlaps != nil {
		i.demandOverlaps(rule, path)
	}
}

// demand adds the checks of a rule's guard that the request does not have to pass yet. protected is that rule,
// or one that inherits the guard.
func (i *inquiry) demand(rule int, g Guard, protected int) {
	if i.moved {
		if g = g.own(); !g.restricts() || !i.t.reaches(i.Rule, rule) && !i.t.reaches(i.Rule, protected) {
			return
		}
	}
	if g.Refuses && !i.refused {
		i.refused, i.refusal = true, rule
	}
	for kind, number := range g.Checks {
		same := func(c Check) bool {
			return c.Kind == CheckKind(kind) && i.t.access.guard(c.Rule).Checks[kind] == number
		}
		if number != 0 && number != i.taken.Checks[kind] && !slices.ContainsFunc(i.Checks, same) {
			i.Checks = append(i.Checks, Check{rule, CheckKind(kind)})
		}
	}
}
