package canary

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"
)

const (
	// falseAlarms is the probability that a change that is no worse is rolled back.
	falseAlarms = 0.005
	// fewest is how many requests the canary and the others must have had for a comparison.
	fewest = 5
	// enough is how many answers say what latency is usual.
	enough = 50
	// noticeable is the latency below which nobody minds a difference.
	noticeable = 5 * time.Millisecond
	// Evidence must last this many looks, so that one burst of errors is not enough.
	burst, pause = 5, 6 // burst applies to errors, and pause applies to slow answers.
)

// Judge compares a canary with the other nodes in regular looks.
type Judge struct {
	looks  float64
	before map[string]map[Subject]Counts // It has the counts of each node at the last look.
	about  map[Subject]*comparison
	since  map[string]time.Duration // It says when each trouble that only the canary has was first seen.
}

// comparison is what a Judge knows about a subject.
type comparison struct {
	canary, others Counts // They count since the last window ended.
	usual          Counts // It has the counts of the other nodes in all earlier windows.
	errors, slow   evidence
	unusual        time.Duration // Answers with at least this latency are slow. It is 0 until it is known.
}

// NewJudge returns a Judge for at most the given number of looks.
func NewJudge(looks int) *Judge {
	return &Judge{looks: float64(max(looks, 1)), before: map[string]map[Subject]Counts{}, about: map[Subject]*comparison{}, since: map[string]time.Duration{}}
}

// Look returns the reasons for which the canary is certainly worse than the others; none: it is not,
// or not yet certain. at is the time since the trial began. others must not be empty.
func (j *Judge) Look(at time.Duration, canary Node, others []Node) []string {
	reasons := j.troubles(at, canary, others)
	j.count(canary, func(c *comparison) *Counts { return &c.canary })
	for _, n := range others {
		j.count(n, func(c *comparison) *Counts { return &c.others })
	}
	// Each subject is compared in two ways, and each comparison can be wrong.
	limit := math.Log(j.looks * float64(2*len(j.about)) / falseAlarms)
	for _, s := range slices.SortedFunc(maps.Keys(j.about), bySubject) {
		if why := j.about[s].judge(limit); why != "" {
			reasons = append(reasons, fmt.Sprintf("%s %s: %s", s.Kind, s.Name, why))
		}
	}
	return reasons
}

// troubles returns the reasons that no other node has, and that have lasted.
func (j *Judge) troubles(at time.Duration, canary Node, others []Node) []string {
	var reasons []string
	for _, what := range slices.Sorted(maps.Keys(canary.Troubles)) {
		if slices.ContainsFunc(others, func(n Node) bool { _, too := n.Troubles[what]; return too }) {
			delete(j.since, what)
			continue
		}
		since, known := j.since[what]
		if !known {
			since = at
			j.since[what] = at
		}
		if t := canary.Troubles[what]; at-since >= t.Patience {
			reasons = append(reasons, what+": "+t.Reason)
		}
	}
	maps.DeleteFunc(j.since, func(what string, _ time.Duration) bool { _, still := canary.Troubles[what]; return !still })
	return reasons
}

// Open returns what did not work on the canary alone at the last look, but had not lasted long enough to
// be certain. A trial must not be kept in spite of it.
func (j *Judge) Open(canary Node) []string {
	var reasons []string
	for _, what := range slices.Sorted(maps.Keys(j.since)) {
		reasons = append(reasons, what+": "+canary.Troubles[what].Reason)
	}
	return reasons
}

func (j *Judge) count(n Node, into func(*comparison) *Counts) {
	for s, c := range n.Counts {
		if j.about[s] == nil {
			j.about[s] = &comparison{}
		}
		sum := into(j.about[s])
		*sum = sum.plus(c.since(j.before[n.Name][s]))
	}
	j.before[n.Name] = n.Counts
}

// judge ends the window if it has enough requests, and says what is certainly worse.
func (c *comparison) judge(limit float64) string {
	if min(c.canary.Requests, c.others.Requests) < fewest {
		return ""
	}
	c.errors.see(window{float64(c.canary.Errors), float64(c.canary.Requests), float64(c.others.Errors), float64(c.others.Requests)}, limit/burst)
	if all, othersAll := c.canary.answers(), c.others.answers(); c.unusual > 0 && min(all, othersAll) >= fewest {
		// The nodes may have different buckets. A bucket that contains the threshold must not count against the canary.
		slow, _ := c.canary.slower(c.unusual)
		_, othersSlow := c.others.slower(c.unusual)
		c.slow.see(window{float64(slow), float64(all), float64(othersSlow), float64(othersAll)}, limit/pause)
	}
	// The threshold for slow answers is fixed before the answers that it judges.
	if c.usual = c.usual.plus(c.others); c.usual.answers() >= enough {
		c.unusual = max(2*c.usual.Quantile(0.95), noticeable)
	}
	c.canary, c.others = Counts{}, Counts{}
	switch {
	case c.errors.sum() >= limit:
		return "more errors than on the other nodes"
	case c.slow.sum() >= limit:
		return fmt.Sprintf("more answers take longer than %v than on the other nodes", c.unusual.Round(time.Millisecond))
	}
	return ""
}
