package reconcile

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/pulse"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/plan"
)

// step checks the state of the node, updates the gates, and announces the result.
func (r *Reconciler) step(ctx context.Context) {
	now := time.Now()
	next := now.Add(pulse.Within(stepInterval))
	select {
	case <-r.proxy.Changes(): // this step sees them, so they need none of their own
	default:
	}
	if r.running != nil && r.frozen != silent {
		r.relocate(ctx, now)
		r.followNetwork(now)
	}
	r.followProbes(now)
	if r.running == nil && r.frozen != silent {
		// The cluster's configuration may be reachable only once the node's address is announced.
		none := &fsm.Desired{}
		if r.bgp.followUplinks(none, none, now); r.bgp.peering != nil {
			r.bgp.update(ctx, none, r.gates.IsOpen, false)
		}
	}
	if r.running != nil && r.frozen != silent {
		if !r.drained && !r.stopping && r.frozen == thawed {
			r.loopback.repair(r.running.Snapshot.Config, r.proxy.QUICPorts)
		}
		live := r.network.live
		r.forward(ctx, now)
		r.followSite(ctx, now)
		r.moveGates(now)
		r.bgp.weigher.Step(announce.WeightFacts{
			Self: r.self.Name, Config: &live.Snapshot.Config, Open: r.gates.IsOpen, Sessions: r.bgp.speaker.Status,
			Steered: r.steering != nil && r.steering.Whole(), TakingOver: r.takingOver,
		}, now)
		due := []time.Time{r.trial.next(), r.postponed.until, r.site.switched.Add(siteQuiet), r.bgp.weigher.Next, r.network.outcome.Next}
		for _, t := range append(r.gates.Deadlines(r.started), due...) {
			if t.After(now) && t.Before(next) {
				next = t
			}
		}
		r.updateHolder(live.Snapshot.Config, r.gates.IsOpen)
		r.bgp.followUplinks(live, &r.trial.of, now)
		r.bgp.update(ctx, live, r.gates.IsOpen, r.leaving)
	}
	r.publish()
	ended := time.Now()
	r.rest = min(stepShare*ended.Sub(now), stepRest)
	r.restUntil = ended.Add(r.rest)
	r.timer.Reset(max(next.Sub(ended), time.Millisecond))
}

// resumeProbes is how long a process waits after an upgrade before it probes. By then the old
// process has stopped accepting, and cannot take a probe for a client.
const resumeProbes = 2 * time.Second

// followProbes makes the self-check probe the listeners of the running configuration. It pauses
// that while another process accepts on the same sockets, and stops it while the node is
// drained.
func (r *Reconciler) followProbes(now time.Time) {
	r.followServices()
	if r.selfCheck == nil {
		return
	}
	// The pause comes first, since the self-check begins to probe as soon as it has targets.
	alone := r.frozen == thawed && !r.takingOver
	if !alone {
		r.probeFrom = now.Add(resumeProbes)
	}
	r.selfCheck.Pause(now.Before(r.probeFrom))
	switch {
	case r.running == nil || r.drained || r.draining || r.stopping:
		r.selfCheck.Follow(nil)
		r.probed = nil
	case r.probed != r.running: // this takes long if there are many listeners
		if c := r.running.Snapshot.Config; r.probed == nil || !plan.SameTargets(r.probed.Snapshot.Config, c) {
			r.selfCheck.Follow(plan.ProbeTargets(c))
		}
		r.probed = r.running
	}
}

// followServices has the services of the running configuration checked. A drained node does not have
// the addresses of its VIPs, so a check would reach another node.
func (r *Reconciler) followServices() {
	switch {
	case r.running == nil || r.drained || r.draining || r.stopping:
		r.checks.Follow(nil)
		r.serviced = nil
	case r.serviced != r.network.live:
		var checked []config.VIP
		for _, v := range r.network.live.Snapshot.Config.VIPs {
			if v.Check != nil && v.SelectsNode(r.self.Name) {
				checked = append(checked, v)
			}
		}
		opened, err := r.secrets.OpenConfig(config.Config{VIPs: checked})
		if err != nil {
			// They opened when the configuration was applied, so a rotation has replaced their key, and the state follows.
			return
		}
		r.checks.Follow(opened.Effective().VIPs)
		r.serviced = r.network.live
	}
}

// moveGates collects what the node observes, and updates the gates of all VIPs.
func (r *Reconciler) moveGates(now time.Time) {
	live := r.network.live
	c := &live.Snapshot.Config
	f := announce.Facts{
		Self: r.self.Name, Started: r.started, Running: live, Revision: r.trial.of.Revision, Canaries: r.trial.of.Canaries(),
		Stopping: r.stopping, Draining: r.draining, SiteDrained: r.site.drained(now), TakingOver: r.takingOver, Inherited: r.inherited, ProbeFrom: r.probeFrom,
		AddressErrors: r.loopback.errors, Proxy: r.proxy.Summary(), Checks: r.checks.Results(), Supplies: r.proxy.Supplies(),
		SteeringStarts: r.steering != nil && !r.steering.Ready() && c.EffectiveSteering().On(),
		Sessions:       r.bgp.speaker.Status, NotForwarded: r.kernel.notForwarded, Lag: r.proxy.Lag,
		NextHops: func(v config.VIP, a netip.Addr) int { return r.hops.Count(live, r.self, v, a) },
	}
	if r.selfCheck != nil {
		f.Probes = r.selfCheck.State()
	}
	if others := r.others.Load(); others != nil {
		f.Others = (*others)()
	}
	if members := r.members.Load(); members != nil {
		f.OnlyMember = len(*members) <= 1
	}
	if r.holder != nil {
		f.Links = r.holder.Status()
	}
	f.Needs = r.confirmer.confirm(live, f.Supplies, f.Others)
	before := r.gates.VIPs()
	r.gates.Step(&f, now)
	r.bgp.ranks = r.gates.Ranks()
	for _, v := range c.VIPs {
		was, is := before[v.Name], r.gates.VIPs()[v.Name]
		if is.Open && is.Rank != was.Rank {
			r.logger.Info("the VIP's rank changed", "vip", v.Name, "rank", is.Rank.String(), "reason", is.Demotion.Code)
		}
		if is.Open != was.Open || was.Since.IsZero() || !slices.Equal(announce.Codes(is.Overruled), announce.Codes(was.Overruled)) {
			r.logger.Info("readiness to announce the VIP changed", "vip", v.Name, "open", is.Open, "reasons", announce.Codes(is.Reasons), "overruled", announce.Codes(is.Overruled))
		}
	}
}

// updateHolder gives the holder the VIPs in ARP mode of a configuration. The node may answer for
// those addresses for which open returns true.
func (r *Reconciler) updateHolder(c config.Config, open func(netip.Addr) bool) {
	if r.holder == nil {
		return
	}
	var members []string
	if known := r.members.Load(); known != nil {
		members = *known
	}
	r.holder.Set(plan.ARPVIPs(c, r.self, members, open, r.leaving))
}
