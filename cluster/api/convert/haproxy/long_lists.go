package haproxy

import (
	"slices"
	"strings"
)

// This file gives long lists of similar rules a form for which the builder needs fewer routes or less work.

// divideRewritings adds a condition on the path to each rewriting of a list that is too long for one request. Each then
// gets its own routes. A short list stays as it is, since conditions multiply the routes of all later rules.
func divideRewritings(rules []*rule) {
	lists := map[string][]*rule{}
	for _, r := range rules {
		if w := r.does.replaces; w != nil && !w.ofSent {
			if from, _ := w.beginning(); len(from) > len("/") {
				key := r.when.key()
				lists[key] = append(lists[key], r)
			}
		}
	}
	for _, list := range lists {
		if len(list) > 2*usualChanges || len(list) > maxSwaps && countSwaps(list) > maxSwaps {
			for _, r := range list {
				r.when = join(and, r.when, pathIs(r.does.replaces.takes()))
			}
		}
	}
}

// takes returns a condition without a regex that each path meets which the rewriting replaces.
func (w *rewriting) takes() text {
	if t := plainer(text{how: match, text: w.regex}); t.how == equal {
		return t
	}
	from, _ := w.beginning()
	return text{how: begin, text: from}
}

// countSwaps returns how many rewritings of a list can be described by swaps.
func countSwaps(list []*rule) (n int) {
	for _, r := range list {
		if _, ok := r.does.replaces.atBeginning(); ok {
			n++
		}
	}
	return n
}

// key returns a text that equal formulas share.
func (f *formula) key() string {
	if f.op == is {
		return f.atom.key
	}
	keys := []string{string('0' + rune(f.op))}
	for _, p := range f.parts {
		keys = append(keys, p.key())
	}
	return "(" + strings.Join(keys, " ") + ")"
}

// joinAllows makes one rule of consecutive allow rules that list networks. Otherwise each would get a copy of all routes.
func joinAllows(rules []*rule) (out []*rule) {
	lists := func(r *rule) bool {
		return r.does.allow && r.when.op == is && r.when.atom.on == client && r.when.atom.nets != nil
	}
	for len(rules) > 0 {
		n := slices.IndexFunc(rules, func(r *rule) bool { return !lists(r) })
		if n < 0 {
			n = len(rules)
		}
		first := rules[0]
		if n > 1 {
			var conditions []*formula
			for _, r := range rules[:n] {
				conditions = append(conditions, r.when)
			}
			first = new(*first)
			first.when = join(or, conditions...)
		}
		out, rules = append(out, first), rules[max(n, 1):]
	}
	return out
}
