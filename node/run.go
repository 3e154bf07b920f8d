package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/limits"
	"github.com/pharos-lb/pharos/node/membership"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/node/retired"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
	"github.com/pharos-lb/pharos/proxy/loop/ports"
)

// These constants limit the time that a stop takes, even if a library or a disk hangs. The
// node has drained by then, so no client is affected, and a service manager would soon kill
// the process without a message. All is over within 10 s of the end of the drain: the
// stopLimit, and groupLeast for each group that still runs. TimeoutStopSec of the service relies
// on that.
const (
	drainRetry = 20 * time.Millisecond // how often a stop checks whether another drain has ended
	drainSlack = 2 * time.Second       // time beyond the drain_timeout, to withdraw and to close
	groupLimit = 5 * time.Second       // time for one group to stop
	groupLeast = 250 * time.Millisecond
	stopLimit  = 8 * time.Second // time for all groups together
)

// run is the state of one call of Node.Run. Its task groups can be stopped one by one.
type run struct {
	*Node
	base   context.Context // lives longer than the context of Run, since the drain needs the subsystems
	fail   context.CancelCauseFunc
	failed context.Context // ends when a task of the data plane has failed

	proxyGroup, reconcilerGroup, bgpGroup, controlGroup, leaseGroup, requestGroup *tasks.Group
	hookGroup                                                                     *tasks.Group // tells the VIP hooks
	heard                                                                         bool         // `pharos upgrade` reaches this process

	answerer *retired.Answerer // nil: the node's other processes cannot ask this one

	// over is the time by which all groups must have ended. If it is zero, each group has its
	// own groupLimit.
	over time.Time

	// handed are the leases that are kept for another process. It is nil if there are none.
	handed json.RawMessage

	reusesPorts bool // This process has changed net.ipv4.tcp_tw_reuse, and restores it when the node stops.
}

// Run serves until ctx ends. Then it withdraws the VIPs, drains and stops. If another process
// takes over (see Upgrade), Run returns when the last connection that this process had
// accepted has ended, or after the upgrade_timeout of the node file.
//
// At the start, the subsystems that carry traffic come first. They use the configuration from disk
// and need no other node. The control plane follows. At the stop, Run first withdraws the
// VIPs (in Drain), ends the BGP sessions once nothing is announced, then leaves the cluster's
// heartbeats and stops the rest. The files takeover.go and upgrade.go describe what is
// different if another process ran the node before, or will run it next.
//
// If a task of the control plane fails, Run logs that and shows it in status, but continues:
// serving traffic does not depend on it. Run returns an error only if the data plane fails.
// Neither the routers, the other members nor the service manager hear of a node whose proxy does not start.
//
// If a task does not stop in time, Run logs its name and returns all the same. The task then
// ends with the process.
func (n *Node) Run(ctx context.Context) error { return adviseDescriptors(n.runUntil(ctx)) }

func (n *Node) runUntil(ctx context.Context) error {
	tuneRuntime()
	r := &run{Node: n, base: context.WithoutCancel(ctx)}
	r.failed, r.fail = context.WithCancelCause(r.base)
	defer n.takeNoUpgrades()
	defer r.fail(nil)
	for _, p := range []**tasks.Group{&r.proxyGroup, &r.reconcilerGroup, &r.bgpGroup, &r.controlGroup, &r.leaseGroup, &r.requestGroup, &r.hookGroup} {
		*p = tasks.NewGroup(r.base)
	}
	defer r.endAll()

	if n.predecessor() != nil {
		if err := r.takeOver(ctx); err != nil {
			return fmt.Errorf("take over from the previous process: %w", err)
		}
	} else if err := r.startAlone(); err != nil {
		_ = n.store.Close() // It has never run.
		return err
	}
	r.startHooks()
	r.serveRequests()
	n.api.Started(n.opts.Version, n.predecessor() != nil)
	if why := cores.LimitedBy(); why != "" {
		n.logger.Warn("the limits of the process allow only some event loops", "loops", cores.Count(), "remedy", why)
	}
	n.logger.Info("node started", "address", n.config.Address, "version", n.opts.Version)
	for {
		select {
		case order := <-n.upgrades:
			answer := r.upgrade(ctx, order.request)
			order.answer <- answer
			if answer.Code == "" {
				r.retire(ctx)
				return nil
			}
			continue
		case <-n.repaired:
			r.end(r.hookGroup)
			r.end(r.controlGroup)
			r.restartControl()
			r.startHooks()
			continue
		case <-ctx.Done():
		case <-r.failed.Done():
		}
		return r.stop()
	}
}

// startAlone starts all subsystems when no other process runs the node.
func (r *run) startAlone() error {
	if removed, err := r.addrs.CleanUp(); err != nil {
		r.logger.Warn("could not remove the VIPs of an earlier run from the loopback interface", "error", err)
	} else if len(removed) > 0 {
		r.logger.Info("removed the VIPs of an earlier run from the loopback interface", "addresses", removed)
	}
	if err := r.startProxy(); err != nil {
		return err
	}
	r.prepareKernel()
	r.startReconciler()
	r.startBGP()
	r.serveLastApplied()
	r.startControl()
	return nil
}

func (r *run) prepareKernel() {
	err := r.addrs.Prepare()
	if err != nil {
		r.logger.Warn("the kernel may answer ARP for a VIP", "error", err)
	}
	r.holder.SetKernel(err)

	ports.SetExtraSources(r.config.ExtraSourceAddresses)
	if r.reusesPorts, err = ports.EnableReuse(); err != nil {
		r.logger.Warn("the kernel does not reuse source ports, so many short connections to one server will slow this node down",
			"error", err, "remedy", "run sysctl -w net.ipv4.tcp_tw_reuse=1 on the host")
	} else if r.reusesPorts {
		r.logger.Info("kernel setting changed", "key", "net.ipv4.tcp_tw_reuse", "before", 2, "after", 1)
	}
}

// startData starts a task whose failure ends Run.
func (r *run) startData(p *tasks.Group, name string, work func(context.Context) error) {
	p.Go(name, func() {
		if err := work(p.Context()); err != nil {
			r.logger.Error("a part of the data plane has failed", "part", name, "error", err)
			r.fail(fmt.Errorf("%s: %w", name, err))
		}
	})
}

// startProxy returns when the proxy can serve, or with the reason why it cannot.
func (r *run) startProxy() error {
	r.startData(r.proxyGroup, "proxy", r.proxy.Run)
	limit, cancel := context.WithTimeoutCause(r.base, startLimit, errSlowStart)
	defer cancel()
	if err := r.proxy.Started(limit); err != nil {
		return fmt.Errorf("start the proxy: %w", err)
	}
	r.startData(r.proxyGroup, "memory limit", r.followMemory)
	r.startData(r.proxyGroup, "mandates", r.mandates.Run)
	r.startData(r.proxyGroup, "traces", r.sendTraces) // after an upgrade, this process still has requests
	r.answerProcesses()
	return checkDescriptors()
}

func (r *run) startReconciler() {
	r.startData(r.reconcilerGroup, "reconciler", r.reconciler.Run)
	r.startData(r.reconcilerGroup, "drain after a removal", (&membership.Drainer{
		Dir: r.opts.Dir, Identity: r.identity, Reconciler: r.reconciler, Timeout: r.config.DrainTimeout, Removed: r.removal, Logger: r.logger,
	}).Run)
	r.startData(r.reconcilerGroup, "old processes", r.followRetired)
	r.startData(r.reconcilerGroup, "self-probe", r.selfCheck.Run)
	r.startData(r.reconcilerGroup, "ARP and NDP", r.holder.Run)
	r.startData(r.reconcilerGroup, "addresses", r.addrs.Watch)
	r.startData(r.reconcilerGroup, "steering", r.steering.Run)
	r.startData(r.reconcilerGroup, "forwarding", r.forwarding.Run)
	r.startData(r.reconcilerGroup, "host names", r.names.Run)
	r.startData(r.reconcilerGroup, "addresses of the nodes", r.nodes.Run)
	r.startData(r.reconcilerGroup, "denied clients", func(ctx context.Context) error { return r.denylist.Run(ctx, r.reconciler.View) })
}
func (r *run) startBGP() { r.startData(r.bgpGroup, "BGP speaker", r.speaker.Run) }

// task is a function that runs until its context ends.
type task struct {
	name string
	run  func(context.Context) error
}

// startControl starts the subsystems that openControl has created.
func (r *run) startControl() {
	r.startTasks(r.controlGroup, r.controlTasks())
	r.startTasks(r.leaseGroup, r.leaseTasks())
}

func (r *run) startTasks(p *tasks.Group, all []task) {
	for _, t := range all {
		p.Go(t.name, func() {
			err := t.run(p.Context())
			switch {
			case errors.Is(err, store.ErrStuck):
				r.logger.Error("a part of the control plane did not stop in time", "part", t.name, "error", err)
			case err != nil && p.Context().Err() == nil:
				r.logger.Error("a part of the control plane stopped, but traffic is still served", "part", t.name, "error", err)
				r.noteFailure(t.name, err)
			}
		})
	}
}

// restartControl starts the control plane again after it was stopped. If that fails, the node
// continues serving traffic, and status shows the failure.
func (r *run) restartControl() {
	r.handOverLeases()
	r.end(r.leaseGroup)
	r.controlGroup, r.leaseGroup = tasks.NewGroup(r.base), tasks.NewGroup(r.base)
	err := r.openControl(false)
	if err == nil {
		err = r.leases.Adopt(r.handed)
	}
	r.handed = nil
	if err != nil {
		r.logger.Error("the control plane could not be restarted, but traffic is still served", "error", err)
		r.noteFailure("the control plane", err)
		return
	}
	r.startControl()
}

// restartBGP starts a new BGP speaker after the old one has handed over its sessions.
func (r *run) restartBGP(sessions []bgp.Established) {
	r.speaker = bgp.New(bgp.Config{Logger: r.logger})
	err := r.reconciler.ReplaceSpeaker(r.base, r.speaker)
	if err := errors.Join(err, r.speaker.Adopt(sessions)); err != nil {
		r.logger.Error("upgrade: could not keep the BGP sessions, so they are opened again", "error", err)
	}
	r.bgpGroup = tasks.NewGroup(r.base)
	r.startBGP()
}

// stop drains the node and stops all its subsystems.
func (r *run) stop() error {
	failure := context.Cause(r.failed)
	r.takeNoUpgrades()
	r.end(r.requestGroup)
	files := r.remember()
	drained := time.Now().Add(r.config.DrainTimeout)
	if err := r.drain(); err != nil && failure == nil {
		r.logger.Warn("the node stops before its drain has finished", "error", err)
	}
	if now := time.Now(); now.Before(drained) {
		drained = now
	}
	r.over = drained.Add(stopLimit)
	// A node that announces its own address needs its sessions to say goodbye, so endAll closes them.
	if v := r.reconciler.View(); v.Peering == nil || !v.Drained {
		r.end(r.bgpGroup)
	}
	r.end(files)
	r.end(r.leaseGroup) // this node holds no VIP any more, and tells the others so
	r.end(r.hookGroup)
	r.hooks.Stopped(r.reconciler.View().Config.VIPs)
	r.hooks.Close(r.within(hooksLast))
	r.end(r.controlGroup)
	r.endAll()
	addresses := tasks.NewGroup(r.base)
	addresses.Go("the loopback interface", func() {
		if err := errors.Join(r.addrs.RemoveAll(), r.addrs.Restore()); err != nil {
			r.logger.Warn("could not restore the loopback interface", "error", err)
		}
		if !r.reusesPorts {
			return
		}
		if err := ports.RestoreReuse(); err != nil {
			r.logger.Warn("could not restore net.ipv4.tcp_tw_reuse", "error", err)
		}
	})
	r.end(addresses)
	r.logger.Info("node stopped")
	if failure != nil && !errors.Is(failure, context.Canceled) {
		return failure
	}
	return nil
}

// remember begins to write what the next process starts with. It is for the time before a drain, which leaves the
// limits unused and the listeners closed. The caller ends the group, so that a disk that hangs holds up nobody for long.
func (r *run) remember() *tasks.Group {
	files, learned, last := tasks.NewGroup(r.base), r.proxy.Learned(), r.history.Readings()
	files.Go("files for the next process", func() {
		limits.SaveLearned(r.opts.Dir, learned, time.Now())
		r.history.Save(last)
	})
	return files
}

// drain takes the node out of service within the drain_timeout. If an operator has already
// started a drain, it waits for that one first.
func (r *run) drain() error {
	ctx, cancel := context.WithTimeout(r.base, r.config.DrainTimeout)
	defer cancel()
	drained := make(chan error, 1)
	go func() {
		for {
			_, err := r.reconciler.Drain(ctx, reconcile.DrainToStop)
			if !errors.Is(err, reconcile.ErrDrainUnderWay) || ctx.Err() != nil {
				drained <- err
				return
			}
			tasks.Sleep(ctx, drainRetry)
		}
	}()
	select {
	case err := <-drained:
		return err
	case <-time.After(r.config.DrainTimeout + drainSlack):
		return errors.New("the drain did not end in time: check whether the disk hangs")
	}
}

// within returns how long something may take to end: at most limit, and less if the node has to be
// over before that.
func (r *run) within(limit time.Duration) time.Duration {
	if r.over.IsZero() {
		return limit
	}
	return min(limit, max(groupLeast, time.Until(r.over)))
}

// end stops a task group, and logs an error if it does not stop in time.
func (r *run) end(p *tasks.Group) (stopped bool) {
	limit := r.within(groupLimit)
	left := p.Stop(limit)
	if len(left) > 0 {
		r.logger.Error("parts of the node did not stop in time", "parts", left, "waited", limit)
	}
	return len(left) == 0
}

// endAll stops all groups that still run. Those whose end clients notice come last.
func (r *run) endAll() {
	for _, p := range []*tasks.Group{r.requestGroup, r.hookGroup, r.bgpGroup, r.leaseGroup, r.controlGroup, r.reconcilerGroup, r.proxyGroup} {
		r.end(p)
	}
	if r.port != nil {
		_ = r.port.Close()
	}
}

// hooksLast is the time that hooks have when the node stops, after its drain.
const hooksLast = 5 * time.Second

// startHooks starts to report states to the hooks, until hookGroup ends. Hooks that run then continue.
func (r *run) startHooks() {
	g, speaker := tasks.NewGroup(r.base), r.speaker
	r.hookGroup = g
	g.Go("VIP hooks", func() { r.hooks.WatchVIPs(g.Context(), r.reconciler.View, speaker, r.holder) })
	g.Go("server hooks", func() { r.hooks.WatchServers(g.Context(), r.reconciler.View, r.proxy) })
}
