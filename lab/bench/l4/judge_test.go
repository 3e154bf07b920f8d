package l4

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/lab/bench/goal"
)

const µs = time.Microsecond

// rounds are three in which a direct connection takes 100, 90 and 200 µs, and each other
// one so much more. Pharos' programs see ten packets of each, and take 100 ns for one.
func rounds(more map[string]time.Duration) []turn {
	var turns []turn
	for round, base := range []time.Duration{100 * µs, 90 * µs, 200 * µs} {
		for _, name := range []string{pharosNAT, pharosDSR, nftables, direct, haproxy, pharosUser} {
			t := turn{round: round, contender: name, cost: base + more[name]}
			if strings.HasPrefix(name, "pharos") {
				t.programs = spent{time: 10_000 * (100*time.Nanosecond + measuring), runs: 10_000}
			}
			turns = append(turns, t)
		}
	}
	return turns
}

func usual() map[string]time.Duration {
	return map[string]time.Duration{pharosNAT: 18 * µs, pharosDSR: -2 * µs, nftables: 20 * µs, haproxy: 120 * µs, pharosUser: 60 * µs}
}

var goals = goal.Table{
	"l4-pharos-nat":  {Goal: 0.5, Recorded: &goal.Ratio{Value: 0.9}},
	"l4-pharos-user": {Goal: 0.5, Recorded: &goal.Ratio{Value: 0.5}},
}

func TestJudge(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(map[string]time.Duration)
		turns  func([]turn) []turn
		faults []string
	}{
		{name: "as recorded"},
		{
			name: "the kernel data plane has become slower", change: func(m map[string]time.Duration) { m[pharosNAT] = 20 * µs },
			faults: []string{"pharos-nat: it costs 1.00 times as much as nftables, but 0.90 is recorded, and the noise is 0.09"},
		},
		{
			name: "the process has become slower", change: func(m map[string]time.Duration) { m[pharosUser] = 72 * µs },
			faults: []string{"pharos-user: it costs 0.60 times as much as haproxy, but 0.50 is recorded, and the noise is 0.05"},
		},
		{
			name: "noise hides what nftables takes", change: func(m map[string]time.Duration) { m[nftables] = -µs },
			faults: []string{"pharos-nat: the cost of nftables was not measured, so there is no comparison", "pharos-dsr: the cost of nftables was not measured, so there is no comparison"},
		},
		{
			name: "nobody has seen a program at work", turns: func(all []turn) []turn {
				for i := range all {
					all[i].programs = spent{}
				}
				return all
			},
			faults: []string{"pharos-nat: no BPF program ran", "pharos-dsr: no BPF program ran", "pharos-user: no BPF program ran"},
		},
		{
			name: "a connection of Pharos failed", turns: func(all []turn) []turn { return append(all, turn{contender: pharosNAT, failure: "reset"}) },
			faults: []string{"pharos-nat: reset"},
		},
		{
			name: "direct connections failed", turns: func(all []turn) []turn { return append(all, turn{contender: direct, failure: "reset"}) },
			faults: []string{
				"direct: reset", "pharos-nat: there are no direct connections to compare with", "pharos-dsr: there are no direct connections to compare with",
				"nftables: there are no direct connections to compare with", "haproxy: there are no direct connections to compare with", "pharos-user: there are no direct connections to compare with",
			},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			more := usual()
			if tt.change != nil {
				tt.change(more)
			}
			turns := rounds(more)
			if tt.turns != nil {
				turns = tt.turns(turns)
			}
			if diff := cmp.Diff(tt.faults, judge(turns, 1000, 2, goals).Faults); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestEachIsComparedWithTheDirectOneOfItsRound(t *testing.T) {
	turns := rounds(usual())
	turns[len(turns)-1].cost += 50 * µs // pharos-user's last
	r := judge(turns, 1000, 2, goals)
	ratio := func(f float64) *float64 { return &f }
	want := Result{
		Contender: pharosUser, Cost: 160 * µs, Beyond: 60 * µs, BeyondLow: 60 * µs, BeyondHigh: 110 * µs,
		ToNftables: ratio(3), ToHAProxy: ratio(0.5),
		Programs: &Programs{Cycles: 2000, Packet: 100, MedianCycles: 2000, MedianPacket: 100}, Turns: 3,
	}
	if diff := cmp.Diff(want, r.of(pharosUser)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	var table bytes.Buffer
	if err := r.Table(&table); err != nil || !strings.Contains(table.String(), "60.0 µs") || !strings.Contains(table.String(), "misses the goal: pharos-nat") {
		t.Errorf("%v, the table is\n%s", err, &table)
	}
}

func TestValidate(t *testing.T) {
	for _, tt := range []struct {
		name string
		o    Options
		ok   bool
	}{
		{"the defaults", Options{Rounds: DefaultRounds, Connections: DefaultConnections}, true},
		{"no round", Options{Connections: 1000}, false},
		{"more rounds than clients", Options{Rounds: 255, Connections: 1000}, false},
		{"more connections than ports", Options{Rounds: 1, Connections: 20_000}, false},
	} {
		if err := tt.o.Validate(); (err == nil) != tt.ok {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}
