package reconcile

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
)

// All nodes get a change at the same moment. A node postpones one that would cost traffic if it were applied at once.
// Meanwhile it serves the running configuration, and reacts to faults as usual.

// postponement is a state that waits to be applied. The zero value is none.
type postponement struct {
	desired *fsm.Desired
	since   time.Time // A newer state keeps this time, so that a series of changes cannot prolong the wait.
	until   time.Time
	retry   bool // The configuration has failed before.
}

// The nodes replace their BGP sessions in turns, since a router would otherwise be left without a route. The last turn
// begins well within the 10 s for which `apply --wait` waits by default.
const (
	sessionTurns = 3
	sessionTurn  = 3 * time.Second
)

// schedule applies a state, or postpones it. The caller must call it again for the postponed state after each event.
func (r *Reconciler) schedule(ctx context.Context, desired fsm.Desired, now time.Time) {
	p := &r.postponed
	retry := r.failed != nil && r.failed.Snapshot.Config.Is(desired.Snapshot.Config)
	first := p.desired == nil || p.retry && !retry // Each node retries at its own times, so turns cannot count from these.
	if first {
		p.since = now
	}
	var round time.Time
	if r.running != nil {
		p.desired, p.retry, p.until = &desired, retry, p.since.Add(r.names.Prefetch(desired, *r.running))
		if turn, needed := turnFor(r.self.Name, r.members.Load(), r.running, &desired, r.bgp.speaker.Status); needed {
			round = later(p.since, r.nextRound)
			p.until = later(p.until, round.Add(turn))
			if first && !retry && p.until.After(now) {
				r.logger.Info("the configuration restarts BGP sessions, so this node waits for its turn", "version", desired.Snapshot.Version, "wait", p.until.Sub(now))
			}
		}
	}
	switch {
	case !now.Before(p.until):
		*p = postponement{}
		r.names.EndPrefetch()
		if r.try(ctx, desired); r.failed == nil && !round.IsZero() {
			r.nextRound = round.Add(2 * sessionTurn)
		}
	case retry && desired.Revision != r.failed.Revision: // A failure can last for days, and must not delay each denial.
		r.failed = &desired
		r.applyWithoutConfig(ctx, desired)
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// turnFor returns how long other nodes get to replace their BGP sessions, before this one does. The nodes derive
// their order from the two configurations and the members, if those are known, so they need not talk about it. needed is
// false if turns would not help.
func turnFor(self string, members *[]string, running, desired *fsm.Desired, sessions func() []bgp.SessionStatus) (turn time.Duration, needed bool) {
	sessionsOf := func(c config.Config) config.Config { return config.Config{Neighbors: c.Neighbors, Nodes: c.Nodes} }
	was, is := sessionsOf(running.Snapshot.Config), sessionsOf(desired.Snapshot.Config)
	onCanary := func(t *fsm.Trial) bool { return t != nil && t.Canary != "" }
	if was.Is(is) || onCanary(desired.Trial) || onCanary(running.Trial) {
		return 0, false
	}
	own := replacedSessions(was, is, self)
	if !slices.ContainsFunc(sessions(), func(s bgp.SessionStatus) bool { return len(s.Announced) > 0 && slices.Contains(own, s.Neighbor) }) {
		return 0, false // No route is at stake, and the change may be the repair.
	}
	var nodes []string
	for _, n := range was.Neighbors {
		nodes = append(nodes, n.Nodes...)
	}
	if members != nil && slices.ContainsFunc(was.Neighbors, func(n config.Neighbor) bool { return len(n.Nodes) == 0 }) {
		nodes = append(nodes, *members...)
	}
	slices.Sort(nodes)
	others := slices.DeleteFunc(slices.Compact(nodes), func(node string) bool {
		return node == self || len(replacedSessions(was, is, node)) == 0
	})
	earlier, _ := slices.BinarySearch(others, self)
	return time.Duration(earlier%sessionTurns) * sessionTurn, len(others) > 0
}

// replacedSessions returns the neighbors with which a node ends its sessions in favor of new ones. The configurations
// must have no VIPs.
func replacedSessions(was, is config.Config, node string) []string {
	before, _ := plan.BGPState(was, nodefile.Config{Name: node}, nil) // The reconciler reports an error when it applies the configuration.
	after, _ := plan.BGPState(is, nodefile.Config{Name: node}, nil)
	return before.Replaced(after)
}
