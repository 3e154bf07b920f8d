package route

import (
	"bytes"
	"slices"
)

// Normalization says by which reading of a path a rule is found; see the package's comment, "Other normalizations".
type Normalization uint8

// The normalizations.
const (
	Strict        Normalization = iota // the strict and the lax reading must have the same rule
	KeepSlashes                        // the strict reading decides
	DecodeSlashes                      // the same, but %2F is a slash, and no path leads above the root
	MergeSlashes                       // the same, and several slashes are one
)

// DecodesSlashes reports whether %2F is a slash.
func (n Normalization) DecodesSlashes() bool { return n == DecodeSlashes || n == MergeSlashes }

// manner returns the options of the reading that rules are compared with.
func (n Normalization) manner() manner {
	switch n {
	case DecodeSlashes:
		return decoding | rooted
	case MergeSlashes:
		return decoding | rooted | merging
	}
	return strict
}

// Guard describes how a rule restricts access, so that no other spelling of a path can bypass it.
type Guard struct {
	Refuses bool // all its requests get an error
	// Checks identify the checks that its requests must pass, such as a login. Each kind has its own index, at
	// which equal numbers stand for equal checks; 0: none.
	Checks [3]int32
	// HandsOn says that the rule forwards paths to something that may interpret them differently, such as a server.
	HandsOn bool
	// Moves says that the rule rewrites paths to another prefix, where the other rules do not show which paths are
	// protected.
	Moves bool
}

// covers reports whether a request that passes g has passed all checks that other requires.
func (g Guard) covers(other Guard) bool {
	for i, check := range other.Checks {
		if check != 0 && check != g.Checks[i] {
			return false
		}
	}
	return !other.Refuses
}

// Paths says how a table reads paths. The zero value is Strict, which needs no guards.
type Paths struct {
	Normalization Normalization
	Guards        []Guard // by rule; nil: no rule has any
	Unmatched     Guard   // the guard for requests that match no rule
}

func (p *Paths) guard(rule int) Guard {
	if rule == None || p.Guards == nil {
		return p.Unmatched
	}
	return p.Guards[rule]
}

// coversAll reports whether a request that passes g could get past no guard.
func (p *Paths) coversAll(g Guard) bool {
	return g.covers(p.Unmatched) && !slices.ContainsFunc(p.Guards, func(other Guard) bool { return !g.covers(other) })
}

// With returns a table of the same rules that reads paths as p says.
func (t *Table) With(p Paths) *Table {
	other := *t
	other.paths = p
	return &other
}

// findNormalised is Find for a path that is not plain, with another normalization than Strict.
func (t *Table) findNormalised(h uint32, path []byte, r Request) (int, Reason) {
	if len(path) > maxNormal {
		return t.findUnread(h, r, LongPath)
	}
	s := scratches.Get().(*scratch)
	defer scratches.Put(s)
	n := t.paths.Normalization
	own, ok := normalise(s.a[:0], path, n.manner())
	switch {
	case !ok && n.DecodesSlashes():
		return None, BadPath
	case !ok:
		return t.findUnread(h, r, BadPath)
	}
	rule := t.find(h, own, r)
	if t.hosts[h].pathsUp && t.getsPast(rule, h, path, own, s.b[:0], r) {
		return None, AmbiguousPath
	}
	return answer(rule)
}

// getsPast reports whether a server could interpret a path as one whose rule has stricter guards than the
// given rule. own is the reading by which that rule was found, and buffer has room for another one.
func (t *Table) getsPast(rule int, h uint32, path, own, buffer []byte, r Request) bool {
	passed := t.paths.guard(rule)
	if !passed.HandsOn {
		return false
	}
	if passed.Moves && bytes.Contains(own, []byte("..")) { // such as /api/..;/a, which leads out of the new prefix
		if reading, ok := normalise(buffer, own, lax); !ok || t.find(h, reading, r) != rule {
			return true
		}
	}
	guarded := func(reading []byte, ok bool) bool {
		if !ok { // a server's interpretation cannot be predicted
			return !t.paths.coversAll(passed)
		}
		return !bytes.Equal(reading, own) && !passed.covers(t.paths.guard(t.find(h, reading, r)))
	}
	for _, m := range [...]manner{lax, merging, decoding | merging} {
		if guarded(normalise(buffer, path, m)) {
			return true
		}
	}
	// A server that keeps empty segments lets ".." remove one of these. Finding nothing at //a does not count as a
	// protection.
	reading, ok := normalise(buffer, path, strict)
	if t.paths.Normalization == MergeSlashes {
		reading = slices.CompactFunc(reading, func(a, b byte) bool { return a == '/' && b == '/' })
	}
	return guarded(reading, ok) ||
		guarded(normalise(buffer, own, lax)) || // a rewritten path is made of own
		guarded(bytes.TrimSuffix(own, []byte("\n")), true) // the $ of most kinds of regexes matches before a last line feed
}
