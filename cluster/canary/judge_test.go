//test:norace
package canary

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var web = Subject{Listener, "web"}

// answers returns counts in which all answers took the same time.
func answers(requests, errors uint64, took time.Duration) Counts {
	return Counts{requests, errors, []Bucket{{took, took + took/2, requests}}}
}

// steady returns the reasons and the number of the look at which they were found. Each look adds the
// same counts to each node.
func steady(looks int, canary Counts, others ...Counts) (reasons []string, at int) {
	j := NewJudge(looks)
	sums := make([]Counts, 1+len(others))
	for at = 1; at <= looks && len(reasons) == 0; at++ {
		nodes := make([]Node, len(sums))
		for i, c := range slices.Insert(slices.Clone(others), 0, canary) {
			sums[i] = sums[i].plus(c)
			nodes[i] = Node{Name: string(rune('a' + i)), Counts: map[Subject]Counts{web: sums[i]}}
		}
		reasons = j.Look(time.Duration(at)*time.Second, nodes[0], nodes[1:])
	}
	return reasons, at - 1
}

func TestWhatIsWorse(t *testing.T) {
	const ms = time.Millisecond
	for _, test := range []struct {
		name   string
		canary Counts
		others []Counts
		want   string // part of the reason; empty: the canary passes
		within int    // looks
	}{
		{"equal nodes", answers(100, 1, 10*ms), []Counts{answers(100, 1, 10*ms), answers(100, 1, 10*ms)}, "", 300},
		{"all requests fail", answers(50, 50, ms), []Counts{answers(50, 0, ms), answers(50, 0, ms)}, "more errors", 5},
		{"one route of ten fails", answers(100, 10, ms), []Counts{answers(100, 0, ms), answers(100, 0, ms)}, "more errors", 7},
		{"one request a second, which fails", answers(1, 1, ms), []Counts{answers(1, 0, ms), answers(1, 0, ms)}, "more errors", 60},
		{"three times the errors", answers(1000, 30, ms), []Counts{answers(1000, 10, ms), answers(1000, 10, ms)}, "more errors", 60},
		{"the others are worse", answers(100, 0, ms), []Counts{answers(100, 50, 90*ms), answers(100, 50, 90*ms)}, "", 300},
		{"five errors in a million", answers(1_000_000, 5, ms), []Counts{answers(1_000_000, 0, ms)}, "", 300},
		{"twenty times as slow", answers(100, 0, 200*ms), []Counts{answers(100, 0, 10*ms)}, "take longer than", 10},
		{"slower, but nobody notices", answers(100, 0, 2*ms), []Counts{answers(100, 0, ms/10)}, "", 300},
		{"no requests come to the canary", Counts{}, []Counts{answers(100, 0, ms)}, "", 300},
	} {
		t.Run(test.name, func(t *testing.T) {
			reasons, at := steady(300, test.canary, test.others...)
			if got := strings.Join(reasons, "; "); !strings.Contains(got, test.want) || (got == "") != (test.want == "") || at > test.within {
				t.Errorf("got %q after %d looks, want %q within %d", got, at, test.want, test.within)
			}
		})
	}
}

func TestTroubleOfTheCanaryAlone(t *testing.T) {
	trouble := func(what string) Node {
		return Node{Troubles: map[string]Trouble{what: {"it is dead", 5 * time.Second}}}
	}
	j := NewJudge(100)
	for _, look := range []struct {
		at             time.Duration
		canary, others Node
		want           int
	}{
		{0, trouble("server p/a"), Node{}, 0},
		{4 * time.Second, trouble("server p/a"), Node{}, 0},
		{5 * time.Second, trouble("server p/a"), trouble("server p/a"), 0}, // the others have found it, too
		{6 * time.Second, trouble("server p/a"), Node{}, 0},
		{7 * time.Second, Node{}, Node{}, 0},
		{8 * time.Second, trouble("server p/a"), Node{}, 0},
		{13 * time.Second, trouble("server p/a"), trouble("server p/b"), 1},
	} {
		if got := j.Look(look.at, look.canary, []Node{look.others}); len(got) != look.want {
			t.Errorf("after %v: %q", look.at, got)
		}
		_, too := look.others.Troubles["server p/a"]
		if want := len(look.canary.Troubles) > 0 && !too; (len(j.Open(look.canary)) > 0) != want {
			t.Errorf("after %v, open is %q", look.at, j.Open(look.canary))
		}
	}
}

// site draws the traffic of a cluster of equal nodes, with errors that come together.
type site struct {
	random *rand.Rand
	rate   float64 // requests of a node in a second
	errors float64 // share
	slow   float64 // share of answers that take long
	bursts float64 // in a second, on one node: a client that repeats a request that fails
}

func (s site) poisson(mean float64) uint64 {
	if mean > 50 {
		return uint64(max(0, math.Round(mean+math.Sqrt(mean)*s.random.NormFloat64())))
	}
	n, p := uint64(0), s.random.Float64()
	for limit := math.Exp(-mean); p > limit; n++ {
		p *= s.random.Float64()
	}
	return n
}

func (s site) second(broken float64) Counts {
	all := s.poisson(s.rate)
	bad := min(all, s.poisson(s.rate*min(s.errors+broken, 1)))
	if s.random.Float64() < s.bursts {
		all, bad = all+20, bad+20
	}
	slow := min(all, s.poisson(s.rate*s.slow))
	return Counts{all, bad, []Bucket{{time.Millisecond, 2 * time.Millisecond, all - slow}, {100 * time.Millisecond, 150 * time.Millisecond, slow}}}
}

// trial runs a canary of five minutes, and returns the look at which it is rolled back; 0: it passes.
func (s site) trial(broken float64, subjects int) int {
	j := NewJudge(300)
	nodes := make([]Node, 3)
	for look := 1; look <= 300; look++ {
		for i := range nodes {
			counts := map[Subject]Counts{}
			for k := range subjects {
				name := Subject{Pool, string(rune('a' + k))}
				more := 0.0
				if i == 0 && k == 0 {
					more = broken
				}
				counts[name] = nodes[i].Counts[name].plus(s.second(more))
			}
			nodes[i] = Node{Name: string(rune('1' + i)), Counts: counts}
		}
		if len(j.Look(time.Duration(look)*time.Second, nodes[0], nodes[1:])) > 0 {
			return look
		}
	}
	return 0
}

func TestFalseAlarmsAreRareAndBreakageIsFoundSoon(t *testing.T) {
	random := rand.New(rand.NewPCG(25, 3))
	trials := 1000
	if testing.Short() {
		trials = 100
	}
	alarms := 0
	for range trials {
		s := site{
			random: random, rate: math.Exp(random.Float64() * 7), errors: random.Float64() * random.Float64() * 0.2,
			slow: random.Float64() * 0.08, bursts: random.Float64() * 0.02,
		}
		if s.trial(0, 3) > 0 {
			alarms++
		}
	}
	t.Logf("%d of %d trials with equal nodes were taken back", alarms, trials)
	if alarms*100 > trials {
		t.Errorf("%d of %d trials with equal nodes were taken back, want less than 1 %%", alarms, trials)
	}
	var found []int
	for range trials / 10 {
		s := site{random: random, rate: 50, errors: 0.002, bursts: 0.005}
		found = append(found, s.trial(0.3, 3))
	}
	slices.Sort(found)
	t.Logf("a third of 50 requests a second fails: found after %d s, at most %d s", found[len(found)/2], found[len(found)-1])
	if found[0] == 0 || found[len(found)-1] > 15 {
		t.Errorf("a broken route was found after %v looks", found)
	}
}

func TestFigures(t *testing.T) {
	pool := Subject{Pool, "p"}
	canary := Node{Counts: map[Subject]Counts{web: answers(10, 5, 10*time.Millisecond), pool: {Requests: 10}}, Pools: map[string]Servers{"p": {1, 2}, "q": {1, 1}}}
	others := []Node{
		{Counts: map[Subject]Counts{web: answers(10, 0, 10*time.Millisecond)}, Pools: map[string]Servers{"p": {2, 2}, "q": {1, 1}}},
		{Counts: map[Subject]Counts{web: answers(10, 1, 20*time.Millisecond)}, Pools: map[string]Servers{"p": {1, 2}, "q": {0, 1}}},
	}
	got := figures(canary, others)
	want := []Figure{
		{web, Measured{Requests: 10, Errors: 5, Median: 12500 * time.Microsecond, P95: 14750 * time.Microsecond}, Measured{Requests: 20, Errors: 1, Median: 15 * time.Millisecond, P95: 29 * time.Millisecond}},
		{pool, Measured{Requests: 10, Healthy: 1, Servers: 2}, Measured{Healthy: 2, Servers: 2}},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}
