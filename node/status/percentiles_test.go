package status

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/status/timeseries"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

// drawLatencies returns latencies from 100 µs to 10 min, in clusters that are a single value or up to a decade wide.
func drawLatencies(rng *rand.Rand) (all []time.Duration) {
	const shortest, longest = 100 * time.Microsecond, 10 * time.Minute
	for range 1 + rng.IntN(4) {
		center, width := float64(shortest)*math.Pow(float64(longest/shortest), rng.Float64()), float64(rng.IntN(3))/2
		for range 1 + rng.IntN(1<<rng.IntN(9)) {
			all = append(all, min(max(time.Duration(center*math.Pow(10, width*(rng.Float64()-0.5))), shortest), longest))
		}
	}
	return all
}

func sentLatencies(answer *pharosv1.NodeActivityResponse, counts *pharosv1.ActivityCounts) (c canary.Counts) {
	var from time.Duration
	for i, n := range counts.GetLatency() {
		to := answer.GetBounds()[i].AsDuration()
		c.Latency, from = append(c.Latency, canary.Bucket{From: from, To: to, Count: n}), to
	}
	return c
}

func TestPercentilesAreWithinTenPercent(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		var whole meter.Meter
		var light meter.Light
		var trial tally.Tally
		trial.Begin()
		readings := func() timeseries.Readings {
			c, _ := whole.Counts()
			return readingsOf("n1", proxy.Status{
				Listeners: []proxy.ListenerStatus{{Name: "web", Protocol: proxy.HTTP}},
				Pools:     []backend.PoolStatus{{Name: "app", Servers: []backend.ServerStatus{{Pool: "app", Name: "b1", Traffic: &light}}}},
			}, proxy.Traffic{
				Listeners: []proxy.ListenerTraffic{{Name: "web", Counts: c, Routes: []proxy.RouteTraffic{{Name: "shop", Counts: c}}, Unrouted: &c}},
				Pools:     []backend.PoolTraffic{{Name: "app", Counts: c}},
			}, config.Config{}, forward.Status{})
		}
		now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
		history, latencies := timeseries.New(now), drawLatencies(rng)
		for i, d := range latencies {
			whole.Request(i%3, &meter.Request{Status: 200, First: d})
			light.Request(0, &meter.Request{Status: 200, First: d})
			trial.Note(false, d)
			if rng.IntN(20) == 0 {
				now = now.Add(timeseries.Step)
				history.Note(now, readings())
			}
		}
		answer := describeActivity(history.Ask(now, readings(), timeseries.Query{Wants: func(timeseries.Key) bool { return true }, Last: time.Hour}))
		var tallied canary.Counts
		for _, b := range trial.Counts().Latency {
			tallied.Latency = append(tallied.Latency, canary.Bucket(b))
		}
		all := map[string]canary.Counts{"the trial": tallied}
		for _, one := range answer.GetActivities() {
			all[one.GetName()] = sentLatencies(answer, one.GetTotal())
		}
		slices.Sort(latencies)
		for _, name := range []string{"the trial", "n1", "web", "web/shop", "web/(none)", "app", "app/b1"} {
			for _, percent := range []int{50, 95, 99} {
				want := latencies[(len(latencies)*percent+99)/100-1]
				// The rest of the 10 % is for rounding in the output.
				if got := all[name].Quantile(float64(percent) / 100); (got - want).Abs() > want*8/100 {
					t.Fatalf("%s, %d %%: got %v, want %v of %v", name, percent, got, want, latencies)
				}
			}
		}
	}
}
