package reconcile

import (
	"context"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/node/retired"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy/observe/census"
)

// freezeLevel is how much the reconciler leaves unchanged while another process takes over.
type freezeLevel int

const (
	thawed freezeLevel = iota
	// frozen means that the configuration and the addresses do not change, since the new
	// process uses those on disk. Gates and announcements still change with what the node
	// observes.
	frozen
	// silent means that the new process also makes the announcements.
	silent
)

// Freeze stops changes of the configuration and the addresses. It returns an error while the
// node drains. Until thaw, the node refuses to drain.
func (r *Reconciler) Freeze(ctx context.Context) error {
	if !r.drainUnderWay.CompareAndSwap(false, true) {
		return ErrDrainUnderWay
	}
	if err := r.setFrozen(ctx, frozen); err != nil {
		r.drainUnderWay.Store(false)
		return err
	}
	// The next process starts with the state on disk.
	if err := r.files.wait(); err != nil {
		r.Thaw(context.WithoutCancel(ctx))
		return err
	}
	return nil
}

// Thaw ends what freeze has started.
func (r *Reconciler) Thaw(ctx context.Context) {
	_ = r.setFrozen(ctx, thawed) // an error means that the reconciler has ended
	r.drainUnderWay.Store(false)
}

func (r *Reconciler) setFrozen(ctx context.Context, f freezeLevel) error {
	return r.do(ctx, func(context.Context) { r.frozen = f })
}

// Silence leaves the announcements to the new process too, after Freeze.
func (r *Reconciler) Silence(ctx context.Context) error { return r.setFrozen(ctx, silent) }

// ReplaceSpeaker ends Silence after a failed upgrade. When it returns, the new speaker has the state to announce.
func (r *Reconciler) ReplaceSpeaker(ctx context.Context, speaker bgpSpeaker) error {
	return r.do(ctx, func(context.Context) { r.bgp.speaker, r.bgp.last, r.frozen = speaker, nil, frozen })
}

// BeginTakeover prepares the new process of an upgrade, and must be called before Run. The old process runs this revision,
// and announces these VIPs. It continues to forward in the kernel until TakeKernel.
func (r *Reconciler) BeginTakeover(revision uint64, announced []string, drained bool) {
	r.takenAt, r.inherited, r.takingOver = revision, announced, true
	r.draining, r.drained = drained, drained
	r.kernel.waits, r.kernel.inherited = true, true
}

// EndTakeover records that the old process stops accepting connections.
func (r *Reconciler) EndTakeover(ctx context.Context) error {
	return r.do(ctx, func(context.Context) { r.takingOver = false })
}

// kernelLimit is how long the kernel may take to load the programs of a process that takes
// over. On a busy machine it takes seconds.
const kernelLimit = 10 * time.Second

// TakeKernel loads this process's programs for steering and forwarding into the kernel, in
// place of the old process's. It waits until they work, because the old process removes its
// own at its end. Otherwise forwarded connections would be reset in between.
func (r *Reconciler) TakeKernel(ctx context.Context) {
	var forwards, steers bool
	look := func(context.Context) {
		k := &r.kernel
		blank := r.running == nil // a node without a configuration has nothing to load
		forwards = blank || !k.waits && k.told && (k.table == nil || k.refusal != nil || k.forwarding.Ready())
		k.waits, k.inherited = false, !forwards
		steers = blank || !r.running.Snapshot.Config.EffectiveSteering().On() || r.steering.Ready()
	}
	if !tasks.Poll(ctx, kernelLimit, func() bool { return r.do(ctx, look) != nil || forwards && steers }) {
		r.logger.Warn("not all programs are loaded into the kernel yet: forwarded connections may be cut", "waited", kernelLimit)
		// An error means that the reconciler has ended.
		_ = r.do(ctx, func(context.Context) { r.kernel.inherited = false })
	}
}

// Retired returns the node's other processes that still have connections.
func (r *Reconciler) Retired() *retired.Others { return &r.retired }

// RetiredWork returns what the node's other processes have in flight. It costs nothing if there are none.
func (r *Reconciler) RetiredWork() retired.Work { return r.retired.Work(r.isVIP) }

// RetiredConnections lists the connections of the node's other processes: see [retired.Others.Connections].
func (r *Reconciler) RetiredConnections(q census.Query) (_ census.Result, unlisted int) {
	return r.retired.Connections(q, r.isVIP)
}

// SettleRetired makes the other processes take no further request if a revision is newer than theirs, and reports whether it is.
// They would still use a server that was drained or removed.
func (r *Reconciler) SettleRetired(revision uint64) bool {
	if revision <= r.takenAt {
		return false
	}
	r.retired.Settle()
	return true
}

func (r *Reconciler) isVIP(a netip.Addr) bool {
	_, is := r.View().AddressGates[a]
	return is
}
