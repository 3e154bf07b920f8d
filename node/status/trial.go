package status

import (
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
)

// TrialCounter remembers for which trial the proxy counts the outcomes of requests. Nothing is counted without one.
type TrialCounter struct {
	Proxy *proxy.Proxy

	mu sync.Mutex
	id string
}

// start counts from zero if another trial was counted before.
func (c *TrialCounter) start(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.id != id {
		c.id = id
		c.Proxy.BeginTallies()
	}
}

// Stop stops counting.
func (c *TrialCounter) Stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.id != "" {
		c.id = ""
		c.Proxy.EndTallies()
	}
}

// vipPatience is how long a VIP may be unserved before it counts against a canary.
const vipPatience = 5 * time.Second

// blameless lists the reasons not to announce a VIP that no configuration causes, or that are wanted.
var blameless = []announce.ReasonCode{announce.ReasonNotSelected, announce.ReasonDraining, announce.ReasonStopping, announce.ReasonDisk, announce.ReasonDescriptors}

// mostTroubles limits the list of what does not work. One is enough to take a trial back.
const mostTroubles = 50

// Trial returns what this node says of itself in a trial. The canary counts from when it runs the
// configuration, and the others from the first call.
func (r *Reporter) Trial(id string) *pharosv1.NodeTrialResponse {
	v := r.Reconciler.View()
	out := &pharosv1.NodeTrialResponse{Runs: v.Trial == id}
	trial := r.Store.State().Trial
	if trial == nil || trial.ID != id {
		return out
	}
	if out.Runs || trial.Canary != r.Self.Name {
		r.Counter.start(id)
		counts := r.Proxy.Tallies()
		out.Counts = slices.Concat(describeCounts(canary.Listener, counts.Listeners), describeCounts(canary.Route, counts.Routes), describeCounts(canary.Pool, counts.Pools))
	}
	out.Pools, out.Troubles = describeServers(v.Config, r.Reconciler.Traffic().Pools)
	if v.Failure != nil {
		out.Troubles = append(out.Troubles, &pharosv1.TrialTrouble{What: "configuration", Reason: v.Failure.Error()})
	}
	for _, vip := range v.Config.VIPs {
		g := v.Gates[vip.Name]
		reasons := slices.DeleteFunc(slices.Concat(g.Reasons, g.Overruled), func(why announce.Reason) bool {
			return slices.Contains(announce.Pending, why.Code) || slices.Contains(blameless, why.Code)
		})
		if len(reasons) > 0 {
			out.Troubles = append(out.Troubles, &pharosv1.TrialTrouble{What: "VIP " + vip.Name, Reason: reasons[0].Message, Patience: durationpb.New(vipPatience)})
		}
	}
	out.Troubles = out.Troubles[:min(len(out.Troubles), mostTroubles)]
	return out
}

func describeCounts(kind string, all map[string]tally.Counts) []*pharosv1.TrialCounts {
	var out []*pharosv1.TrialCounts
	for name, c := range all {
		counts := &pharosv1.TrialCounts{Kind: kind, Name: name, Requests: c.Requests, Errors: c.Errors}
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
