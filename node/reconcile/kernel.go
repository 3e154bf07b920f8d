package reconcile

import (
	"context"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

// kernelPlane is the reconciler's state of the listeners that the kernel forwards.
type kernelPlane struct {
	self        nodefile.Config
	proxy       dataPlane
	forwarding  forwarding        // nil: the kernel forwards no listeners
	environment *plan.Environment // nil: not known yet
	// In an upgrade, waits means that the old process still forwards, and this one must not
	// start yet. inherited means that this one has not started, or only just has, and that
	// the old process's programs in the kernel continue forwarding.
	waits, inherited bool
	ending           bool // a drain is about to end: take no new flows, continue with the existing ones

	running   *fsm.Desired // the state that listeners was made from
	listeners []plan.Forwarded
	told      bool               // a table was applied, or it is known that none is needed
	table     *forward.Table     // the table that was last applied
	refusal   error              // This says why the table was refused.
	status    forward.Status     // the status at the last step
	faults    backend.PathErrors // those of status
}

// wantedTable returns the table that the kernel should have. It is nil if nothing is to be
// forwarded. If known is false, the current table stays. starting means that the ForwardPatience has not passed.
func (k *kernelPlane) wantedTable(drained, starting bool, now time.Time) (t *forward.Table, known bool) {
	if k.waits || k.environment == nil {
		return nil, false
	}
	if drained || k.table == nil && len(k.listeners) == 0 {
		return nil, true
	}
	served := k.proxy.Status()
	pools := served.Pools
	unchecked := func(l plan.Forwarded) bool {
		return slices.ContainsFunc(pools, func(p backend.PoolStatus) bool { return p.Name == l.Pool && !p.Checked })
	}
	if !k.told && starting && (slices.ContainsFunc(k.listeners, unchecked) || k.awaitsFlows()) {
		return nil, false
	}
	around := *k.environment
	around.Faults = k.faults
	t = plan.ForwardTable(k.listeners, pools, k.self, around, k.ending)
	for _, l := range served.Listeners {
		if (l.Protocol == proxy.UDP || l.HTTP3) && l.Accepting {
			t.ProxiedUDP = append(t.ProxiedUDP, l.Addresses...)
		}
	}
	if t.Native {
		for _, one := range k.running.Denied {
			t.AllUp = t.AllUp || now.Before(one.Until)
		}
	}
	return t, true
}

// awaitsFlows reports whether packets of other nodes' flows could still be sent to the wrong server.
func (k *kernelPlane) awaitsFlows() bool {
	return slices.ContainsFunc(k.listeners, func(l plan.Forwarded) bool { return plan.BypassesNode(l.Listener) }) && !k.forwarding.Informed()
}

// services returns the kernel's services for a listener: one for each address of its VIP.
func (k *kernelPlane) services(listener string) []forward.ServiceStatus {
	var out []forward.ServiceStatus
	for _, s := range k.status.Services {
		if s.Name == listener {
			out = append(out, s)
		}
	}
	return out
}

// notForwarded returns why the kernel does not forward a listener at an address. It is empty if
// the kernel does, or is about to, which pending tells. A missing server is not a fault of
// this node: min_healthy is for that.
func (k *kernelPlane) notForwarded(listener string, at netip.Addr) (why string, pending bool) {
	if k.forwarding == nil {
		return "this machine does not support it", false
	}
	if k.inherited {
		return "", false
	}
	if k.refusal != nil {
		return k.refusal.Error(), false
	}
	if !k.status.On && k.status.Reason != forward.ReasonNone {
		return k.status.Why, false
	}
	services := k.services(listener)
	for _, s := range services {
		if s.Address.Addr() == at && !s.On && s.Reason != forward.ReasonNone && s.Reason != forward.ReasonNoServer {
			return s.Why, false
		}
	}
	return "", !k.settled(listener) || slices.ContainsFunc(services, func(s forward.ServiceStatus) bool { return s.Probing && s.Address.Addr() == at })
}

// settled reports whether it is known if the kernel forwards a listener.
func (k *kernelPlane) settled(listener string) bool {
	if k.forwarding == nil || k.refusal != nil || !k.status.On && k.status.Reason != forward.ReasonNone {
		return true
	}
	services := k.services(listener)
	return len(services) > 0 && !slices.ContainsFunc(services, func(s forward.ServiceStatus) bool { return !s.On && s.Reason == forward.ReasonNone })
}

// leaveToKernel removes from a configuration of the proxy the listeners that only the kernel
// should serve. A listener that the proxy has served until now stays until the kernel serves
// it, so that no connection is refused in between. The proxy's connections continue until they
// end.
func (k *kernelPlane) leaveToKernel(pc proxy.Config, c config.Config) proxy.Config {
	var own []string
	for _, l := range c.Listeners {
		if l.Dataplane == config.DataplaneKernel {
			own = append(own, l.Name)
		}
	}
	if len(own) == 0 {
		return pc
	}
	served := k.proxy.Summary().Listeners
	pc.Listeners = slices.DeleteFunc(slices.Clone(pc.Listeners), func(l proxy.Listener) bool {
		sharesSocket := func(s proxy.ListenerStatus) bool { // The listener may have had another name.
			return (s.Protocol == proxy.UDP) == (l.Protocol == proxy.UDP) &&
				slices.ContainsFunc(s.Addresses, func(a netip.AddrPort) bool { return slices.Contains(l.Addresses, a) })
		}
		return slices.Contains(own, l.Name) && (k.settled(l.Name) || !slices.ContainsFunc(served, sharesSocket))
	})
	return pc
}

// proxyHasTooMuch reports whether the proxy still serves a listener that the kernel now
// serves.
func (k *kernelPlane) proxyHasTooMuch() bool {
	own := func(l config.Listener) bool { return l.Dataplane == config.DataplaneKernel }
	if !slices.ContainsFunc(k.running.Snapshot.Config.Listeners, own) {
		return false // the usual case, in which the status of the proxy is not needed
	}
	served := k.proxy.Summary().Listeners
	return slices.ContainsFunc(k.running.Snapshot.Config.Listeners, func(l config.Listener) bool {
		return own(l) && slices.ContainsFunc(served, func(s proxy.ListenerStatus) bool { return s.Name == l.Name }) && k.settled(l.Name)
	})
}

// reportPaths makes the servers unhealthy that the kernel's packets do not reach.
func (k *kernelPlane) reportPaths() {
	faults := plan.PathErrors(k.listeners, k.status)
	if len(faults)+len(k.faults) > 0 {
		k.proxy.SetPathErrors(faults)
	}
	k.faults = faults
}

// flushFlows gives the other nodes the newest flows, even if the time of the drain is over, and returns ownFlows.
func (k *kernelPlane) flushFlows(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushLimit)
	defer cancel()
	k.forwarding.Flush(ctx)
	return k.ownFlows()
}

// ForwardPatience is how long after its start the process waits for the first health checks,
// the list of members and their flows before it applies a table. Until then, the programs that an
// earlier process has left in the kernel continue forwarding.
const ForwardPatience = 5 * time.Second

// forward updates the table by which the kernel forwards, and takes the listeners that the
// kernel now serves out of the proxy.
func (r *Reconciler) forward(ctx context.Context, now time.Time) {
	k := &r.kernel
	if k.forwarding == nil {
		return
	}
	if live := r.network.live; k.running != live { // this takes long if there are many listeners
		k.running, k.listeners = live, plan.ForwardedOf(live.Snapshot.Config)
	}
	if t, known := k.wantedTable(r.drained, now.Sub(r.started) < ForwardPatience, now); known && (!k.told || !reflect.DeepEqual(t, k.table)) {
		k.refusal = k.forwarding.Apply(t)
		if k.refusal != nil {
			r.logger.Error("could not update the forwarding in the kernel", "error", k.refusal)
		}
		k.told, k.table = true, t
	}
	k.status = k.forwarding.Summary()
	k.reportPaths()
	if r.frozen != thawed || r.draining || r.stopping || !k.proxyHasTooMuch() {
		return
	}
	if err := r.serveAgain(ctx); err != nil {
		r.logger.Error("could not hand listeners over from the proxy to the kernel", "error", err)
	}
}

// flushLimit is how long a drain waits for the other nodes to confirm that they have this node's flows.
const flushLimit = time.Second

// ownFlows returns the number of flows in the kernel that no other node could continue.
func (k *kernelPlane) ownFlows() int {
	if k.forwarding == nil {
		return 0
	}
	return k.forwarding.Stranded()
}
