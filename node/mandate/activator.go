package mandate

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy/pool"
)

const (
	renewLeaseEvery = Term / 5
	retryActive     = 200 * time.Millisecond // the pause after a question or a command that has failed
	askLimit        = Term / 3               // the timeout of one of them
)

// activeCluster lists the methods of store.Store that the Activator uses.
type activeCluster interface {
	Leader() (name, address string)
	WatchLeader() (name, address string, changed <-chan struct{})
	Voters() []store.Voter
	Watch() (fsm.State, <-chan struct{})
	Submit(context.Context, fsm.Command) (fsm.Result, error)
}

// activePeers lists the methods of api.Server that the Activator uses.
type activePeers interface {
	Current(context.Context) bool
	OthersAwait(context.Context) bool
	MemberConfirms(ctx context.Context, name, address string, claim fsm.ActiveClaim) bool
	AwaitMember(ctx context.Context, name, address string, revision uint64) error
}

// Activator makes all nodes use the same server of each pool with balance active_passive. It asks the other members
// what the Ledger needs to know. On the leader, it also stores failovers. Only the leader's checks decide: two nodes that reach different servers
// would otherwise move the clients back and forth.
//
// It does not go through the reconciler, which applies nothing during a drain.
type Activator struct {
	Self     string
	Cluster  activeCluster
	Peers    activePeers
	Pools    func() map[string]pool.Active
	Enforcer *Enforcer
	View     func() *reconcile.View // There is a new View after each change of a server's health, and at least once a second.
	Logger   *slog.Logger

	failure string // This error was logged last. It belongs to the call that stores failovers.
}

// call is work that waits for other nodes. Run has at most one of each kind in flight.
type call struct {
	busy bool
	next time.Time // It does not start again before this time.
}

// Run works until ctx ends.
func (a *Activator) Run(ctx context.Context) error {
	unleased := a.Enforcer.NeverLeased()
	ledger := NewLedger(a.Enforcer.Decide(true))
	defer a.Enforcer.Decide(false)
	var calls sync.WaitGroup
	defer calls.Wait()
	var renewing, polling, awaiting, storing call
	results := make(chan func(), 4) // one for each call
	// start runs work, and then its result on this goroutine. The result returns the pause before the next start.
	start := func(e *call, work func(context.Context) func() time.Duration) {
		if e.busy || time.Now().Before(e.next) {
			return
		}
		e.busy = true
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, askLimit)
			defer cancel()
			result := work(ctx)
			results <- func() { e.busy, e.next = false, time.Now().Add(result()) }
		})
	}
	var state activeState
	for {
		v := a.View()
		stored, changed := a.Cluster.Watch()
		pools, now := a.Pools(), Now()
		// Until the log has been replayed, the state from disk is the newer one.
		for _, d := range []*fsm.Desired{&stored.Desired, &v.Desired} {
			if len(pools) > 0 && d.Revision > state.revision {
				state = activeStateOf(*d)
			}
		}
		agreed := make(map[string]pool.Mandate, len(pools))
		for name := range pools {
			agreed[name] = state.pools[name].mandate(a.Self)
		}
		ledger.Agree(agreed, state.revision, now)
		a.Enforcer.Set(ledger.Lease())

		if leader, _ := a.Cluster.Leader(); leader != "" {
			unleased = false
		}
		var retry <-chan time.Time
		if len(pools) > 0 {
			retry = time.After(retryActive)
			members := a.Cluster.Voters()
			ledger.SetMembers(namesOf(members), now)
			start(&renewing, func(ctx context.Context) func() time.Duration { return renew(ctx, ledger, a.current) })
			if ledger.Overdue(now) {
				claim := fsm.ActiveClaim{Revision: state.revision, Digest: state.digest, Voters: store.Voting(members)}
				// The only member keeps its lease even if its log has failed.
				alone := ledger.Holds(now) && slices.Equal(namesOf(members), []string{a.Self})
				trusting := unleased
				confirmed := func(ctx context.Context) bool {
					return alone || a.poll(ctx, members, claim) || trusting && a.Peers.OthersAwait(ctx) && a.othersRefuse(ctx, members)
				}
				start(&polling, func(ctx context.Context) func() time.Duration { return renew(ctx, ledger, confirmed) })
			}
			if revision := ledger.Awaited(now); revision > 0 {
				start(&awaiting, func(ctx context.Context) func() time.Duration { return a.await(ctx, ledger, members, revision) })
			}
			if due := a.failovers(state, pools); len(due) > 0 {
				start(&storing, func(ctx context.Context) func() time.Duration { return a.store(ctx, due) })
			}
		}
		select {
		case result := <-results:
			result()
		case <-v.Replaced():
		case <-changed:
		case <-retry:
		case <-ctx.Done():
			return nil
		}
	}
}

func namesOf(members []store.Voter) (names []string) {
	for _, m := range members {
		names = append(names, m.Name)
	}
	return names
}

// renew starts a new term of the lease if the active servers are confirmed.
func renew(ctx context.Context, ledger *Ledger, confirmed func(context.Context) bool) func() time.Duration {
	asked := Now()
	if !confirmed(ctx) {
		return func() time.Duration { return retryActive }
	}
	return func() time.Duration {
		ledger.Renew(asked, Now())
		return renewLeaseEvery - retryActive
	}
}

// current asks the leader whether this node's state is current. A dead leader must not use up the lease, so an election ends the wait.
func (a *Activator) current(ctx context.Context) bool {
	_, _, changed := a.Cluster.WatchLeader()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer := make(chan bool, 1)
	go func() { answer <- a.Peers.Current(ctx) }()
	select {
	case current := <-answer:
		return current
	case <-changed:
		cancel()
		return <-answer
	}
}

// poll asks the voters to confirm a claim. It needs no leader, which a cluster with full disks cannot elect.
func (a *Activator) poll(ctx context.Context, members []store.Voter, claim fsm.ActiveClaim) bool {
	return atLeast(ctx, witnessesOf(len(claim.Voters)), members, func(ctx context.Context, m store.Voter) bool {
		return m.Voting && a.Peers.MemberConfirms(ctx, m.Name, m.Address, claim)
	})
}

// await waits until the other nodes have applied a revision.
func (a *Activator) await(ctx context.Context, ledger *Ledger, members []store.Voter, revision uint64) func() time.Duration {
	asked := Now()
	applied := atLeast(ctx, max(1, len(members)), members, func(ctx context.Context, m store.Voter) bool {
		return m.Name == a.Self || a.Peers.AwaitMember(ctx, m.Name, m.Address, revision) == nil
	})
	if !applied {
		return func() time.Duration { return retryActive }
	}
	tasks.Sleep(ctx, Settle)
	return func() time.Duration {
		ledger.Applied(revision, asked)
		return 0
	}
}

// atLeast asks all members at the same time, and reports whether n of them say yes. Once they have, it cancels the other questions.
func atLeast(ctx context.Context, n int, members []store.Voter, ask func(context.Context, store.Voter) bool) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var count atomic.Int64
	var group sync.WaitGroup
	for _, m := range members {
		group.Go(func() {
			if ask(ctx, m) && count.Add(1) == int64(n) {
				cancel()
			}
		})
	}
	group.Wait()
	return count.Load() >= int64(n)
}

// failovers returns the changes of active servers that this node has to store.
func (a *Activator) failovers(state activeState, pools map[string]pool.Active) []fsm.Activate {
	if leader, _ := a.Cluster.Leader(); leader != a.Self {
		return nil
	}
	var due []fsm.Activate
	for name, own := range pools {
		p := state.pools[name]
		// The proxy may be behind the cluster, or run a trial that the other nodes do not.
		_, known := p.servers[plan.ConfiguredName(own.Best)]
		if known && p.canary == "" && own.Agreed == p.server && own.Best != p.server {
			due = append(due, fsm.Activate{Pool: name, From: p.server, To: own.Best, Trial: p.onTrial})
		}
	}
	return due
}

// store submits failovers. Run repeats what fails.
func (a *Activator) store(ctx context.Context, due []fsm.Activate) func() time.Duration {
	var pause time.Duration
	for _, c := range due {
		result, err := a.Cluster.Submit(ctx, fsm.Command{By: a.Self, Activate: &c})
		if err == nil {
			err = result.Err()
		}
		if err == nil {
			a.failure = ""
			continue
		}
		pause = retryActive
		if !errors.Is(err, fsm.ErrConflict) && !errors.Is(err, context.Canceled) && err.Error() != a.failure {
			a.failure = err.Error()
			a.Logger.Error("the failover could not be stored, so the active server stays the same", "pool", c.Pool, "server", c.To, "error", err)
		}
	}
	return func() time.Duration { return pause }
}
