package haproxy

import (
	"slices"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// This file is about use-server. While the server that it names is down, HAProxy goes on to the next such rule, and then
// balances among the others.

// useServer makes a pool of each server that a use-server chooses.
func (c *converter) useServer(s *section) []*rule {
	var rules []*rule
	for _, line := range s.own {
		if line.Words[0] != "use-server" {
			continue
		}
		words, when, err := c.conditionOf(s, line)
		if err != nil || len(words) != 1 || s.last("server", line.Arg(1)) == nil {
			c.account.Say(line, convert.Lost, "a route has a pool: write one with this server alone")
			continue
		}
		c.whole(line)
		c.account.Say(line, convert.Converted, "")
		rules = append(rules, &rule{line: line, when: when})
	}
	for i, r := range rules {
		name := r.line.Arg(1)
		only := *s
		only.name, only.alone = s.name+"-"+name, true
		shares, spared := c.sparesOf(s, name)
		if spared && !slices.ContainsFunc(rules[i+1:], func(next *rule) bool { return next.line.Arg(1) != name && !disjoint(r.when, next.when) }) {
			only.first, only.shares = name, shares
			r.does = c.forward(&only).does
			c.account.Say(r.line, convert.Converted, "its pool has the other servers as backups: drain a server in each pool")
			continue
		}
		only.all, only.own = nil, slices.DeleteFunc(slices.Clone(s.own), func(d *directive.Directive) bool {
			return d.Words[0] == "server-template" || d.Words[0] == "server" && d.Arg(1) != name
		})
		r.does = c.forward(&only).does
		forward := r.does.answer
		r.does.answer = func(b *builder, route *registry.Route) string {
			if b.poolOf(&only).HealthCheck != nil && len(only.own) < len(s.own) {
				c.account.Say(r.line, convert.Lost, "while this server is down, its requests fail, where HAProxy gives them to the others: add these to its pool as backups")
			}
			return forward(b, route)
		}
	}
	return rules
}

// sparesOf reports whether a server can be down, and the others of its backend can stand in for it as backups. They
// cannot if they have two ranks, limits that each pool would count by itself, or clients that stay with them. shares says
// that there are several, and that they share the work.
func (c *converter) sparesOf(s *section, name string) (shares, ok bool) {
	var defaults settings
	ranks := map[bool]int{} // how many others are backups, and how many are not
	for _, line := range s.lines() {
		switch line.Words[0] {
		case "default-server":
			defaults.read(line.Args())
		case "server-template":
			return false, false
		case "server":
			o := defaults
			o.read(line.Words[min(3, len(line.Words)):])
			if o.most > 0 {
				return false, false
			}
			if line.Arg(1) == name {
				ok = o.check && !o.disabled
			} else {
				ranks[o.backup]++
			}
		}
	}
	return ranks[false] > 1, ok && len(ranks) == 1 && !c.persists(s) && s.last("appsession") == nil && s.last("balance", "first") == nil
}

// disjoint reports whether it is plain that no request meets two conditions.
func disjoint(f, other *formula) bool {
	for _, one := range f.alternatives() {
		var have conditions
		for _, a := range one.needed(func(*atom) truth { return open }) {
			if more, never, err := have.and(a); err == nil && !never {
				have = more
			}
		}
		if v, _ := other.value(have.known); v != no && !excludes(one, other) {
			return false
		}
	}
	return true
}
