package report

import (
	"fmt"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// Trend compares how long failover has taken lately with how long it took before. Failover is the longest time in
// which clients had failures.
type Trend struct {
	// RecentMS is the median of the last four weeks.
	RecentMS float64 `json:"recent_median_ms"`
	// RecentRuns is how many runs that is of.
	RecentRuns int `json:"recent_runs"`
	// BeforeMS is the median of the twelve weeks before them.
	BeforeMS float64 `json:"before_median_ms"`
	// BeforeRuns is how many runs that is of.
	BeforeRuns int `json:"before_runs"`
	// Slower says that failover has become slower, and that this is hardly chance.
	Slower bool `json:"slower"`
}

const (
	latestTime = 28 * 24 * time.Hour
	beforeTime = 3 * latestTime

	// A trend counts as slower if the median has grown by at least a quarter and by slowerBy, and if such a
	// difference would be seen in less than 15 of 10,000 comparisons of runs that differ by chance alone. Four runs
	// in four weeks are enough for that, if they are slower than all or nearly all of the twelve before.
	slowerFactor = 1.25
	slowerBy     = 20.0 // ms; the probes themselves are some milliseconds apart
	slowerOdds   = 0.0015

	trendRuns = 40 // the newest runs that are compared, of each time
)

// TrendOf compares the newest of some drills with earlier ones of the same kind in the same place. The entries are
// the newest first, as in History. Runs that show nothing do not count. It returns nil if there is nothing to
// compare.
func TrendOf(drills []Entry) *Trend {
	if len(drills) == 0 {
		return nil
	}
	last := drills[0]
	var recent, before []float64
	for _, e := range drills {
		age := last.Started.Sub(e.Started)
		switch {
		case !e.Valid || e.Drill != last.Drill || e.HTTP3 != last.HTTP3 || e.Site != last.Site || e.Runs != last.Runs || age < 0:
		case age < latestTime && len(recent) < trendRuns:
			recent = append(recent, e.LongestGapMS)
		case age >= latestTime && age < latestTime+beforeTime && len(before) < trendRuns:
			before = append(before, e.LongestGapMS)
		}
	}
	if len(recent) == 0 || len(before) == 0 {
		return nil
	}
	slices.Sort(recent)
	slices.Sort(before)
	t := &Trend{RecentMS: oracle.Percentile(recent, 50), RecentRuns: len(recent), BeforeMS: oracle.Percentile(before, 50), BeforeRuns: len(before)}
	t.Slower = t.RecentMS >= slowerFactor*t.BeforeMS && t.RecentMS-t.BeforeMS >= slowerBy && byChance(recent, before) < slowerOdds
	return t
}

// String says the trend in a sentence.
func (t Trend) String() string {
	figures := fmt.Sprintf("%s in the last four weeks (median of %d), and %s in the twelve weeks before (median of %d)", span(t.RecentMS), t.RecentRuns, span(t.BeforeMS), t.BeforeRuns)
	if t.Slower {
		return "Failover has become slower: " + figures + "."
	}
	return "Failover: " + figures + "."
}

// byChance returns how likely it is that values of the same kind differ at least as much as these, with recent as
// the larger ones. It is the exact test of Wilcoxon for the sum of ranks (Biometrics Bulletin 1, 1945), which
// assumes nothing of how the values are spread, and gives equal ones their mean rank.
func byChance(recent, before []float64) float64 {
	all := slices.Sorted(slices.Values(slices.Concat(recent, before)))
	ranks := make([]int, len(all)) // doubled, so that means are whole numbers
	for i := 0; i < len(all); {
		end := i
		for end < len(all) && all[end] == all[i] {
			end++
		}
		for k := i; k < end; k++ {
			ranks[k] = i + 1 + end
		}
		i = end
	}
	seen, most := 0, 0
	for _, v := range recent {
		i, _ := slices.BinarySearch(all, v)
		seen += ranks[i]
	}
	for _, r := range ranks {
		most += r
	}
	// ways[n][s] is in how many ways n of the values have ranks with the sum s.
	ways := make([][]float64, len(recent)+1)
	for n := range ways {
		ways[n] = make([]float64, most+1)
	}
	ways[0][0] = 1
	for _, r := range ranks {
		for n := len(recent); n > 0; n-- {
			for s := most; s >= r; s-- {
				ways[n][s] += ways[n-1][s-r]
			}
		}
	}
	total, extreme := 0.0, 0.0
	for s, w := range ways[len(recent)] {
		total += w
		if s >= seen {
			extreme += w
		}
	}
	return extreme / total
}
