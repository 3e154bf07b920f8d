package report

import (
	"fmt"
	"slices"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// judge returns each limit with the value that was found. Whether the limit was kept is the
// oracle's decision, which judge only repeats.
func (r Run) judge() []Judged {
	if !r.Valid {
		return nil
	}
	holds := func(code oracle.Code) bool {
		return !slices.ContainsFunc(r.Broken, func(b Reason) bool { return b.Code == string(code) })
	}
	var out []Judged
	number := func(code oracle.Code, what, unit string, limit, found float64) {
		out = append(out, Judged{Code: string(code), What: what, Limit: &limit, Found: &found, Unit: unit, Holds: holds(code)})
	}
	count := func(code oracle.Code, what string, limit *int, found int) {
		if limit != nil {
			number(code, what, "connections", float64(*limit), float64(found))
		}
	}
	if l := r.Limits.MaxGapMS; l != nil {
		number(oracle.GapTooLong, "longest gap", "ms", *l, r.LongestGapMS)
	}
	count(oracle.TooManyFailed, "new connections that failed", r.Limits.MaxFailed, r.Failed)
	count(oracle.TooManyFailedBack, "new connections that failed while the node came back", r.Limits.MaxReturnFailed, r.FailedReturn)
	count(oracle.TooManyCut, "established connections cut by "+r.cutter(), r.Limits.MaxCut, r.Cut+r.HeldCut)
	if l := r.Limits.MaxDeviation; l != nil {
		found := 0.0
		for _, w := range r.Windows {
			if w.Name == "before" || w.Name == "after" || w.Name == "all" {
				found = max(found, w.DeviationPercent)
			}
		}
		number(oracle.Uneven, "a node's deviation from an even share", "percent", *l, found)
	}
	// The following rules have no number as their limit.
	due := func(effect oracle.Effect, code oracle.Code, what string) {
		if slices.ContainsFunc(r.Steps, func(s Step) bool { return s.Effect == effect.String() }) {
			out = append(out, Judged{Code: string(code), What: what, Holds: holds(code)})
		}
	}
	due(oracle.Returns, oracle.NotBack, "the node carries new connections after its return")
	due(oracle.Stays, oracle.HopsChanged, r.either("the router keeps its next hops", "the VIP stays where it is"))
	if len(r.Checks) > 0 {
		out = append(out, Judged{Code: string(oracle.CheckFailed), What: "all checks succeeded", Holds: holds(oracle.CheckFailed)})
	}
	return out
}

func (r Run) word() string { return word(r.Valid, r.Passed) }

// Word returns PASSED, FAILED or INVALID.
func (d Document) Word() string { return word(d.Valid, d.Passed) }

func word(valid, passed bool) string {
	switch {
	case !valid:
		return "INVALID"
	case !passed:
		return "FAILED"
	}
	return "PASSED"
}

// name returns the name of the drill and what it has broken.
func (r Run) name() string {
	if r.Node == "" {
		return r.Drill
	}
	return r.Drill + " of " + r.Node
}

// sentence returns the verdict of a run.
func (r Run) sentence() string {
	switch {
	case !r.Valid:
		return fmt.Sprintf("%s is invalid: %s.", r.name(), several(r.Invalid))
	case !r.Passed:
		return fmt.Sprintf("%s failed: %s.", r.name(), several(r.Broken))
	}
	return fmt.Sprintf("%s passed: %s.", r.name(), r.loss())
}

// loss returns the text for the connections that failed.
func (r Run) loss() string {
	if r.Failed == 0 {
		return fmt.Sprintf("none of %d new connections failed", r.Sent)
	}
	return fmt.Sprintf("%d of %d new connections failed, and the longest gap was %s", r.Failed, r.Sent, span(r.LongestGapMS))
}

func several(reasons []Reason) string {
	switch len(reasons) {
	case 0:
		return "the reason is unknown"
	case 1:
		return reasons[0].Message
	}
	return fmt.Sprintf("%s (and %d more)", reasons[0].Message, len(reasons)-1)
}

// sentence returns the verdict of all runs.
func (d Document) sentence() string {
	switch len(d.Runs) {
	case 0:
		return "No run was completed."
	case 1:
		return d.Runs[0].Verdict
	}
	s := d.Summary
	text := fmt.Sprintf("%d runs of %s", s.Runs, d.Runs[0].Drill)
	switch {
	case !d.Valid:
		text += fmt.Sprintf(": %d of them are invalid", s.Runs-s.Valid)
		if over := s.Valid - s.Passed; over > 0 {
			text += fmt.Sprintf(", %d failed", over)
		}
	case !d.Passed:
		text += fmt.Sprintf(": %d of them failed", s.Runs-s.Passed)
	default:
		text += ": all of them passed"
	}
	switch {
	case s.Valid == 0:
		return text + "."
	case s.Failed.Worst == 0:
		return fmt.Sprintf("%s; none of %d new connections failed.", text, s.Sent)
	}
	return fmt.Sprintf("%s; at worst %g new connections failed in a run (median %g), and the longest gap was %s (median %s).",
		text, s.Failed.Worst, s.Failed.Median, span(s.Gap.Worst), span(s.Gap.Median))
}
