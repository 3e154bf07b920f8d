package proxy

// cutBackups ends the connections to the backups of a pool, if the pool asks for that and a primary server has the work.
// Otherwise clients would write to two databases at once, for as long as their connections last. It is called when the pool
// changes, and again after each check, for connections that were on their way then. Flows of UDP move with their next datagram.
func (p *Proxy) cutBackups(s *servedPool) {
	if !s.pool.CutsBackups() {
		s.toldOfCut.Store(false)
		return
	}
	for _, m := range s.pool.Members() {
		if !m.Backup || m.InFlight.Load() == 0 {
			continue
		}
		if !s.toldOfCut.Swap(true) {
			p.log.Info("ending the connections to backups, since a primary server is back", "pool", s.pool.Name())
		}
		p.forward.Cut(m.Server)
		p.http.Cut(m.Server)
	}
}
