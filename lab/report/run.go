package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// NewRun returns the report of one run.
func NewRun(r drill.Result) Run {
	v := r.Verdict
	run := Run{
		Drill: r.Scenario, Site: r.Site, Target: r.Target, Probe: r.Probe, HTTP3: r.HTTP3, Node: r.Node, Victim: r.Victim, Segment: r.Segment, Started: r.Started.UTC().Truncate(time.Millisecond),
		Valid: len(v.Invalid) == 0, Passed: v.Passed(), Invalid: reasons(v.Invalid), Broken: reasons(v.Broken),
		Limits: Limits{
			MaxFailed: v.Limits.MaxFailed, MaxReturnFailed: v.Limits.MaxReturnFailed, MaxCut: v.Limits.MaxCut,
			MaxDeviation: v.Limits.MaxDeviation, MaxLateMS: ms(v.Limits.MaxLate),
		},
		Counts: Counts(v.Counts), FailedReturn: v.FailedReturn, LongestGapMS: ms(v.LongestGap), HeldCut: v.HeldCut,
		BrokenAlive: BrokenAlive(v.BrokenAlive),
		Clocks:      []Clock{{Shared: r.Clock.Shared, OffsetMS: ms(r.Clock.Offset), WithinMS: ms(r.Clock.Within)}},
		Prober:      Prober{IntervalMS: digits(float64(v.Interval)/float64(time.Millisecond), 6), MaxLateMS: ms(v.MaxLate), CPUPerProbeUS: float64(v.CPUPerProbe.Microseconds())},
		Probes:      newProbes(v.Probes, v.Interval),
	}
	run.Clocks[0].Of = run.sender()
	for _, p := range r.Faults {
		run.Faults = append(run.Faults, Fault{Kind: string(p.Kind), Node: p.Node, From: p.From})
	}
	if v.Limits.MaxGap != nil {
		run.Limits.MaxGapMS = new(ms(*v.Limits.MaxGap))
	}
	if v.Failed > 0 {
		run.FirstFailureMS, run.LastFailureMS = new(ms(v.FirstFailure)), new(ms(v.LastFailure))
	}
	if v.Back {
		run.FirstCarriedMS = new(ms(v.FirstCarried))
	}
	for _, k := range v.By {
		run.FailedBy = append(run.FailedBy, Kind{Outcome: string(k.Outcome), Stage: string(k.Stage), Count: k.Count})
	}
	for _, o := range v.Outages {
		run.Outages = append(run.Outages, Outage{StartMS: ms(o.Start), LengthMS: ms(o.Length), Failed: o.Failed})
	}
	for _, s := range v.Steps {
		run.Steps = append(run.Steps, Step{Name: s.Name, Node: s.Node, AtMS: ms(s.At), TookMS: ms(s.Took), Effect: s.Effect.String()})
	}
	for _, c := range v.Checks {
		run.Checks = append(run.Checks, Check{What: c.What, AtMS: ms(c.At), Wrong: c.Wrong})
	}
	run.Router, run.NextHops = v.RouterName, newHops(v.Router)
	for _, r := range v.Others {
		run.OtherRouters = append(run.OtherRouters, RouterHops{Router: r.Name, NextHops: newHops(r.Changes)})
	}
	for _, p := range v.Phases {
		run.Phases = append(run.Phases, Phase{Name: p.Name, StartMS: ms(p.Start), LengthMS: ms(p.Length), Counts: Counts(p.Counts), Latency: newLatency(p.Latency)})
	}
	for _, w := range v.Windows {
		run.Windows = append(run.Windows, newWindow(w))
	}
	for _, h := range v.Held {
		run.Held = append(run.Held, Held(h))
	}
	run.Judged = run.judge()
	run.Events = run.events()
	run.Verdict = run.sentence()
	return run
}

func newHops(changes []oracle.Change) (out []Hops) {
	for _, c := range changes {
		out = append(out, Hops{AtMS: ms(c.At), Nodes: c.NextHops})
	}
	return out
}

func newWindow(w oracle.Window) Window {
	out := Window{
		Name: w.Name, StartMS: ms(w.Start), LengthMS: ms(w.Length), Counts: Counts(w.Counts), LongestGapMS: ms(w.LongestGap),
		Latency: newLatency(w.Latency), Spread: []Share{}, DeviationPercent: digits(w.Spread.Deviation, 1),
	}
	if w.Observed {
		out.ConvergedMS = new(ms(w.Converged))
	}
	for _, s := range w.Spread.Shares {
		out.Spread = append(out.Spread, Share{Node: s.Node, Count: s.Count, Percent: digits(100*s.Fraction, 1)})
	}
	return out
}

func newLatency(l oracle.Latency) Latency {
	return Latency{P50MS: ms(l.P50), P99MS: ms(l.P99), P999MS: ms(l.P999), MaxMS: ms(l.Max)}
}

func reasons(in []oracle.Reason) []Reason {
	var out []Reason
	for _, r := range in {
		out = append(out, Reason{Code: string(r.Code), Message: r.Message})
	}
	return out
}

func ms(d time.Duration) float64 { return digits(float64(d)/float64(time.Millisecond), 3) }

func digits(v float64, n int) float64 {
	scale := math.Pow(10, float64(n))
	return math.Round(v*scale) / scale
}

// These are the kinds of Event.
const (
	eventStep    = "step"
	eventCheck   = "check"
	eventHops    = "hops"
	eventOutage  = "outage"
	eventCarried = "carried"
)

// events returns the steps of the drill, the changes of the next hops and the outages of the
// clients, sorted by time.
func (r Run) events() []Event {
	var events []Event
	add := func(at float64, kind, of, format string, args ...any) {
		events = append(events, Event{AtMS: at, Kind: kind, Of: of, Text: fmt.Sprintf(format, args...)})
	}
	for _, s := range r.Steps {
		add(s.AtMS, eventStep, "drill", "%s %s (took %s)", s.Name, cmp.Or(s.Node, r.Node), span(s.TookMS))
	}
	for _, c := range r.Checks {
		word := "yes"
		if c.Wrong != "" {
			word = "NO: " + c.Wrong
		}
		add(c.AtMS, eventCheck, "operator", "%s: %s", c.What, word)
	}
	for _, router := range append([]RouterHops{{cmp.Or(r.Router, r.sender()), r.NextHops}}, r.OtherRouters...) {
		for i, h := range router.NextHops {
			if i > 0 {
				add(h.AtMS, eventHops, router.Router, "%s", r.hops(h.Nodes))
			}
		}
	}
	for _, o := range r.Outages {
		add(o.StartMS, eventOutage, "clients", "outage of %s, %d failed", span(o.LengthMS), o.Failed)
	}
	if r.FirstCarriedMS != nil {
		add(*r.FirstCarriedMS, eventCarried, "clients", "first connection carried by %s again", r.victim())
	}
	slices.SortStableFunc(events, func(a, b Event) int { return cmp.Compare(a.AtMS, b.AtMS) })
	return events
}

// line returns the text of an event where the other columns are not shown.
func (e Event) line() string {
	if e.Of == "drill" || e.Of == "operator" { // the text already shows who it was
		return e.Text
	}
	return e.Of + ": " + e.Text
}
