package proxy

import (
	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
)

// cutBackups ends the connections to the backups of a pool, if the pool asks for that and a primary server has the work.
// Otherwise clients would write to two databases at once, for as long as their connections last. It is called when the pool
// changes, and again after each check, for connections that were on their way then.
func (p *Proxy) cutBackups(s *servedPool) {
	if !s.cutsBackups.Load() || s.pool.Tier() != balance.Primary {
		return
	}
	for _, m := range s.pool.Members() {
		if m.Backup && m.InFlight.Load() > 0 {
			p.log.Info("ending the connections to a backup, since a primary server is back",
				"pool", s.pool.Name(), "server", m.Name, "address", endpoint.String(m.Address), "in_flight", m.InFlight.Load())
			p.forward.Cut(m.Server)
			p.http.Cut(m.Server)
		}
	}
}
