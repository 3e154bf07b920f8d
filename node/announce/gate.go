package announce

import (
	"fmt"
	"slices"
	"time"
)

// These constants set the hold-down. After a fault has closed a gate, the gate opens again
// only when everything has worked for this long. Otherwise each change of a flapping node
// would make the router distribute the flows again. The hold-down doubles with each fault that
// comes within holdDownMemory of the last one. It does not apply when a gate closes as
// planned.
const (
	HoldDownMin    = 2 * time.Second
	HoldDownMax    = time.Minute
	holdDownMemory = 2 * time.Minute
)

// FailOpenDelay is how long an open gate stays open in spite of a fault that FailOpen allows,
// while other nodes are healthy. All nodes may have the same fault, for example when servers are
// down. In this time each node learns from the heartbeats, which take some hundred
// milliseconds, that the others have it too. Otherwise all nodes would withdraw the VIP for a
// moment, also at the end of the fault, which one node notices before another. If nothing
// seems to be served any more, clients cannot wait: then the gate closes as soon as other
// nodes have been well for this long. If all nodes hang at the same time, they open their
// gates again when they have learned that from each other.
const FailOpenDelay = time.Second

// Gate decides whether this node announces a VIP or an address of it: it does while the gate
// is open. A Gate is a value: Step returns the next one. The zero Gate is closed and has
// never been open.
type Gate struct {
	Open    bool
	Since   time.Time // time of the last change of Open; zero: it has never changed
	Reasons []Reason  // These say why the gate is closed. The slice is empty exactly when the gate is open.
	// Overruled are the faults in spite of which the gate is open, because of FailOpen.
	Overruled []Reason
	// Rank is how the address is announced while the gate is open, and Demotion the reason for a rank below RankStandby.
	// The gate of a whole VIP has the worst rank of its open addresses.
	Rank     Rank
	Demotion Reason

	standing  standing
	holdDown  time.Duration // the last hold-down; the next one is twice as long if it comes soon
	serving   bool          // the hold-down must pass before the gate opens again
	lastFault time.Time
	wellSince time.Time // since when nothing but the hold-down keeps the gate closed
	excused   time.Time // since when the gate is open in spite of something
	relieved  time.Time // since when another node is healthy; zero: none is
	urgent    bool      // because of the overruled fault, nothing is served
	yieldAt   time.Time // when the gate closes for a node that lacks less; zero: there is none
	yielded   bool      // it was closed for such a node last
}

// Well reports whether the node announces the VIP and has no fault that concerns it. Its pools and its firewall do not count:
// if those are alike on all nodes, the nodes still have to leave the VIP to each other for other faults.
func (g Gate) Well() bool {
	isFault := func(r Reason) bool {
		return r.Code != ReasonTooFewHealthy && r.Code != ReasonFirewall && r.Code != ReasonRestricted
	}
	return g.Open && !slices.ContainsFunc(g.Overruled, isFault)
}

// yields reports whether the gate is closed because another node lacks less.
func (g Gate) yields() bool { return !g.Open && g.yielded }

// Step returns the next state of the gate, after an observation made at the time now.
func (g Gate) Step(o Observation, now time.Time) Gate {
	switch {
	case o.Better != "" && g.yieldAt.IsZero():
		// The other node may just not have noticed yet that the servers are down, or this one that they are back.
		g.yieldAt = now
		if g.Open {
			g.yieldAt = now.Add(o.Lag + FailOpenDelay)
		}
	case o.Better == "" && (o.OthersWell || !o.Lacks):
		g.yieldAt = time.Time{} // It stays while the other node is away, as in its upgrade.
	}
	if g.Open && now.Before(g.yieldAt) {
		o.Better, o.Empty = "", nil
	}
	found := o.causes(g.Open)
	if !o.OthersWell {
		g.relieved = time.Time{}
	} else if g.relieved.IsZero() {
		g.relieved = now
	}
	next := g
	next.Overruled, next.urgent = nil, found.urgent
	overruled := found.onlyExcusable() && o.FailOpen && (!o.OthersWell || next.patient(now))
	if len(found.reasons) > 0 && !overruled {
		next.wellSince, next.excused = time.Time{}, time.Time{}
		if g.Open && found.failure {
			next.holdDown, next.serving = nextHoldDown(g.holdDown, g.lastFault, now), true
			next.lastFault = now
		}
		next.yielded = o.Better != "" || g.yields() && !found.failure
		return next.close(g.aged(found.reasons, now), now)
	}
	if next.wellSince.IsZero() {
		next.wellSince = now
	}
	rest := next.holdDown - now.Sub(next.wellSince)
	// If no other node is healthy, the VIP must not wait for the hold-down.
	if next.serving && rest > 0 && (o.OthersWell || !o.FailOpen && !g.yielded) {
		return next.close(g.aged([]Reason{{
			Code:    ReasonHoldDown,
			Message: fmt.Sprintf("the VIP failed on this node %s ago: it must work for %s before the node announces it again", now.Sub(g.lastFault).Round(time.Second), next.holdDown),
		}}, now), now)
	}
	if !g.Open {
		next.Since = now
	}
	next.Open, next.Reasons, next.serving, next.yielded = true, nil, false, false
	next.Overruled = g.aged(found.all(), now)
	if !overruled {
		next.excused = time.Time{}
	} else if g.excused.IsZero() {
		next.excused = now
	}
	return next
}

// patient reports whether an open gate may stay open until the state of the other nodes is
// known.
func (g Gate) patient(now time.Time) bool {
	if g.excused.IsZero() {
		g.excused = now
	}
	return g.Open && now.Before(g.patience())
}

// patience returns the time until which a gate stays open in spite of a fault.
func (g Gate) patience() time.Time {
	if !g.relieved.IsZero() && (g.urgent || g.relieved.After(g.excused)) {
		return g.relieved.Add(FailOpenDelay)
	}
	return g.excused.Add(FailOpenDelay)
}

// NextCheck returns the time at which Step should be called again even if nothing has
// changed: the end of the hold-down or of the FailOpenDelay. It is zero if there is no such
// time.
func (g Gate) NextCheck() time.Time {
	switch {
	case g.Open && !g.excused.IsZero():
		return g.patience()
	case g.Open || g.wellSince.IsZero() || !g.serving:
		return time.Time{}
	}
	return g.wellSince.Add(g.holdDown)
}

// aged sets the time since when each cause exists. A cause that was there before keeps its
// time, whether it was overruled or not.
func (g Gate) aged(causes []Reason, now time.Time) []Reason {
	before := slices.Concat(g.Reasons, g.Overruled)
	for i := range causes {
		causes[i].Since = now
		if j := slices.IndexFunc(before, func(r Reason) bool { return r.Code == causes[i].Code }); j >= 0 {
			causes[i].Since = before[j].Since
		}
	}
	return causes
}

// close returns the gate closed for these reasons.
func (g Gate) close(reasons []Reason, now time.Time) Gate {
	if g.Open || g.Since.IsZero() {
		g.Since = now
	}
	g.Open, g.Reasons = false, reasons
	return g
}

func nextHoldDown(last time.Duration, lastFault, now time.Time) time.Duration {
	if lastFault.IsZero() || now.Sub(lastFault) > holdDownMemory {
		return HoldDownMin
	}
	return min(max(2*last, HoldDownMin), HoldDownMax)
}

// closeFor returns the gate closed for one reason.
func (g Gate) closeFor(why Reason, now time.Time) Gate {
	reasons := g.aged([]Reason{why}, now)
	g.Overruled = nil
	return g.close(reasons, now)
}
