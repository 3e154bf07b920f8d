package proxy

import (
	"github.com/pharos-lb/pharos/proxy/clock"
	"github.com/pharos-lb/pharos/proxy/tally"
)

// TopClients returns who causes the most load now, at most n clients.
func (p *Proxy) TopClients(n int) []tally.ClientRate { return p.clients.Top(clock.Now(), n) }
