package proxy

// cutBackups ends the connections to the backups or the passive servers of a pool, if the pool asks for that and another server has the work.
// Otherwise clients would write to two databases at once, for as long as their connections last. It is called when the pool
// changes, and again after each check, for connections that were on their way then. Flows of UDP move with their next datagram.
func (p *Proxy) cutBackups(s *servedPool) {
	cut := false
	for _, server := range s.pool.Displaced() {
		if server.InFlight.Load() == 0 {
			continue
		}
		if cut = true; !s.toldOfCut.Swap(true) {
			p.log.Info("ending the connections to a server, since another one has the work now", "pool", s.pool.Name(), "server", server.Name)
		}
		p.forward.Cut(server)
		p.http.Cut(server)
	}
	s.toldOfCut.Store(cut)
}
