package route

import "math"

// rank orders the entries that match a request. The lowest one takes it.
type rank uint64

// eachCandidate calls visit for the entries whose host and path match, in no order. It may leave out entries whose
// conditions do not hold: with repeated, for none of the request's values.
func (t *Table) eachCandidate(h uint32, path []byte, r Request, repeated bool, visit func(entry, rank)) {
	var stage rank // It counts the lists in the order in which find tries them. All regexes of a host are one stage.
	list := func(l *list, order int32) {
		at := func(e entry, i int) {
			if t.listed {
				visit(e, rank(e.rule))
			} else {
				visit(e, stage<<48|rank(order)<<24|rank(i))
			}
		}
		if l.begin == l.after {
			if l.rule != None {
				at(entry{rule: l.rule}, 0)
			}
			return
		}
		entries := t.entries[l.begin:l.after]
		var filter prefilter
		if len(entries) >= longList {
			filter = t.filters[l.begin]
		}
		filter.scan(len(entries), nil, r, repeated, func(i int) bool {
			at(entries[i], i)
			return true
		})
	}
	for ; h != 0; h = t.hosts[h].up {
		at := &t.hosts[h]
		if at.root != 0 && len(path) > 0 && path[0] == '/' { // not "*"
			n, whole := t.walk(at.root, path[1:])
			if stage++; whole {
				list(&t.nodes[n].exact, 0)
			}
			for ; n != 0; n = t.nodes[n].up {
				stage++
				list(&t.nodes[n].prefix, 0)
			}
		}
		stage++
		for g := t.patterns[at.regexes].candidates(path); g != nil; g = g.up {
			g.filter.each(len(g.patterns), path, r, func(i int) bool {
				if p := &g.patterns[i]; p.regex.Match(path) {
					list(&p.rules, p.order)
				}
				return true
			})
		}
		stage++
		list(&at.rest, 0)
	}
}

// eachPossible calls visit for each rule that takes a request under some choice of its repeated values, and for None if
// it may match no rule.
func (t *Table) eachPossible(h uint32, path []byte, r Request, visit func(rule int)) {
	last := rank(math.MaxUint64) // No rule after one that always matches can take the request.
	t.eachCandidate(h, path, r, true, func(e entry, at rank) {
		if at < last && e.condition.outcome(r) == always {
			last = at
		}
	})
	t.eachCandidate(h, path, r, true, func(e entry, at rank) {
		if at <= last && e.condition.matches(r, true) {
			visit(int(e.rule))
		}
	})
	if last == math.MaxUint64 {
		visit(None)
	}
}
