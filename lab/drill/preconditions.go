package drill

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
	"github.com/pharos-lb/pharos/lab/wait"
)

// ErrPrecondition means that a precondition does not allow a drill now.
var ErrPrecondition = errors.New("refused, and no fault was injected")

// Protected is an Environment with preconditions, which may refuse a drill before it breaks anything.
type Protected interface {
	// Ask returns the answer of each precondition to a drill, and changes nothing.
	Ask(ctx context.Context, s Scenario, p Plan) ([]Precondition, error)
	// Begin registers the drill as the only one that runs. If a precondition refuses, the error is a
	// *Refusal. The context running ends when the drill is aborted. The caller must call end
	// after the drill, so that others can start.
	Begin(ctx context.Context, s Scenario, p Plan) (running context.Context, end func(context.Context) error, err error)
}

// Precondition is the answer of one rule to a drill.
type Precondition struct {
	Code    string // identifies the rule
	Message string // It says what the rule has found.
	Refuses bool
	Forced  bool   // the rule would refuse, but was overridden
	Remedy  string // It says what the operator can do about the refusal.
}

// String returns the answer as a line for people.
func (g Precondition) String() string {
	switch {
	case g.Refuses:
		return fmt.Sprintf("REFUSED (%s): %s: %s", g.Code, g.Message, g.Remedy)
	case g.Forced:
		return fmt.Sprintf("overridden (%s): %s", g.Code, g.Message)
	}
	return fmt.Sprintf("ok (%s): %s", g.Code, g.Message)
}

// Refusal is the error of a drill that preconditions have refused. It wraps ErrPrecondition.
type Refusal struct{ Preconditions []Precondition }

// Error implements error.
func (r *Refusal) Error() string {
	lines := []string{ErrPrecondition.Error()}
	for _, g := range r.Preconditions {
		if g.Refuses {
			lines = append(lines, g.String())
		}
	}
	return strings.Join(lines, "\n  ")
}

// Unwrap returns ErrPrecondition.
func (r *Refusal) Unwrap() error { return ErrPrecondition }

// RefusalOf returns a *Refusal if at least one precondition refuses.
func RefusalOf(checks []Precondition) error {
	if slices.ContainsFunc(checks, func(p Precondition) bool { return p.Refuses }) {
		return &Refusal{checks}
	}
	return nil
}

// Preview returns the plan that Run would carry out, and the answers of the environment's preconditions. It
// sends probes, and changes nothing.
func Preview(ctx context.Context, env Environment, s Scenario, o Options) (Plan, []Precondition, error) {
	r, stage, err := newRun(ctx, env, s, o)
	if err != nil {
		return Plan{}, nil, err
	}
	if err := r.prepare(ctx); err != nil {
		return Plan{}, nil, err
	}
	r.plan.Stage = stage.Words
	checks, err := r.condition(ctx)
	if g, ok := r.env.(Protected); ok && err == nil {
		var more []Precondition
		more, err = g.Ask(ctx, r.scenario, r.plan)
		checks = append(checks, more...)
	}
	if err != nil {
		return Plan{}, nil, err
	}
	more, err := r.rehearse(ctx)
	return r.plan, append(checks, more...), err
}

// begin registers the drill with the environment's preconditions, if the environment has any.
func (r *run) begin(ctx context.Context) (context.Context, func(context.Context) error, error) {
	checks, err := r.condition(ctx)
	if err == nil {
		err = RefusalOf(checks)
	}
	if err != nil {
		return nil, nil, err
	}
	if g, ok := r.env.(Protected); ok {
		return g.Begin(ctx, r.scenario, r.plan)
	}
	return ctx, func(context.Context) error { return nil }, nil
}

// ErrAborted means that somebody has aborted the drill.
var ErrAborted = errors.New("the drill was aborted")

// PlanPreconditions returns the answers of the preconditions that depend only on the plan, if all nodes
// work.
func PlanPreconditions(s Scenario, p Plan, nodes []string, keep int, force bool) []Precondition {
	if s.Sites { // the other sites do not depend on this one
		return nil
	}
	if s.Rolls && len(p.Steps) > 0 {
		p.Steps = p.Steps[:1] // each step is reverted before the next one
	}
	majority := Precondition{Code: "quorum", Message: "a majority is left"}
	switch {
	case s.LosesQuorum:
		majority.Message = "the drill removes the majority on purpose"
	case !p.leavesMajority(nodes):
		majority = Precondition{Code: "quorum", Message: "no majority would be left", Refuses: true, Remedy: "target fewer nodes, or override this guard with --force"}
	}
	left := Precondition{Code: "keep", Message: "the drill should not make any node withdraw the VIPs"}
	if !s.KeepsServing() {
		n := len(nodes) - p.without(nodes, Drain, Hang, Kill, Leave, OutOfMemory, Restart, Freeze, Silence, LinkDown, FarLinkDown)
		left.Message = fmt.Sprintf("%d node(s) are left", n)
		if left.Refuses = n < keep; left.Refuses {
			left.Remedy = "target fewer nodes, lower --keep, or override this guard with --force"
		}
	}
	checks := []Precondition{majority, left}
	for i := range checks {
		if force && checks[i].Refuses {
			checks[i].Refuses, checks[i].Forced = false, true
		}
	}
	return checks
}

// The codes of the preconditions that only a dry run has. A run finds the same by itself.
const (
	codeProbe  = "probe"
	codeRouter = "next_hops"
	codeVictim = "victim"
)

// rehearse does what a run does before its fault: it asks the router, and sends probes. It
// returns what would stop the run, or make it invalid.
func (r *run) rehearse(ctx context.Context) (checks []Precondition, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r.router = newWatcher(r.env, slog.New(slog.DiscardHandler))
	w, err := r.router.start(ctx)
	if err == nil {
		defer w()
		defer cancel()
		err = r.begins()
	}
	if err != nil {
		checks = append(checks, Precondition{Code: codeRouter, Message: err.Error(), Refuses: true, Remedy: `check --router, and see "pharos explain vip" on a node`})
	}
	if r.plan.Stage != "" { // its service does not exist yet
		return checks, nil
	}
	probes, err := startProber(ctx, r.env, r.probeArgs()...)
	if err != nil {
		return nil, err
	}
	defer func() { <-probes.Done() }()
	defer cancel()
	ended := func(record.Probe) bool { return true }
	if err := wait.Within(ctx, firstAnswer+r.options.Timeout, func(ctx context.Context) error { return probes.AwaitRun(ctx, time.Time{}, 1, ended) }); err != nil {
		return nil, err
	}
	idle, err := r.watchVictim(ctx)
	if err == nil {
		err = wait.Within(ctx, r.options.Timeout+stopping, probes.Stop)
	}
	if err != nil {
		return nil, err
	}
	probed := r.probePrecondition(probes.Record().Probes)
	checks = append(checks, probed)
	if idle != nil && !probed.Refuses {
		checks = append(checks, Precondition{Code: codeVictim, Message: "the drill would be invalid", Refuses: true, Remedy: idle.Message})
	}
	return checks, nil
}

// probePrecondition refuses if any probe has failed, since that makes a run invalid.
func (r *run) probePrecondition(probes []record.Probe) Precondition {
	what := "to " + r.env.Target().String()
	if p, ok := probeOf(r.env); ok {
		what += " (" + p.String() + ")"
	}
	for _, p := range probes {
		if p.Outcome != record.OK && p.Outcome != record.NotSent {
			return Precondition{
				Code: codeProbe, Refuses: true,
				Message: fmt.Sprintf("%d of %d probes %s failed without a fault (%s: %s)", lostBy(probes), len(probes), what, p.Outcome, p.Detail),
				Remedy:  "repair the service, lower --rate, or probe something else (--port, --host, --path, --expect-status)",
			}
		}
	}
	return Precondition{Code: codeProbe, Message: fmt.Sprintf("%d probes %s were answered", len(probes), what)}
}
