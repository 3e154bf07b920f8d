package shed

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

func TestFair(t *testing.T) {
	idle, busy := func(n string, open int) Demand { return Demand{Node: n, InFlight: open} }, func(n string) Demand { return Demand{Node: n, InFlight: 1, Wants: true} }
	for _, tt := range []struct {
		name   string
		limit  int
		others []Demand
		want   [3]int // of n1, n2 and n3, if each wants more
	}{
		{"nobody else", 5, nil, [3]int{5, 5, 5}},
		{"the others use little", 10, []Demand{idle("a", 1), idle("b", 2)}, [3]int{7, 7, 7}},
		{"one uses more than an equal part", 10, []Demand{idle("a", 9)}, [3]int{5, 5, 5}},
	} {
		for i, self := range []string{"n1", "n2", "n3"} {
			if got := Fair(tt.limit, self, tt.others); got != tt.want[i] {
				t.Errorf("%s: %s gets %d, want %d", tt.name, self, got, tt.want[i])
			}
		}
	}
	names := []string{"n1", "n2", "n3"}
	for limit := 1; limit < 20; limit++ {
		sum := 0
		for _, self := range names {
			var others []Demand
			for _, n := range names {
				if n != self {
					others = append(others, busy(n))
				}
			}
			sum += Fair(limit, self, others)
		}
		if sum != max(limit, 3) { // each node has at least one
			t.Errorf("all want more: their parts of %d add up to %d", limit, sum)
		}
	}
}

// Three nodes send requests to one server, for which they share a limit. A request takes 50 ms.
func TestAServersLimitHoldsForTheCluster(t *testing.T) {
	const names = "abc"
	for _, limit := range []int{2, 5, 12, 100} {
		for _, load := range []struct {
			name  string
			parts [3]float64 // of the requests, by node
		}{{"evenly", [3]float64{1, 1, 1}}, {"one node", [3]float64{1, 0, 0}}, {"unevenly", [3]float64{6, 2, 1}}} {
			t.Run(fmt.Sprint(limit, " ", load.name), func(t *testing.T) {
				w := newWorld(1)
				var nodes [3]Shares
				var open, part [3]int
				var full [3]bool
				for i := range nodes {
					nodes[i].Join(Crowd{Nodes: 3})
					part[i] = limit
				}
				var tell func(i int)
				tell = func(i int) {
					nodes[i].Tell(News{Key: 1, Open: open[i], Wants: full[i]}, limit, w.now, func(n News) {
						for j := range nodes {
							if j != i && w.rng.IntN(100) > 0 {
								w.after(time.Millisecond, func() { nodes[j].Hear(names[i:i+1], n, w.now) })
							}
						}
					})
					full[i] = false
					nodes[i].Forget("", w.now)
					part[i] = nodes[i].Part(1, limit, names[i:i+1])
					w.after(20*time.Millisecond, func() { tell(i) })
				}
				for i := range nodes {
					tell(i)
					if load.parts[i] == 0 {
						continue
					}
					// Three times as many requests as the limit allows.
					sum := load.parts[0] + load.parts[1] + load.parts[2]
					rate := 3 * float64(limit) / 0.05 * load.parts[i] / sum
					w.arrivals(func() float64 { return rate }, func() {
						if open[i] >= part[i] {
							full[i] = true
							return
						}
						open[i]++
						w.after(50*time.Millisecond, func() { open[i]-- })
					})
				}
				w.run(time.Second)
				total, samples, most := 0, 0, 0
				for w.now < 11*time.Second {
					w.run(w.now + 7*time.Millisecond)
					n := open[0] + open[1] + open[2]
					total, samples, most = total+n, samples+1, max(most, n)
				}
				mean, want := float64(total)/float64(samples), float64(limit)
				if load.parts[1] > 0 {
					want = max(want, 3) // each node may always have one
				}
				t.Logf("%.1f in flight on average, %d at most", mean, most)
				if mean > 1.1*want || mean < 0.7*float64(limit) || float64(most) > math.Ceil(1.3*want) {
					t.Errorf("%.1f in flight on average and %d at most, want %.0f", mean, most, want)
				}
			})
		}
	}
}

// Connections that stay open come to the nodes in any order. Each node may always have one.
func TestOpenConnectionsKeepToAServersLimit(t *testing.T) {
	const names, limit = "abc", 30
	for _, order := range []string{"abc", "cba", "aaaabc", strings.Repeat("c", 20) + "ab", strings.Repeat("a", 40) + "bc"} {
		var nodes [3]Shares
		var open [3]int
		for i := range nodes {
			nodes[i].Join(Crowd{Nodes: 3})
		}
		now := time.Hour
		for _, name := range strings.Repeat(order, 3*limit) {
			i := strings.IndexRune(names, name)
			full := open[i] >= nodes[i].Part(1, limit, string(name))
			if !full {
				open[i]++
			}
			now += 20 * time.Millisecond
			nodes[i].Tell(News{Key: 1, Open: open[i], Wants: full}, limit, now, func(n News) {
				nodes[(i+1)%3].Hear(string(name), n, now)
				nodes[(i+2)%3].Hear(string(name), n, now)
			})
		}
		if sum := open[0] + open[1] + open[2]; sum < limit || sum > limit+2 {
			t.Errorf("in the order %s, the nodes have %v connections, want %d to %d together", order, open, limit, limit+2)
		}
	}
}

// Servers come and go. One that has left the configuration in the middle of its work must not be kept for ever.
func TestServersThatAreGoneAreForgotten(t *testing.T) {
	var s Shares
	s.Join(Crowd{Nodes: 2})
	now := time.Hour
	s.Tell(News{Key: 1, Open: 9}, 10, now, func(News) {})
	s.Hear("b", News{Key: 2, Open: 9}, now)
	s.Forget("", now+time.Second)
	if len(s.keys) != 2 {
		t.Errorf("after a second, %d servers are known, want 2", len(s.keys))
	}
	s.Forget("", now+forgetOpen+1)
	if len(s.keys) != 0 {
		t.Errorf("%d servers are still known", len(s.keys))
	}
}
