package announce

import (
	"maps"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
)

const (
	// weightUnit is the link bandwidth of the weight 1, in bits per second. Only ratios matter. A small unit keeps the sum
	// over all nodes below 34 Gbit/s, at which FRR cuts it off.
	weightUnit = 1_000_000
	// rampSteps is the number of equal steps by which a slow start reaches the full weight. Each makes the router rehash flows.
	rampSteps = 5
	// shiftNotice is how long a node waits before it changes the bandwidth of a route that is in use. Meanwhile, its heartbeats
	// make the other nodes look for the owners of unknown UDP flows. A node that got a moved flow earlier would keep it.
	shiftNotice = time.Second
)

// path is the route to one address in one session.
type path struct {
	neighbor string
	address  netip.Addr
}

// Bandwidths has the link bandwidths of a node's routes. It is never changed.
type Bandwidths struct {
	Full  uint64       // the bandwidth of the node's weight, in bits per second; 0: the nodes announce none
	steps map[path]int // the routes in slow start, each with its step, 1 to rampSteps-1
}

// Of returns the bandwidth of a VIP's address in the session with a neighbor. b may be nil.
func (b *Bandwidths) Of(neighbor string, a netip.Addr) uint64 {
	if b == nil {
		return 0
	}
	if step, slow := b.steps[path{neighbor, a}]; slow {
		return b.Full * uint64(step) / rampSteps
	}
	return b.Full
}

// Uniform reports whether all routes have the full bandwidth.
func (b *Bandwidths) Uniform() bool { return len(b.steps) == 0 }

// WeightFacts is what a Weigher needs to know.
type WeightFacts struct {
	Self       string
	Config     *config.Config
	Open       func(netip.Addr) bool
	Sessions   func() []bgp.SessionStatus
	Steered    bool // steering works with all living nodes
	TakingOver bool // The routers still have the routes of an upgrade's old process.
}

// Weigher decides the link bandwidths of a node's routes: its weight, or a part of that during a slow start.
type Weigher struct {
	Bandwidths *Bandwidths // The pointer changes only if they do. It is nil before the first step.
	// Shifts counts the notices of a new bandwidth, and the changes that follow them.
	Shifts uint8
	// Next is when Step must run again. It is zero if no change is ahead.
	Next time.Time

	gates   map[netip.Addr]gateHistory // nil without weights
	started map[path]time.Time         // when each slow start began; zero: it waits for its session
	shiftAt time.Time                  // the end of the notice; zero: none is given
}

type gateHistory int

const (
	gateClosed gateHistory = iota + 1 // it starts slowly when it opens
	gateOpen
	gateAdded // The address is new to all nodes, so there is nobody to take its traffic from.
)

// Step updates the bandwidths. It must run before the routes of newly opened gates are announced.
func (w *Weigher) Step(f WeightFacts, now time.Time) {
	var full uint64
	if f.Config.Weighted() {
		full = uint64(f.Config.Node(f.Self).EffectiveWeight()) * weightUnit
	}
	if w.Bandwidths == nil {
		w.Bandwidths, w.gates, w.started = &Bandwidths{Full: full}, map[netip.Addr]gateHistory{}, map[path]time.Time{}
	}
	if full == 0 && w.Bandwidths.Full == 0 {
		w.gates, w.shiftAt, w.Next = nil, time.Time{}, time.Time{}
		return
	}
	if w.gates == nil { // The configuration has got weights. The gates that are open have not returned.
		w.followGates(f)
	}
	next := &Bandwidths{Full: w.Bandwidths.Full, steps: map[path]int{}}
	maps.Copy(next.steps, w.Bandwidths.steps)
	returned, inUse := w.followGates(f)
	if !inUse {
		next.Full = full // No flow can move.
	}
	durations := w.startRamps(f, returned, next.steps, now)

	w.Next = time.Time{}
	due := next.Full != full
	shift := !w.shiftAt.IsZero() && !now.Before(w.shiftAt)
	if shift {
		next.Full, due, w.shiftAt = full, false, time.Time{}
		w.Shifts++
	}
	for p, step := range next.steps {
		// at returns when a step is due. Without steering, only the last one is taken, since each one cuts connections.
		at := func(step int) time.Time {
			if !f.Steered {
				step = rampSteps
			}
			return w.started[p].Add(durations[p.neighbor] * time.Duration(step-1) / (rampSteps - 1))
		}
		_, slow := durations[p.neighbor]
		if slow && w.started[p].IsZero() && w.gates[p.address] == gateOpen {
			continue
		}
		for shift && step < rampSteps && !now.Before(at(step+1)) {
			step++
		}
		if next.steps[p] = step; step == rampSteps || w.gates[p.address] != gateOpen {
			delete(next.steps, p)
			delete(w.started, p)
		} else if notice := at(step + 1).Add(-shiftNotice); !now.Before(notice) {
			due = true
		} else if w.Next.IsZero() || notice.Before(w.Next) {
			w.Next = notice
		}
	}
	if due && w.shiftAt.IsZero() {
		w.shiftAt = now.Add(shiftNotice)
		w.Shifts++
	}
	if !w.shiftAt.IsZero() {
		w.Next = w.shiftAt
	}
	if next.Full != w.Bandwidths.Full || !maps.Equal(next.steps, w.Bandwidths.steps) {
		w.Bandwidths = next
	}
}

// followGates returns the addresses that the node has started to announce, apart from new ones, and whether it announced any before.
func (w *Weigher) followGates(f WeightFacts) (returned map[netip.Addr]bool, inUse bool) {
	for _, was := range w.gates {
		inUse = inUse || was == gateOpen
	}
	gates, returned := make(map[netip.Addr]gateHistory, len(w.gates)), map[netip.Addr]bool{}
	for i := range f.Config.VIPs {
		v := &f.Config.VIPs[i]
		if v.Mode != config.ModeBGP {
			continue
		}
		for _, a := range v.Addresses {
			was := w.gates[a]
			added := inUse && (was == 0 || was == gateAdded)
			switch {
			case f.Open(a):
				if gates[a] = gateOpen; was != gateOpen && !added {
					returned[a] = true
				}
			case added:
				gates[a] = gateAdded
			default:
				gates[a] = gateClosed
			}
		}
	}
	w.gates = gates
	return returned, inUse
}

// startRamps puts the routes that return at their first step, and keeps them there until their session is established.
// It returns the slow_start of each neighbor that has one.
func (w *Weigher) startRamps(f WeightFacts, returned map[netip.Addr]bool, steps map[path]int, now time.Time) map[string]time.Duration {
	durations := map[string]time.Duration{}
	for i := range f.Config.Neighbors {
		if n := &f.Config.Neighbors[i]; n.SlowStart > 0 && n.SelectsNode(f.Self) {
			durations[n.Name] = n.SlowStart
		}
	}
	if len(durations) == 0 || f.TakingOver {
		return durations
	}
	sessions := map[string]bgp.SessionStatus{}
	for _, s := range f.Sessions() {
		sessions[s.Neighbor] = s
	}
	for neighbor := range durations {
		s := sessions[neighbor]
		lost := !s.Established && s.Flaps > 0
		if !lost && len(returned)+len(steps) == 0 {
			continue
		}
		for a, gate := range w.gates {
			p := path{neighbor, a}
			if gate == gateOpen && f.Steered && (returned[a] || lost) || steps[p] > 0 && !s.Established {
				steps[p], w.started[p] = 1, time.Time{}
			}
			if steps[p] > 0 && s.Established && w.started[p].IsZero() {
				w.started[p] = now
			}
		}
	}
	return durations
}
