package backend

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// PoolStatus is the state of one pool.
type PoolStatus struct {
	Name    string
	Size    int          // number of servers, also in a summary
	Healthy int          // servers that are healthy, in service, and have a weight above 0
	Checked bool         // every server has at least one check result, or there is no check
	Tier    balance.Tier // the group of servers that gets new requests
	Warning string       // a warning for operators about Tier; empty while primary servers serve
	// Sessions counts the sessions kept by Persistence, since start.
	Sessions SessionsStatus
	Servers  []ServerStatus
	// Removed is what is in flight to addresses that no longer have a server in the pool. A summary lacks it.
	Removed map[netip.AddrPort]int
}

// SessionsStatus counts the sessions of a pool since the pool was created.
type SessionsStatus struct {
	Begun    uint64 // clients that were assigned a server
	Moved    uint64 // clients that were assigned another server because theirs was unavailable
	Unusable uint64 // the part of Begun whose cookie was forged, expired or malformed
}

// ServerStatus is the state of one server as seen by this node.
type ServerStatus struct {
	ID              string
	Pool            string
	Name            string
	Address         netip.AddrPort
	Weight          int
	EffectiveWeight float64 // Weight times the factors of the slow start and the agent; 0 while the server gets no new requests
	Backup          bool
	Zone            string
	ZoneUse         pool.ZoneUse
	Active          bool      // It is the one server that this node uses with balance.ActivePassive.
	State           string    // HEALTHY, UNHEALTHY, DRAINING or MAINTENANCE
	Healthy         bool      // according to checks and requests, regardless of the operator's setting
	Failures        int       // consecutive failed checks
	LastCheck       time.Time // zero: none yet
	LastReason      string    // last check's result, such as "ok" or "status 503", or why failed requests took the server out
	EjectedUntil    time.Time // zero: the server is not ejected
	Created         time.Time // zero: not known
	InFlight        int
	Connections     uint64                // requests or connections sent to it since start
	Responses       [meter.Classes]uint64 // This counts requests by status class. Index 0 counts those without a response.
	Traffic         *meter.Light          // This has the measurements since the start, and keeps counting.
}

// Status returns the state of the pools, sorted by name. Without their servers, it is much faster.
func (p *Pools) Status(servers bool) (all []PoolStatus) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	all = slices.Grow(all, len(p.served))
	for _, s := range p.served {
		all = append(all, s.status(servers))
	}
	slices.SortFunc(all, func(a, b PoolStatus) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func (s *servedPool) status(servers bool) PoolStatus {
	ps := PoolStatus{Name: s.pool.Name(), Checked: true, Tier: s.pool.Tier(), Warning: s.pool.Warning()}
	n := &s.pool.Sessions
	ps.Sessions = SessionsStatus{Begun: n.Begun.Load(), Moved: n.Moved.Load(), Unusable: n.Unusable.Load()}
	members := s.pool.Members()
	ps.Size = len(members)
	active, _ := s.pool.Active()
	ps.Checked = !active.Waits
	if servers {
		ps.Servers, ps.Removed = make([]ServerStatus, 0, len(members)), s.pool.Inherited()
	}
	spills := servers && s.pool.Spills()
	for _, m := range members {
		h := pool.Health{Healthy: true, Checked: true}
		if servers || !m.Up() { // A summary saves the lock of each healthy server.
			h = m.EffectiveHealth()
		}
		if h.Healthy && m.State == health.InService && m.Weight > 0 {
			ps.Healthy++
		}
		ps.Checked = ps.Checked && h.Checked
		if !servers {
			continue
		}
		server := ServerStatus{
			ID:              m.ID,
			Pool:            ps.Name,
			Name:            m.Name,
			Address:         m.Address,
			Weight:          m.Weight,
			EffectiveWeight: m.Effective,
			Backup:          m.Backup,
			Zone:            m.Zone,
			ZoneUse:         m.ZoneUse,
			Active:          m.Name == active.Own,
			State:           m.State.Status(h.Healthy),
			Healthy:         h.Healthy,
			Failures:        h.Failures,
			LastCheck:       h.LastCheck,
			LastReason:      h.Reason,
			Created:         m.Created,
			InFlight:        int(m.InFlight.Load()) + ps.Removed[m.Address],
			Connections:     m.Connections.Load(),
			Responses:       m.Traffic.Responses(),
			Traffic:         &m.Traffic,
		}
		if spills && m.ZoneUse == pool.Reserve {
			server.ZoneUse = pool.Crossing
		}
		delete(ps.Removed, m.Address)
		if h.Ejected > 0 {
			server.EjectedUntil = time.Now().Add(h.Ejected - pool.Now())
		}
		ps.Servers = append(ps.Servers, server)
	}
	return ps
}

// PoolTraffic has the measurements of a pool's servers, including attempts that were retried elsewhere.
type PoolTraffic struct {
	Name string
	meter.Counts
	Retries                    uint64
	ChecksPassed, ChecksFailed uint64

	InFlight, Limit int // requests and connections that the pool has taken, and may take; 0: no limit
	Waiting         int // those that wait until the pool takes them
	Waited          uint64
	WaitedFor       time.Duration // the total waiting time of the requests that Waited counts
}

// Traffic returns the measurements of the pools since the start.
func (p *Pools) Traffic() (all []PoolTraffic) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	all = slices.Grow(all, len(p.served))
	for _, s := range p.served {
		gate := s.pool.Limits.Gate()
		one := PoolTraffic{
			Name: s.pool.Name(), Retries: s.pool.Retries.Load(), ChecksPassed: s.pool.ChecksPassed.Load(), ChecksFailed: s.pool.ChecksFailed.Load(),
			InFlight: gate.InFlight(), Limit: gate.Limit(), Waiting: gate.Waiting(),
		}
		one.Counts, _ = s.pool.Traffic.Counts()
		one.Waited, one.WaitedFor = s.pool.Limits.Waits()
		all = append(all, one)
	}
	return all
}
