package haproxy

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// agent returns how a server's agent is asked, or why a pool cannot ask it.
func (o settings) agent() (registry.Agent, error) {
	a := registry.Agent{Port: uint16(o.agentPort), Interval: cmp.Or(o.agentInterval, usualInterval), Send: strings.ToValidUTF8(o.agentSend, "")}
	switch {
	case o.agentPort == 0:
		return a, unable("HAProxy refuses it, too: agent-check needs agent-port")
	case o.agentAddress != "" && (o.agentAddress != o.address || !o.check), o.address != "" && !o.check:
		return a, unable("an agent is asked at the address of its server's check: write check_address")
	case len(a.Send) > 4096 || a.Send != o.agentSend:
		return a, unable("an agent gets a text of 4096 bytes at most")
	}
	return a, nil
}

// agents gives a pool the agent of its servers. all has their settings by their lines.
func (c *converter) agents(s *section, p *convert.Pool, all map[*directive.Directive]settings) {
	lines := slices.DeleteFunc(slices.Clone(s.own), func(d *directive.Directive) bool { _, isServer := all[d]; return !isServer })
	for _, line := range lines {
		a, err := all[line].agent()
		switch {
		case !all[line].asksAgent:
		case err != nil:
			c.account.Say(line, convert.Lost, err.Error())
		case p.Agent == nil:
			p.Agent, p.FailOpen = &a, new(false)
		case p.Agent.Port != a.Port || p.Agent.Send != a.Send:
			c.account.Say(line, convert.Lost, "the agents of a pool have one port, and get the same text: give this server a pool of its own")
		default:
			p.Agent.Interval = min(p.Agent.Interval, a.Interval)
		}
	}
	for _, line := range lines {
		if p.Agent != nil && !all[line].asksAgent {
			c.account.Also(line, "all servers of a pool are asked at the port of its agent, which has no effect where nothing listens there")
		}
	}
}
