package proxy

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/check"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// newcomersWait limits how long Apply waits for the first checks of new servers that are
// to serve a pool alone. Apply blocks during this time.
const newcomersWait = 2 * time.Second

// checkNewcomers checks the new servers of pools that the new configuration leaves without
// a server known to be healthy. Such a pool would refuse all requests until its first
// check. The old configuration is served meanwhile. The results are by pool and server.
func (p *Proxy) checkNewcomers(ctx context.Context, config []Pool, probers map[way]*prober) map[string]map[string]pool.FirstCheck {
	if len(p.state.listeners) == 0 {
		return nil // there are no clients yet, so waiting has no benefit
	}
	type result struct {
		pool, server string
		check.Result
	}
	results := make(chan result)
	ctx, cancel := context.WithTimeout(ctx, newcomersWait)
	defer cancel()
	awaited := 0
	found := make(map[string]map[string]pool.FirstCheck)
	note := func(r result) {
		if found[r.pool] == nil {
			found[r.pool] = make(map[string]pool.FirstCheck)
		}
		found[r.pool][r.server] = pool.FirstCheck{OK: r.OK, Reason: r.Reason, At: r.At}
	}
	for _, c := range config {
		if c.Check == nil || !c.FailClosed {
			continue
		}
		for _, s := range p.newcomers(c) {
			at, b := checkedServer{s.Address, s.Host, s.CheckPort, s.CheckAddress}, probers[way{c.Name, s.Connection}]
			if shared := p.shared[checkKey{b.question, at}]; shared != nil {
				if last, ok := shared.result(); ok { // another pool's check already has a result
					note(result{c.Name, s.Name, last})
					continue
				}
			}
			task, err := b.task(at)
			if err != nil {
				continue // applyChecks logs the error
			}
			awaited++
			task.Timeout = c.Health.Timeout
			task.Report = func(r check.Result) check.Next {
				if r.Unmade {
					p.unmade(at.address, r)
					return check.Next{Wait: newcomersWait / 10}
				}
				select {
				case results <- result{c.Name, s.Name, r}:
				case <-ctx.Done():
				}
				return check.Next{Wait: newcomersWait} // the task is stopped before that
			}
			defer p.runnerOf(c.Check.Kind).Start(task).Stop()
		}
	}
	for range awaited {
		select {
		case r := <-results:
			note(r)
		case <-ctx.Done():
			return found
		}
	}
	return found
}

// newcomers returns the servers of c that the running pool does not have yet. It returns
// nil if the pool keeps a server that is known to be healthy.
func (p *Proxy) newcomers(c Pool) []Server {
	var members []pool.Member
	if served := p.state.pools[c.Name]; served != nil {
		members = served.pool.Members()
	}
	var all []Server
	for _, s := range c.Servers {
		i := slices.IndexFunc(members, func(m pool.Member) bool {
			return m.ID == s.ID && m.Name == s.Name && m.Host == s.Host && m.Address == s.Address
		})
		switch {
		case s.State == health.Maintenance, s.Unchecked:
		case i < 0:
			all = append(all, s)
		case s.State == health.InService && members[i].State == health.InService && members[i].Health().Healthy:
			return nil
		}
	}
	return all
}
