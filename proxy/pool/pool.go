// Package pool is the run-time side of a pool of servers: it ties the pure
// decisions of proxy/policy to servers that live, count and change, and gives
// the engines lock-free calls: who gets this request and who next if that one
// refuses ([Pool.Select]), may it have one more ([Pool.Begin]), and how it
// went ([Pool.End]).
//
// Whatever is observed, checks and outcomes alike, is noted on the server and
// nothing more; [Pool.Run] draws the consequences for the pool, so that no
// event loop and no check waits for a large pool to be laid out again, and so
// that many changes at one time cost one layout.
package pool

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// Spec is the configuration of a pool.
type Spec struct {
	Checked  bool // servers have active health checks; otherwise they count as healthy
	Health   health.Config
	FailOpen bool // if no server is usable, try all of them instead of refusing requests
	// HeedsRefusals limits FailOpen to servers that have been checked, and have not refused a check since they last passed one.
	HeedsRefusals bool
	AllBackups    bool   // all usable backups share the work, and not only the first
	Lingers       bool   // see Pool.Lingers
	CutBackups    bool   // connections to backups end while a primary server has the work
	Zone          string // the node's zone, whose servers it prefers; empty: it uses all alike
	Balance       balance.Config
	Limits        shed.Config
	Servers       []ServerSpec
	// First has the results of checks that were made before the regular checks of servers began,
	// by server name.
	First map[string]FirstCheck
}

// FirstCheck is the result of a check that was made before the regular checks of a server began.
type FirstCheck struct {
	OK      bool
	Refused bool // See Pool.Refused.
	Reason  string
	At      time.Time
}

// ServerSpec is the configuration of a server. Names are unique in a pool.
type ServerSpec struct {
	ID          string // UUID from the configuration; may be empty
	Name        string
	Address     netip.AddrPort
	Host        string // host name that TLS asks for and verifies, unless ConnOptions have one; may be empty
	Weight      int
	Backup      bool
	Zone        string // empty: it is in all zones
	Unchecked   bool   // it has no active check, and counts as healthy
	State       health.Admin
	Created     time.Time
	MaxInFlight int          // 0: no limit
	ConnOptions *ConnOptions // nil: those of the pool
}

// Pool is a named set of servers. The same *Pool is kept across configuration
// changes, so its users always see the present servers.
type Pool struct {
	name    string
	log     *slog.Logger
	changed func() // called after every change of a server's health

	view    atomic.Pointer[view] // never nil
	wake    wakeup
	news    atomic.Bool // Run must call changed even if the view does not change
	advised atomic.Bool // an agent's advice or a server's refusal has changed since the last view

	failingOver atomic.Bool // See AwaitsFailover.

	// Limits admits requests and retries.
	Limits        Limiter
	clusterShares clusterShares
	options       atomic.Pointer[ConnOptions] // nil: not set yet

	// Sessions is safe for concurrent use.
	Sessions Sessions
	// Retries counts how often a request or connection went to another server.
	Retries atomic.Uint64
	// ChecksFailed and ChecksPassed count the results of checks.
	ChecksFailed, ChecksPassed atomic.Uint64
	// Traffic measures what was sent to servers, with attempts that were repeated elsewhere.
	Traffic meter.Meter
	// Tally counts during a trial what the servers did.
	Tally tally.Tally

	mu      sync.Mutex // held while making a view
	planner planner
}

// New returns an empty pool. It calls changed, which must not be nil and must not
// block, after a server's health has changed or its first check has ended. No locks
// are held during the call.
func New(name string, log *slog.Logger, changed func()) *Pool {
	p := &Pool{name: name, log: log.With("pool", name), changed: changed, wake: make(wakeup, 1)}
	p.Limits = Limiter{wake: p.wake, gate: shed.NewGate(0, 0, 0), budget: shed.NewRetryBudget(shed.Config{})}
	p.planner.log = p.log
	p.view.Store(&view{})
	return p
}

// Name is the pool's name.
func (p *Pool) Name() string { return p.name }

// Now returns the present time on the clock that [Outcome.Now] and all times of a
// pool use.
func Now() time.Duration { return clock.Now() }

// Run updates the choice of servers after new observations and as time passes, until
// ctx ends. Without Run, the pool stays as the last Update left it.
func (p *Pool) Run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		case <-timer.C:
		}
		now := Now()
		next := p.step(now)
		if rest := restAfter(Now()-now, len(p.Members())); rest > time.Millisecond {
			select {
			case <-ctx.Done():
				return
			case <-time.After(rest):
			}
		}
		if next == never {
			timer.Stop()
		} else {
			timer.Reset(max(next-now, 0))
		}
	}
}

// restAfter returns how long Run pauses after a step. A pool with thousands of servers that keep changing must not use
// more than a tenth of a core. But a step also takes long if the node waits for a CPU meanwhile, and a dead server
// gets requests during the pause. So the pause has a limit that grows with the pool.
func restAfter(took time.Duration, servers int) time.Duration {
	return min(9*took, time.Duration(servers)*time.Millisecond, time.Second)
}

// wakeup makes [Pool.Run] evaluate new observations.
type wakeup chan struct{}

func (w wakeup) poke() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// Update makes spec the pool's configuration. Servers of the same ID, name
// and address keep their health and counters.
func (p *Pool) Update(spec Spec) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Limits.configure(spec.Limits)
	if len(spec.Servers) == 1 {
		spec.Health.MaxFails = 0 // as in nginx, failures never take out the only server
	}
	type identity struct {
		id, name, host string
		address        netip.AddrPort
	}
	old := p.view.Load()
	// Most servers keep their places in the list. Only the others have to be searched.
	stays := func(i int) bool {
		if i >= len(old.members) || i >= len(spec.Servers) {
			return false
		}
		m, s := &old.members[i], &spec.Servers[i]
		return identity{m.ID, m.Name, m.Host, m.Address} == identity{s.ID, s.Name, s.Host, s.Address}
	}
	known := map[identity]*Server{}
	for i, m := range old.members {
		if !stays(i) {
			known[identity{m.ID, m.Name, m.Host, m.Address}] = m.Server
		}
	}
	members := make([]Member, 0, len(spec.Servers))
	for i, s := range spec.Servers {
		var server *Server
		if stays(i) {
			server = old.members[i].Server
		} else {
			id := identity{s.ID, s.Name, s.Host, s.Address}
			server = known[id]
			delete(known, id)
		}
		if server == nil {
			server = newServer(s)
			server.machine = health.New(spec.Health.Fall, spec.Health.Rise)
			// A pool's first servers have no slow start, or the whole node would
			// start slowly. A server that joins a running pool has one.
			server.cold = len(old.members) > 0
		}
		server.configure(&spec, s)
		members = append(members, Member{Server: server, Weight: s.Weight, Backup: s.Backup, Zone: s.Zone, Unchecked: s.Unchecked, State: s.State, Created: s.Created})
	}
	for _, gone := range known {
		gone.retire()
		p.Limits.removed = append(p.Limits.removed, gone)
	}
	p.planner.spec, p.planner.spec.First = spec, nil
	p.rebuild(members)
	p.wake.poke()
}

// Observe records the result of an active check of s. The next check is due after
// wait and a jitter, counted from the start of this one. down reports whether the checks have
// taken the server out.
func (p *Pool) Observe(s *Server, ok bool, reason string, at time.Time) (wait time.Duration, down bool) {
	c := &p.view.Load().health
	s.mu.Lock()
	if !s.checked {
		s.mu.Unlock()
		return c.Interval, false // a configuration change has ended the checks meanwhile
	}
	before, first := s.machine.State(), !s.machine.Checked()
	changed := s.machine.Observe(ok)
	if ok {
		p.ChecksPassed.Add(1)
	} else {
		p.ChecksFailed.Add(1)
	}
	after := s.machine.State()
	s.lastCheck, s.lastReason = at, reason
	wait = c.IntervalOf(&s.machine)
	s.mu.Unlock()
	if changed {
		p.log.Info("server changed state", "server", s.Name, "address", endpoint.String(s.Address), "from", before.String(), "to", after.String(), "reason", reason)
	}
	if ok && s.saidNo.Swap(false) {
		p.advised.Store(true)
		p.wake.poke()
	}
	if changed || first {
		p.news.Store(true)
		p.wake.poke()
	}
	return wait, after == health.Unhealthy
}

// Refused records that a server has answered a check with a refusal. Call it before Observe.
func (p *Pool) Refused(s *Server) {
	if !s.saidNo.Swap(true) {
		p.advised.Store(true)
		p.wake.poke()
	}
}

// Members returns the present servers in the order of configuration. The
// slice is shared: don't write to it.
func (p *Pool) Members() []Member { return p.view.Load().members }

// Checked reports whether the servers are checked actively.
func (p *Pool) Checked() bool { return p.view.Load().checked }

// Tier returns the group of servers that gets new requests.
func (p *Pool) Tier() balance.Tier { return p.view.Load().choice.Tier }

// Working returns how many servers get new requests because they are usable, or would if they were in the node's zone. Backups count only while they have the
// work. With balance.ActivePassive, the primary servers that could take over count too.
func (p *Pool) Working() int { return p.view.Load().working }
