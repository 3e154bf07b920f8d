package haproxy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/allowed"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// atMonitor is the condition that a request is for a monitor-uri. HAProxy compares the query as well.
func atMonitor(uri string) *formula {
	name, asked, hasQuery := strings.Cut(uri, "?")
	query := noQuery
	if hasQuery && asked != "" {
		query = text{how: equal, text: asked}
	}
	return join(and, newAtom(atom{on: path, texts: []text{{how: equal, text: name}}}), newAtom(atom{on: wholeQuery, texts: []text{query}}))
}

// monitor returns the answer at the monitor-uri of a frontend. It is 503 while a condition of monitor fail holds.
func (c *converter) monitor(s *section) action {
	does := respond("monitor", alive)
	answer := does.answer
	does.answer = func(b *builder, r *registry.Route) string {
		for _, line := range s.own {
			if !begins(line, "monitor", "fail") {
				continue
			}
			if err := b.needs(s, line, r); err != nil {
				c.account.Say(line, convert.Lost, err.Error())
			}
			c.account.Say(line, convert.Converted, "")
		}
		return answer(b, r)
	}
	return does
}

// needs adds what a monitor fail asks for to a route.
func (b *builder) needs(s *section, line *directive.Directive, r *registry.Route) error {
	c := b.c
	c.monitoring = true
	_, when, err := c.condition(s, line.Args())
	c.monitoring = false
	if err != nil || when.op == never {
		return err
	}
	for _, one := range failures(when) {
		if one.op != is || one.atom.on != fewer || len(r.Needs) == allowed.Needs {
			return unable("a monitor route can fail only when one of the listed pools has too few healthy servers: use the route's needs setting")
		}
		name, number, _ := strings.Cut(one.atom.name, " ")
		to := c.backend(name)
		if to == nil || !c.hasServers(to) {
			return unable("there is no backend " + name + " with servers in the file")
		}
		least, _ := strconv.Atoi(number) // fewerThan has written it
		pool := c.pool(to, to.http(), b.bind.port).Name
		if i := slices.IndexFunc(r.Needs, func(n registry.Need) bool { return n.Pool == pool }); i >= 0 {
			r.Needs[i].Servers = max(r.Needs[i].Servers, least)
		} else {
			r.Needs = append(r.Needs, registry.Need{Pool: pool, Servers: least})
		}
	}
	return nil
}

// failures returns the parts of a condition of which one must hold. That of unless is a negation of several.
func failures(when *formula) (all []*formula) {
	if when.op != not || when.parts[0].op != and {
		return when.alternatives()
	}
	for _, p := range when.parts[0].parts {
		all = append(all, negate(p))
	}
	return all
}

// fewerThan makes a condition on nbsrv.
func fewerThan(backend string, values []string) (*formula, error) {
	if len(values) == 1 {
		values = []string{"eq", values[0]}
	}
	other := unable(fmt.Sprintf("a route's needs setting can only require a minimum number of healthy servers, from 1 to %d", allowed.NeededServers.High))
	if len(values) != 2 {
		return nil, other
	}
	n, err := strconv.Atoi(values[1])
	how := values[0]
	if how == "eq" && n == 0 {
		how = "le"
	}
	if how == "le" || how == "gt" {
		n++
	}
	if err != nil || !allowed.NeededServers.Holds(n) || !slices.Contains([]string{"lt", "le", "gt", "ge"}, how) {
		return nil, other
	}
	f := newAtom(atom{on: fewer, name: backend + " " + strconv.Itoa(n)})
	if how[0] == 'g' {
		return negate(f), nil
	}
	return f, nil
}
