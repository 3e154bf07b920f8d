// Package bench compares Pharos with HAProxy and nginx. They get the same load with the same
// servers on the same machine, and take turns in one run. The result is the CPU time that the
// processes of each proxy need per unit of work. On a shared machine, a rate says little, but
// the ratio of two values from the same run is reliable.
package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/bench/goal"
)

// Options are the settings of a run.
type Options struct {
	Cases    *regexp.Regexp // pattern for the names of cases; nil: all
	Rounds   int            // turns of each proxy in each case; the median counts. Default 9
	Duration time.Duration  // length of a turn. Default 1 s
	Pharos   string         // this program
	Beside   string         // another build of Pharos, in place of HAProxy and nginx; empty: none
	Peers    string         // directory into which another release of HAProxy and nginx was unpacked; empty: use those of this machine
	Engine   string         // engine of Pharos, as in the node file; empty: its default
	// Interleave alternates the loads many times in each round. This gives precise ratios, but no latencies.
	Interleave bool
	Progress   func(string) // called with each step; may be nil
}

// Sample is the result of one turn of one proxy.
type Sample struct {
	Units  int           // number of requests, handshakes or MiB
	Failed int           // number of failed units
	Why    string        // reason of one failure
	Took   time.Duration // elapsed time
	CPU    time.Duration // CPU time of the proxy's processes
	P50    time.Duration // latency; 0: not measured
	P99    time.Duration
	Memory int64 // memory of the proxy per unit, in bytes; 0: not measured
	Size   int64 // mean size of a response with its headers, in bytes; 0: not measured
}

// PerUnit returns the CPU time per unit.
func (s Sample) PerUnit() time.Duration {
	if s.Units == 0 {
		return 0
	}
	return s.CPU / time.Duration(s.Units)
}

// Result is the result of one proxy in one case: the median of its turns.
type Result struct {
	Proxy  string        `json:"proxy"`
	CPU    time.Duration `json:"cpu_per_unit_ns"`
	Low    time.Duration `json:"cpu_low_ns"`  // a quarter of the turns took at most this CPU time per unit,
	High   time.Duration `json:"cpu_high_ns"` // and a quarter took at least this
	Rate   float64       `json:"units_per_second"`
	P50    time.Duration `json:"p50_ns,omitempty"`
	P99    time.Duration `json:"p99_ns,omitempty"`
	Memory int64         `json:"bytes_per_unit,omitempty"`
	Size   int64         `json:"response_bytes,omitempty"`
	Units  int           `json:"units"` // number of units in that turn
	Failed int           `json:"failed"`
	Why    string        `json:"why_failed,omitempty"` // reason for one of the failures
	// These are ratios of CPU times: of this proxy to HAProxy, of this proxy to the other build of Pharos, and
	// of Pharos to this proxy.
	Ratio  float64 `json:"ratio_to_haproxy,omitempty"`
	Beside float64 `json:"ratio_to_beside,omitempty"`
	Ours   float64 `json:"ratio_of_pharos,omitempty"`
	// Error is the standard error of Ours. It is 0 if it is unknown.
	Error float64 `json:"ratio_standard_error,omitempty"`

	allUnits int // This counts the units of all turns, as Failed does.
}

// Outcome is the result of one case.
type Outcome struct {
	Case    string      `json:"case"`
	Unit    string      `json:"unit"`
	Limit   float64     `json:"limit,omitempty"` // the goal for Ratio; 0: none
	Ratio   *goal.Ratio `json:"ratio,omitempty"` // of Pharos to the best peer; nil: there is no valid comparison with a peer
	Results []Result    `json:"results"`
	Faults  []string    `json:"faults,omitempty"` // regressions, failed units, and comparisons that are not valid
	Missed  string      `json:"missed_goal,omitempty"`
}

// Run makes all measurements. It must be called inside the namespaces that Enter creates.
func Run(ctx context.Context, o Options) ([]Outcome, error) {
	if o.Rounds <= 0 {
		o.Rounds = 9
	}
	if o.Duration <= 0 {
		o.Duration = time.Second
	}
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	goals, err := goal.CheckedIn()
	if err != nil {
		return nil, err
	}
	b, err := newBox(o)
	if err != nil {
		return nil, err
	}
	defer b.close()
	if err := b.servers(ctx); err != nil {
		return nil, err
	}
	if err := errors.Join(b.grpcServers(), b.udpServers()); err != nil {
		return nil, err
	}
	var all []Outcome
	for _, c := range cases() {
		if o.Cases != nil && !o.Cases.MatchString(c.name) {
			continue
		}
		out, err := b.measure(ctx, c)
		if ctx.Err() != nil {
			return all, ctx.Err()
		}
		if err != nil {
			out.Faults = append(out.Faults, fmt.Sprintf("the measurement failed: %v", err))
		}
		out.judge(c, goals.Of(c.name))
		all = append(all, out)
	}
	if len(all) == 0 {
		return nil, errors.New("unknown benchmark case: `pharos-bench proxy --list` lists the cases")
	}
	return all, nil
}

// Names returns the names of all cases.
func Names() []string {
	var names []string
	for _, c := range cases() {
		names = append(names, c.name)
	}
	return names
}

// measure gives each proxy its turns in a case. Unless they are interleaved, a proxy runs only during its own turns, so
// that its timers and health checks do not affect the others.
func (b *box) measure(ctx context.Context, c benchCase) (Outcome, error) {
	out := Outcome{Case: c.name, Unit: c.unit}
	samples := map[string][]Sample{}
	b, err := b.forCase(ctx, c)
	defer b.end()
	if err != nil {
		return out, err
	}
	if err := b.setRate(ctx, c); err != nil {
		return out, err
	}
	rounds := b.o.Rounds
	if c.pools > 0 {
		rounds = min(rounds, sizedRounds)
	}
	if c.idle > 0 {
		rounds = min(rounds, idleRounds)
	}
	if (c.hybrid() || strings.HasPrefix(c.name, goal.HTTP3)) && b.o.Peers == "" {
		c.only = []string{"pharos"} // The OpenSSL of Debian 12 is too old.
	}
	proxies := slices.DeleteFunc(b.o.proxies(), func(p proxy) bool { return !c.fits(p.name) })
	if c.againstPlain && b.o.Beside == "" {
		proxies = []proxy{proxies[0], proxies[0].plain()}
	}
	interleaved := b.o.Interleave && c.interleaves()
	for round := range rounds {
		if interleaved {
			b.o.Progress(fmt.Sprintf("%s, round %d of %d", c.name, round+1, rounds))
			first := round % len(proxies) // No proxy is always the one that has just started.
			order := slices.Concat(proxies[first:], proxies[:first])
			all, err := b.interleaved(ctx, c, order)
			if err != nil {
				return out, err
			}
			for i, p := range order {
				samples[p.name] = append(samples[p.name], all[i])
			}
			continue
		}
		for _, p := range proxies {
			b.o.Progress(fmt.Sprintf("%s, round %d of %d: %s", c.name, round+1, rounds, p.name))
			s, err := b.turn(ctx, c, p)
			if err != nil {
				return out, fmt.Errorf("%s: %w", p.name, err)
			}
			samples[p.name] = append(samples[p.name], s)
		}
	}
	for i, p := range proxies {
		r := middle(p.name, slices.Clone(samples[p.name]))
		if c.load != nil && i > 0 {
			r.Ours, r.Error = paired(samples["pharos"], samples[p.name])
		}
		out.Results = append(out.Results, r)
	}
	return out, nil
}

// setRate sets the request rate for a case in which the proxies should not be fully loaded.
func (b *box) setRate(ctx context.Context, c benchCase) error {
	b.rate = 0
	if !c.half {
		return nil
	}
	b.o.Progress(c.name + ": measuring the rate that saturates HAProxy")
	s, err := b.turn(ctx, c, proxy{name: "haproxy", start: startHAProxy})
	if err != nil {
		return err
	}
	b.rate = float64(s.Units) / s.Took.Seconds() / 2
	return nil
}

// middle returns the result of a proxy from its turns.
func middle(proxy string, turns []Sample) Result {
	slices.SortFunc(turns, func(x, y Sample) int {
		return cmp.Or(cmp.Compare(x.PerUnit(), y.PerUnit()), cmp.Compare(x.Memory, y.Memory))
	})
	m := turns[len(turns)/2]
	r := Result{Proxy: proxy, CPU: m.PerUnit(), Low: turns[len(turns)/4].PerUnit(), High: turns[len(turns)*3/4].PerUnit(), Memory: m.Memory, Size: m.Size, Units: m.Units}
	// The turn with the median CPU time may have any latency, so latencies have medians of their own.
	median := func(of func(Sample) time.Duration) time.Duration {
		return of(slices.SortedFunc(slices.Values(turns), func(x, y Sample) int { return cmp.Compare(of(x), of(y)) })[len(turns)/2])
	}
	r.P50, r.P99 = median(func(s Sample) time.Duration { return s.P50 }), median(func(s Sample) time.Duration { return s.P99 })
	if m.Took > 0 {
		r.Rate = float64(m.Units) / m.Took.Seconds()
	}
	for _, s := range turns {
		r.allUnits += s.Units
		r.Failed += s.Failed
		r.Why = cmp.Or(r.Why, s.Why)
	}
	return r
}

// judge sets the ratios, and compares that to the best peer with the case's goal and recorded ratio.
func (o *Outcome) judge(c benchCase, row goal.Row) {
	var ours, haproxy *Result
	var others []Result
	for i := range o.Results {
		switch r := &o.Results[i]; r.Proxy {
		case "pharos":
			ours = r
		case "haproxy":
			haproxy = r
		}
	}
	if ours == nil {
		return
	}
	for i := range o.Results {
		r := &o.Results[i]
		if haproxy != nil {
			r.Ratio = ratio(r.CPU, haproxy.CPU)
		}
		if r != ours {
			r.Ours = cmp.Or(r.Ours, ratio(ours.CPU, r.CPU), ratio(ours.Memory, r.Memory))
			others = append(others, *r)
		}
		if r.Proxy == beside {
			ours.Beside, r.Beside = r.Ours, 1
		}
	}
	if ours.Failed > 0 {
		o.Faults = append(o.Faults, strings.TrimSuffix(fmt.Sprintf("%d %s failed: %s", ours.Failed, c.unit, ours.Why), ": "))
	}
	for _, r := range others {
		// An error does not cost a proxy the same as real work. Up to 1 % of failures hardly change the ratio.
		if r.Failed*100 > r.allUnits {
			fault := fmt.Sprintf("the comparison with %s is not valid, since %d of its %d %s failed: %s", r.Proxy, r.Failed, r.allUnits, c.unit, r.Why)
			o.Faults = append(o.Faults, strings.TrimSuffix(fault, ": "))
		}
	}
	if len(o.Faults) > 0 || len(others) == 0 || others[0].Proxy == beside {
		return
	}
	best := slices.MaxFunc(others, func(x, y Result) int { return cmp.Compare(x.Ours, y.Ours) })
	o.Ratio = &goal.Ratio{Value: best.Ours, Error: best.Error, Peer: best.Proxy}
	o.Limit, o.Missed = row.Goal, row.Missed(*o.Ratio)
	if worse := row.Regressed(*o.Ratio); worse != "" {
		o.Faults = append(o.Faults, worse)
	}
}

// Ratios returns the valid ratios to the best peer, by case.
func Ratios(all []Outcome) map[string]goal.Ratio {
	ratios := map[string]goal.Ratio{}
	for _, o := range all {
		if o.Ratio != nil {
			ratios[o.Case] = *o.Ratio
		}
	}
	return ratios
}

// ratio returns 0 if one of the values was not measured.
func ratio[T time.Duration | int64](a, b T) float64 {
	if b == 0 {
		return 0
	}
	return float64(a) / float64(b)
}
