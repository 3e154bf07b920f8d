// Package reconcile makes a node run the state that the cluster wants. It applies configurations to the proxy, the
// kernel and the loopback interface, announces the VIPs whose gates are open, and drains the node.
package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/retired"
	"github.com/pharos-lb/pharos/node/rollout"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/node/uplink"
	"github.com/pharos-lb/pharos/node/vipcheck"
	"github.com/pharos-lb/pharos/vip/link"
)

// Reconciler applies the latest configuration to the node's subsystems, and announces the VIPs whose gates are open.
// Its fields belong to Run's goroutine. Other goroutines read the View and send requests.
type Reconciler struct {
	self      nodefile.Config
	logger    *slog.Logger
	secrets   secrets
	proxy     dataPlane
	selfCheck selfCheck   // nil: the node does not probe itself
	holder    arpHolder   // nil: the node answers ARP and NDP for no VIP
	steering  steering    // nil: packets are not steered
	lacksIPv6 func() bool // reports whether the kernel runs without IPv6
	loopback  loopback
	bgp       advertiser
	kernel    kernelPlane
	names     *discovery.Locator
	nodes     nodeRule
	checks    *vipcheck.Checks
	confirmer poolConfirmer
	gates     announce.Decider
	site      siteDrain

	// Other goroutines use these fields too.
	others        atomic.Pointer[func() []member.Meta] // see SetOthers
	members       atomic.Pointer[[]string]             // see SetMembers; nil: not known yet
	news          chan struct{}                        // see Wake
	requests      chan func(context.Context)
	ended         chan struct{}    // closed when Run has returned
	drainUnderWay atomic.Bool      // keeps a second drain, undrain or upgrade from starting
	latest        chan fsm.Desired // The channel buffers one state, since only the newest matters.
	view          atomic.Pointer[View]
	retired       retired.Others // the node's other processes that still have connections
	takenAt       uint64         // the revision that they run; it is set before Run

	running    *fsm.Desired // the configuration that runs; nil: none yet
	failed     *fsm.Desired // a newer configuration that could not be applied
	failure    error
	retryAt    time.Time
	postponed  postponement
	parts      ownerParts
	network    network
	trial      ownTrials
	translated plan.Translation // This caches the translation of the configuration that the proxy got last.
	hops       plan.HopCount    // This has the numbers of next hops for the running configuration.
	probed     *fsm.Desired     // the configuration whose listeners are probed; nil: none are
	serviced   *fsm.Desired     // the configuration whose VIPs' services are checked; nil: none are

	files  saver
	toSave *fsm.Desired // the running state, if it is not on disk yet

	draining  bool // an operator has drained the node, and has not undrained it yet
	temporary bool // The last drain was of the kind DrainTemporary.
	drained   bool // the drain is over: no listeners, no addresses
	stopping  bool
	leaving   bool // the routes carry GRACEFUL_SHUTDOWN: see DrainShutting

	frozen     freezeLevel
	takingOver bool      // during an upgrade: the old process still accepts connections
	inherited  []string  // the VIPs that the old process announced
	probeFrom  time.Time // when probing may continue; zero: it was never paused

	timer     *time.Timer   // starts the next step if no event comes before
	restUntil time.Time     // until then, events do not cause a step: see stepShare
	rest      time.Duration // from the end of the last step until then
	started   time.Time     // when Run started
}

// retryInterval is the time between two attempts to apply a configuration that failed. The
// port that it needs may have been freed meanwhile.
const retryInterval = 2 * time.Second

// stepShare limits the time that steps take: after a step, events wait for this many times the
// duration of the step. A step looks at all VIPs and pools. With 200 VIPs and 1,000 pools it
// takes milliseconds, and many servers or routers can cause hundreds of events a second.
// With a small configuration, nobody notices the wait.
const (
	stepShare = 10
	stepRest  = 100 * time.Millisecond // the longest wait
)

// stepInterval is the longest time between two steps, when no event comes.
const stepInterval = time.Second

// Options has what the reconciler needs apart from the speaker, the addresses and the proxy.
type Options struct {
	Secrets secrets

	// These functions write the node's state to disk, in the background.
	SaveApplied     func(fsm.Desired) error
	SaveDraining    func(bool) error
	SaveInterim     func(discovery.Interim) // nil: interim servers are not kept for the next start
	SaveSubstitutes func(Substitutes)       // nil: likewise
	SaveUplinks     func([]config.Neighbor) // nil: likewise
	SaveRollout     func(rollout.State)     // nil: likewise

	// These were on disk when the node started.
	Draining    bool
	Interim     discovery.Interim
	Substitutes Substitutes
	Uplinks     []config.Neighbor
	Rollout     rollout.State

	// These subsystems may be nil.
	SelfCheck  selfCheck
	Ports      portFilter
	Holder     arpHolder
	Steering   steering
	Forwarding forwarding
	Names      discovery.Resolver
	Nodes      func() *nodeaddr.Set
}

// New returns a reconciler that runs no configuration yet.
func New(self nodefile.Config, speaker bgpSpeaker, addrs addresses, dp dataPlane, o Options, logger *slog.Logger) *Reconciler {
	r := &Reconciler{
		self: self, logger: logger, secrets: o.Secrets, proxy: dp, selfCheck: o.SelfCheck, holder: o.Holder, steering: o.Steering, lacksIPv6: lacksIPv6,
		loopback:  loopback{addrs: addrs, ports: o.Ports, logger: logger},
		bgp:       advertiser{self: self, secrets: o.Secrets, speaker: speaker, logger: logger},
		kernel:    kernelPlane{self: self, proxy: dp, forwarding: o.Forwarding},
		nodes:     nodeRule{current: o.Nodes},
		checks:    vipcheck.New(self.CheckCommands, logger),
		confirmer: poolConfirmer{proxy: dp, kernel: o.Forwarding},
		trial:     ownTrials{self: self.Name, logger: logger},
		draining:  o.Draining, drained: o.Draining,
		news: make(chan struct{}, 1), requests: make(chan func(context.Context)), ended: make(chan struct{}), latest: make(chan fsm.Desired, 1),
	}
	r.files = saver{writeApplied: o.SaveApplied, writeDraining: o.SaveDraining, changed: r.Wake, logger: logger}
	r.names = discovery.NewLocator(o.Names, o.Interim, func(i discovery.Interim) {
		if o.SaveInterim != nil {
			r.files.put(fileOfInterim, func() { o.SaveInterim(i) })
		}
	})
	r.parts.substitutes, r.parts.save = o.Substitutes, func(s Substitutes) {
		if o.SaveSubstitutes != nil {
			r.files.put(fileOfSubstitutes, func() { o.SaveSubstitutes(s) })
		}
	}
	r.bgp.uplinks = uplink.NewKeeper(self, o.Secrets, link.List, o.Uplinks, func(proven []config.Neighbor) {
		if o.SaveUplinks != nil {
			r.files.put(fileOfUplinks, func() { o.SaveUplinks(proven) })
		}
	})
	r.network = r.newNetwork(o)
	if len(o.Uplinks) > 0 {
		r.Wake()
	}
	r.view.Store(&View{replaced: make(chan struct{})})
	return r
}

// Run applies configurations and handles events until ctx ends. It does not withdraw or
// remove anything at its end: run.stop does that, in a fixed order.
func (r *Reconciler) Run(ctx context.Context) error {
	defer r.files.flush()
	defer close(r.ended)
	defer r.checks.Close()
	r.started = time.Now()
	r.timer = time.NewTimer(stepInterval)
	defer r.timer.Stop()
	var found <-chan struct{}
	if r.selfCheck != nil {
		found = r.selfCheck.Changes()
	}
	var linked <-chan struct{}
	if r.holder != nil {
		linked = r.holder.Changes()
	}
	var told <-chan time.Time // not nil: news of BGP sessions wait for it
	for {
		sessions := r.bgp.speaker.Events()
		if told != nil {
			sessions = nil
		}
		var steered <-chan struct{}
		if r.steering != nil {
			steered = r.steering.Changes()
		}
		var forwarded <-chan struct{}
		if r.kernel.forwarding != nil {
			forwarded = r.kernel.forwarding.Changes()
		}
		latest := r.latest
		if r.stopping || r.draining && !r.drained || r.frozen != thawed {
			// The proxy drains, or another process takes over: the newest state waits until
			// that ends.
			latest = nil
		}
		event := true // Only events wait for restUntil.
		select {
		case <-ctx.Done():
			return nil
		case desired := <-latest:
			r.adopt(ctx, desired)
			event = false
		case request := <-r.requests:
			request(ctx)
			event = false
		case <-r.proxy.Changes():
		case <-sessions:
			if r.running != nil && r.running.Snapshot.Config.Weighted() || !r.network.state.Empty() {
				break // A lost session starts slowly, and a rollout depends on the sessions.
			}
			// No gate depends on a session, so there is no step. But those who wait for the next
			// View also look at the sessions.
			r.publish()
			told = time.After(r.rest)
			continue
		case <-told:
			told = nil
			continue
		case <-found:
		case <-r.checks.Changed:
		case <-linked:
		case <-r.news:
		case <-steered:
		case <-forwarded:
		case <-r.names.Changes():
			r.names.Changed = true
		case <-r.timer.C:
			event = false
		}
		if rest := time.Until(r.restUntil); event && rest > 0 {
			r.timer.Reset(rest)
			continue
		}
		switch now := time.Now(); {
		case latest == nil:
		case r.trial.over(now):
			r.schedule(ctx, r.trial.own(r.trial.of, r.started, now), now)
		case r.postponed.desired != nil:
			r.schedule(ctx, *r.postponed.desired, now)
		case r.failed != nil && !now.Before(r.retryAt):
			r.schedule(ctx, *r.failed, now)
		}
		r.step(ctx)
		if r.toSave != nil {
			r.files.saveApplied(r.trial.agreed(r.parts.whole(*r.toSave)))
			r.toSave = nil
		}
	}
}

// Offer gives the reconciler the state that the cluster wants. If several are offered before
// the reconciler takes one, it takes the newest. Only one goroutine may call Offer at a time.
func (r *Reconciler) Offer(desired fsm.Desired) {
	if r.site.offer(&desired) {
		defer r.Wake()
	}
	for {
		select {
		case r.latest <- desired:
			return
		case waiting := <-r.latest:
			// At the start, the configuration from disk is newer than what the log has
			// replayed so far.
			if waiting.Revision > desired.Revision {
				desired = waiting
			}
		}
	}
}

// do runs f on Run's goroutine and waits for it.
func (r *Reconciler) do(ctx context.Context, f func(context.Context)) error {
	done := make(chan struct{})
	select {
	case r.requests <- func(runCtx context.Context) { f(runCtx); r.step(runCtx); close(done) }:
	case <-r.ended:
		return errStopped
	case <-ctx.Done():
		return ctx.Err()
	}
	<-done // Run always completes a request that it has received
	return nil
}

// Errors for requests that the reconciler refuses.
var (
	ErrDrainUnderWay = errors.New("another drain or upgrade is in progress: wait until it ends")
	errStopped       = errors.New("the node is stopping")
)

// Restore does the same as Offer for the state from disk, with which a node starts.
func (r *Reconciler) Restore(desired fsm.Desired) {
	r.gates.NoteRestart()
	r.Offer(desired)
}

// SetOthers sets the function that returns the heartbeat data of the other living members. It is nil while the node
// receives no heartbeats. Call Wake when the data changes.
func (r *Reconciler) SetOthers(others func() []member.Meta) {
	if others == nil {
		r.others.Store(nil)
	} else {
		r.others.Store(&others)
	}
}

// SetMembers sets the names of the members that vote on leases.
func (r *Reconciler) SetMembers(names []string) {
	if r.members.Swap(&names) == nil {
		r.Wake() // A gate may be waiting for other members.
	}
}

// SetEnvironment sets the data on which forwarding depends, apart from the configuration.
func (r *Reconciler) SetEnvironment(ctx context.Context, e plan.Environment) {
	_ = r.do(ctx, func(context.Context) { r.kernel.environment = &e }) // An error means that the reconciler has ended.
}

// Wake makes the reconciler run its next step at once.
func (r *Reconciler) Wake() { tasks.Notify(r.news) }
