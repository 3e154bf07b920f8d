// Package canary decides whether a node that tries a new configuration does worse than the nodes
// that keep the old one. It does no I/O: the caller asks the nodes and tells a Judge what they say.
package canary

import (
	"cmp"
	"slices"
	"time"
)

// Subject is the listener or pool for which traffic is counted.
type Subject struct {
	Kind string `json:"kind"` // Listener or Pool
	Name string `json:"name"`
}

// The kinds of Subject. A listener counts the results that its clients got. A pool counts the
// results of its servers, including attempts that were retried elsewhere.
const (
	Listener = "listener"
	Pool     = "pool"
)

// Counts has the requests and connections since the trial began.
type Counts struct {
	Requests uint64
	Errors   uint64   // answers with 5xx, requests without a route, connections that failed
	Latency  []Bucket // This is the histogram of HTTP response times, fastest bucket first.
}

// Bucket counts the answers that took at least From and less than To.
type Bucket struct {
	From, To time.Duration
	Count    uint64
}

// Servers counts the servers of a pool.
type Servers struct{ Healthy, All int }

// Trouble is something on a node that does not work.
type Trouble struct {
	Reason string
	// Patience is how long other nodes may take to find the same trouble.
	Patience time.Duration
}

// Node is the report of one node.
type Node struct {
	Name     string
	Counts   map[Subject]Counts
	Pools    map[string]Servers
	Troubles map[string]Trouble // by the name of what does not work
}

// Figure compares the canary with the other nodes.
type Figure struct {
	Subject
	Canary Measured `json:"canary"`
	Others Measured `json:"others"`
}

// Measured has the measurements of one or more nodes.
type Measured struct {
	Requests uint64        `json:"requests"`
	Errors   uint64        `json:"errors"`
	Median   time.Duration `json:"median"` // 0: nothing was measured
	P95      time.Duration `json:"p95"`
	// For a pool, this is the highest number of working servers that any node sees.
	Healthy int `json:"healthy"`
	Servers int `json:"servers"`
}

// Figures returns a Figure for each listener and pool that had traffic or has other servers on the
// canary. Listeners come first, and then the most errors.
func Figures(canary Node, others []Node) []Figure {
	all := map[Subject]*Figure{}
	at := func(s Subject) *Figure {
		if all[s] == nil {
			all[s] = &Figure{Subject: s}
		}
		return all[s]
	}
	measure := func(nodes []Node, of func(*Figure) *Measured) {
		sums := map[Subject]Counts{}
		for _, n := range nodes {
			for s, c := range n.Counts {
				sums[s] = sums[s].plus(c)
			}
			for pool, servers := range n.Pools {
				if m := of(at(Subject{Pool, pool})); servers.Healthy >= m.Healthy {
					m.Healthy, m.Servers = servers.Healthy, servers.All
				}
			}
		}
		for s, c := range sums {
			m := of(at(s))
			m.Requests, m.Errors, m.Median, m.P95 = c.Requests, c.Errors, c.Quantile(0.5), c.Quantile(0.95)
		}
	}
	measure([]Node{canary}, func(f *Figure) *Measured { return &f.Canary })
	measure(others, func(f *Figure) *Measured { return &f.Others })
	var list []Figure
	for _, f := range all {
		if f.Canary.Requests+f.Others.Requests > 0 || f.Canary.Healthy != f.Others.Healthy {
			list = append(list, *f)
		}
	}
	slices.SortFunc(list, func(a, b Figure) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(b.Canary.Errors, a.Canary.Errors), bySubject(a.Subject, b.Subject))
	})
	return list
}

// Quantile returns the latency that a share of the answers did not exceed; 0 if there were none.
func (c Counts) Quantile(share float64) time.Duration {
	var all uint64
	for _, b := range c.Latency {
		all += b.Count
	}
	rank := share * float64(all)
	for _, b := range c.Latency {
		if n := float64(b.Count); n > 0 && rank <= n {
			return b.From + time.Duration(rank/n*float64(b.To-b.From))
		} else {
			rank -= n
		}
	}
	return 0
}

// slower counts the answers that took at least a time.
func (c Counts) slower(than time.Duration) (n uint64) {
	for _, b := range c.Latency {
		if b.From >= than {
			n += b.Count
		}
	}
	return n
}

func (c Counts) answers() (n uint64) { return c.slower(0) }

func (c Counts) plus(d Counts) Counts {
	c.Requests += d.Requests
	c.Errors += d.Errors
	c.Latency = combined(c.Latency, d.Latency, func(a, b uint64) uint64 { return a + b })
	return c
}

// since returns what was counted after an earlier look. A node that has restarted counts anew.
func (c Counts) since(before Counts) Counts {
	if c.Requests < before.Requests || c.Errors < before.Errors {
		return c
	}
	c.Requests -= before.Requests
	c.Errors -= before.Errors
	c.Latency = combined(c.Latency, before.Latency, func(a, b uint64) uint64 { return a - min(a, b) })
	return c
}

// combined joins two sorted lists of buckets.
func combined(a, b []Bucket, count func(a, b uint64) uint64) []Bucket {
	out := make([]Bucket, 0, max(len(a), len(b)))
	for len(a)+len(b) > 0 {
		switch {
		case len(b) == 0 || len(a) > 0 && a[0].From < b[0].From:
			out, a = append(out, a[0]), a[1:]
		case len(a) == 0 || b[0].From < a[0].From:
			out, b = append(out, Bucket{b[0].From, b[0].To, count(0, b[0].Count)}), b[1:]
		default:
			out, a, b = append(out, Bucket{a[0].From, a[0].To, count(a[0].Count, b[0].Count)}), a[1:], b[1:]
		}
	}
	return out
}

func bySubject(a, b Subject) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
}
