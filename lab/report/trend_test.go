package report

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// weeks is a history of a drill with these gaps, one in each week. The newest comes first.
func weeks(gaps ...float64) (out []Entry) {
	for i, gap := range gaps {
		out = append([]Entry{{
			Drill: "node-kill", Site: "cluster of n1, n2, n3", Runs: 1, Valid: true, LongestGapMS: gap,
			Started: time.Date(2026, 1, 6, 3, 0, 0, 0, time.UTC).AddDate(0, 0, 7*i),
		}}, out...)
	}
	return out
}

func TestTrend(t *testing.T) {
	steady := []float64{50, 60, 55, 40, 65, 52, 58, 47, 51, 49, 61, 44}
	with := func(more ...float64) []Entry { return weeks(append(steady[:len(steady):len(steady)], more...)...) }
	for _, test := range []struct {
		name   string
		drills []Entry
		slower bool
		says   string
	}{
		{"four slow weeks", with(150, 140, 160, 155), true, "Failover has become slower: 150.0 ms in the last four weeks (median of 4), and 51.0 ms in the twelve weeks before (median of 12)."},
		{"one slow week", with(55, 50, 60, 900), false, "Failover: 55.0 ms in the last four weeks (median of 4)"},
		{"two slow weeks", with(55, 50, 900, 900), false, "Failover: 55.0 ms"},
		{"all slower, and hardly", with(70, 70, 71, 72), false, "Failover: 70.0 ms"},
		{"faster", with(10, 12, 9, 11), false, "Failover: 10.0 ms"},
		{"few weeks before", weeks(50, 50, 150, 150, 150, 150), false, "median of 2"},
		{"no gap before", weeks(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 80, 90, 80, 90), true, "and 0 in the twelve weeks before"},
	} {
		got := TrendOf(test.drills)
		if got == nil || got.Slower != test.slower || !strings.Contains(got.String(), test.says) {
			t.Errorf("%s: %v", test.name, got)
		}
	}
	if got := TrendOf(weeks(50, 60, 70)); got != nil {
		t.Errorf("without earlier ones: %v", got)
	}
}

func TestATrendIsOfTheSameDrillInTheSamePlace(t *testing.T) {
	drills := weeks(50, 50, 50, 50, 50, 50, 50, 50, 50, 50, 150, 150, 150, 150)
	for i, change := range []func(*Entry){
		func(e *Entry) { e.Drill = "drain" },
		func(e *Entry) { e.Site = "cluster of n1, n2" },
		func(e *Entry) { e.Valid = false },
		func(e *Entry) { e.Runs = 20 },
	} {
		other := drills[1]
		change(&other)
		other.LongestGapMS = 0
		with := append([]Entry{drills[0], other}, drills[1:]...)
		if got := TrendOf(with); got == nil || got.RecentRuns != 4 || !got.Slower {
			t.Errorf("%d: %v", i, got)
		}
	}
}

// The odds are those of tables for the test: of all ways to pick 4 of 12 values, one has the 4 largest.
func TestOddsOfRanks(t *testing.T) {
	for _, test := range []struct {
		recent, before []float64
		want           float64
	}{
		{[]float64{9, 10, 11, 12}, []float64{1, 2, 3, 4, 5, 6, 7, 8}, 1.0 / 495},
		{[]float64{8, 10, 11, 12}, []float64{1, 2, 3, 4, 5, 6, 7, 9}, 2.0 / 495},
		{[]float64{1, 2, 3}, []float64{4, 5, 6}, 1},
		{[]float64{5, 5}, []float64{5, 5}, 1},
	} {
		if got := byChance(test.recent, test.before); math.Abs(got-test.want) > 1e-12 {
			t.Errorf("%v after %v: %v, want %v", test.recent, test.before, got, test.want)
		}
	}
}

// simulate runs a drill once a week, and returns the first week with a warning, or 0. Failover takes 60 ms at
// first, and 60 ms times factor from week 20 on. noise is how much single runs differ: with 0.5, each sixth one
// takes more than 1.6 times as long as usual.
func simulate(random *rand.Rand, count int, factor, noise float64) int {
	var gaps []float64
	for week := range count {
		usual := 60.0
		if week >= 20 {
			usual *= factor
		}
		gaps = append(gaps, usual*math.Exp(noise*random.NormFloat64()))
		if t := TrendOf(weeks(gaps[max(0, len(gaps)-16):]...)); t != nil && t.Slower {
			return week
		}
	}
	return 0
}

func TestSimulatedHistories(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	const sites = 400
	falsely, found := 0, 0
	for range sites {
		if simulate(random, 52, 1, 0.5) > 0 {
			falsely++
		}
		if week := simulate(random, 25, 2, 0.2); week >= 20 {
			found++
		}
	}
	t.Logf("%d of %d sites were warned in a year without a reason, and %d of a failover that takes twice as long, within five weeks", falsely, sites, found)
	if falsely > sites/20 {
		t.Errorf("%d of %d sites were warned in a year without a reason", falsely, sites)
	}
	if found < sites*9/10 {
		t.Errorf("of a failover that takes twice as long, %d of %d sites were warned within five weeks", found, sites)
	}
}

func TestATrendDoesNotCompareHTTP3WithTCP(t *testing.T) {
	drills := weeks(50, 50, 50, 50, 50, 50)
	if drills[0].HTTP3 = true; TrendOf(drills) != nil {
		t.Errorf("trend: %v", TrendOf(drills))
	}
}
