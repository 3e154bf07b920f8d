package discovery

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
)

// OffNodes leaves out the servers of owners and of Services whose traffic or checks would go to a node, however their
// addresses were found. It returns a warning for each pool that loses one. pc is the located translation of c, and its
// pools do not change.
func OffNodes(pc proxy.Config, c config.Config, nodes *nodeaddr.Set) (_ proxy.Config, warnings []string) {
	if len(c.Owners) == 0 { // Each Kubernetes cluster has one too.
		return pc, nil
	}
	rule := nodes.For(c)
	for i := range c.Pools {
		p, configured := pc.Pools[i], &c.Pools[i]
		if p.Owner == config.Platform && len(configured.Services) == 0 {
			continue
		}
		var cause error
		refused := func(s backend.Server) bool {
			err := refusal(rule, configured, &p, s)
			cause = cmp.Or(cause, err)
			return err != nil
		}
		if !slices.ContainsFunc(p.Servers, refused) {
			continue
		}
		if len(warnings) == 0 {
			pc.Pools = slices.Clone(pc.Pools)
		}
		pc.Pools[i].Servers = slices.DeleteFunc(slices.Clone(p.Servers), refused)
		warnings = append(warnings, fmt.Sprintf("%s: pool %s does not use a server: %v", config.OwnerName(p.Owner), p.Name, cause))
	}
	return pc, warnings
}

// refusal returns why a server must not be used, or nil.
func refusal(rule nodeaddr.Rule, configured *config.Pool, p *backend.Config, s backend.Server) error {
	switch {
	case ServiceOf(*configured, plan.ConfiguredName(s.Name)) != nil: // The ports of its checks are not the endpoint's choice.
		return rule.Service(s.Address)
	case p.Owner == config.Platform:
		return nil
	}
	err := rule.Owner(p.Owner, s.Address)
	checked := cmp.Or(s.CheckAddress, s.Address.Addr())
	if p.Check != nil {
		checked = cmp.Or(s.CheckAddress, p.Check.Address, s.Address.Addr())
		err = cmp.Or(err, rule.Owner(p.Owner, netip.AddrPortFrom(checked, cmp.Or(s.CheckPort, p.Check.Port, s.Address.Port()))))
	}
	if p.Agent != nil {
		err = cmp.Or(err, rule.Owner(p.Owner, netip.AddrPortFrom(checked, cmp.Or(s.AgentPort, p.Agent.Port))))
	}
	return err
}
