package canary

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

const (
	// Needed is how many requests the canary must get for each route, pool and listener that a change touches.
	Needed = 20
	// margin is the share of errors that the canary may have in total beyond what is tolerated. Smaller differences
	// take a longer trial, in which evidence finds them.
	margin = 0.02
	// undecided starts the reason of such a trial. The log has no field for it, because the previous release must
	// be able to read the command that ends a trial.
	undecided = "undecided: "
)

// Undecided reports whether a reason that Decide has returned means that there was too little evidence.
func Undecided(reason string) bool { return strings.HasPrefix(reason, undecided) }

// Decide looks at a trial that has run for ran of its duration, and returns how it ends. reason is empty if it continues.
// A change is kept only on evidence, unless it touches no traffic.
func (j *Judge) Decide(ran, duration time.Duration, scope Scope, canary Node, others []Node) (keep bool, reason string) {
	tried, compared := scope.narrow(canary, false), scope.narrowAll(others, true)
	var worse, doubts []string
	if len(others) > 0 {
		worse = j.Look(ran, tried, compared)
	}
	if ran >= duration && len(worse) == 0 {
		worse, doubts = scope.weigh(tried, compared, others)
		worse = append(j.Open(tried), worse...)
	}
	switch {
	case len(worse) > 0:
		return false, fmt.Sprintf("%s does worse than the others: %s", canary.Name, firstFew(worse))
	case ran < duration:
		return false, ""
	case len(others) == 0:
		return false, undecided + "no other node was left to compare the canary with"
	case len(doubts) > 0:
		return false, fmt.Sprintf("%s%s had too few requests in %v: %s. Use a longer --canary, a --canary-node that gets this traffic, or --confirm",
			undecided, canary.Name, duration, firstFew(doubts))
	}
	for _, w := range scope.watches {
		if w.needed {
			return true, fmt.Sprintf("%s did no worse than the others in %v", canary.Name, duration)
		}
	}
	return true, fmt.Sprintf("the change sends no requests to anything new, and nothing failed on %s in %v", canary.Name, duration)
}

// weigh judges the totals at the end of a trial. Not to have found the canary worse is not enough to keep it: Look
// needs several windows, each with requests on both sides. others has the reports that compared was made from.
func (s Scope) weigh(tried Node, compared, others []Node) (worse, doubts []string) {
	limit := math.Log(float64(len(s.watches)) / falseAlarms)
	for _, subject := range slices.SortedFunc(maps.Keys(s.watches), bySubject) {
		w, got, usual := s.watches[subject], tried.Counts[subject], total(compared, subject)
		name, share, allowed := subject.Kind+" "+subject.Name, got.errorShare(), allowedShare(usual)
		errs := fmt.Sprintf("%s: %d of %d requests failed, and %d of %d on the other nodes", name, got.Errors, got.Requests, usual.Errors, usual.Requests)
		switch {
		case w.removed && total(others, subject).Requests == 0:
		case w.removed && subject.Kind == Listener: // The canary cannot count the clients that it refuses.
			worse = append(worse, fmt.Sprintf("%s is removed, but still had %d requests on the other nodes", name, usual.Requests))
		case w.needed && got.Requests < Needed:
			doubt := fmt.Sprintf("%s got %d of the %d needed", name, got.Requests, Needed)
			if got.Errors > 0 {
				doubt += fmt.Sprintf(", and %d failed", got.Errors)
			}
			doubts = append(doubts, doubt)
		case share <= allowed:
		case usual.Requests >= Needed && float64(got.Requests)*divergence(share, allowed) >= limit:
			worse = append(worse, errs)
		case w.needed || w.removed:
			doubts = append(doubts, errs)
		}
	}
	return worse, doubts
}

func total(nodes []Node, s Subject) (sum Counts) {
	for _, n := range nodes {
		sum = sum.plus(n.Counts[s])
	}
	return sum
}

func (c Counts) errorShare() float64 {
	return min(float64(c.Errors)/float64(max(c.Requests, 1)), 1)
}

// allowedShare returns the share of errors up to which a canary is no worse than nodes with the given counts.
func allowedShare(usual Counts) float64 {
	share := usual.errorShare()
	return margin + min(tolerated*share, share+(1-share)/4)
}

// divergence is the Kullback-Leibler divergence of two shares, with seen > expected. n requests show such a share by
// chance with a probability of at most exp(-n*divergence) (the Chernoff bound).
func divergence(seen, expected float64) float64 {
	d := seen * math.Log(seen/expected)
	if seen < 1 {
		d += (1 - seen) * math.Log((1-seen)/(1-expected))
	}
	return d
}

func firstFew(reasons []string) string {
	const most = 5
	if len(reasons) > most {
		reasons = append(reasons[:most:most], fmt.Sprintf("and %d more", len(reasons)-most))
	}
	return strings.Join(reasons, "; ")
}
