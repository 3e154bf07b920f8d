package haproxy

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// This file is about servers that get the host of the request as the server name of TLS. A pool has one such name, so
// each host that a route names gets a pool of its own.

// maxHosted is how many pools one backend may become.
const maxHosted = 16

// ofHost finds the samples for the host. Its group is empty unless that is the name in the client's handshake.
var ofHost = convert.Pattern(`^(?:(?:req\.)?f?hdr\((?i:host)\)|(ssl_fc_sni))(?:,lower|,host_only|,field\(1,:\))*$`)

// unnamed says why a server cannot get the server name that it got, or returns "".
func (o settings) unnamed(s *section) string {
	if o.asked == "" || !o.secure || s.host != "" || givenHost(s) != "" {
		return ""
	}
	return "a pool has one fixed tls.server_name and cannot take it from the request: write a route with hosts, and a pool, for each name"
}

// namesHost returns a line by which the servers of a backend get the host that the client has sent, or nil.
func (b *builder) namesHost(s *section) (found *directive.Directive) {
	for _, line := range s.named("server", "default-server", "server-template") {
		name := places(line.Words, "sni")["sni"]
		if name == "" || strings.HasPrefix(name, "str(") {
			continue
		}
		if m := ofHost().FindStringSubmatch(name); m == nil || m[1] != "" && !b.bind.tls {
			return nil
		}
		found = line
	}
	if found == nil || slices.ContainsFunc(b.changes, func(r *rule) bool { return r.does.edits.concerns(&atom{on: host}) }) {
		return nil
	}
	return found
}

// hostsOf returns the hosts of the requests that have come so far, if the servers of a backend need a pool for each.
func (b *builder) hostsOf(s *section) []string {
	if len(b.have.hosts) == 0 || b.namesHost(s) == nil {
		return nil
	}
	all := names(b.have.hosts[0])
	if len(all) > maxHosted || slices.ContainsFunc(all, func(name string) bool { return !isHostName(name) }) {
		return nil
	}
	return all
}

// endByHost is end for each host by itself. It reports whether the rule needs that.
func (b *builder) endByHost(r *rule) bool {
	all := b.hostsOf(r.does.servers)
	if len(all) < 2 {
		return false
	}
	have := b.have
	for _, name := range all {
		b.have.hosts = slices.Concat([][]text{{{how: equal, text: name}}}, have.hosts[1:])
		b.end(r)
	}
	b.have = have
	return true
}

// poolOf returns the pool of a backend for the requests that have come so far.
func (b *builder) poolOf(s *section) *convert.Pool {
	c, all := b.c, b.hostsOf(s)
	if len(all) != 1 || c.hosted[s][all[0]] == nil && len(c.hosted[s]) == maxHosted {
		return c.pool(s, true, b.bind.port)
	}
	if c.hosted[s] == nil {
		c.hosted[s] = map[string]*section{}
	}
	if c.hosted[s][all[0]] == nil {
		copied := *s
		copied.host = all[0]
		c.hosted[s][all[0]], c.used[s] = &copied, true
	}
	p := c.pool(c.hosted[s][all[0]], true, b.bind.port)
	if line := b.namesHost(s); len(c.hosted[s]) > 1 && limitsServers(p) {
		c.account.Say(line, convert.Lost, dividedLimit)
	} else {
		c.account.Say(line, convert.Converted, "each host in a route gets its own pool, with that host as the TLS server name: to drain a server, drain it in all these pools")
	}
	return p
}
