package pool

import (
	cryptotls "crypto/tls"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
)

// This file has what the pool offers for relayed connections, in addition to
// requests.

// Stood records that a connection to s was established, and how long that took.
// If the connection was a test of a server after failures, the server is usable
// again from now on, since a connection may last for hours before End reports
// its outcome. Stood locks only if it changes something.
func (p *Pool) Stood(s *Server, latency, now time.Duration) {
	if latency > 0 {
		s.load.Observe(now, latency)
		p.Limits.Answered(latency, now)
	}
	s.takes()
	if heeds := s.heeds.Load(); heeds == never || int64(now) < heeds {
		return
	}
	c := &p.view.Load().health
	s.mu.Lock()
	defer s.mu.Unlock()
	// This does not reset the outlier ejector's counts of consecutive failures,
	// because a server may accept connections and then break each of them.
	if c.MaxFails > 0 && s.passive.Fails() > 0 {
		p.learnPassive(s, c, health.Good, now)
	}
	s.settle(c)
}

// KeepsFlows reports whether UDP flows should stay with s. They leave a server that is unhealthy, removed or in
// maintenance, or a backup that has to give way, if the pool has a better one. s may be from an earlier configuration
// or another pool: then the member at its address counts, so that a new name moves no flow.
func (p *Pool) KeepsFlows(s *Server) bool {
	if s.Barred() {
		return false
	}
	v := p.view.Load()
	if v.choice.Tier == balance.None {
		return true
	}
	i, known := v.names[s.Name]
	if !known || v.members[i].Address != s.Address {
		i = slices.IndexFunc(v.members, func(m Member) bool { return m.Address == s.Address })
	}
	if i < 0 || v.members[i].State == health.Maintenance {
		return false
	}
	m := &v.members[i]
	h := m.Health()
	return v.choice.Tier == balance.FailOpen || (h.Healthy || !h.Checked) && !v.displaces(m)
}

// Lingers reports whether s has left a pool in which such a server keeps the UDP flows that it still answers. Kubernetes
// removes a pod from its Service before it tells the pod to stop.
func (p *Pool) Lingers(s *Server) bool {
	v := p.view.Load()
	_, member := v.names[s.Name]
	return v.lingers && !member && !s.Barred()
}

// relayTLS is the TLS configuration of one server.
type relayTLS struct {
	from   tlsSource
	config *cryptotls.Config
}

// RelayTLSConfig returns the configuration for TLS connections to s that relay
// a client's stream. By ALPN, it offers what the options name, since the proxy does
// not know the protocol of the stream. All connections share one configuration,
// since it stores the server's TLS session. t.TLS must not be nil.
func (s *Server) RelayTLSConfig(t *ConnOptions) *cryptotls.Config {
	made := s.relayTLS.Load()
	if from := t.tlsSource(); made == nil || made.from != from {
		made = &relayTLS{from: from, config: t.TLS.Config(s.Address, s.Host)}
		s.relayTLS.Store(made) // if two loops do this at the same time, the last one wins
	}
	return made.config
}
