package pool

import (
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
)

// Serves reports whether the operator wants the member to get new work.
func (m Member) Serves() bool { return m.State == health.InService && m.Weight > 0 }

// Empty reports whether the pool has no usable server. A server that only failed requests have taken out counts as usable:
// only requests could bring it back, and a node that has withdrawn its VIP gets none.
func (p *Pool) Empty() bool {
	v := p.view.Load()
	if v.active != nil {
		return v.choice.Tier == balance.None || v.choice.Tier == balance.FailOpen
	}
	for _, m := range v.members {
		if m.Serves() && (m.Up() || m.outByRequests()) {
			return false
		}
	}
	return true
}

func (s *Server) outByRequests() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return (s.passive.Out() || s.ejector.Out()) && (!s.checked || s.machine.State() == health.Healthy) && s.advice.Out() == "" && s.pathError == ""
}

// Refusing reports whether the last connection has failed for all servers that a client would try.
func (p *Pool) Refusing() bool {
	var local, remote int // A client tries both, however many servers either has.
	for _, m := range p.Members() {
		refusing := &local
		if m.ZoneUse == Reserve {
			refusing = &remote
		}
		if !m.Serves() || *refusing == maxAttempts {
			continue
		}
		if m.refused.Load() == 0 {
			return false
		}
		*refusing++
	}
	return local > 0
}

// Reached records that the servers can be reached again, although no client has shown that.
func (p *Pool) Reached() {
	for _, m := range p.Members() {
		m.takes()
	}
}
