package route

import (
	"bytes"
	"errors"
	"slices"
	"strings"
)

// sharing has the tables of a listener whose rules have several owners; see the package's comment, "Owners".
type sharing struct {
	parts []part // The first one is the platform's.
	where []place
	hosts *Table    // Its rule i has all hosts of parts[i].
	named *Table    // It has the platform's rules for hosts that it names more exactly than any owner. It is nil if there are none.
	entry *entrance // nil: the platform refuses no host as a whole
	// guards has the guards of the platform's rules, under their indexes in its part. It is nil if there are none.
	guards *Table
}

// part has the rules of one owner.
type part struct {
	*Table
	indexes []int // for each of its rules, the index among all rules
}

// place says where a rule is among the parts.
type place struct{ part, rule int32 }

// compileShared compiles the rules of each owner alone, so that none can make another one's unreachable.
func compileShared(rules []Rule, listed bool) (*Table, error) {
	s := &sharing{parts: make([]part, 1), where: make([]place, len(rules))}
	numbers := map[string]int{"": 0}
	for i := range rules {
		n, known := numbers[rules[i].Owner]
		if !known {
			n, s.parts = len(s.parts), append(s.parts, part{})
			numbers[rules[i].Owner] = n
		}
		s.where[i] = place{int32(n), int32(len(s.parts[n].indexes))}
		s.parts[n].indexes = append(s.parts[n].indexes, i)
	}
	var errs []error
	hosts, named := newDraft(len(s.parts)), newDraft(0)
	hosts.all, named.all = true, true
	for n := range s.parts {
		p := &s.parts[n]
		own := pick(rules, p.indexes)
		d := drafted(slices.All(own), len(own), listed)
		if d.errs.Err() != nil { // Errors must have the indexes among all rules.
			errs = append(errs, drafted(func(yield func(int, Rule) bool) {
				for _, i := range p.indexes {
					if !yield(i, rules[i]) {
						return
					}
				}
			}, len(own), listed).errs.Err())
			continue
		}
		p.Table = d.table()
		p.rules = own
		for name := range d.hosts {
			if n > 0 && name != "" {
				hosts.add(n, Rule{Hosts: []string{name}})
			}
		}
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	s.hosts = hosts.table()
	for i, r := range s.parts[0].rules {
		if r.Hosts = slices.DeleteFunc(slices.Clone(r.Hosts), s.yields); len(r.Hosts) > 0 {
			named.add(i, r)
		}
	}
	if len(named.hosts) > 0 {
		s.named = named.table()
	}
	return &Table{sharing: s}, nil
}

// yields reports whether a host of the platform leaves requests to the owners: it is a wildcard, and no owner has a wider one.
func (s *sharing) yields(host string) bool {
	domain, wild := strings.CutPrefix(canonicalHost(host), "*.")
	return wild && s.hosts.wild([]byte(domain)) == s.hosts.any
}

// pick returns some elements of a list, which it shares if they are adjacent. indexes must be ascending.
func pick[T any](list []T, indexes []int) []T {
	if n := len(indexes); n > 0 && indexes[n-1]-indexes[0] == n-1 {
		return list[indexes[0]:][:n:n]
	}
	some := make([]T, len(indexes))
	for k, i := range indexes {
		some[k] = list[i]
	}
	return some
}

func (r *Rule) namesHost() bool { return len(r.Hosts) > 0 || r.HostRegex != "" }

// with is [Table.With].
func (s sharing) with(a Access) *Table {
	s.parts = slices.Clone(s.parts)
	for n := range s.parts {
		p, own := &s.parts[n], Access{Normalization: a.Normalization}
		if n == 0 {
			own.Unmatched = a.Unmatched
		}
		if a.Guards != nil {
			own.Guards = pick(a.Guards, p.indexes)
		}
		p.Table = p.With(own)
	}
	if s.named != nil {
		s.named = s.named.With(Access{Normalization: a.Normalization})
	}
	s.guards, s.entry = s.parts[0].guardsAlone(), newEntrance(s.parts[0].Table)
	return &Table{sharing: &s}
}

// guardsAlone returns a table in which no rule takes a request, and every guard that matches applies. It is nil if
// there is no guard.
func (t *Table) guardsAlone() *Table {
	a := Access{Normalization: t.access.Normalization, Guards: make([]Guard, len(t.rules)), Unmatched: Guard{Forwards: true}}
	for i, g := range t.access.Guards {
		switch r := &t.rules[i]; {
		case g.Refuses && r.isFallback():
			continue
		case g.Refuses && r.takesWholeHosts(): // The entrance decides whom it refuses.
			g = g.heritable()
		}
		a.Guards[i] = Guard{Refuses: g.Refuses, Checks: g.own().Checks}
	}
	o := newOverlaps(t.rules, &a, false)
	if o == nil {
		return nil
	}
	alone := *o.guarded
	alone.rules, alone.absolute = t.rules, true
	return alone.With(a)
}

// decide is [Table.Decide].
func (s *sharing) decide(r Request) Decision {
	platform := &s.parts[0]
	n := s.hosts.find(s.hosts.host(r.Host()), nil, r)
	if n == None {
		return platform.among(platform.Decide(r))
	}
	if s.named != nil {
		switch _, why := s.named.Find(r); why {
		case Found:
			return platform.among(platform.Decide(r))
		case NoRule:
		default:
			return Decision{Rule: None, Reason: why}
		}
	}
	var d Decision
	veiled(r, true, func() { d = s.parts[n].among(s.parts[n].Decide(r)) })
	switch {
	case d.Reason == NoRule:
		return platform.among(platform.Decide(r))
	case d.Reason != Found:
		return d
	}
	if wall := s.entry.refusal(r); wall != None {
		return platform.among(Decision{Rule: wall})
	}
	if s.guards == nil {
		return d
	}
	demanded := s.demands(r, r.Path())
	switch {
	case demanded.Path == nil || bytes.Equal(demanded.Path, d.Path):
	case d.Path == nil || bytes.Equal(d.Path, platform.access.Normalization.Read(r.Path()).sent):
		d.Path = demanded.Path
	case !bytes.Equal(demanded.Path, platform.access.Normalization.Read(r.Path()).sent):
		return Decision{Rule: None, Reason: AmbiguousPath} // No spelling satisfies the guards of both.
	}
	return d.and(demanded, None)
}

// demands returns what the platform's guards demand of a request for a path. Its Rule is None unless one refuses.
func (s *sharing) demands(r Request, path []byte) Decision {
	i := s.inquire(r)
	if plain(path) || string(path) == "*" {
		i.resource(path, None)
		return s.forOwner(i.decision())
	}
	return s.forOwner(i.unusual(path))
}

// forOwner converts a decision of the platform's guards for an owner's rule.
func (s *sharing) forOwner(d Decision) Decision {
	for k := range d.Checks {
		if d.Checks[k].Kind == Login {
			d.Checks[k].Kind = PlatformLogin
		}
	}
	return s.parts[0].among(d)
}

// extend is [Table.Move] if moved is true, and otherwise [Table.Reach].
func (s *sharing) extend(r Request, d Decision, path []byte, moved bool) Decision {
	at := place{rule: None}
	if d.Rule != None {
		at = s.where[d.Rule]
	}
	p, taken, own := &s.parts[at.part], d.Rule, Decision{Rule: int(at.rule), Reason: d.Reason}
	veiled(r, at.part > 0, func() {
		switch {
		case !moved:
			own = p.Reach(r, own, path)
		case p.Watches(own.Rule):
			own = p.Move(r, own, path)
		}
	})
	switch d = d.and(p.among(own), taken); {
	case at.part == 0 || s.guards == nil || d.Rule != taken:
		return d
	case moved:
		return d.and(s.demands(r, path), None)
	}
	i := s.inquire(r)
	i.reading(path, None)
	return d.and(s.forOwner(i.decision()), None)
}

// veiled calls test, for an owner's rules without the platform's credentials.
func veiled(r Request, forOwner bool, test func()) {
	if v, is := r.(Veiler); is && forOwner {
		v.Veil()
		defer v.Unveil()
	}
	test()
}

func (s *sharing) inquire(r Request) inquiry {
	return s.guards.inquire(s.guards.host(r.Host()), r, Decision{Rule: None, Reason: Found})
}

// watches is [Table.Watches].
func (s *sharing) watches(rule int) bool {
	at := s.where[rule]
	p := &s.parts[at.part]
	return p.Watches(int(at.rule)) || at.part > 0 && s.guards != nil && p.access.guard(int(at.rule)).Moves != nil
}

// among converts a decision of a part to the indexes among all rules.
func (p *part) among(d Decision) Decision {
	if d.Rule != None {
		d.Rule = p.indexes[d.Rule]
	}
	for k, c := range d.Checks {
		if c.Rule != None {
			d.Checks[k].Rule = p.indexes[c.Rule]
		}
	}
	return d
}

// and adds the checks of another decision, which began with the rule from. If that one refuses the request, it wins.
func (d Decision) and(other Decision, from int) Decision {
	if other.Rule != from || other.Reason != Found && other.Reason != NoRule {
		return Decision{Rule: other.Rule, Reason: other.Reason, Path: d.Path}
	}
	return d.WithChecks(other.Checks)
}

// WithChecks returns the decision with further checks, each once.
func (d Decision) WithChecks(more []Check) Decision {
	for _, c := range more {
		if !slices.Contains(d.Checks, c) {
			d.Checks = append(slices.Clip(d.Checks), c)
		}
	}
	return d
}
