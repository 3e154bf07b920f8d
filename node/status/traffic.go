package status

import (
	"cmp"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/retired"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
)

// reported returns the status of all traffic as operators see it. older is the work of the node's other processes.
func (r *Reporter) reported(older retired.Work) proxy.Status {
	s := older.AddTo(r.Reconciler.Traffic())
	markUnreached(s.Pools, r.Proxy.Supplies())
	if r.Forwarding.Summary().On {
		withoutSlowStart(s.Pools, r.Reconciler.View().Config)
	}
	return s
}

// summary returns the proxy's status without the servers, but with the same warnings as reported.
func (r *Reporter) summary() proxy.Status {
	s := r.Proxy.Summary()
	markUnreached(s.Pools, r.Proxy.Supplies())
	return s
}

// markUnreached calls the servers unhealthy that count as healthy only because they have no check, although none of them
// accepts connections. Clients still try them.
func markUnreached(pools []backend.PoolStatus, supplies map[string]backend.Supply) {
	for i := range pools {
		p := &pools[i]
		if supplies[p.Name] != backend.Empty || slices.ContainsFunc(p.Servers, checked) {
			continue
		}
		for j := range p.Servers {
			if s := &p.Servers[j]; s.State == "HEALTHY" && s.Weight > 0 {
				s.State, s.Healthy, s.LastReason = "UNHEALTHY", false, "the pool's servers accept no connection from this node"
			}
		}
		if p.Healthy > 0 {
			p.Healthy, p.Warning = 0, cmp.Or(p.Warning, "no server accepts connections")
		}
	}
}

func checked(s backend.ServerStatus) bool { return !s.LastCheck.IsZero() }

// withoutSlowStart gives the servers of pools that only the kernel uses the weight that it uses. It has no slow start.
func withoutSlowStart(pools []backend.PoolStatus, c config.Config) {
	inKernel, index := map[string]bool{}, c.Index()
	for i := range c.Listeners {
		if l := &c.Listeners[i]; l.InKernel() && len(index.Unforwardable(l.Name)) == 0 {
			inKernel[l.Pool] = true
		}
	}
	for i := 0; i < len(c.Listeners) && len(inKernel) > 0; i++ {
		if l := &c.Listeners[i]; !l.InKernel() {
			for _, name := range l.AllPools() {
				delete(inKernel, name)
			}
		}
	}
	for _, p := range pools {
		for j := range p.Servers {
			if s := &p.Servers[j]; inKernel[p.Name] && s.EffectiveWeight > 0 {
				s.EffectiveWeight = float64(s.Weight)
			}
		}
	}
}
