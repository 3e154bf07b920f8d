package route

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Nesting finds the rules that lie around a rule, without comparing all pairs. It is not safe for concurrent use.
type Nesting struct {
	comparer
	rules []Rule
	outer map[int]*Rule // the rules that can be found, in their widened form
	index *Table        // their hosts and paths
}

// Outer is a rule that matches every request of another one, at least for some of its hosts.
type Outer struct {
	Rule  int
	Whole bool // That is so for all hosts of the inner rule.
}

// NewNesting returns the nesting of valid rules of one owner. It finds only those for which wanted returns true.
func NewNesting(rules []Rule, wanted func(rule int) bool) *Nesting {
	n := &Nesting{rules: rules, outer: map[int]*Rule{}}
	d := newDraft(0)
	d.all = true
	for i := range rules {
		if !wanted(i) {
			continue
		}
		r := widened(rules[i])
		n.outer[i] = &r
		place := Rule{Hosts: r.Hosts}
		if r.pathRegex() != "/.*" {
			place.Path, place.PathKind = r.Path, r.PathKind
		}
		d.add(i, place)
	}
	n.index = d.table()
	return n
}

// Around returns the rules around a rule, in their order. They are compared as guards are: see the package's comment.
func (n *Nesting) Around(inner int) (all []Outer) {
	for _, i := range n.candidates(inner) {
		if e := n.extent(&n.rules[inner], n.outer[i]); e.all || len(e.hosts) > 0 {
			all = append(all, Outer{i, e.all})
		}
	}
	return all
}

// Inside reports whether a rule lies inside a wanted one, for all its hosts.
func (n *Nesting) Inside(inner, outer int) bool { return n.inside(&n.rules[inner], n.outer[outer]) }

// Hidden returns the first wanted rule that takes every request of a rule, at least for one host, or None. In the specific
// order, such a rule matters only if it is an exception to the other one, so it must also lie inside that.
func (n *Nesting) Hidden(rule int, listed bool) int {
	r := &n.rules[rule]
	for _, i := range n.candidates(rule) {
		other := &n.rules[i]
		e := n.extent(r, other)
		switch {
		case !e.all && len(e.hosts) == 0, !n.sameCase(r, other):
		case listed && i < rule:
			return i
		case !listed && cmp.Or(specificity(other)-specificity(r), rule-i) > 0 && n.inside(other, new(widened(*r))):
			return i
		}
	}
	return None
}

// sameCase reports whether the path of a rule lies inside another one's also if letter case and a final slash matter.
func (n *Nesting) sameCase(inner, outer *Rule) bool {
	return outer.pathRegex() == "/.*" || n.regexInside(inner.pathRegex(), outer.pathRegex())
}

// specificity orders rules that match the same requests, as the specific order does.
func specificity(r *Rule) int {
	rank := map[PathKind]int{Regex: 1, Prefix: 2, Exact: 3}[r.key().kind]
	if len(r.Hosts) > 0 {
		rank += 4
	}
	return rank
}

// candidates returns the wanted rules whose host and path match one request of a rule. All rules around it are among them.
func (n *Nesting) candidates(inner int) []int {
	if len(n.outer) == 0 {
		return nil
	}
	r, found := &n.rules[inner], map[int]bool{}
	var path []byte
	switch {
	case r.Path == "":
	case r.PathKind == Regex:
		path = n.sample(r.Path)
	default:
		path = []byte(rulePath(*r))
	}
	if len(path) == 0 {
		path = []byte("/")
	}
	hosts := []uint32{n.index.any}
	if len(r.Hosts) > 0 {
		hosts = nil
	}
	for _, host := range r.Hosts {
		hosts = append(hosts, n.index.host([]byte(strings.ToLower(host))))
	}
	lower := appendLower(nil, path)
	paths := [][]byte{path, lower, bytes.TrimSuffix(path, []byte("/")), bytes.TrimSuffix(lower, []byte("/"))}
	for _, h := range hosts {
		for _, path := range slices.CompactFunc(slices.Clone(paths), bytes.Equal) {
			n.index.eachCandidate(h, path, nil, false, func(e entry, _ rank) { found[int(e.rule)] = true })
		}
	}
	delete(found, inner)
	return slices.Sorted(maps.Keys(found))
}
