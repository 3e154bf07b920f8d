package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// Judge returns the verdict on a run.
func Judge(h History, limits Limits) Verdict {
	j := newJudge(h, limits)
	j.count()
	j.windows()
	j.phases()
	j.outages()
	j.held()
	j.eachProbe()
	j.brokenAlive()
	j.router()
	j.demands()
	j.v.Invalid = j.doubts()
	if len(j.v.Invalid) == 0 {
		j.v.Broken = j.broken()
	}
	if doubt := j.tooSlow(); doubt != nil {
		j.v.Invalid, j.v.Broken = []Reason{*doubt}, nil
	}
	return j.v
}

// judge is the common state of the functions that make up a verdict.
type judge struct {
	h      History
	v      Verdict
	probes []record.Probe // sorted by the time at which they were due
	fate   []fate         // the fate of each probe
	starts []int64        // The windows begin at these times, in Unix nanoseconds.
	names  []string       // These are the names of the windows.
	end    int64
	back   map[string]bool // nodes that had new connections after their return
}

// fate is the oracle's classification of a probe.
type fate int

const (
	answered fate = iota
	failed
	cut
	notSent
)

func newJudge(h History, limits Limits) *judge {
	limits.MaxLate = cmp.Or(limits.MaxLate, DefaultMaxLate)
	j := &judge{h: h, probes: slices.Clone(h.Probes), v: Verdict{Limits: limits}}
	slices.SortFunc(j.probes, func(a, b record.Probe) int { return cmp.Compare(a.Scheduled, b.Scheduled) })
	if h.Begin != nil {
		j.v.Zero, j.v.Interval = time.Unix(0, h.Begin.Started), time.Duration(h.Begin.Interval)
	}
	j.starts, j.names = []int64{j.v.Zero.UnixNano()}, []string{"before"}
	if len(h.Steps) > 0 {
		j.v.Zero = h.Steps[0].Began
	} else {
		j.names[0] = "all"
	}
	for _, s := range h.Steps {
		j.starts, j.names = append(j.starts, s.Began.UnixNano()), append(j.names, strings.TrimSpace(s.Name+" "+s.Node))
		j.v.Steps = append(j.v.Steps, StepTime{Name: s.Name, Node: s.Node, At: s.Began.Sub(j.v.Zero), Took: s.Done.Sub(s.Began), Effect: s.Effect})
		j.v.HasReturnStep = j.v.HasReturnStep || s.Effect == Returns
	}
	for _, c := range h.Checks {
		j.v.Checks = append(j.v.Checks, CheckTime{What: c.What, At: c.At.Sub(j.v.Zero), Wrong: c.Wrong})
	}
	if !h.Recovered.IsZero() {
		j.starts, j.names = append(j.starts, h.Recovered.UnixNano()), append(j.names, "after")
	}
	if h.End != nil {
		j.end = h.End.Ended
	} else if n := len(j.probes); n > 0 {
		j.end = j.probes[n-1].Ended
	}
	return j
}

func (j *judge) relative(ns int64) time.Duration { return time.Duration(ns - j.v.Zero.UnixNano()) }

// fateOf returns the fate of a probe.
func (j *judge) fateOf(p record.Probe) fate {
	switch {
	case p.Outcome == record.OK:
		return answered
	case p.Outcome == record.NotSent:
		return notSent
	case p.Outcome == record.Reset && j.rehashed(p.Connected, p.Ended, j.nodeOf(p.Peer, p.Node)):
		return cut
	}
	return failed
}

// rehashNear applies to connections whose node is not known. Such a connection counts as cut
// by the re-hash only if it worked this shortly before the router's change, and was reset
// this shortly after it. After a re-hash, the next packet leads to a reset, and if a request
// is open, that packet comes at once. A later reset may have another reason.
const rehashNear = 20 * time.Millisecond

// rehashed reports whether the router's re-hash has cut a connection. That is so if the
// connection was established, has last worked before a change of the router's next hops, was
// reset after it, and has no other explanation. carrier is the connection's node. It is empty
// if that is not known.
func (j *judge) rehashed(alive, ended int64, carrier string) bool {
	if j.rehashedBy(j.h.Router, alive, ended, carrier) {
		return true
	}
	return slices.ContainsFunc(j.h.Others, func(r Record) bool { return j.rehashedBy(r.Changes, alive, ended, carrier) })
}

func (j *judge) rehashedBy(router []NextHops, alive, ended int64, carrier string) bool {
	for _, c := range router[min(1, len(router)):] { // the first entry is the state at the start, not a change
		at := c.At.UnixNano()
		if alive <= 0 || alive >= at || at >= ended {
			continue
		}
		if carrier == "" && (time.Duration(at-alive) > rehashNear || time.Duration(ended-at) > rehashNear) {
			continue
		}
		if j.abrupt(at) && (carrier == "" || carrier == j.h.Victim) {
			continue // the death of the node explains the reset as well
		}
		return true
	}
	return false
}

// abrupt reports whether the victim had just died at a time.
func (j *judge) abrupt(ns int64) bool {
	died := false
	for _, s := range j.h.Steps {
		if s.Began.UnixNano() <= ns {
			died = s.Abrupt
		}
	}
	return died
}

// windowOf returns the window of a probe: the one in which it was due. A probe that was open
// when the first step began, and then failed, belongs to that step, although it was due
// before.
func (j *judge) windowOf(p record.Probe, f fate) int {
	w := 0
	for i, start := range j.starts {
		if p.Scheduled >= start {
			w = i
		}
	}
	if w == 0 && f != answered && len(j.h.Steps) > 0 && p.Ended >= j.starts[1] {
		return 1
	}
	return w
}

func (j *judge) count() {
	by := map[Kind]int{}
	for _, p := range j.probes {
		f := j.fateOf(p)
		j.fate = append(j.fate, f)
		j.v.Counts.add(f)
		if f == failed {
			by[Kind{Outcome: p.Outcome, Stage: p.Stage}]++
		}
		if p.Sent > 0 {
			j.v.MaxLate = max(j.v.MaxLate, time.Duration(p.Sent-p.Scheduled))
		}
	}
	for kind, n := range by {
		kind.Count = n
		j.v.By = append(j.v.By, kind)
	}
	slices.SortFunc(j.v.By, func(a, b Kind) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Outcome, b.Outcome), cmp.Compare(a.Stage, b.Stage))
	})
	if j.h.End != nil && j.v.Sent > 0 {
		j.v.CPUPerProbe = time.Duration(j.h.End.CPU / int64(j.v.Sent))
	}
}

func (c *Counts) add(f fate) {
	c.Sent++
	switch f {
	case answered:
		c.Answered++
	case failed:
		c.Failed++
	case cut:
		c.Cut++
	case notSent:
		c.NotSent++
	}
}

func (j *judge) outages() {
	var last int64
	var windows []int // the window in which each outage began
	for i, p := range j.probes {
		if j.fate[i] != failed {
			continue
		}
		if n := len(j.v.Outages); n > 0 && time.Duration(p.Scheduled-last) < OutageSpan {
			o := &j.v.Outages[n-1]
			o.Failed++
			o.Length = j.relative(p.Scheduled) - o.Start + j.v.Interval
		} else {
			j.v.Outages = append(j.v.Outages, Outage{Start: j.relative(p.Scheduled), Length: j.v.Interval, Failed: 1})
			windows = append(windows, j.windowOf(p, failed))
		}
		last = p.Scheduled
	}
	if len(j.v.Outages) == 0 {
		return
	}
	j.v.FirstFailure, j.v.LastFailure = j.v.Outages[0].Start, j.relative(last)
	for i, o := range j.v.Outages {
		j.v.LongestGap = max(j.v.LongestGap, o.Length)
		w := &j.v.Windows[windows[i]]
		w.LongestGap = max(w.LongestGap, o.Length)
	}
}

// held counts the held connections by node and by how they ended.
func (j *judge) held() {
	by := map[string]*HeldNode{}
	for _, l := range j.h.Held {
		name := j.nodeOf(l.Peer, l.Node)
		n := by[name]
		if n == nil {
			n = &HeldNode{Node: name}
			by[name] = n
		}
		switch {
		case l.Outcome == record.OK:
			n.Alive++
		case l.Outcome == record.Finished:
			n.Finished++
		case l.Stage == record.Connecting:
			n.Refused++
		case j.heldCut(l, name):
			n.Cut++
			j.v.HeldCut++
		default:
			n.Broken++
		}
	}
	for _, n := range by {
		j.v.Held = append(j.v.Held, *n)
	}
	slices.SortFunc(j.v.Held, func(a, b HeldNode) int { return cmp.Compare(a.Node, b.Node) })
}

// heldCut reports whether the router's re-hash has cut a held connection.
func (j *judge) heldCut(l record.Held, carrier string) bool {
	return l.Outcome == record.Reset && j.rehashed(max(l.Connected, l.Asked), l.Ended, carrier)
}

// nodeOf returns the name of the node that had a connection, from the address that the
// backend saw, or from the header of the answer.
func (j *judge) nodeOf(peer, header string) string {
	return cmp.Or(header, j.h.Nodes[peer], peer)
}

// broken returns the limits that were exceeded.
func (j *judge) broken() []Reason {
	var out []Reason
	add := func(code Code, format string, args ...any) {
		out = append(out, Reason{Code: code, Message: fmt.Sprintf(format, args...)})
	}
	l := j.v.Limits
	if l.MaxGap != nil && j.v.LongestGap > *l.MaxGap {
		add(GapTooLong, "the longest gap is %v, more than %v", round(j.v.LongestGap), *l.MaxGap)
	}
	if l.MaxFailed != nil && j.v.Failed > *l.MaxFailed {
		add(TooManyFailed, "%d new connections failed, more than %d", j.v.Failed, *l.MaxFailed)
	}
	if l.MaxReturnFailed != nil && j.v.FailedReturn > *l.MaxReturnFailed {
		add(TooManyFailedBack, "%d new connections failed while %s came back, more than %d", j.v.FailedReturn, j.h.Victim, *l.MaxReturnFailed)
	}
	if cuts := j.v.Cut + j.v.HeldCut; l.MaxCut != nil && cuts > *l.MaxCut {
		add(TooManyCut, "%d established connections were cut by %s, more than %d", cuts, j.cutter(), *l.MaxCut)
	}
	if l.MaxDeviation != nil {
		for _, w := range j.v.Windows {
			if (w.Name == "before" || w.Name == "after" || w.Name == "all") && w.Spread.Deviation > *l.MaxDeviation {
				add(Uneven, "%s: a node's share deviates by %.1f %% from an even share, more than %g %%", w.Name, w.Spread.Deviation, *l.MaxDeviation)
			}
		}
	}
	for i, step := range j.h.Steps {
		if at, hops, changed := j.hopsChanged(i + 1); step.Effect == Stays && changed {
			add(HopsChanged, "%s", j.moved(step, at, hops))
		}
	}
	for _, r := range j.others() {
		for i, step := range r.h.Steps {
			if at, hops, changed := r.hopsChanged(i + 1); step.Effect == Stays && changed {
				add(HopsChanged, "%s: %s", r.h.RouterName, r.moved(step, at, hops))
			}
		}
	}
	for _, r := range j.h.Others {
		if changes := j.changes(r.Changes); r.Steady && len(changes) > 1 {
			add(HopsChanged, "%s moved traffic between sites after %v: its next hops became [%s]", r.Name, round(changes[1].At), strings.Join(changes[1].NextHops, " "))
		}
	}
	for _, c := range j.v.Checks {
		if c.Wrong != "" {
			add(CheckFailed, "%s: %s", c.What, c.Wrong)
		}
	}
	if missing := j.missing(); len(missing) > 0 && !j.h.Anonymous {
		add(NotBack, "%s carried no new connection after its return", strings.Join(missing, ", "))
	}
	return out
}

func round(d time.Duration) time.Duration { return d.Round(100 * time.Microsecond) }
