package reconcile

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

// WithForwarded adds the flows that the kernel forwards to the status of the proxy. It counts
// them at their listeners and servers, and adds listeners that the proxy does not have.
func WithForwarded(ps proxy.Status, c config.Config, fs forward.Status) proxy.Status {
	var listeners, pools map[string]int // Most configurations have no listener in the kernel.
	for k := range c.Listeners {
		l := &c.Listeners[k]
		if !l.InKernel() {
			continue
		}
		if listeners == nil {
			listeners = indexesOf(ps.Listeners, func(s *proxy.ListenerStatus) string { return s.Name })
			pools = indexesOf(ps.Pools, func(p *backend.PoolStatus) string { return p.Name })
		}
		i, ok := listeners[l.Name]
		if !ok {
			i = len(ps.Listeners)
			ps.Listeners = append(ps.Listeners, proxy.ListenerStatus{Name: l.Name, Protocol: proxy.Protocol(l.Protocol)})
			ps.Listeners[i].Accepting = slices.ContainsFunc(fs.Services, func(s forward.ServiceStatus) bool { return s.Name == l.Name })
		}
		for _, s := range fs.Services {
			if s.Name != l.Name {
				continue
			}
			of := &ps.Listeners[i]
			if !slices.Contains(of.Addresses, s.Address) {
				of.Accepting = of.Accepting && s.On
				of.Addresses = append(of.Addresses, s.Address)
			}
			of.Connections += int(s.Counts.Active)
			of.Accepted += s.Counts.Flows
			of.Requests += s.Counts.Flows - min(s.Counts.Active, s.Counts.Flows)
			of.Failed += s.Refused.Opening + s.Refused.Server + s.Refused.Ports + s.Refused.Table
			ps.Connections += int(s.Counts.Active)
			ps.InFlight += int(s.Counts.Active)
			if j, ok := pools[l.Pool]; ok {
				addToServers(ps.Pools[j].Servers, s.Servers)
			}
		}
	}
	ps.Connections += int(fs.Removed)
	ps.InFlight += int(fs.Removed)
	slices.SortFunc(ps.Listeners, func(a, b proxy.ListenerStatus) int { return strings.Compare(a.Name, b.Name) })
	return ps
}

func addToServers(servers []backend.ServerStatus, forwarded []forward.ServerStatus) {
	indexes := indexesOf(servers, func(s *backend.ServerStatus) string { return s.Name })
	for _, s := range forwarded {
		if i, ok := indexes[s.Name]; ok {
			servers[i].InFlight += int(s.Counts.Active)
			servers[i].Connections += s.Counts.Flows
		}
	}
}

// indexesOf returns the index of each element by its name. Of equal names, the first counts.
func indexesOf[T any](list []T, name func(*T) string) map[string]int {
	indexes := make(map[string]int, len(list))
	for i := range slices.Backward(list) {
		indexes[name(&list[i])] = i
	}
	return indexes
}

// Traffic returns the status of all traffic through this node, by the proxy and by the
// kernel.
func (r *Reconciler) Traffic() proxy.Status {
	ps := r.proxy.Status()
	if r.kernel.forwarding == nil {
		return ps
	}
	return WithForwarded(ps, r.View().Config, r.kernel.forwarding.Status())
}
