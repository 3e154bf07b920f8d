package drill

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/traffic/follow"
	"github.com/pharos-lb/pharos/lab/traffic/record"
	"github.com/pharos-lb/pharos/lab/wait"
)

// Options are the settings of one run of a drill.
type Options struct {
	Node      string // node to break; empty: the middle one, or on a Segment the holder of the VIP
	Interval  time.Duration
	Timeout   time.Duration // timeout of one probe
	Before    time.Duration // The drill watches for this long before the fault.
	Settle    time.Duration // The drill watches for this long after the router has converged, and then reverts the fault.
	After     time.Duration // The drill watches for this long after the recovery.
	Leave     time.Duration // deadline for the fault to take effect at the router
	Return    time.Duration // deadline for the node to be back at the router
	Hold      time.Duration // A fault lasts this long if the router need not notice it.
	Split     string        // groups of a partition, such as "n1|n2,n3"; empty: Node and the others
	OneWay    bool          // in a partition: the first group receives nothing, but can send
	HTTP3     bool          // probes and held connections use HTTP/3
	ProbeArgs []string      // further arguments of the prober, such as those for held connections
	// Limits returns the limits of the drill. usual are the default ones. If it is nil, they
	// apply.
	Limits func(usual oracle.Limits) oracle.Limits
	// Lenient means that the run goes on if a node does not leave or return by its deadline.
	// That is then a result of the run, not an error. The run still waits for the node's
	// return, but does not demand it, since the node may have returned too early.
	Lenient bool
	// DetectedGap means that the default limit of the gap depends on the router's detection
	// time, for drills that set BeyondDetection.
	DetectedGap bool
	Care        Care
}

// DefaultOptions returns the default options of the CLI.
func DefaultOptions() Options {
	return Options{
		Interval: 2 * time.Millisecond, Timeout: time.Second,
		Before: 1500 * time.Millisecond, Settle: 1500 * time.Millisecond, After: 1500 * time.Millisecond,
		// The hold-down of a node with repeated faults can last a minute.
		Leave: 30 * time.Second, Return: 90 * time.Second, Hold: 5 * time.Second,
	}
}

// limits returns the limits for the verdict.
func (o Options) limits(usual oracle.Limits) oracle.Limits {
	if o.Limits == nil {
		return usual
	}
	return o.Limits(usual)
}

// Validate reports every fault at once.
func (o Options) Validate() error {
	var errs []error
	for _, f := range []struct {
		name     string
		value    time.Duration
		min, max time.Duration
	}{
		{"interval", o.Interval, 100 * time.Microsecond, time.Second},
		{"timeout", o.Timeout, time.Millisecond, time.Minute},
		{"before", o.Before, 100 * time.Millisecond, time.Hour},
		{"settle", o.Settle, 100 * time.Millisecond, time.Hour},
		{"after", o.After, 100 * time.Millisecond, time.Hour},
		{"leave", o.Leave, time.Second, time.Hour},
		{"return", o.Return, time.Second, time.Hour},
		{"hold", o.Hold, 100 * time.Millisecond, time.Hour},
	} {
		if f.value < f.min || f.value > f.max {
			errs = append(errs, fmt.Errorf("%s: %v is not between %v and %v", f.name, f.value, f.min, f.max))
		}
	}
	return errors.Join(errs...)
}

// Result is the result of one run.
type Result struct {
	Scenario string
	Site     string
	Target   string
	Probe    string // what the probes were, if the drill has chosen that
	HTTP3    bool
	Node     string
	Started  time.Time
	Faults   []Step // the faults of the run, all at the same time
	Clock    Clock  // the router's clock
	Segment  bool   // there is no router: the next hops are the holder of the VIP
	Victim   string // the node that is judged: it left, or had to stay
	Verdict  oracle.Verdict
}

// firstAnswer is the longest wait for the first successful probe.
const firstAnswer = 10 * time.Second

// checking is more time than all checks of a drill can take.
const checking = 6 * ChangeLimit

// stopping is the longest wait for the prober's end, in addition to the timeout of a probe.
const stopping = 10 * time.Second

// Run runs a drill once. It calls progress with a text for each step. An error means that the
// run did not finish, and has no verdict. In every case the fault was reverted, or the error
// says that it was not.
func Run(ctx context.Context, env Environment, s Scenario, o Options, log *slog.Logger, progress func(string)) (_ Result, err error) {
	r, stage, err := newRun(ctx, env, s, o)
	if err != nil {
		return Result{}, err
	}
	env, r.log, r.progress = r.env, log, progress
	if segment, ok := env.(Segment); ok {
		restore, e := segment.Settle(ctx)
		if e != nil {
			return Result{}, e
		}
		defer func() { err = errors.Join(err, Restore(ctx, fault.RevertTimeout, restore)) }()
	}
	if err := r.prepare(ctx); err != nil {
		return Result{}, err
	}
	injector, err := r.injector()
	if err != nil {
		return Result{}, err
	}
	if t, ok := env.(Tidier); ok {
		if err := t.Tidy(ctx); err != nil {
			return Result{}, err
		}
	}
	running, end, err := r.begin(ctx)
	if err != nil {
		return Result{}, err // the deferred functions still need ctx
	}
	ctx = running
	defer func() { err = errors.Join(err, end(context.WithoutCancel(ctx))) }()
	result := Result{Scenario: s.Name, Site: env.Name(), Target: env.Target().String(), HTTP3: o.HTTP3, Node: r.plan.name(), Started: time.Now(), Faults: r.plan.Steps}
	if p, ok := probeOf(env); ok {
		result.Probe = p.String()
		r.say("probing %s with %s", p.Target, p)
	}
	history, err := r.observeOn(ctx, stage, injector)
	if err == nil {
		result.Clock, result.Segment, result.Victim = r.router.clock, r.history.Segment, r.node
		if len(history.Steps) == 0 {
			result.Faults = nil
		}
		result.Verdict = oracle.Judge(history, r.limits)
	}
	if undo := r.restore(ctx); undo != nil {
		err = errors.Join(err, fmt.Errorf("the configuration was NOT restored: %w", undo))
	}
	if err != nil {
		return Result{}, fmt.Errorf("drill %s of %s: %w", s.Name, r.plan.name(), err)
	}
	return result, nil
}

// run is the state of a drill that runs.
type run struct {
	env      Environment
	scenario Scenario
	options  Options
	plan     Plan
	node     string // the victim
	holder   string // the one node that has the VIP; empty: all announce it
	limits   oracle.Limits
	operator *operator // nil: the drill has no checks, or the environment cannot run the CLI
	log      *slog.Logger
	progress func(string)

	router  *watcher
	others  []*watcher // for the other routers
	probes  *follow.Prober
	history oracle.History

	staysOut bool // see waitsForRevert
}

// observe records the traffic and the router's routes during the fault and its end.
func (r *run) observe(ctx context.Context, injector fault.Injector) (oracle.History, error) {
	ctx, cancel := context.WithCancel(ctx)
	clock := time.Now()
	r.router = newWatcher(r.env, r.log)
	waitRouter, err := r.router.start(ctx)
	if err != nil {
		cancel()
		return oracle.History{}, err
	}
	defer waitRouter()
	waitOthers, err := r.watchOthers(ctx)
	defer waitOthers()
	defer cancel() // this runs before the other deferred functions
	if err != nil {
		return oracle.History{}, err
	}
	if err := r.begins(); err != nil {
		return oracle.History{}, err
	}

	probes, err := startProber(ctx, r.env, r.probeArgs()...)
	if err != nil {
		return oracle.History{}, err
	}
	defer func() { <-probes.Done() }()
	defer cancel()
	if err := wait.Within(ctx, firstAnswer, probes.AwaitFirst); err != nil {
		return oracle.History{}, fmt.Errorf("probe %s from the client side: %w", r.env.Target(), err)
	}
	r.probes = probes
	r.say("traffic started: a new connection every %v", r.options.Interval)
	r.history.Victim, r.history.Nodes = r.node, r.env.NodeNames()
	if _, r.history.Segment = r.env.(Segment); r.history.Segment && r.scenario.Stays && r.standsBy() == "" {
		r.say("%s has the VIP and must keep it", r.node)
	}
	idle, err := r.watchVictim(ctx)
	switch {
	case err != nil:
	case idle != nil:
		r.say("no fault is injected: %s", idle.Message)
		r.history.Doubts = append(r.history.Doubts, *idle)
	case r.scenario.Rolls:
		err = r.roll(ctx)
	default:
		err = r.injectAndRevert(ctx, injector)
	}
	if err != nil {
		return oracle.History{}, err
	}

	if err := wait.Within(ctx, r.options.Timeout+stopping, probes.Stop); err != nil {
		return oracle.History{}, err
	}
	written := probes.Record()
	r.history.Begin, r.history.End, r.history.Probes, r.history.Held = written.Begin, written.End, written.Probes, written.Held
	_, remote := r.env.(Remote)
	r.history.Anonymous = r.history.Anonymous || remote && !slices.ContainsFunc(written.Probes, func(p record.Probe) bool { return r.history.Nodes[p.Peer] != "" || p.Node != "" })
	r.history.Unwatched = unwatched(r.env) != nil
	changes, doubts := r.router.finish(ctx)
	r.history.Router, r.history.Doubts = changes, append(r.history.Doubts, doubts...)
	r.finishOthers(ctx)
	r.checkLost(written.Probes)
	// If the clock was set during the run, the wall time and the monotonic time differ.
	if step := time.Now().Round(0).Sub(clock.Round(0)) - time.Since(clock); step.Abs() > maxClockStep {
		r.history.Doubts = append(r.history.Doubts, oracle.ClockStep(step))
	}
	return r.history, nil
}

// begins returns an error if the victim has no traffic to lose.
func (r *run) begins() error {
	hops := r.router.hops()
	has := slices.Contains(hops, r.node)
	if _, segment := r.env.(Segment); segment {
		if !has {
			return fmt.Errorf("VIP %s was at %s, and is now at %q: it must stay on one node before the drill", r.env.Target().Addr(), r.node, strings.Join(hops, ", "))
		}
		return nil
	}
	if r.scenario.Sites { // a standby is no next hop yet
		if !has {
			return fmt.Errorf("site %s carries no traffic, since the router sends %s to %q: choose a site that does with --node", r.node, r.env.Target().Addr(), strings.Join(hops, ", "))
		}
		return nil
	}
	if !has || len(hops) < 2 {
		return fmt.Errorf("the router has %d next hops for %s (%s): the drill needs at least two, including %s", len(hops), r.env.Target().Addr(), strings.Join(hops, ", "), r.node)
	}
	return nil
}

// maxClockStep is the largest change of the clock by slewing in a run of some seconds.
const maxClockStep = 5 * time.Millisecond

// injectAndRevert carries out the phases of a drill.
func (r *run) injectAndRevert(ctx context.Context, injector fault.Injector) error {
	hops := r.router.hops()
	return fault.With(ctx, injector, func(ctx context.Context, injected fault.Moment, revert fault.Revert) error {
		leaves, returns := r.scenario.effects()
		r.step(oracle.Step{Name: r.scenario.Inject, Effect: leaves, Abrupt: r.scenario.Abrupt, Sudden: r.scenario.Sudden}, injected)
		early, err := r.whileAttended(ctx, func(ctx context.Context) error { return r.whileBroken(ctx, injector, injected) })
		if err != nil {
			return err
		}
		if r.scenario.Passing && !r.staysOut {
			returns = oracle.Stays
		}
		effect := returns
		if early || r.options.Lenient && returns == oracle.Returns {
			effect = oracle.NoEffect
		}
		reverted, err := revert(ctx)
		if err != nil {
			return err
		}
		if r.scenario.Revert != "" {
			r.step(oracle.Step{Name: r.scenario.Revert, Effect: effect}, reverted)
		}
		switch returns {
		case oracle.Returns:
			err = r.awaitReturn(ctx)
		case oracle.Refill:
			err = r.awaitAll(ctx, hops)
		}
		if err != nil {
			return err
		}
		if err := wait.Pause(ctx, r.options.Settle); err != nil {
			return err
		}
		r.check(ctx, r.scenario.Afterwards)
		r.history.Recovered = time.Now()
		if err := wait.Pause(ctx, r.options.After); err != nil || returns != oracle.NoEffect {
			return err
		}
		return r.awaitWhole(ctx, hops)
	})
}

// awaitWhole waits until the router has all its next hops again, at the end of a drill whose
// node may leave or stay. The next drill needs them, and the hold-down of a node with
// repeated faults can last a minute.
func (r *run) awaitWhole(ctx context.Context, hops []string) error {
	if _, segment := r.env.(Segment); segment || slices.Equal(r.router.hops(), hops) {
		return nil
	}
	r.say("the router's next hops are %s; waiting until they are %s", strings.Join(r.router.hops(), ", "), strings.Join(hops, ", "))
	return r.awaitAll(ctx, hops)
}

// whileBroken carries out the phase from the fault to its end.
func (r *run) whileBroken(ctx context.Context, injector fault.Injector, injected fault.Moment) error {
	var err error
	switch leaves, _ := r.scenario.effects(); leaves {
	case oracle.Leaves:
		err = r.awaitLeave(ctx)
	case oracle.Vanish:
		err = r.awaitAll(ctx, nil)
	}
	if err != nil {
		return err
	}
	if r.scenario.Passing && !r.waitsForRevert(ctx) {
		// The return is judged from the moment when the router dropped the node, since the
		// node may be back already.
		dropped := r.router.lastWithout(r.node)
		r.step(oracle.Step{Name: "return", Effect: oracle.Returns}, fault.Moment{Began: dropped, Done: dropped})
		if err := r.awaitReturn(ctx); err != nil {
			return err
		}
	}
	r.check(ctx, r.scenario.Meanwhile)
	rest := r.options.Settle
	if r.scenario.Stays || r.scenario.Free {
		rest = time.Until(injected.Done.Add(r.options.Hold))
	}
	if err := wait.Pause(ctx, rest); err != nil {
		return err
	}
	switch met, err := fault.Count(ctx, injector); {
	case errors.Is(err, fault.ErrNoCount):
	case err != nil:
		return err
	case met == 0:
		r.history.Doubts = append(r.history.Doubts, oracle.NotMet(r.scenario.Inject))
	}
	return ctx.Err()
}

// selfReturn is how long a node is given to come back while its fault lasts. It dials again within a second.
const selfReturn = 10 * time.Second

// waitsForRevert reports whether a node that could come back by itself stays out, as long as the fault lasts. A router
// that waits for BFD keeps it out. Then its return is judged from the revert on.
func (r *run) waitsForRevert(ctx context.Context) bool {
	if r.scenario.Revert == "" {
		return false
	}
	err := wait.Within(ctx, selfReturn, func(ctx context.Context) error { return r.router.await(ctx, r.node, true) })
	if _, r.staysOut = errors.AsType[*wait.TimeoutError](err); r.staysOut {
		r.say("%s does not return as a next hop during the fault", r.node)
	}
	return r.staysOut
}

func (r *run) awaitLeave(ctx context.Context) error {
	return r.awaitHops(ctx, r.options.Leave, false, r.router.words.left(r.node))
}

func (r *run) awaitReturn(ctx context.Context) error {
	return r.awaitHops(ctx, r.options.Return, true, r.router.words.back(r.node))
}

// awaitHops waits for the effect of the last step, and reports it. If the effect does not
// come, and the options are Lenient, it records that the step had no effect.
func (r *run) awaitHops(ctx context.Context, limit time.Duration, present bool, told string) error {
	err := wait.Within(ctx, limit, func(ctx context.Context) error {
		if r.scenario.Passing && !present { // Only the first router must notice such a fault.
			return r.router.awaitDrop(ctx, r.node, r.history.Steps[len(r.history.Steps)-1].Began)
		}
		return errors.Join(r.router.await(ctx, r.node, present), r.awaitOthers(ctx, present))
	})
	switch _, late := errors.AsType[*wait.TimeoutError](err); {
	case err == nil:
		r.say("%s%s", told, ago(r.router.since(r.node, present)))
	case r.options.Lenient && late:
		r.history.Steps[len(r.history.Steps)-1].Effect = oracle.NoEffect
		r.say("%v", err)
	default:
		return err
	}
	return nil
}

// check runs checks, and reports their results.
func (r *run) check(ctx context.Context, checks Checks) {
	if checks == nil || r.operator == nil {
		return
	}
	for _, c := range checks(ctx, r.operator, r.plan) {
		r.history.Checks = append(r.history.Checks, c)
		if c.Wrong == "" {
			r.say("check passed: %s", c.What)
		} else {
			r.say("check FAILED: %s: %s", c.What, c.Wrong)
		}
	}
}

func (r *run) step(s oracle.Step, m fault.Moment) {
	s.Began, s.Done = m.Began, m.Done
	r.history.Steps = append(r.history.Steps, s)
	r.say("%s %s%s", s.Name, r.plan.name(), ago(m.Began))
}

// ago says when something happened, if that was long before its line of progress. A command such as a drain returns
// long after its effect.
func ago(at time.Time) string {
	if at.IsZero() || time.Since(at) < time.Second {
		return ""
	}
	return fmt.Sprintf(" (%.1f s ago)", time.Since(at).Seconds())
}

func (r *run) say(format string, args ...any) { r.progress(fmt.Sprintf(format, args...)) }

// probeArgs returns the arguments of the prober. Its duration is the sum of all deadlines, so
// that it cannot run forever.
func (r *run) probeArgs() []string {
	o := r.options
	bound := firstAnswer + o.Before + o.Leave + 2*o.Settle + o.Return + o.After + o.Hold + 2*fault.RevertTimeout + checking + stopping
	if r.scenario.Rolls { // Each turn has these deadlines, and waits for the preconditions. A prober runs for a day at most.
		bound = min(time.Duration(len(r.plan.Steps))*(bound+max(o.Return, leastTurnWait)), 24*time.Hour)
	}
	args := []string{"--target", r.env.Target().String(), "--interval", o.Interval.String(), "--timeout", o.Timeout.String(), "--duration", bound.String()}
	if o.HTTP3 {
		args = append(args, "--http3")
	}
	return append(args, o.ProbeArgs...)
}
