package reconcile

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
)

// adopt applies a state if it is newer than the running one.
func (r *Reconciler) adopt(ctx context.Context, desired fsm.Desired) {
	if r.running != nil && desired.Revision <= r.running.Revision {
		return // the log is being replayed, and has not reached the state from disk yet
	}
	signs := func(p config.Pool) bool { return p.Persistence != nil && p.Persistence.Format != config.CookiePlain }
	if len(desired.Keys[fsm.CookieKeys].Keys) == 0 && slices.ContainsFunc(desired.Snapshot.Config.Pools, signs) {
		return // The first configuration has overtaken the first leader's keys, which the next revision brings.
	}
	now := time.Now()
	r.schedule(ctx, r.trial.own(desired, r.started, now), now)
}

// try applies a newer configuration, either all of it or nothing, apart from the parts of owners: see serveParts. It withdraws removed VIPs
// before it closes their listeners. It puts new VIPs on the interface before it opens their
// listeners, and the next step announces them. If the configuration cannot be applied, try
// still applies what operators have set for servers and the new shared keys.
func (r *Reconciler) try(ctx context.Context, desired fsm.Desired) {
	version := desired.Snapshot.Version
	served, err := r.apply(ctx, desired)
	if err != nil {
		first := r.failed == nil || r.failed.Revision != desired.Revision
		if first || r.failure.Error() != err.Error() {
			r.logger.Error("configuration could not be applied, the old one stays in effect", "version", version, "revision", desired.Revision, "error", err)
		}
		r.failed, r.failure, r.retryAt = &desired, err, time.Now().Add(retryInterval)
		r.bgp.last = nil
		if first || r.running != nil && len(r.running.Trials()) > 0 { // A trial can time out in the same revision.
			r.applyWithoutConfig(ctx, desired)
		}
		return
	}
	was := r.running
	r.running, r.toSave = &served, &served
	r.failed, r.failure = nil, nil
	if was == nil || was.Snapshot.Version != version || len(was.OwnerTrials) != len(desired.OwnerTrials) {
		r.logger.Info("configuration applied", "version", version, "revision", desired.Revision)
	} else {
		r.logger.Info("servers' states or shared keys applied", "version", version, "revision", desired.Revision)
	}
}

// applyWithoutConfig is for a state whose configuration cannot be applied. It keeps the running
// configuration, and applies the servers' states and the shared keys of the new state.
func (r *Reconciler) applyWithoutConfig(ctx context.Context, desired fsm.Desired) {
	if r.running == nil {
		return
	}
	mixed := withStateOf(r.trial.withoutEnded(*r.running, desired), desired)
	if err := r.serve(ctx, mixed); err != nil {
		r.logger.Error("could not apply the servers' states and the shared keys either", "revision", desired.Revision, "error", err)
		return
	}
	r.parts.wanted = r.trial.withoutEnded(r.parts.whole(*r.running), desired).Snapshot.Config
	r.running, r.toSave = &mixed, &mixed
}

// withStateOf returns the running state with the servers' states, the shared keys, the database's rows and the
// endpoints of a newer one. It keeps the revision of the running one.
func withStateOf(running, newer fsm.Desired) fsm.Desired {
	servers := maps.Clone(running.Servers)
	if servers == nil {
		servers = map[string]fsm.Server{}
	}
	maps.Copy(servers, newer.Servers)
	running.Servers, running.Keys, running.ACME, running.Denied = servers, newer.Keys, newer.ACME, newer.Denied
	running.SiteDrain = newer.SiteDrain
	if len(newer.Endpoints) > 0 {
		running.Endpoints = fsm.MergedEndpoints(running.Endpoints, newer.Endpoints)
	}
	running.Rows = maps.Clone(running.Rows) // the newer configuration may have no use for some of them
	for source, rows := range newer.Rows {
		if running.Rows == nil {
			running.Rows = map[string]fsm.Rows{}
		}
		running.Rows[source] = rows
	}
	return running
}

// apply returns the state that runs afterwards.
func (r *Reconciler) apply(ctx context.Context, desired fsm.Desired) (fsm.Desired, error) {
	snap := desired.Snapshot
	var before []netip.Addr
	if r.running != nil {
		before = plan.VIPAddresses(r.running.Snapshot.Config)
	}
	after := plan.VIPAddresses(snap.Config)
	if r.running != nil && slices.Equal(before, after) {
		if !r.drained {
			r.loopback.repair(r.running.Snapshot.Config, r.proxy.QUICPorts) // Unlike set, it reads hundreds of addresses only if one has changed.
		}
		return r.serveParts(ctx, desired)
	}
	gone := func(a netip.Addr) bool { return !slices.Contains(after, a) }
	removes := slices.ContainsFunc(before, gone)
	if removes {
		stays := func(a netip.Addr) bool { return r.gates.IsOpen(a) && !gone(a) }
		r.updateHolder(r.network.live.Snapshot.Config, stays)
		state, err := r.bgp.state(r.network.live, stays)
		if err != nil {
			return desired, fmt.Errorf("withdraw the removed VIPs: %w", err)
		}
		r.bgp.send(ctx, state)
	}
	if !r.drained {
		r.loopback.set(append(slices.Clone(before), after...))
	}
	served, err := r.serveParts(ctx, desired)
	if err != nil {
		if !r.drained {
			r.loopback.set(before)
		}
		return desired, err
	}
	if !r.drained && (removes || len(r.loopback.errors) > 0) {
		r.loopback.set(after)
	}
	return served, nil
}

// proxyConfig returns the configuration that the proxy should run now. A drained node gets it
// without listeners: it continues with the health checks, but accepts no connections.
func (r *Reconciler) proxyConfig(desired fsm.Desired) (proxy.Config, error) {
	if err := r.nodes.check(desired.Snapshot.Config); err != nil {
		return proxy.Config{}, err
	}
	pc, err := r.translated.Follow(desired, r.secrets)
	if err != nil {
		return proxy.Config{}, err
	}
	plan.AddChallenges(&pc, desired.Snapshot.Config, desired.ACME)
	unbound := map[string]bool{}
	for _, err := range r.parts.unbound {
		unbound[err.Listener] = true
	}
	for _, p := range r.parts.ports.unbound {
		unbound[p.Listener] = true
	}
	if len(unbound) > 0 {
		pc.Listeners = slices.DeleteFunc(slices.Clone(pc.Listeners), func(l proxy.Listener) bool { return unbound[l.Name] })
	}
	if r.drained {
		pc.Listeners = nil
	}
	pc = plan.PreferZone(plan.HeedRefusals(pc, desired.Snapshot.Config), desired.Snapshot.Config, r.self.Name)
	pc = r.nodes.apply(r.names.Locate(pc, desired, r.running), desired.Snapshot.Config)
	return leaveOutIPv6(r.kernel.leaveToKernel(pc, desired.Snapshot.Config), r.lacksIPv6), nil
}

// serve gives a state to the proxy, with the newest addresses of host names.
func (r *Reconciler) serve(ctx context.Context, desired fsm.Desired) error {
	pc, err := r.proxyConfig(desired)
	if err == nil {
		err = r.proxy.Apply(ctx, pc)
	}
	if err != nil {
		return err
	}
	r.names.Changed = false
	// A port opens only once the proxy has it: another program may hold it.
	if r.loopback.ports != nil {
		r.loopback.allow(plan.OpenPorts(desired.Snapshot.Config, pc.Listeners), r.proxy.QUICPorts())
	}
	return nil
}

// serveAgain applies the running configuration to the proxy again, after something else has
// changed that decides about its listeners, such as a drain.
func (r *Reconciler) serveAgain(ctx context.Context) error {
	served, err := r.serveParts(ctx, r.parts.whole(*r.running))
	if err == nil && !served.Snapshot.Config.Is(r.running.Snapshot.Config) {
		r.running = &served
	}
	return err
}

// relocate gives the proxy the new addresses of host names. The proxy lets what is in flight to
// the old ones end. relocate also retries the parts of owners that have failed.
func (r *Reconciler) relocate(ctx context.Context, now time.Time) {
	if r.running != nil && r.nodes.changed(r.running.Snapshot.Config) {
		r.names.Changed = true
	}
	if !r.names.Changed && !r.parts.due(now) || r.running == nil || r.frozen != thawed || r.stopping || r.draining && !r.drained {
		return
	}
	if err := r.serveAgain(ctx); err != nil {
		r.logger.Error("the new addresses of servers could not be applied", "error", err) // The next step tries again.
	}
}

// lacksIPv6 reports whether this machine's kernel runs without IPv6 (ipv6.disable=1, or built
// without it). If IPv6 is only switched off on interfaces, programs can still open IPv6
// sockets, and lacksIPv6 returns false.
func lacksIPv6() bool {
	fd, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		_ = unix.Close(fd)
	}
	return errors.Is(err, unix.EAFNOSUPPORT)
}

// leaveOutIPv6 removes the IPv6 addresses from the listeners if the kernel runs without IPv6,
// so that the other addresses can still be served. The gates of the removed addresses stay
// closed, with the reason.
func leaveOutIPv6(pc proxy.Config, lacks func() bool) proxy.Config {
	six := func(a netip.AddrPort) bool { return a.Addr().Is6() }
	if !slices.ContainsFunc(pc.Listeners, func(l proxy.Listener) bool { return slices.ContainsFunc(l.Addresses, six) }) || !lacks() {
		return pc
	}
	listeners := make([]proxy.Listener, 0, len(pc.Listeners))
	for _, l := range pc.Listeners {
		l.Addresses = slices.DeleteFunc(slices.Clone(l.Addresses), six)
		if len(l.Addresses) > 0 {
			listeners = append(listeners, l)
		}
	}
	pc.Listeners = listeners
	return pc
}
