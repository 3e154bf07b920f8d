package reconcile

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
)

// drainPoll is how often a drain checks the connections that are open and those that arrive.
const drainPoll = 20 * time.Millisecond

// DrainKind says how a drain ends.
type DrainKind int

// These are the kinds of drains.
const (
	DrainLasting   DrainKind = iota // Only Undrain ends it.
	DrainTemporary                  // It is not written to disk, so it also ends with the process.
	DrainToStop                     // The process is about to end. The gates give that reason, and the drain cannot be undone.
)

// DrainResult is the result of a drain.
type DrainResult struct {
	InFlight  int           // requests, connections and flows that were open when the drain began
	Lingered  time.Duration // time until these had ended, or half of the drain's time was over
	Shut      time.Duration // time with worse route attributes, until the routers sent nothing new
	Converged time.Duration // time from the withdrawal until the routers sent nothing new
	Took      time.Duration // time of the whole drain
	Report    proxy.DrainReport
}

// Drain takes the node out of service, in the phases of DrainPhase. When ctx ends, it cuts
// the connections that are still open, and then removes the addresses.
func (r *Reconciler) Drain(ctx context.Context, kind DrainKind) (DrainResult, error) {
	start := time.Now()
	if !r.drainUnderWay.CompareAndSwap(false, true) {
		return DrainResult{}, ErrDrainUnderWay
	}
	defer r.drainUnderWay.Store(false)
	v := r.View()
	if v.Drained {
		var err error
		if kind == DrainLasting {
			err = r.makeDrainLast(context.WithoutCancel(ctx))
		}
		return DrainResult{Took: time.Since(start)}, err
	}
	// The requests to the reconciler do not use ctx: a stop must withdraw the VIPs even if
	// the time for the connections is over.
	unbound := context.WithoutCancel(ctx)
	older := r.RetiredWork().InFlight
	result := DrainResult{InFlight: r.Traffic().InFlight + older}
	r.proxy.BeginDrain(ctx)
	flows := r.kernel.ownFlows()
	deadline, _ := ctx.Deadline()
	state := newDrainPlan(start, deadline, len(v.Announced()) > 0, r.steering != nil && r.steering.Whole())
	for state.Phase != DrainClosing {
		next, ended := r.awaitPhase(ctx, state, flows)
		switch state.Phase {
		case DrainFinishing:
			result.Lingered = ended
		case DrainShutting:
			result.Shut = ended
		case DrainWithdrawn:
			result.Converged = ended
		}
		state = next
		if err := r.enter(unbound, state.Phase, kind); err != nil {
			return DrainResult{}, err
		}
	}
	result.Report = r.finish(ctx, flows, older)
	err := r.do(unbound, func(runCtx context.Context) {
		r.drained, r.leaving, r.kernel.ending = true, false, false
		if r.running != nil {
			if err := r.serveAgain(runCtx); err != nil {
				r.logger.Error("the configuration could not be applied after the drain", "error", err)
			}
		}
		r.loopback.set(nil)
	})
	if kind != DrainToStop {
		r.files.flush()
	}
	result.Took = time.Since(start)
	r.logger.Info("node drained", "in_flight", result.InFlight, "lingered", result.Lingered, "shut", result.Shut, "converged", result.Converged,
		"took", result.Took, "finished", result.Report.Finished, "cut", result.Report.Cut)
	return result, err
}

// makeDrainLast turns a temporary drain into a lasting one.
func (r *Reconciler) makeDrainLast(ctx context.Context) error {
	defer r.files.flush()
	return r.do(ctx, func(context.Context) {
		if r.temporary {
			r.temporary = false
			r.files.saveDraining(r.draining)
		}
	})
}

// finish waits until all connections have ended: in the proxy, in the kernel, and in the node's other processes. When the drain
// began, the kernel had this many flows that depend on the node, and the other processes had older in flight.
func (r *Reconciler) finish(ctx context.Context, flows, older int) proxy.DrainReport {
	var others sync.WaitGroup
	var flowsCut, olderCut int
	others.Go(func() { flowsCut = r.finishFlows(ctx) })
	others.Go(func() { olderCut = r.retired.Finish(ctx, r.isVIP) })
	report := r.proxy.FinishDrain(ctx)
	others.Wait()
	report.Cut += flowsCut + olderCut
	report.Finished += max(flows-flowsCut, 0) + max(older-olderCut, 0)
	return report
}

// awaitPhase waits until the current phase of the plan is over. It returns the plan with the
// next phase, and how long the current one took. flows is the number of flows in the kernel
// when the drain began.
func (r *Reconciler) awaitPhase(ctx context.Context, state drainPlan, flows int) (drainPlan, time.Duration) {
	for {
		now := time.Now()
		o := drainObservation{Accepted: accepted(r.Traffic()), Expired: ctx.Err() != nil}
		if state.Phase == DrainFinishing {
			o.Lingering = r.proxy.Lingering() + min(flows, r.kernel.ownFlows()) + r.RetiredWork().InFlight
		}
		next := state.Step(o, now)
		if next.Phase != state.Phase {
			return next, now.Sub(state.since)
		}
		state = next
		select {
		case <-ctx.Done():
		case <-time.After(max(drainPoll, 4*time.Since(now))): // Counting a million connections must not keep the loops busy.
		}
	}
}

// enter makes the change with which a phase begins. The reconciler's next step announces it.
func (r *Reconciler) enter(ctx context.Context, phase DrainPhase, kind DrainKind) error {
	switch phase {
	case DrainShutting:
		return r.do(ctx, func(context.Context) { r.leaving = true })
	case DrainWithdrawn:
		return r.do(ctx, func(context.Context) {
			if kind == DrainToStop {
				r.stopping = true
				return
			}
			r.draining, r.temporary = true, kind == DrainTemporary
			r.files.saveDraining(r.draining && !r.temporary)
		})
	}
	return nil
}

// Undrain brings a drained node back into service. It restores listeners and addresses at
// once. The node announces its VIPs when their gates open. With onlyTemporary, a lasting drain stays.
func (r *Reconciler) Undrain(ctx context.Context, onlyTemporary bool) error {
	if !r.drainUnderWay.CompareAndSwap(false, true) {
		return ErrDrainUnderWay
	}
	defer r.drainUnderWay.Store(false)
	var refused error
	err := r.do(ctx, func(runCtx context.Context) {
		switch {
		case onlyTemporary && !r.temporary:
		case r.draining && r.running != nil:
			r.drained = false
			r.loopback.set(plan.VIPAddresses(r.running.Snapshot.Config))
			if err := r.serveAgain(runCtx); err != nil {
				r.drained = true
				r.loopback.set(nil)
				refused = fmt.Errorf("open the listeners again: %w", err)
				return
			}
			r.draining, r.leaving = false, false
			r.files.saveDraining(false)
		case r.draining:
			r.draining, r.drained = false, false
			r.files.saveDraining(false)
		}
	})
	if err != nil {
		return err
	}
	r.files.flush()
	return refused
}

func accepted(s proxy.Status) uint64 {
	var n uint64
	for _, l := range s.Listeners {
		n += l.Accepted
	}
	return n
}

// DrainUnderWay reports whether a drain, an undrain or an upgrade is in progress.
func (r *Reconciler) DrainUnderWay() bool { return r.drainUnderWay.Load() }

// MakeDrainTemporary turns the current drain, if there is one, into a temporary one.
func (r *Reconciler) MakeDrainTemporary(ctx context.Context) {
	_ = r.do(ctx, func(context.Context) { r.temporary = r.draining }) // An error means that the reconciler has ended.
}

// finishFlows makes the kernel refuse new flows, and waits until the node's own flows or ctx
// have ended. It returns the number of flows that are left and will be cut.
func (r *Reconciler) finishFlows(ctx context.Context) (left int) {
	if r.kernel.forwarding == nil {
		return 0
	}
	// An error means that the reconciler has ended.
	_ = r.do(context.WithoutCancel(ctx), func(context.Context) { r.kernel.ending = true })
	ticker := time.Tick(drainPoll)
	for left = r.kernel.flushFlows(ctx); left > 0 && ctx.Err() == nil; {
		select {
		case <-ticker:
			left = r.kernel.ownFlows()
		case <-ctx.Done():
			return r.kernel.flushFlows(ctx)
		}
	}
	return left
}
