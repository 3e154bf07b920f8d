package node

import (
	"context"

	"github.com/pharos-lb/pharos/node/metrics"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/waf"
)

// serveMetrics answers scrapes of Prometheus, unless the node file switches that off.
func (n *Node) serveMetrics(ctx context.Context) error {
	if n.config.Metrics == switchedOff {
		return nil
	}
	return metrics.Serve(ctx, n.config.Metrics, n.config.MetricsFrom, n.measure, n.logger)
}

// measure returns the state of the node for its metrics.
func (n *Node) measure() metrics.Snapshot {
	v := n.reconciler.View()
	leader, _ := n.store.Leader()
	sessions, held := n.speaker.Status(), n.holder.Status()
	s := metrics.Snapshot{
		Version: n.opts.Version, Applied: v.Version, Failing: v.Failure != nil, Draining: v.Draining, HasLeader: leader != "", Outdated: n.store.Outdated() != nil,
		VIPs: make(map[string]bool, len(v.Config.VIPs)), Sessions: sessions, Sender: n.speaker.Sender(), Proxy: n.reconciler.traffic(),
		Held: held, Leases: n.leases.Lateness(), Steering: n.steering.Status(), Denied: n.denier.dropped.Load(), Forwarding: n.forwarding.Status(),
		Caches: cachesOf(v.Config, cache.Shared().Usage()), Firewalls: firewallsOf(v.Config, waf.Shared().Usage()),
		Tracing: n.traces.Status(),
		Traffic: n.proxy.Traffic(), AccessLog: n.access.Status(), Raft: n.store.Progress(), Members: n.members.Members(),
	}
	for _, vip := range v.Config.VIPs {
		s.VIPs[vip.Name] = announces(vip, sessions, held)
	}
	return s
}
