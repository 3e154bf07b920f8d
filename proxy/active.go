package proxy

import "github.com/pharos-lb/pharos/proxy/pool"

// Active returns the active servers of the pools with balance.ActivePassive, by pool.
func (p *Proxy) Active() map[string]pool.Active {
	p.mu.RLock()
	defer p.mu.RUnlock()
	var all map[string]pool.Active
	for name, s := range p.state.pools {
		if a, ok := s.pool.Active(); ok {
			if all == nil {
				all = map[string]pool.Active{}
			}
			all[name] = a
		}
	}
	return all
}

// FollowCluster calls [pool.Pool.FollowCluster] for the pools with balance.ActivePassive.
func (p *Proxy) FollowCluster(follow bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, s := range p.state.pools {
		if _, ok := s.pool.Active(); ok {
			s.pool.FollowCluster(follow)
		}
	}
}
