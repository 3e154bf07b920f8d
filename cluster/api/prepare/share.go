package prepare

import (
	"cmp"
	"fmt"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// resource is something of which a cluster has only so much.
type resource struct {
	name, remedy string
	limit        int
	usedBy       func(config.Config) int
	evicts       bool // What the others have makes room when it is needed.
}

// resources returns what an owner shares with the others. memory is that of the smallest node, or 0 if it is unknown.
func resources(grant *config.Owner, memory uint64) []resource {
	all := []resource{
		{name: "certificates", remedy: "put several names in one certificate", limit: config.MaxOf[config.Config]("Certificates"), usedBy: func(c config.Config) int { return len(c.Certificates) }},
		{name: "route limits", remedy: "let routes share a zone", limit: config.MaxRouteLimits, usedBy: routeLimits},
		{name: "states of regular expressions", remedy: "use smaller repeat counts", limit: formats.MaxAllStates, usedBy: config.Config.RegexpStates},
		{name: "MiB for caches and TLS sessions", remedy: "lower cache.max_size or tls_sessions", limit: int(cmp.Or(memory/4, 1<<30) >> 20), usedBy: cacheMiB, evicts: true},
	}
	if memory > firewallBase {
		all = append(all, resource{name: "WAF rule sets", remedy: "give several routes the same waf", limit: int(memory-firewallBase) / ruleSetMemory, usedBy: ruleSets})
	}
	for _, name := range grant.Listeners {
		all = append(all, resource{name: "routes on listener " + name, remedy: "use fewer routes", limit: config.MaxOf[config.Listener]("Routes"), usedBy: func(c config.Config) int {
			return len(cmp.Or(c.Index().Listener(name), &config.Listener{}).Routes)
		}})
	}
	return all
}

// exceededShares refuses a change by which an owner takes more than half of what the others leave of a resource, so that
// it cannot block them. It may always keep what it has, and have a hundredth.
func exceededShares(present, cfg config.Config, owner string, memory uint64) (errs diag.FieldErrors) {
	if owner == config.Platform {
		return nil
	}
	was, is := present.Part(owner), cfg.Part(owner)
	_, changed := diff.Narrow(was, is)
	for _, r := range resources(cfg.Grant(owner), memory) {
		if r.usedBy(changed) == 0 {
			continue
		}
		own, left := r.usedBy(is), r.limit
		if own <= r.limit/100 || own <= r.usedBy(was) {
			continue
		}
		if !r.evicts {
			left = max(left-(r.usedBy(cfg)-own), 0)
		}
		if own > left/2 {
			errs.Add(diag.FieldError{Message: fmt.Sprintf("owner %s would have %d %s, but may take only half of the %d that the others leave: %s", owner, own, r.name, left, r.remedy)})
		}
	}
	return errs
}

// routeLimits counts the limits of all routes. Those of a zone count as one.
func routeLimits(c config.Config) (n int) {
	zones := map[string]bool{}
	for i := range c.Listeners {
		for k := range c.Listeners[i].Routes {
			for _, l := range c.Listeners[i].Routes[k].Limits {
				if l.Zone == "" || !zones[l.Zone] {
					n++
				}
				zones[l.Zone] = true
			}
		}
	}
	return n
}

// cacheMiB returns how much memory the caches and the tables of TLS sessions may take on each node.
func cacheMiB(c config.Config) int {
	const session = 80 // bytes
	var size int64
	for i := range c.Listeners {
		for k := range c.Listeners[i].Routes {
			if cache := c.Listeners[i].Routes[k].Cache; cache != nil {
				size += cache.EffectiveMaxSize()
			}
		}
	}
	for i := range c.Pools {
		size += session * int64(c.Pools[i].TLSSessions)
	}
	return int((size + 1<<20 - 1) >> 20)
}
