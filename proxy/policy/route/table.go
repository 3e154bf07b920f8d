package route

import (
	"bytes"
	"sync"
)

// None is the result of Match and Find if no rule applies to a request.
const None = -1

// Reason says why no rule applies to a request.
type Reason uint8

// The reasons. Found is the reason of a match. NoRule should be answered with
// 404, the others with 400.
const (
	Found         Reason = iota
	NoRule               // none matches
	BadPath              // the path has no reading, for example because of a malformed encoding
	LongPath             // the path needs normalising and is too long for it
	AmbiguousPath        // different rules apply to the readings of the path
	reasons              // number of reasons
)

func (r Reason) String() string {
	if r >= reasons {
		return "unknown"
	}
	return [reasons]string{"found", "no rule", "bad path", "long path", "ambiguous path"}[r]
}

// Table is the compiled form of rules. It is immutable, and safe for concurrent
// use.
//
// Hosts, labels and nodes are referred to by their indexes in these slices.
// Index 0 means none, except for labels, where it is the root.
type Table struct {
	sharing *sharing // If it is not nil, the rules have several owners, and all other fields are empty.

	listed   bool // the first rule that matches applies
	rules    []Rule
	hosts    []host
	labels   []label
	nodes    []node
	patterns []patternIndex // for each host with regexes; the first element is empty
	entries  []entry
	filters  map[uint32]prefilter // for long lists, by their first entry

	exact    index  // finds hosts by name; the parent is always 0
	domains  index  // finds the labels of wildcards, from the right
	segments index  // finds nodes by the segments of a path
	any      uint32 // the host for rules without hosts

	access       Access
	guarded      bool         // Some guard restricts access. Otherwise, the next fields are empty.
	repeatable   []repeatable // the names whose values rules test
	testsTexts   bool         // A rule has a When, whose variables keep their percent-encoding.
	testsMethods bool
	absolute     bool      // No rule is an exception to a guard.
	moves        *moves    // nil: no rewritten path can reach a guard
	overlaps     *overlaps // nil: no rule has a guard of its own
}

// host holds the rules of one host.
type host struct {
	up        uint32 // the next less specific host, which matches all names of this one
	root      uint32 // root node of the exact paths and prefixes
	regexes   uint32 // index in patterns
	rest      list   // rules without a path
	paths     bool   // a rule of this host has a path
	pathsUp   bool   // the same for this host or a less specific one
	firstPath int32  // the first rule of this host that has a path, or never; in the listed order only
}

// label is a node in the tree of wildcards. The tree begins with the last label
// of a name.
type label struct {
	host  uint32 // host of the wildcard that ends here
	inner bool   // has children
}

// node is a node in the tree of rules' paths, which has one level for each
// segment. The root is the empty prefix.
type node struct {
	up            uint32 // the nearest node above that has prefix rules
	inner         bool   // has children
	exact, prefix list   // rules for exactly this path, and for this path with all paths below it
}

// list has the rules for one host and path, the most specific first. Most lists
// have a single rule without further conditions, which is stored in the list
// itself.
type list struct {
	rule         int32 // None if there is no such rule
	begin, after uint32
}

// entry is an element of a list.
type entry struct {
	condition *condition // nil: always holds
	rule      int32
}

// scratch has buffers for the two readings of a path.
type scratch struct{ a, b [maxNormal]byte }

// scratches has buffers for paths that need normalising and for decoded values.
// They cannot be on the stack, because they are passed to regexes and would
// escape.
var scratches = sync.Pool{New: func() any { return new(scratch) }}

// Find returns the index of the rule that matches a request best, or None and the reason. It ignores guards.
// It is not for rules with an Owner.
func (t *Table) Find(r Request) (int, Reason) {
	path := r.Path()
	return t.findAt(t.host(r.Host()), path, plain(path) || string(path) == "*", r)
}

// findAt is Find for a known host. usual says that the path needs no normalising.
func (t *Table) findAt(h uint32, path []byte, usual bool, r Request) (int, Reason) {
	n := t.access.Normalization
	if usual || !t.hosts[h].pathsUp && !n.DecodesSlashes() {
		return answer(t.find(h, path, r))
	}
	s := scratches.Get().(*scratch)
	defer scratches.Put(s)
	own, why := n.reading(s.a[:0], path)
	switch {
	case why == BadPath && n.DecodesSlashes():
		return None, why
	case why != Found:
		return t.findUnread(h, r, why)
	case n != Strict:
		return answer(t.find(h, own, r))
	}
	other, ok := normalise(s.b[:0], path, lax)
	if !ok {
		return t.findUnread(h, r, BadPath)
	}
	rule := t.find(h, own, r)
	if !bytes.Equal(own, other) && t.find(h, other, r) != rule {
		return None, AmbiguousPath
	}
	return answer(rule)
}

func answer(rule int) (int, Reason) {
	if rule == None {
		return None, NoRule
	}
	return rule, Found
}

// host returns the most specific host that matches the name.
func (t *Table) host(name []byte) uint32 {
	if n := len(name); n > 0 && name[n-1] == '.' {
		name = name[:n-1] // RFC 3986 section 3.2.2
	}
	if h := t.exact.child(0, name); h != 0 {
		return h
	}
	return t.wild(name)
}

// wild is like host, but ignores exact names.
func (t *Table) wild(name []byte) uint32 {
	best := t.any
	for at := uint32(0); t.labels[at].inner; {
		i := bytes.LastIndexByte(name, '.')
		if i < 1 {
			break // a wildcard matches at least one label
		}
		if at = t.domains.child(at, name[i+1:]); at == 0 {
			break
		}
		if h := t.labels[at].host; h != 0 {
			best = h
		}
		name = name[:i]
	}
	return best
}

// find returns the rule for a path that is in normal form, or None.
func (t *Table) find(h uint32, path []byte, r Request) int {
	if t.listed {
		return t.findListed(h, path, r)
	}
	for h != 0 {
		at := &t.hosts[h]
		if at.paths {
			if rule := t.findPath(at, path, r); rule != None {
				return rule
			}
		}
		if rule := t.first(&at.rest, r); rule != None {
			return rule
		}
		h = at.up
	}
	return None
}

// findPath tries the rules of a host that have a path.
func (t *Table) findPath(h *host, path []byte, r Request) int {
	if h.root != 0 && path[0] == '/' { // not "*"
		n, whole := t.walk(h.root, path[1:])
		if whole {
			if rule := t.first(&t.nodes[n].exact, r); rule != None {
				return rule
			}
		}
		for n != 0 {
			at := &t.nodes[n]
			if rule := t.first(&at.prefix, r); rule != None {
				return rule
			}
			n = at.up
		}
	}
	found, order := None, int32(never)
	for g := t.patterns[h.regexes].candidates(path); g != nil; g = g.up {
		g.filter.each(len(g.patterns), path, r, func(i int) bool {
			p := &g.patterns[i]
			if p.order < order && p.regex.Match(path) {
				if rule := t.first(&p.rules, r); rule != None {
					found, order = rule, p.order
				}
			}
			return p.order < order
		})
	}
	return found
}

// walk follows the segments of a path, given without its first slash, down the
// tree as far as there are nodes. whole reports whether it reached the end of
// the path.
func (t *Table) walk(root uint32, rest []byte) (last uint32, whole bool) {
	n := root
	for t.nodes[n].inner {
		i := bytes.IndexByte(rest, '/')
		if i < 0 {
			if child := t.segments.child(n, rest); child != 0 {
				return child, true
			}
			break
		}
		child := t.segments.child(n, rest[:i])
		if child == 0 {
			break
		}
		n, rest = child, rest[i+1:]
	}
	return n, false
}

// findUnread finds a rule for a request whose path has no reading. If it
// reaches a host with rules that have a path, it returns None and the reason
// why.
func (t *Table) findUnread(h uint32, r Request, why Reason) (int, Reason) {
	if t.listed {
		return t.findListedUnread(h, r, why)
	}
	for h != 0 {
		at := &t.hosts[h]
		if at.paths {
			return None, why
		}
		if rule := t.first(&at.rest, r); rule != None {
			return rule, Found
		}
		h = at.up
	}
	return None, NoRule
}

// first returns the first rule of a list whose conditions hold, or None.
func (t *Table) first(l *list, r Request) int {
	if l.begin == l.after {
		return int(l.rule)
	}
	if rule := t.search(l, never, r); rule != never {
		return int(rule)
	}
	return None
}

// search returns the rule of the first entry of a list whose conditions hold, or else limit. It stops at a rule that
// is not below limit.
func (t *Table) search(l *list, limit int32, r Request) int32 {
	entries := t.entries[l.begin:l.after]
	var filter prefilter
	if len(entries) >= longList {
		filter = t.filters[l.begin]
	}
	filter.each(len(entries), nil, r, func(i int) bool {
		e := &entries[i]
		if e.rule < limit && (e.condition == nil || e.condition.holds(r)) {
			limit = e.rule
		}
		return e.rule < limit
	})
	return limit
}
