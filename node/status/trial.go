package status

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
)

// TrialCounter has the proxy count the outcomes of requests for the trials. Nothing is counted without one.
type TrialCounter struct {
	Proxy *proxy.Proxy

	mu       sync.Mutex
	accounts map[string]*canary.Account // by the trial's ID
}

// look returns the account of a trial, which starts with the first call. cfg is the running configuration.
func (c *TrialCounter) look(t *fsm.Trial, self string, cfg config.Config, canaries map[string]string) canary.Account {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.accounts == nil {
		c.accounts = map[string]*canary.Account{}
	}
	if c.accounts[t.ID] == nil {
		c.accounts[t.ID] = &canary.Account{Owner: t.Owner}
	}
	c.Proxy.BeginTallies(cfg.HostOwners) // also for what is new since
	tallies, counters := c.Proxy.Tallies(), map[canary.Subject]canary.Counts{}
	for kind, all := range map[string]map[string]tally.Counts{canary.Listener: tallies.Listeners, canary.Route: tallies.Routes, canary.Pool: tallies.Pools} {
		for name, counts := range all {
			counters[canary.Subject{Kind: kind, Name: name}] = canaryCounts(counts)
		}
	}
	for of, counts := range tallies.Unrouted {
		counters[canary.Unrouted(of[0], of[1])] = canaryCounts(counts)
	}
	c.accounts[t.ID].Look(self, cfg, canaries, counters)
	return *c.accounts[t.ID]
}

func canaryCounts(c tally.Counts) canary.Counts {
	counts := canary.Counts{Requests: c.Requests, Errors: c.Errors}
	for _, b := range c.Latency {
		counts.Latency = append(counts.Latency, canary.Bucket{From: b.From, To: b.To, Count: b.Count})
	}
	return counts
}

// Follow forgets the trials that have ended, and stops counting after the last one.
func (c *TrialCounter) Follow(running []*fsm.Trial) {
	c.mu.Lock()
	defer c.mu.Unlock()
	counted := len(c.accounts) > 0
	maps.DeleteFunc(c.accounts, func(id string, _ *canary.Account) bool { return trialByID(running, id) == nil })
	if counted && len(c.accounts) == 0 {
		c.Proxy.EndTallies()
	}
}

func trialByID(trials []*fsm.Trial, id string) *fsm.Trial {
	if i := slices.IndexFunc(trials, func(t *fsm.Trial) bool { return t.ID == id }); i >= 0 {
		return trials[i]
	}
	return nil
}

// vipPatience is how long a VIP may be unserved before it counts against a canary.
const vipPatience = 5 * time.Second

// blameless lists the reasons not to announce a VIP that no configuration causes, or that are wanted.
var blameless = []announce.ReasonCode{
	announce.ReasonNotSelected, announce.ReasonDraining, announce.ReasonStopping, announce.ReasonDisk, announce.ReasonDescriptors,
	announce.ReasonRestricted,
}

// mostTroubles limits the list of what does not work. One is enough to take a trial back.
const mostTroubles = 50

// Trial returns what this node says of itself in a trial. The canary counts from when it runs the
// configuration, and the others from the first call. canary.Account tells whose objects are in the report.
func (r *Reporter) Trial(id string) *pharosv1.NodeTrialResponse {
	v, state := r.Reconciler.View(), r.Store.State()
	out := &pharosv1.NodeTrialResponse{Runs: slices.Contains(v.Trials, id)}
	trial, canaries := trialByID(state.Trials(), id), state.Canaries()
	if trial == nil {
		return out
	}
	failure := v.OwnerFailures[trial.Owner]
	if trial.Owner == config.Platform {
		failure = cmp.Or(v.Failure, v.Network.Failure)
	}
	if failure != nil {
		out.Troubles = append(out.Troubles, &pharosv1.TrialTrouble{What: "configuration", Reason: failure.Error()})
	}
	if trial.Owner == config.Platform && trial.Canary == r.Self.Name && v.Network.Pending {
		// A slow router does not end the trial, but the change must not be kept before it is known to work.
		out.Troubles = append(out.Troubles, &pharosv1.TrialTrouble{
			What: "neighbors and VIPs", Reason: "the new settings are not known to work yet", Patience: durationpb.New(fsm.MaxTrial),
		})
	}
	if !out.Runs && trial.Canary == r.Self.Name {
		return out
	}
	account, index := r.Counter.look(trial, r.Self.Name, v.Config, canaries), v.Config.Index()
	out.Counts = describeCounts(account.Counts)
	all := r.Reconciler.Traffic().Pools
	pools := slices.DeleteFunc(slices.Clone(all), func(p backend.PoolStatus) bool { return !account.Concerns(index.OwnerOf(canary.Pool, p.Name)) })
	var failed []*pharosv1.TrialTrouble
	out.Pools, failed = describeServers(v.Config, pools)
	out.Troubles = append(out.Troubles, failed...)
	if trial.Owner == config.Platform { // The VIPs are the platform's.
		out.Troubles = append(out.Troubles, vipTroubles(v, len(pools) == len(all))...)
	}
	out.Troubles = out.Troubles[:min(len(out.Troubles), mostTroubles)]
	return out
}

// vipTroubles lists the VIPs that are not served. A lack of servers counts only if all pools concern the trial.
func vipTroubles(v *reconcile.View, allPools bool) (troubles []*pharosv1.TrialTrouble) {
	for _, vip := range v.Config.VIPs {
		g := v.Gates[vip.Name]
		reasons := slices.DeleteFunc(slices.Concat(g.Reasons, g.Overruled), func(why announce.Reason) bool {
			return slices.Contains(announce.Pending, why.Code) || slices.Contains(blameless, why.Code) ||
				!allPools && (why.Code == announce.ReasonTooFewHealthy || why.Code == announce.ReasonNoServer)
		})
		if len(reasons) > 0 {
			troubles = append(troubles, &pharosv1.TrialTrouble{What: "VIP " + vip.Name, Reason: reasons[0].Message, Patience: durationpb.New(vipPatience)})
		}
	}
	return troubles
}

func describeCounts(all map[canary.Subject]canary.Counts) []*pharosv1.TrialCounts {
	var out []*pharosv1.TrialCounts
	for s, c := range all {
		counts := &pharosv1.TrialCounts{Kind: s.Kind, Name: s.Name, Requests: c.Requests, Errors: c.Errors}
		for _, b := range c.Latency {
			counts.Latency = append(counts.Latency, &pharosv1.TrialBucket{From: durationpb.New(b.From), To: durationpb.New(b.To), Count: b.Count})
		}
		out = append(out, counts)
	}
	return out
}

// describeServers counts the servers of each pool, and lists those that have failed. A server with a host
// name works if one of its addresses does.
func describeServers(c config.Config, pools []backend.PoolStatus) (out []*pharosv1.PoolServers, failed []*pharosv1.TrialTrouble) {
	for _, p := range pools {
		works, reasons := map[string]bool{}, map[string]string{}
		for _, s := range p.Servers {
			name := plan.ConfiguredName(s.Name)
			works[name] = works[name] || s.Healthy
			// Servers that failed requests took out are no trouble of their own: errors are compared, too.
			if s.State == "UNHEALTHY" && s.Failures > 0 {
				reasons[name] = s.LastReason
			}
		}
		servers := &pharosv1.PoolServers{Pool: p.Name, Servers: int32(len(works))}
		for name, well := range works {
			switch reason := reasons[name]; {
			case well:
				servers.Healthy++
			case reason != "" && len(failed) < mostTroubles:
				failed = append(failed, &pharosv1.TrialTrouble{What: canary.ServerTrouble + p.Name + "/" + name, Reason: reason, Patience: durationpb.New(checkPatience(c, p.Name))})
			}
		}
		out = append(out, servers)
	}
	return out, failed
}

// checkPatience is how much later than one node others may find that a server of a pool has failed.
func checkPatience(c config.Config, pool string) time.Duration {
	i := slices.IndexFunc(c.Pools, func(p config.Pool) bool { return p.Name == pool })
	if i < 0 || c.Pools[i].HealthCheck == nil {
		return vipPatience
	}
	h := config.Config{Pools: c.Pools[i : i+1]}.Effective().Pools[0].HealthCheck
	return max(h.Interval, h.DownInterval) + h.Timeout + time.Second
}
