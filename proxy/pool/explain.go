package pool

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// Prospect says how likely one server is to get a request.
type Prospect struct {
	*Server
	// Share is how likely the request goes there first, from 0 to 1.
	Share float64
	// Why says why the server gets no new requests, or is tried after others; empty: neither is so.
	Why string
}

// Outlook returns where a request with a key would go now, for each server in the order of configuration. bound is the
// server that has the client's session; nil: there is none. Nothing changes by it.
func (p *Pool) Outlook(key uint64, bound *Server, now time.Duration) []Prospect {
	v := p.view.Load()
	out := make([]Prospect, len(v.members))
	for i := range v.members {
		out[i] = Prospect{Server: v.members[i].Server, Why: v.idle(i)}
	}
	picker, servers := v.picker, v.choice.Active
	if v.spills() {
		picker, servers = v.remotePicker, v.choice.Remote
	}
	if picker != nil && len(servers) > 0 {
		for k, share := range balance.Chances(picker, key, now, len(servers)) {
			out[servers[k]].Share, out[servers[k]].Why = share, ""
		}
	}
	for i := range out {
		s := &out[i]
		switch {
		case bound != nil && s.Server == bound:
			s.Share, s.Why = 1, ""
		case bound != nil:
			s.Share = 0
		}
		switch {
		case s.Why != "":
		case s.Full():
			s.Why = fmt.Sprintf("is at its limit of %d requests: others are tried", max(s.limit.Load(), 0))
		case s.gate.Load() != open:
			s.Why = "was taken out after failures: one request at a time tests it"
		case now < time.Duration(s.refused.Load()>>1):
			s.Why = "has just refused a connection: others are tried first"
		}
	}
	return out
}

// idle says why a member gets no new requests, and returns "" if it gets some.
func (v *view) idle(i int) string {
	m := &v.members[i]
	if slices.Contains(v.choice.Active, i) {
		return ""
	}
	switch {
	case m.State == health.Draining:
		return "is draining"
	case m.State == health.Maintenance:
		return "is under maintenance"
	case m.Weight <= 0:
		return "has the weight 0"
	case v.active != nil && m.Up() && v.active.Own == "":
		return "waits: " + v.refusal()
	case v.active != nil && m.Up():
		return "is passive: " + v.active.Own + " is the active server"
	case m.ZoneUse == Reserve:
		return fmt.Sprintf("is in zone %s, in reserve for zone %s", m.Zone, v.zone)
	case slices.Contains(v.choice.Spare, i):
		return "is a backup: it is tried if the others refuse"
	}
	h := m.EffectiveHealth()
	if h.Reason == "" {
		return "is not healthy"
	}
	return "is not healthy: " + h.Reason
}

// Closed returns a pool with the servers and sessions that p has now, which takes no request. A simulation ends at it.
func (p *Pool) Closed() *Pool {
	twin := New(p.name, slog.New(slog.DiscardHandler), func() {})
	twin.view.Store(p.view.Load())
	twin.options.Store(p.options.Load())
	twin.Sessions.codec.Store(p.Sessions.codec.Load())
	twin.Limits.gate = shed.NewGate(1, 0, 0)
	twin.Limits.gate.Admit(nil, 0) // takes the only slot for ever
	return twin
}
