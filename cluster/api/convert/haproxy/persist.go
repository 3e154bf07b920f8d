package haproxy

import (
	"slices"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// This file is about ignore-persist: HAProxy balances some requests as if the backend had neither cookie nor stick.

// persists reports whether a backend keeps clients on their servers.
func (c *converter) persists(s *section) bool {
	return c.hasServers(s) && (s.last("cookie") != nil && s.http() && serversHaveCookies(s) || s.last("stick", "on") != nil || s.last("stick", "match") != nil)
}

// serversHaveCookies reports whether the cookie of a backend has values by which it can name servers.
func serversHaveCookies(s *section) bool {
	return slices.Contains(s.last("cookie").Words, "dynamic") || slices.ContainsFunc(s.lines(), func(d *directive.Directive) bool {
		return (d.Words[0] == "server" || d.Words[0] == "default-server" || d.Words[0] == "server-template") && slices.Contains(d.Words, "cookie")
	})
}

// ignorePersist returns the rules that send such requests to a second pool of the same servers.
func (c *converter) ignorePersist(s *section) []*rule {
	var rules []*rule
	for _, line := range s.own {
		if line.Words[0] != "ignore-persist" || !c.persists(s) {
			continue
		}
		_, when, err := c.condition(s, line.Args())
		if err != nil {
			c.account.Say(line, convert.Lost, err.Error()+"; persistence holds for all requests of a pool")
			continue
		}
		c.account.Say(line, convert.Converted, "these requests go to a second pool of the same servers, without persistence: drain a server in both")
		c.whole(line)
		to := c.withoutPersistence(s)
		does := c.forward(to).does
		forward := does.answer
		does.answer = func(b *builder, r *registry.Route) string {
			if slices.ContainsFunc(c.pool(to, true, b.bind.port).Servers, func(s registry.Server) bool { return s.MaxRequests > 0 }) {
				c.account.Say(line, convert.Lost, "these requests go to a second pool, and each pool counts max_requests by itself: divide the servers' maxconn between the two")
			}
			return forward(b, r)
		}
		rules = append(rules, &rule{line: line, when: when, does: does})
	}
	return rules
}

// withoutPersistence returns the copy of a backend that keeps no client on a server.
func (c *converter) withoutPersistence(s *section) *section {
	if c.unbound[s] == nil {
		copied := *s
		copied.name, copied.origin, copied.all = s.name+"-any", s, nil
		copied.own = slices.DeleteFunc(slices.Clone(s.own), func(d *directive.Directive) bool { return d.Words[0] == "stick" })
		c.unbound[s] = &copied
	}
	return c.unbound[s]
}

// alwaysPersists reports ignore-persist in a backend that gets clients from a listener for bytes.
func (c *converter) alwaysPersists(s *section) {
	for _, line := range s.own {
		if line.Words[0] == "ignore-persist" && c.persists(s) {
			c.account.Say(line, convert.Lost, "all clients stay with their servers: give the others a listener whose pool has another balance")
		}
	}
}
