package pool

import (
	"cmp"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// Limiter has the limits on a pool's concurrent requests and on retries. It exists
// as long as the pool.
type Limiter struct {
	wake      wakeup // of the pool
	elsewhere int    // The node's other processes have this many in flight. It is guarded by Pool.mu.
	gate      *shed.Gate
	budget    *shed.RetryBudget
	gradient  atomic.Pointer[shed.Gradient] // nil: the limit is not adaptive
	queued    atomic.Uint64                 // requests that have waited for the gate
	waited    atomic.Int64                  // their time together, in nanoseconds
	learned   shed.Learned                  // initial value for an adaptive limit; guarded by Pool.mu
	removed   []*Server                     // former members that may have requests in flight; guarded by Pool.mu
}

// configure applies a configuration. The caller holds p.mu.
func (l *Limiter) configure(c shed.Config) {
	l.gate.SetQueue(c.Queue, c.QueueTimeout)
	l.budget.Retune(c)
	switch g := l.gradient.Load(); {
	case c.Adaptive == nil:
		l.gradient.Store(nil)
	case g == nil:
		g = shed.NewGradient(*c.Adaptive)
		g.Recall(l.learned)
		l.gradient.Store(g)
		l.learned = shed.Learned{}
	default:
		g.Retune(*c.Adaptive)
	}
}

// Gate returns the gate that admits requests to the pool. Each admitted request
// must return its slot with [Limiter.Leave].
func (l *Limiter) Gate() *shed.Gate { return l.gate }

// Leave returns a slot of the gate, and wakes the next waiting request.
func (l *Limiter) Leave(now time.Duration) {
	if w := l.gate.Release(now); w != nil {
		w.Wake()
	}
}

// Queued notes that a request has waited for the gate, whether or not it was admitted.
func (l *Limiter) Queued(waited time.Duration) {
	l.queued.Add(1)
	l.waited.Add(int64(waited))
}

// Waits returns how many requests have waited for the gate, and their time together.
func (l *Limiter) Waits() (n uint64, total time.Duration) {
	return l.queued.Load(), time.Duration(l.waited.Load())
}

// Requested records a request for the retry budget. The budget allows a share of
// the requests to be retried.
func (l *Limiter) Requested(now time.Duration) { l.budget.Request(now) }

// MaySendAgain reports whether the retry budget allows sending a request to another
// server after a first server has received it. If so, it uses up a part of the
// budget.
func (l *Limiter) MaySendAgain(now time.Duration) bool { return l.budget.Retry(now) }

// Answered records for an adaptive limit how long a server took to begin its
// answer. Do not call it for errors, which may come fast because something is
// wrong.
func (l *Limiter) Answered(latency, now time.Duration) {
	g := l.gradient.Load()
	if g == nil {
		return
	}
	if _, closed := g.Sample(latency, l.gate.InFlight(), now); closed {
		l.wake.poke()
	}
}

// GivenUp records how long a request had waited for the server's answer when the
// client left or a timeout expired.
func (l *Limiter) GivenUp(latency, now time.Duration) {
	g := l.gradient.Load()
	if g == nil {
		return
	}
	if _, closed := g.GivenUp(latency, l.gate.InFlight(), now); closed {
		l.wake.poke()
	}
}

// watch updates an adaptive limit, and returns when to do so again.
func (l *Limiter) watch(now time.Duration) (next time.Duration) {
	if g := l.gradient.Load(); g != nil {
		if at := g.Watch(l.gate.InFlight(), now); at > 0 {
			return at
		}
	}
	return never
}

// Learned returns what an adaptive limit has measured. It returns false if there is
// nothing to keep.
func (l *Limiter) Learned() (shed.Learned, bool) {
	g := l.gradient.Load()
	if g == nil {
		return shed.Learned{}, false
	}
	return g.Learned()
}

// QueueTimeout is how long a request may wait for the gate.
func (p *Pool) QueueTimeout() time.Duration { return p.view.Load().limits.QueueTimeout }

// Recall sets the initial values of an adaptive limit from an earlier result of
// Learned. Call it before the pool's first Update.
func (p *Pool) Recall(l shed.Learned) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Limits.learned = l
}

// relimit sets the gate's limit to the lowest of the limits that apply, and wakes
// the requests that may now enter. The caller holds p.mu.
func (p *Pool) relimit(v *view, now time.Duration) {
	p.Limits.removed = slices.DeleteFunc(p.Limits.removed, func(s *Server) bool { return s.InFlight.Load() == 0 })
	part := p.clusterShares.shares.Part(whole, v.limits.MaxInFlight, p.clusterShares.self)
	if part > 0 {
		part = cmp.Or(max(part-p.Limits.elsewhere, 0), shed.NoRoom)
	}
	limit := shed.Least(part, v.capacity(p.Limits.removed))
	if g := p.Limits.gradient.Load(); g != nil {
		g.Beside(limit)
		limit = shed.Least(limit, g.Limit())
	}
	for _, w := range p.Limits.gate.SetLimit(limit, now, nil) {
		w.Wake()
	}
}

// capacity returns how many requests the active servers and those of other zones may have in flight
// together, or 0 if one of them has no limit. Requests that are still in flight on
// inactive or removed servers are added; otherwise they would use up the capacity of the
// active servers.
func (v *view) capacity(removed []*Server) int {
	sum := int64(0)
	for _, group := range [][]int{v.choice.Active, v.choice.Remote} {
		for _, a := range group {
			limit := v.members[a].limit.Load()
			if limit == 0 {
				return 0
			}
			sum += max(limit-v.members[a].elsewhere.Load(), 0)
		}
	}
	for i := range v.members {
		if m := &v.members[i]; m.aside.Load() {
			sum += m.InFlight.Load()
		}
	}
	for _, s := range removed {
		sum += s.InFlight.Load()
	}
	if sum == 0 && len(v.choice.Active) > 0 {
		return shed.NoRoom // other nodes use all of each server
	}
	return int(sum)
}

// SetElsewhere says how much the node's other processes have in flight, by server name. That counts for the limits and for
// the choice of a server, until the next call.
func (p *Pool) SetElsewhere(inFlight map[string]int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(inFlight) == 0 && p.Limits.elsewhere == 0 {
		return
	}
	v := p.view.Load()
	p.Limits.elsewhere = 0
	for _, m := range v.members {
		n := inFlight[m.Name]
		if by := int64(n) - m.elsewhere.Swap(int64(n)); by != 0 {
			m.load.Add(by)
		}
		p.Limits.elsewhere += n
	}
	if p.clusterShares.bell != nil && v.limited() {
		p.clusterShares.bell.Ring()
	}
	p.relimit(v, Now())
}

// Inherited returns what is still in flight to removed servers, by their addresses. A server that returns, or only gets
// another name, is a new Server, but its machine still has that work. The result is nil if there is none.
func (p *Pool) Inherited() map[netip.AddrPort]int {
	p.mu.Lock()
	defer p.mu.Unlock()
	var inherited map[netip.AddrPort]int
	for _, s := range p.Limits.removed {
		if n := int(s.InFlight.Load()); n > 0 && s.Address.IsValid() {
			if inherited == nil {
				inherited = map[netip.AddrPort]int{}
			}
			inherited[s.Address] += n
		}
	}
	return inherited
}
