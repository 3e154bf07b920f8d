package l4

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/lab/bench/goal"
)

// These are the contenders' names.
const (
	direct     = "direct"
	pharosNAT  = "pharos-nat"
	pharosDSR  = "pharos-dsr"
	pharosUser = "pharos-user"
	nftables   = "nftables"
	haproxy    = "haproxy"
)

// measuring is the time that the kernel's measurement adds to each run of a measured program.
const measuring = 36 * time.Nanosecond

// spent is the processor time of BPF programs, as measured by the kernel.
type spent struct {
	time time.Duration
	runs uint64
}

// Programs is the processor time of a load balancer's BPF programs. Other work on the
// machine's processors and caches can only increase it, so only the quarter of the turns with
// the lowest values counts.
type Programs struct {
	Cycles float64       `json:"connection_cycles"` // processor cycles per connection
	Packet time.Duration `json:"packet_ns"`         // time per packet that a program gets
	// These are the medians of all turns.
	MedianCycles float64       `json:"median_connection_cycles"`
	MedianPacket time.Duration `json:"median_packet_ns"`
}

// Result is the result of one contender.
type Result struct {
	Contender string `json:"contender"`
	// Cost is the time of the whole machine per connection: the median of the turns.
	Cost time.Duration `json:"cost_ns"`
	// Beyond is the difference to a direct connection in the same round: the median, and the
	// limits of the lowest and the highest quarter of the rounds.
	Beyond     time.Duration `json:"beyond_direct_ns"`
	BeyondLow  time.Duration `json:"beyond_direct_low_ns"`
	BeyondHigh time.Duration `json:"beyond_direct_high_ns"`
	// These are ratios of Beyond. They are nil if there is none. Pharos may save more time by
	// not routing than it needs itself: then they are below 0.
	ToNftables *float64  `json:"ratio_to_nftables,omitempty"`
	ToHAProxy  *float64  `json:"ratio_to_haproxy,omitempty"`
	Programs   *Programs `json:"programs,omitempty"` // nil: the contender has no BPF programs
	Turns      int       `json:"turns"`
	// Failure is the reason why the contender got no more turns and has no figures.
	Failure string `json:"failure,omitempty"`
}

// Report is the result of a run.
type Report struct {
	Connections int                   `json:"connections_per_turn"`
	Results     []Result              `json:"results"`
	Faults      []string              `json:"faults,omitempty"` // regressions, and failed measurements
	Missed      []string              `json:"missed_goals,omitempty"`
	Ratios      map[string]goal.Ratio `json:"ratios"` // by their names in the table of goals
}

// judge calculates the figures from the turns, and compares Pharos with its goals. clock is
// the processor's clock rate in cycles per nanosecond.
func judge(turns []turn, connections int, clock float64, goals goal.Table) *Report {
	r := &Report{Connections: connections, Ratios: map[string]goal.Ratio{}}
	for _, name := range []string{direct, pharosNAT, pharosDSR, nftables, haproxy, pharosUser} {
		one := result(name, turns)
		if one.Failure == "" {
			one.Programs = programs(name, turns, connections, clock)
		}
		r.Results = append(r.Results, one)
	}
	for i := range r.Results {
		one := &r.Results[i]
		if one.Contender != direct && r.of(direct).Failure != "" {
			*one = Result{Contender: one.Contender, Failure: "there are no direct connections to compare with"}
		}
		switch {
		case one.Failure != "":
			r.Faults = append(r.Faults, one.Contender+": "+one.Failure)
		case one.Contender != direct:
			one.ToNftables, one.ToHAProxy = one.to(r.of(nftables)), one.to(r.of(haproxy))
		}
	}
	r.compare(r.of(pharosNAT), r.of(nftables), goals)
	r.compare(r.of(pharosDSR), r.of(nftables), goals)
	r.compare(r.of(pharosUser), r.of(haproxy), goals)
	return r
}

// compare judges the ratio of a data plane of Pharos to the peer that works in the same way.
func (r *Report) compare(ours, peer Result, goals goal.Table) {
	value := ours.to(peer)
	switch {
	case ours.Failure != "":
		return
	case ours.Programs == nil:
		r.Faults = append(r.Faults, ours.Contender+": no BPF program ran")
		return
	case value == nil:
		r.Faults = append(r.Faults, fmt.Sprintf("%s: the cost of %s was not measured, so there is no comparison", ours.Contender, peer.Contender))
		return
	}
	name := "l4-" + ours.Contender
	now := goal.Ratio{Value: *value, Error: math.Hypot(ours.standardError(), *value*peer.standardError()) / float64(peer.Beyond), Peer: peer.Contender}
	r.Ratios[name] = now
	if missed := goals.Of(name).Missed(now); missed != "" {
		r.Missed = append(r.Missed, ours.Contender+": "+missed)
	}
	if worse := goals.Of(name).Regressed(now); worse != "" {
		r.Faults = append(r.Faults, ours.Contender+": "+worse)
	}
}

// standardError estimates that of Beyond, in nanoseconds. For the median of a normal distribution it is 1.25 σ/√n, and
// the quartiles are 1.35 σ apart.
func (r Result) standardError() float64 {
	return 1.25 / 1.35 * float64(r.BeyondHigh-r.BeyondLow) / math.Sqrt(float64(r.Turns))
}

// to returns the ratio to another result. It is nil if that one has no cost to compare with.
func (r Result) to(other Result) *float64 {
	if other.Failure != "" || other.Beyond <= 0 {
		return nil
	}
	return new(float64(r.Beyond) / float64(other.Beyond))
}

// of returns the result of a contender.
func (r *Report) of(name string) Result {
	i := slices.IndexFunc(r.Results, func(one Result) bool { return one.Contender == name })
	return r.Results[i]
}

// result returns the result of one contender from all turns.
func result(name string, turns []turn) Result {
	out := Result{Contender: name}
	var costs, beyond []time.Duration
	base := map[int]time.Duration{} // cost of a direct connection, by round
	for _, t := range turns {
		if t.contender == direct {
			base[t.round] = t.cost
		}
	}
	for _, t := range turns {
		if t.contender != name {
			continue
		}
		if t.failure != "" {
			return Result{Contender: name, Failure: t.failure, Turns: len(costs)}
		}
		costs, beyond = append(costs, t.cost), append(beyond, t.cost-base[t.round])
	}
	if len(costs) == 0 {
		out.Failure = "it was not measured"
		return out
	}
	slices.Sort(costs)
	slices.Sort(beyond)
	out.Turns, out.Cost, out.Beyond = len(costs), costs[len(costs)/2], beyond[len(beyond)/2]
	out.BeyondLow, out.BeyondHigh = beyond[len(beyond)/4], beyond[len(beyond)*3/4]
	return out
}

// programs returns the processor time of a contender's BPF programs in its turns.
func programs(name string, turns []turn, connections int, clock float64) *Programs {
	var cycles []float64
	var packets []time.Duration
	for _, t := range turns {
		if t.contender != name || t.programs.runs == 0 {
			continue
		}
		taken := t.programs.time - time.Duration(t.programs.runs)*measuring
		cycles = append(cycles, float64(taken)*clock/float64(connections))
		packets = append(packets, taken/time.Duration(t.programs.runs))
	}
	if len(cycles) == 0 {
		return nil
	}
	slices.Sort(cycles)
	slices.Sort(packets)
	best, median := len(cycles)/4, len(cycles)/2
	return &Programs{Cycles: cycles[best], Packet: packets[best], MedianCycles: cycles[median], MedianPacket: packets[median]}
}
