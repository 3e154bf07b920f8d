package oracle

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

// windows fills in the windows of the verdict. A window is the time from one step to the
// next.
func (j *judge) windows() {
	latencies := make([][]time.Duration, len(j.starts))
	carried, back := make([]map[string]int, len(j.starts)), map[string]bool{}
	for i, start := range j.starts {
		w := Window{Name: j.names[i], Start: j.relative(start), Length: time.Duration(max(0, j.until(i)-start))}
		at, observed := j.effect(i)
		w.Converged, w.Observed = time.Duration(at-start), observed
		j.v.Windows = append(j.v.Windows, w)
		carried[i] = map[string]int{}
	}
	for i, p := range j.probes {
		w := j.windowOf(p, j.fate[i])
		j.v.Windows[w].add(j.fate[i])
		returned := j.returned(w)
		if returned && j.fate[i] == failed {
			j.v.FailedReturn++
		}
		if j.fate[i] != answered {
			continue
		}
		latencies[w] = append(latencies[w], time.Duration(p.Ended-p.Scheduled))
		node := j.nodeOf(p.Peer, p.Node)
		if p.Scheduled >= j.settled(w) {
			carried[w][node]++
		}
		if returned && !back[node] && p.Scheduled >= j.backAt(node) {
			back[node] = true
			if node == j.h.Victim {
				j.v.Back, j.v.FirstCarried = true, j.relative(p.Scheduled)
			}
		}
	}
	j.back = back
	for i := range j.v.Windows {
		j.v.Windows[i].Latency = latencyOf(latencies[i])
		j.v.Windows[i].Spread = spreadOf(carried[i], j.routeAt(j.until(i)))
	}
}

// until returns the end of a window.
func (j *judge) until(window int) int64 {
	if window+1 < len(j.starts) {
		return j.starts[window+1]
	}
	return j.end
}

// returned reports whether a window begins with a Returns step, or comes after one.
func (j *judge) returned(window int) bool {
	return slices.ContainsFunc(j.h.Steps[:min(window, len(j.h.Steps))], func(s Step) bool { return s.Effect == Returns })
}

// missing returns the nodes that had to return, but had no connections after that.
func (j *judge) missing() (names []string) {
	for _, s := range j.h.Steps {
		if name := j.victimOf(s); s.Effect == Returns && !j.back[name] {
			names = append(names, name)
		}
	}
	return names
}

// victimOf returns the node that a step has changed.
func (j *judge) victimOf(s Step) string { return cmp.Or(s.Node, j.h.Victim) }

// backAt returns when the router took a node back, by the router's record. Connections of the
// node before that time were already open when it left. If the record does not show a return,
// backAt returns the end of time, so that nothing counts. If there is no record, it returns
// the time when the node was told to return.
func (j *judge) backAt(node string) int64 {
	for i, s := range j.h.Steps {
		if s.Effect != Returns || j.victimOf(s) != node {
			continue
		}
		if j.h.Unwatched {
			return s.Done.UnixNano()
		}
		if at, ok := j.effect(i + 1); ok {
			return at
		}
	}
	return 1<<63 - 1
}

// settled returns the time of the last change of the router's next hops in a window.
func (j *judge) settled(window int) int64 {
	at := j.starts[window]
	for _, c := range j.h.Router[min(1, len(j.h.Router)):] {
		if t := c.At.UnixNano(); t > at && t < j.until(window) {
			at = t
		}
	}
	return at
}

// effect returns the time at which the router showed the effect that a window's step must
// have. That must be in the same window.
func (j *judge) effect(window int) (int64, bool) {
	if window == 0 || window > len(j.h.Steps) {
		return j.starts[window], false
	}
	step := j.h.Steps[window-1]
	if step.Effect == Vanish || step.Effect == Refill {
		return j.whole(window, step.Effect == Refill)
	}
	had, victim := false, j.victimOf(step)
	for _, c := range j.h.Router {
		// To change an IPv6 route, FRR deletes it first. So a route without next hops does
		// not yet mean that the victim has left.
		if len(c.Nodes) == 0 {
			continue
		}
		at, before, now := c.At.UnixNano(), had, slices.Contains(c.Nodes, victim)
		had = now
		if at < j.starts[window] || at >= j.until(window) {
			continue
		}
		if step.Effect == Leaves && before && !now || step.Effect == Returns && !before && now {
			return at, true
		}
	}
	return j.starts[window], false
}

// whole returns the time in a window at which the router had all its original next hops again
// or, if all is false, had none.
func (j *judge) whole(window int, all bool) (int64, bool) {
	for i, c := range j.h.Router {
		at := c.At.UnixNano()
		if i == 0 || at < j.starts[window] || at >= j.until(window) {
			continue
		}
		if all && slices.Equal(c.Nodes, j.h.Router[0].Nodes) || !all && len(c.Nodes) == 0 {
			return at, true
		}
	}
	return j.starts[window], false
}

// hopsChanged returns the first change of the router's next hops since the beginning of a
// window, up to the next step or the end.
func (j *judge) hopsChanged(window int) (at time.Duration, hops []string, changed bool) {
	until := j.end
	if window < len(j.h.Steps) {
		until = j.until(window)
	}
	var before []string
	for i, c := range j.h.Router {
		if t := c.At.UnixNano(); i > 0 && t >= j.starts[window] && t < until && !slices.Equal(c.Nodes, before) {
			return c.At.Sub(j.v.Zero), c.Nodes, true
		}
		before = c.Nodes
	}
	return 0, nil, false
}

// routeAt returns the nodes that were the router's next hops at a time.
func (j *judge) routeAt(ns int64) (route NextHops) {
	for i, c := range j.h.Router {
		if c.At.UnixNano() <= ns || i == 0 {
			route = c
		}
	}
	return route
}

func (j *judge) router() {
	j.v.RouterName, j.v.Router = j.h.RouterName, j.changes(j.h.Router)
	for _, r := range j.h.Others {
		j.v.Others = append(j.v.Others, RouterChanges{Name: r.Name, Changes: j.changes(r.Changes)})
	}
}

func (j *judge) changes(router []NextHops) (out []Change) {
	for _, c := range router {
		out = append(out, Change{At: c.At.Sub(j.v.Zero), NextHops: append([]string{}, c.Nodes...)})
	}
	return out
}

// others returns a judge for each other router that must show the same effects as the first
// one.
func (j *judge) others() (out []*judge) {
	for _, r := range j.h.Others {
		if !r.Apart {
			other := *j
			other.h.Router, other.h.RouterName = r.Changes, r.Name
			out = append(out, &other)
		}
	}
	return out
}

// spreadOf returns the share of each node. route has the nodes that should have one.
func spreadOf(carried map[string]int, route NextHops) Spread {
	total := 0
	for _, n := range carried {
		total += n
	}
	if total == 0 {
		return Spread{}
	}
	names := slices.AppendSeq(slices.Clone(route.Nodes), maps.Keys(carried))
	slices.Sort(names)
	names = slices.Compact(names)
	var s Spread
	weights := 0
	for _, name := range names {
		weights += max(route.Weights[name], 1)
	}
	for _, name := range names {
		even := float64(max(route.Weights[name], 1)) / float64(weights)
		share := float64(carried[name]) / float64(total)
		s.Shares = append(s.Shares, Share{Node: name, Count: carried[name], Fraction: share})
		s.Deviation = max(s.Deviation, 100*math.Abs(share-even)/even)
	}
	return s
}
