package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/bpfloader"
	"github.com/pharos-lb/pharos/node/datadir"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/handover"
	"github.com/pharos-lb/pharos/node/mandate"
	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/retired"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/xdp/loader"
	"github.com/pharos-lb/pharos/vip/addr"
)

// This file has the new process's side of an upgrade. The order of the steps is in
// upgrade.go. If an error occurs before the new process has sent "accepting", it ends, and
// nothing has changed. After that, the old process takes everything back if the new one
// reports an error or ends.

const (
	// warmLimit is the longest wait for the first health checks. After that, the upgrade goes
	// on without the results that are missing.
	warmLimit = 5 * time.Second
	// gateLimit is the longest wait until the gates that are open in the old process open in
	// this one. VIPs whose gates do not open are withdrawn, and status shows their reasons.
	gateLimit = 5 * time.Second
	// stateLimit is the longest wait for the cluster's state. With it, whoever asked for the
	// upgrade can send this node further requests at once. Without a quorum the state does
	// not come, and the node can serve traffic without it.
	stateLimit = 5 * time.Second
)

// errGone means that the old process has ended or given up before it has handed over
// everything.
var errGone = errors.New("the previous process has ended or has cancelled the upgrade")

// takeOver does the new process's part of an upgrade.
func (r *run) takeOver(ctx context.Context) (err error) {
	old := r.predecessor()
	memory.Share()
	defer memory.Keep()
	// No step may wait for a part that has failed.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(r.failed, cancel)()
	defer func() {
		if err != nil {
			err = cmp.Or(context.Cause(r.failed), err)
			r.giveBack(err)
		}
		_ = old.Close()
	}()
	r.ports.Pause() // The filter belongs to the old process for as long as that can take everything back.
	if err := r.startProxy(); err != nil {
		return err
	}
	if err := r.warm(ctx); err != nil {
		return err
	}
	ready := handover.Message{Kind: handover.Ready, Version: r.opts.Version, FiltersPorts: true, Processes: []retired.Process{r.self()}}
	if err := bpfloader.Check(); err != nil {
		ready.LoaderError = err.Error()
	} else {
		ready.UsesLoader = loader.InUse()
	}
	if err := old.Send(ready); err != nil {
		return err
	}
	m, fds, err := expect(ctx, old, handover.Take)
	if err != nil {
		return err
	}
	if err := r.accept(ctx, m, fds); err != nil {
		return err
	}
	r.awaitGates(ctx, m.Announced)
	if err := old.Send(handover.Message{Kind: handover.Accepting}); err != nil {
		return err
	}

	// If the old process ends from here on, everything that it had is free to use.
	if _, _, err = expect(ctx, old, handover.Released); err != nil && !errors.Is(err, errGone) {
		return err
	}
	if err := r.openControl(false); err != nil {
		return err
	}
	r.startControl()
	r.awaitState(ctx, m.Revision)
	r.reconciler.TakeKernel(ctx)
	if err := old.Send(handover.Message{Kind: handover.Leading}); err != nil {
		r.logger.Warn("upgrade: the old process has ended, so the BGP sessions are opened again", "error", err)
	}
	m, fds, err = expect(ctx, old, handover.Sessions)
	switch {
	case errors.Is(err, errGone):
	case err != nil:
		return err
	default:
		if err := r.leases.Adopt(m.Leases); err != nil {
			r.logger.Warn("lease grants are paused during the upgrade", "error", err)
		}
		if err := r.speaker.Adopt(sessionsOf(m, fds)); err != nil {
			return err
		}
		r.hooks.Adopt(m.Told)
	}
	r.startBGP()
	// The old process sends no more BFD packets once it has received "done". On a busy
	// machine the thread that sends them in this process may start so late that a router
	// gives up the session. So wait until it has started.
	select {
	case <-r.speaker.Watching():
	case <-ctx.Done():
	}
	if err := cmp.Or(r.failed.Err(), ctx.Err()); err != nil {
		return err
	}
	r.ports.Resume()
	// Do this before whoever asked for the upgrade gets the answer, since the next request is
	// for this process.
	r.hearRequests()
	if err := old.Send(handover.Message{Kind: handover.Done}); err != nil {
		r.logger.Warn("upgrade: the old process has ended", "error", err)
	}
	r.prepareKernel()
	return r.reconciler.EndTakeover(r.base)
}

// giveBack ends a failed take-over. It first stops everything that the old process needs
// back, and then tells the old process. Connections that this process has accepted are served
// until they end.
func (r *run) giveBack(why error) {
	r.end(r.leaseGroup)
	r.end(r.controlGroup)
	r.end(r.bgpGroup)
	r.forwarding.Leave()
	r.end(r.reconcilerGroup)
	r.refuse(why)
	limit, cancel := context.WithTimeout(r.untilCut(), r.config.DrainTimeout)
	defer cancel()
	r.proxy.Retire(limit)
}

// refuse tells the old process, if there is one, why this one cannot take over.
func (n *Node) refuse(why error) {
	if old := n.predecessor(); old != nil {
		_ = old.Send(handover.Message{Kind: handover.Failed, Error: adviseDescriptors(why).Error()}) // it may have ended
	}
}

// expect waits for the old process's next message, which must be of this kind.
func expect(ctx context.Context, old *handover.Conn, kind handover.Kind) (handover.Message, []int, error) {
	m, fds, err := old.Receive(ctx)
	switch {
	case ctx.Err() != nil:
		return m, nil, ctx.Err()
	case errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET):
		return m, nil, errGone
	case err != nil:
		return m, nil, err
	case m.Kind != kind:
		return m, nil, fmt.Errorf("the previous process sent %q instead of %q: its version may be incompatible", m.Kind, kind)
	}
	return m, fds, nil
}

// warm checks the configuration on disk and runs the first health checks of its servers.
// Clients and routers notice nothing of that.
func (r *run) warm(ctx context.Context) error {
	desired, ok, err := store.LoadApplied(r.opts.Dir)
	if err != nil || !ok {
		return err
	}
	version := desired.Snapshot.Version
	whole, err := plan.Translate(desired, r.identity)
	if err == nil {
		err = whole.Validate()
	}
	if err != nil {
		return fmt.Errorf("configuration %d: %w", version, err)
	}
	if _, err := plan.OpenBGPState(desired.Snapshot.Config, r.identity, r.config, func(string) bool { return true }); err != nil {
		return fmt.Errorf("configuration %d: %w", version, err)
	}
	whole.Listeners = nil
	r.mandates.Inherit(mandate.Agreed(desired, r.config.Name))
	whole = discovery.WithKnown(whole, desired, r.names, discovery.LoadInterim(r.opts.Dir, r.logger))
	whole, _ = discovery.OffNodes(whole, desired.Snapshot.Config, r.nodes.Set()) // The reconciler reports the servers later.
	if err := r.proxy.Apply(ctx, whole); err != nil {
		return err
	}
	tasks.Poll(ctx, warmLimit, func() bool {
		return !slices.ContainsFunc(r.proxy.Status().Pools, func(p backend.PoolStatus) bool { return !p.Checked })
	})
	return ctx.Err()
}

// accept starts to serve the same listeners as the old process, on the same sockets.
func (r *run) accept(ctx context.Context, m handover.Message, fds []int) error {
	if len(m.Processes) == 0 {
		m.Processes = []retired.Process{{Pid: os.Getppid()}} // The previous release names none.
	}
	r.reconciler.Retired().Add(m.Processes...)
	traffic, control := socketsOf(m, fds)
	if err := r.proxy.Inherit(ctx, traffic); err != nil {
		return err
	}
	r.proxy.InheritFlows(m.Flows)
	if err := r.inheritPort(control); err != nil {
		return err
	}
	var raised []addr.Raised
	for _, s := range m.Settings {
		raised = append(raised, addr.Raised{Key: s.Key, Before: s.Before})
	}
	if _, err := r.addrs.Adopt(raised); err != nil {
		return err
	}
	// The drain state and the configuration may have changed since warm. From here on, the
	// old process does not change them.
	draining, err := datadir.LoadDraining(r.opts.Dir)
	if err != nil {
		return err
	}
	var desired fsm.Desired
	if m.Revision > 0 {
		var ok bool
		if desired, ok, err = store.LoadRunning(r.opts.Dir, m.Revision); err != nil {
			return err
		} else if !ok {
			return fmt.Errorf("revision %d is running, but is not saved to disk: the disk may be full (see `pharos status`)", m.Revision)
		}
	}
	r.mandates.Inherit(mandate.Agreed(desired, r.config.Name))
	connects := announce.NeedsOf(&desired).Connects
	for _, pool := range m.EmptyPools {
		if connects[pool] {
			r.proxy.Confirm(pool, true) // Without a health check, this process would have to learn it from clients again.
		}
	}
	r.reconciler.BeginTakeover(m.Revision, m.Announced, draining)
	r.startReconciler()
	if m.Revision == 0 {
		return nil
	}
	r.reconciler.Offer(desired)
	_, failure, err := r.reconciler.WaitApplied(ctx, desired.Revision)
	return errors.Join(failure, err)
}

// inheritPort takes over the control port from the old process. If the old process has not
// sent it, inheritPort opens a new one.
func (r *run) inheritPort(fd int) error {
	if fd < 0 {
		return r.takePort(nil)
	}
	file := os.NewFile(uintptr(fd), "control port")
	l, err := net.FileListener(file) // duplicates the descriptor
	_ = file.Close()
	if err != nil {
		return fmt.Errorf("inherit the control port: %w", err)
	}
	tcp, ok := l.(*net.TCPListener)
	if !ok {
		_ = l.Close()
		return fmt.Errorf("inherit the control port: the socket has the unexpected type %T", l)
	}
	return r.takePort(tcp)
}

// awaitState waits until this node knows that its log is committed up to the running
// configuration. For that, Raft needs a leader.
func (r *run) awaitState(ctx context.Context, revision uint64) {
	known := func() bool {
		leader, _ := r.store.Leader()
		state := r.store.State()
		return leader != "" && len(state.Members) > 0 && state.Revision >= revision && r.store.Replayed()
	}
	if !tasks.Poll(ctx, stateLimit, known) {
		r.logger.Warn("upgrade: the cluster has no leader, continuing without one", "waited", stateLimit)
	}
}

// awaitGates waits until the gates of these VIPs are open in this process too, and no gate of
// their addresses is about to open. Then the first announcement is the same that the routers
// already have.
func (r *run) awaitGates(ctx context.Context, announced []string) {
	open := func() bool {
		v := r.reconciler.View()
		have := v.Announced()
		return !slices.ContainsFunc(announced, func(vip string) bool { return !slices.Contains(have, vip) || v.Awaits(vip) })
	}
	if !tasks.Poll(ctx, gateLimit, open) {
		r.logger.Warn("upgrade: the new process does not announce all VIPs of the old one", "announced_before", announced, "announced", r.reconciler.View().Announced())
	}
}
