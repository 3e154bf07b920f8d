package node

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/probe"
	"github.com/pharos-lb/pharos/vip/firewall"
	"github.com/pharos-lb/pharos/vip/link"
)

// checkFirewall implements probe.Firewall.
func (n *Node) checkFirewall(ctx context.Context, ports map[firewall.Port]bool) (map[firewall.Port]firewall.Refusal, error) {
	if present, err := firewall.Present(); !present {
		return nil, err
	}
	view := n.reconciler.View()
	for p := range ports {
		if _, known := view.AddressGates[p.Addr()]; known {
			continue
		}
		select { // The step that has added the port has not published its View yet.
		case <-view.Replaced():
		case <-ctx.Done():
		}
		view = n.reconciler.View()
		break
	}
	interfaces, err := link.List()
	if err != nil {
		return nil, err
	}
	entrances, nodes := plan.Entrances(view.Config, n.config, interfaces), n.nodes.Set()
	question := firewall.Question{
		Ports:  make(map[firewall.Port][]link.Interface, len(ports)),
		IsNode: func(a netip.Addr) bool { return nodes != nil && nodes.Hashes[nodeaddr.OfAddress(a)] },
	}
	for p := range ports {
		if on := entrances[p.Addr()]; len(on) > 0 {
			question.Ports[p] = on
		}
	}
	return firewall.Check(ctx, question)
}

// FirewallWarning implements host.Node.
func (a nodeAPI) FirewallWarning(ctx context.Context, owner string) string {
	refused := firewall.Unused(a.n.selfCheck.Refused(ctx))
	if len(refused) > 0 && owner != config.Platform {
		c := a.n.reconciler.View().Config
		c.Listeners = slices.DeleteFunc(slices.Clone(c.Listeners), func(l config.Listener) bool { return l.Owner != owner })
		own := probe.FirewallPorts(slices.Values(plan.ProbeTargets(c)))
		maps.DeleteFunc(refused, func(p firewall.Port, _ firewall.Refusal) bool { return !own[p] })
	}
	if len(refused) == 0 {
		return ""
	}
	return firewall.Describe(refused)
}
