package backend

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/check"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// A newcomer is a server whose health checks begin with the next configuration: it is new, had no check, or returns
// from maintenance. It counts as unusable until its first result. If clients would notice that, it is checked first,
// and the old configuration is served meanwhile.

const (
	// newcomersWait limits how long an update waits for these checks.
	newcomersWait = 2 * time.Second
	// stragglersWait replaces it when enough servers have passed. Without any wait, the quickest would get all clients.
	stragglersWait = 100 * time.Millisecond
)

// firstResult is the result of a newcomer's check.
type firstResult struct {
	pool   string
	server Server
	check.Result
}

// CheckNewServers checks the newcomers that are needed at once, so that they have a result when next is committed. needs has
// the number of working servers that routes require, by pool.
func (u *Updater) CheckNewServers(ctx context.Context, next *Update, needs map[string]int) {
	ctx, cancel := context.WithTimeout(ctx, patienceFor(next.changed))
	defer cancel()
	found, lacking := map[string]map[string]pool.FirstCheck{}, map[string]int{}
	next.first = found
	abroad := map[string]string{} // The zone of each pool that would leave it without a newcomer.
	note := func(r firstResult) {
		if r.Drains {
			return // Only a regular check can begin a drain, and the server must get no work until then.
		}
		found[r.pool][r.server.Name] = pool.FirstCheck{OK: r.OK, Refused: r.Refused, Reason: r.Reason, At: r.At}
		if r.OK && r.server.primary() {
			if lacking[r.pool]--; lacking[r.pool] <= 0 {
				delete(lacking, r.pool)
			}
			if !pool.IsRemote(abroad[r.pool], r.server.Zone) {
				delete(abroad, r.pool)
			}
		}
	}
	results, awaited := make(chan firstResult), 0
	for _, c := range next.changed {
		served := u.predecessor(&c)
		least := max(leastWorking(c, served), needs[c.Name])
		if c.Check == nil || least == 0 && c.Zone == "" {
			continue
		}
		newcomers, working, workingLocally := newcomersOf(c, served)
		if c.Zone != "" && !workingLocally && slices.ContainsFunc(newcomers, func(s Server) bool { return s.primary() && !pool.IsRemote(c.Zone, s.Zone) }) {
			abroad[c.Name] = c.Zone
		} else if len(newcomers) == 0 || working >= least {
			continue
		}
		found[c.Name] = map[string]pool.FirstCheck{}
		if working < least {
			lacking[c.Name] = least - working
		}
		for _, s := range newcomers {
			at, b := checkedServer{s.Address, s.Host, s.CheckPort, s.CheckAddress}, next.probers[serverGroup{c.Name, s.Connection}]
			if shared := u.checks.shared[checkKey{b.fingerprint, at}]; shared != nil {
				if last, ok := shared.result(); ok { // The server is already checked under another name, or in another pool.
					note(firstResult{c.Name, s, last})
					continue
				}
			}
			task, err := b.task(at)
			if err != nil {
				continue // scheduler.apply logs the error
			}
			awaited++
			task.Timeout, task.Report = c.Health.Timeout, u.checks.reportFirst(ctx, c.Name, s, results)
			defer u.checks.runnerOf(c.Check.Kind).Start(task).Stop()
		}
	}
	var enough <-chan time.Time
	for range awaited {
		if enough == nil && len(lacking) == 0 && len(abroad) == 0 {
			enough = time.After(stragglersWait)
		}
		select {
		case r := <-results:
			note(r)
		case <-enough:
			cancel() // A check that is just reporting must return before it can be stopped.
			return
		case <-ctx.Done():
			return
		}
	}
}

// patienceFor returns how long an update of some pools waits for their newcomers.
func patienceFor(changed []Config) time.Duration {
	if slices.ContainsFunc(changed, func(c Config) bool { return !c.Impatient }) {
		return newcomersWait
	}
	return stragglersWait
}

// reportFirst returns a function that sends the first result of a server's check, unless ctx ends before.
func (sc *scheduler) reportFirst(ctx context.Context, pool string, s Server, results chan<- firstResult) func(check.Result) check.Next {
	return func(r check.Result) check.Next {
		if r.Unmade {
			sc.unmade(s.Address, r)
			return check.Next{Wait: newcomersWait / 10}
		}
		select {
		case results <- firstResult{pool, s, r}:
		case <-ctx.Done():
		}
		return check.Next{Wait: newcomersWait} // the task is stopped before that
	}
}

// newcomersOf returns the newcomers of a pool with a check, how many of its other primary servers can get work, and
// whether one of these is in the node's zone. served is nil for a new pool.
func newcomersOf(c Config, served *servedPool) (all []Server, working int, locally bool) {
	type identity struct {
		id, name, host string
		address        netip.AddrPort
	}
	checked := map[identity]*pool.Member{}
	if served != nil && served.pool.Checked() {
		members := served.pool.Members()
		for i := range members {
			if m := &members[i]; !m.Unchecked && m.State != health.Maintenance {
				checked[identity{m.ID, m.Name, m.Host, m.Address}] = m
			}
		}
	}
	for _, s := range c.Servers {
		switch m := checked[identity{s.ID, s.Name, s.Host, s.Address}]; {
		case s.State == health.Maintenance:
		case m == nil && !s.Unchecked:
			all = append(all, s)
		case s.primary() && (s.Unchecked || (m.Effective > 0 || m.ZoneUse == pool.Reserve) && m.Health().Healthy):
			working++
			locally = locally || !pool.IsRemote(c.Zone, s.Zone)
		}
	}
	return all, working, locally
}

// leastWorking returns how many primary servers must be usable, so that no client is refused, sent to a backup, or
// loses its session.
func leastWorking(c Config, served *servedPool) int {
	if served != nil {
		worksUnchecked := func(m pool.Member) bool { return m.Effective > 0 && (m.Unchecked || !served.pool.Checked()) }
		if slices.ContainsFunc(served.pool.Members(), worksUnchecked) {
			return served.pool.Working() // These servers may get a check now, and must keep their clients.
		}
	}
	if c.FailClosed || c.HeedsRefusals || slices.ContainsFunc(c.Servers, func(s Server) bool { return s.Backup }) {
		return 1
	}
	return 0
}
