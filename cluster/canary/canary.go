// Package canary decides whether a node that tries a new configuration does worse than the nodes
// that keep the old one. It does no I/O: the caller asks the nodes and tells a Judge what they say.
package canary

import (
	"cmp"
	"slices"
	"time"
)

// Subject is the listener, route or pool for which traffic is counted.
type Subject struct {
	Kind string `json:"kind"` // Listener, Route or Pool; a Figure may also sum up the listeners of a VIP, or all
	Name string `json:"name"`
}

// The kinds of Subject. A listener counts the results that its clients got. A pool counts the
// results of its servers, including attempts that were retried elsewhere. A route is named listener/route,
// and listener/ stands for the requests that match no route.
const (
	Listener = "listener"
	Route    = "route"
	Pool     = "pool"
)

// Counts has the requests and connections since the trial began.
type Counts struct {
	Requests uint64
	Errors   uint64   // answers with 5xx, requests without a route, connections that failed
	Latency  []Bucket // This is the histogram of HTTP response times, fastest bucket first.
}

// Servers counts the servers of a pool.
type Servers struct{ Healthy, All int }

// ServerTrouble, followed by pool/server, is the name of the trouble of a server.
const ServerTrouble = "server "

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

// figures returns a Figure for each subject that had traffic or has other servers on the
// canary. Listeners come first, and then the most errors.
func figures(canary Node, others []Node) []Figure {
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

func (c Counts) plus(d Counts) Counts {
	c.Requests += d.Requests
	c.Errors += d.Errors
	c.Latency = AddBuckets(slices.Clone(c.Latency), d.Latency)
	return c
}

// since returns what was counted after an earlier look. A node that has restarted counts from zero.
func (c Counts) since(before Counts) Counts {
	if c.Requests < before.Requests || c.Errors < before.Errors {
		return c
	}
	c.Requests -= before.Requests
	c.Errors -= before.Errors
	c.Latency = without(c.Latency, before.Latency)
	return c
}

func bySubject(a, b Subject) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
}
