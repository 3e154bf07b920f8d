package oracle

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// Demand is a condition that the clients' record must meet after a certain fault, in addition
// to the limits.
type Demand interface {
	// judge returns the expected result, the time from which it applies, and the actual
	// result, which is empty if it is as expected. If the record does not show it, judge
	// returns a doubt.
	judge(j *judge, f span) (what string, at time.Duration, wrong string, doubt *Reason)
}

// span is the time in which the whole fault was active, relative to the first step.
type span struct{ from, to time.Duration }

// demands adds the result of each demand to the checks or, if it is not clear, to the doubts.
func (j *judge) demands() {
	if len(j.h.Steps) == 0 {
		return
	}
	f := span{from: j.h.Steps[0].Done.Sub(j.v.Zero), to: j.relative(j.end)}
	if n := len(j.h.Steps); n > 1 {
		f.to = j.h.Steps[n-1].Began.Sub(j.v.Zero)
	}
	for _, d := range j.h.Demands {
		what, at, wrong, doubt := d.judge(j, f)
		if doubt != nil {
			j.h.Doubts = append(slices.Clip(j.h.Doubts), *doubt)
		} else if what != "" {
			j.v.Checks = append(j.v.Checks, CheckTime{What: what, At: at, Wrong: wrong})
		}
	}
}

// Refusals demands that each new connection gets an answer while there is no server for it,
// even if that is only a refusal.
type Refusals struct {
	// ByReset means that the listener does not read HTTP, and refuses by ending the connection.
	ByReset bool
}

func (d Refusals) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	refused, silent := 0, 0
	for _, p := range j.v.Probes {
		switch {
		case p.Due < f.from || p.Due >= f.to || p.Outcome == record.OK || p.Outcome == record.NotSent:
		case p.Outcome == record.WrongAnswer, d.ByReset && (p.Outcome == record.Reset || p.Outcome == record.Refused || p.Outcome == record.Closed):
			refused++
		default:
			silent++
		}
	}
	if refused+silent == 0 {
		return "", 0, "", &Reason{Code: FaultNotSeen, Message: "no new connection failed, although no server was running"}
	}
	wrong := ""
	if silent > 0 {
		wrong = fmt.Sprintf("%d connections got no answer, and %d got an error response", silent, refused)
	}
	return "each new connection is answered, if only with a refusal", f.from, wrong, nil
}

// WholeWithin demands that nothing fails later than this time after the last step.
type WholeWithin struct{ Limit time.Duration }

func (d WholeWithin) judge(j *judge, _ span) (string, time.Duration, string, *Reason) {
	last := j.h.Steps[len(j.h.Steps)-1]
	return j.clean(last, d.Limit, j.relative(j.end))
}

// FoundWithin demands that nothing fails later than this time after the first step, until the
// next one. By then, the cluster must have found the fault and avoid it.
type FoundWithin struct{ Limit time.Duration }

func (d FoundWithin) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	return j.clean(j.h.Steps[0], d.Limit, f.to)
}

func (j *judge) clean(step Step, limit, to time.Duration) (string, time.Duration, string, *Reason) {
	what, done := fmt.Sprintf("no connection fails later than %v after %s", limit, step.Name), step.Done.Sub(j.v.Zero)
	sent, wrong := 0, ""
	for i, p := range j.v.Probes {
		if p.Due < done+limit || p.Due >= to {
			continue
		}
		sent++
		if j.fate[i] == failed {
			wrong = fmt.Sprintf("a connection failed %v after it", round(p.Due-done))
		}
	}
	if sent == 0 {
		return "", 0, "", &Reason{Code: WindowEmpty, Message: fmt.Sprintf("no probe was scheduled later than %v after %s", limit, step.Name)}
	}
	return what, done + limit, wrong, nil
}

// BeyondRouter demands that the longest gap exceeds the router's own convergence by at most this time. The convergence
// counts from the moment within the first step at which probes began to fail. So a command that is slow before that
// moment does not raise the limit, and one that is slow after it does not lower the limit.
type BeyondRouter struct{ Limit time.Duration }

func (d BeyondRouter) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	if !j.v.Windows[1].Observed { // that is a doubt already
		return "", 0, "", nil
	}
	if len(j.v.Outages) > 0 {
		f.from = min(f.from, max(0, j.v.Outages[0].Start))
	}
	converged, wrong := max(0, j.v.Windows[1].Converged-f.from), ""
	if j.v.LongestGap > converged+d.Limit {
		wrong = fmt.Sprintf("it was %v", round(j.v.LongestGap))
	}
	return fmt.Sprintf("the longest gap is at most %v beyond the router's convergence, which took %v after the fault took effect", d.Limit, round(converged)), f.from + converged, wrong, nil
}

// LateWithin demands that no answered connection has waited longer than this time. It also reports how many have waited
// long enough to repeat their SYN (RFC 6298 section 2.1), since no other count shows them.
type LateWithin struct{ Limit time.Duration }

func (d LateWithin) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	late, wrong := j.answers(span{to: j.relative(j.end)}, func(p Probe) bool { return p.Took >= time.Second }), ""
	if len(late) > 0 && slices.Max(late) > d.Limit {
		wrong = fmt.Sprintf("one took %v", round(slices.Max(late)))
	}
	return fmt.Sprintf("each new connection is answered within %v (%d took a second or more)", d.Limit, len(late)), f.from, wrong, nil
}

// HalfWithin demands that half of the connections are answered within this time during the
// fault. Something slow must not delay everything else.
type HalfWithin struct {
	Limit time.Duration
	// The fault itself delays the connections of this node or server, so these may take Extra longer. Otherwise the
	// verdict would depend on their share, which is a half with two of them, and all for the holder of a VIP.
	Node, Server string
	Extra        time.Duration
}

func (d HalfWithin) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	delayed := func(p Probe) bool { return d.Node != "" && p.Node == d.Node || d.Server != "" && p.Backend == d.Server }
	took := j.answers(f, func(p Probe) bool { return !delayed(p) })
	for _, one := range j.answers(f, delayed) {
		took = append(took, max(0, one-d.Extra))
	}
	if len(took) == 0 {
		return "", 0, "", &Reason{Code: WindowEmpty, Message: "no probe was answered during the fault"}
	}
	what, wrong := fmt.Sprintf("half of the new connections are answered within %v", d.Limit), ""
	if d.Extra > 0 {
		what += fmt.Sprintf(", not counting up to %v at %s", d.Extra, d.Node+d.Server)
	}
	if half := latencyOf(took).P50; half > d.Limit {
		wrong = fmt.Sprintf("half took %v or more", round(half))
	}
	return what, f.from, wrong, nil
}

// AsUsual demands that this share of the connections is answered during the fault within a
// multiple of what it took before, or within [Limits].MaxSlow.
type AsUsual struct {
	Percent, Times float64
}

func (d AsUsual) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	all := func(Probe) bool { return true }
	before, during := j.answers(span{from: j.relative(j.starts[0]), to: 0}, all), j.answers(f, all)
	if len(before) == 0 || len(during) == 0 {
		return "", 0, "", &Reason{Code: WindowEmpty, Message: "no probe was answered before or during the fault, so there is nothing to compare"}
	}
	slices.Sort(before)
	slices.Sort(during)
	usual, now := Percentile(before, d.Percent), Percentile(during, d.Percent)
	what := fmt.Sprintf("%g %% of the new connections are answered within %v (%v before)", d.Percent, round(now), round(usual))
	limit := j.v.Limits.MaxSlow
	if limit == nil {
		return what, f.from, "", nil
	}
	what += fmt.Sprintf(", at most %g times as long or %v", d.Times, *limit)
	wrong := ""
	if now > max(time.Duration(d.Times*float64(usual)), *limit) {
		wrong = fmt.Sprintf("they took %v, compared with %v before the fault", round(now), round(usual))
		what = fmt.Sprintf("%g %% of the new connections take at most %g times as long as before, or %v", d.Percent, d.Times, *limit)
	}
	return what, f.from, wrong, nil
}

// ServersOut demands that these servers answer again after the last step. They must not have
// answered during the fault, or the run proves nothing.
type ServersOut struct {
	Names []string
	Flap  bool // the servers answer now and then during the fault
}

func (d ServersOut) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	var missing []string
	for _, name := range d.Names {
		by := func(p Probe) bool { return p.Backend == name }
		switch {
		case len(j.answers(span{from: j.relative(j.starts[0]), to: 0}, by)) == 0:
			return "", 0, "", &Reason{Code: VictimIdle, Message: fmt.Sprintf("server %s answered nothing before the fault", name)}
		case !d.Flap && len(j.answers(f, by)) > 0:
			return "", 0, "", &Reason{Code: FaultNotSeen, Message: fmt.Sprintf("server %s answered while it should have been down", name)}
		case len(j.answers(span{from: f.to, to: j.relative(j.end)}, by)) == 0:
			missing = append(missing, name)
		}
	}
	wrong := ""
	if len(missing) > 0 {
		wrong = strings.Join(missing, ", ") + " answered no connection"
	}
	return "new connections go to " + strings.Join(d.Names, ", ") + " again", f.to, wrong, nil
}

// ServerSlow requires that the answers of a server take at least this time during the fault.
// Otherwise the run proves nothing.
type ServerSlow struct {
	Name string
	By   time.Duration
}

func (d ServerSlow) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	took := j.answers(f, func(p Probe) bool { return p.Backend == d.Name })
	if half := latencyOf(took).P50; half < d.By {
		return "", 0, "", &Reason{Code: FaultNotSeen, Message: fmt.Sprintf("the %d responses of server %s took a median of %v, but the fault should delay them by at least %v", len(took), d.Name, round(half), d.By)}
	}
	return "", 0, "", nil
}

// answers returns how long the answered probes took that were due in a span, if of returns
// true for them.
func (j *judge) answers(s span, of func(Probe) bool) (took []time.Duration) {
	for i, p := range j.v.Probes {
		if j.fate[i] == answered && p.Due >= s.from && p.Due < s.to && of(p) {
			took = append(took, p.Took)
		}
	}
	return took
}

// Claimed requires that a machine that is not a node had the VIP at least for a moment, by
// the client's neighbor table. Otherwise the run proves nothing.
type Claimed struct{}

func (Claimed) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	for _, c := range j.v.Router {
		for _, name := range c.NextHops {
			if c.At >= 0 && c.At < f.to && !slices.Contains(slices.Collect(maps.Values(j.h.Nodes)), name) {
				return "", 0, "", nil
			}
		}
	}
	return "", 0, "", &Reason{Code: FaultNotSeen, Message: "the client never saw another machine as the VIP's owner"}
}

// Shed demands that the cluster handles an overload well. From Settled after the fault until
// its end, at least Served percent of the connections must be served. The others must be
// refused, and none may wait longer than Within, or than [Limits].MaxSlow if that is longer. If
// none was refused, there was no overload, and the run proves nothing.
type Shed struct {
	Settled time.Duration
	Served  int // at least this many percent
	Within  time.Duration
}

func (d Shed) judge(j *judge, f span) (string, time.Duration, string, *Reason) {
	if slow := j.v.Limits.MaxSlow; slow != nil {
		d.Within = max(d.Within, *slow)
	}
	from := f.from + d.Settled
	served, refused, silent, slowest := 0, 0, 0, time.Duration(0)
	for _, p := range j.v.Probes {
		if p.Due < from || p.Due >= f.to || p.Outcome == record.NotSent {
			continue
		}
		switch p.Outcome {
		case record.OK:
			served++
		case record.WrongAnswer:
			refused++
		default:
			silent++
		}
		slowest = max(slowest, p.Took)
	}
	all := served + refused + silent
	switch {
	case all == 0:
		return "", 0, "", &Reason{Code: WindowEmpty, Message: fmt.Sprintf("no probe was scheduled later than %v after the fault", d.Settled)}
	case refused+silent == 0:
		return "", 0, "", &Reason{Code: FaultNotSeen, Message: "no request was refused: the remaining servers were not overloaded"}
	}
	var wrong []string
	if share := 100 * served / all; share < d.Served {
		wrong = append(wrong, fmt.Sprintf("%d %% were served", share))
	}
	if silent > 0 {
		wrong = append(wrong, fmt.Sprintf("%d were not answered at all", silent))
	}
	if slowest > d.Within {
		wrong = append(wrong, fmt.Sprintf("one waited for %v", round(slowest)))
	}
	return fmt.Sprintf("under overload, %d %% of the requests are served, the others are refused, and each gets its answer within %v", d.Served, d.Within), from, strings.Join(wrong, ", "), nil
}
