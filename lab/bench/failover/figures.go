package failover

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Seen is the effect of a fault, or of its end, on the clients.
type Seen struct {
	Gap    time.Duration `json:"gap_ns"` // longest outage that began in this time
	Failed int           `json:"failed"` // number of failed new connections
	Sent   int           `json:"sent"`
}

// Turn is the result of one fault of one contender, which was injected and reverted once.
type Turn struct {
	Contender string        `json:"contender"`
	Fault     Fault         `json:"fault"`
	Round     int           `json:"round"` // from 1
	Victim    string        `json:"victim"`
	Took      time.Duration `json:"inject_took_ns"` // time of the injection, for example of a drain
	During    Seen          `json:"during"`
	After     Seen          `json:"after"`              // after the fault was reverted
	Returned  bool          `json:"returned"`           // the victim had traffic again in time
	Failures  []string      `json:"failures,omitempty"` // kinds of failures, with their numbers
	Invalid   []string      `json:"invalid,omitempty"`  // It lists the reasons why the turn proves nothing.
}

// Spread has the median and the worst value.
type Spread[T cmp.Ordered] struct {
	Median T `json:"median"`
	Worst  T `json:"worst"`
}

// spreadOf returns the median and the worst value. It sorts its argument. If there are two
// values in the middle, it takes the worse one.
func spreadOf[T cmp.Ordered](all []T) Spread[T] {
	if len(all) == 0 {
		return Spread[T]{}
	}
	slices.Sort(all)
	return Spread[T]{Median: all[len(all)/2], Worst: all[len(all)-1]}
}

// Figure is the result of a contender in a row, from all its turns.
type Figure struct {
	Row       Row                   `json:"row"`
	Contender string                `json:"contender"`
	Turns     int                   `json:"turns"` // number of valid turns
	Gap       Spread[time.Duration] `json:"gap_ns"`
	Failed    Spread[int]           `json:"failed"`
	NotBack   int                   `json:"not_back,omitempty"` // After this many turns, the victim got no traffic again.
	Invalid   []string              `json:"invalid,omitempty"`  // It lists the reasons why the other turns prove nothing.
}

// figuresOf returns the figures of all turns, by row and contender. Rows without turns have
// none.
func figuresOf(turns []Turn) []Figure {
	var figures []Figure
	for _, row := range Rows() {
		for _, c := range Contenders() {
			if f, ok := figureOf(row, c.Name, turns); ok {
				figures = append(figures, f)
			}
		}
	}
	return figures
}

func figureOf(row Row, contender string, turns []Turn) (f Figure, some bool) {
	f = Figure{Row: row, Contender: contender}
	var gaps []time.Duration
	var failed []int
	for _, t := range turns {
		during := Row(t.Fault) == row
		if t.Contender != contender || !during && t.Fault.after() != row {
			continue
		}
		some = true
		if len(t.Invalid) > 0 {
			for _, why := range t.Invalid {
				f.Invalid = append(f.Invalid, fmt.Sprintf("%s, round %d: %s", t.Fault, t.Round, why))
			}
			continue
		}
		seen := t.After
		if during {
			seen = t.During
		} else if !t.Returned {
			f.NotBack++
		}
		f.Turns++
		gaps, failed = append(gaps, seen.Gap), append(failed, seen.Failed)
	}
	f.Gap, f.Failed = spreadOf(gaps), spreadOf(failed)
	return f, some
}

// Row is a row of figures: the effect on clients of a fault, or of its end.
type Row string

// The other rows have the names of faults. These two are for the time after the fault was
// reverted.
const (
	Back Row = "back" // after every fault except the partition
	Heal Row = "heal" // after the partition
)

// Rows returns all rows, in the order of the report.
func Rows() []Row {
	return []Row{Row(Kill), Row(Silence), Row(Link), Row(Freeze), Row(Stop), Back, Row(Partition), Heal}
}

// after returns the row for the time after a fault.
func (f Fault) after() Row {
	if f == Partition {
		return Heal
	}
	return Back
}

// counts reports whether a row is compared by the number of failed connections, which should
// be 0 after a fault and in a planned stop. The other rows are compared by the gap.
func (r Row) counts() bool { return slices.Contains([]Row{Row(Stop), Back, Heal}, r) }

// target is the value that Pharos must reach in its worst turn.
type target struct {
	gap    time.Duration // longest gap, unless the row counts
	failed int           // largest number of failed connections, if it does
}

// goals returns the goal of a contender in a row. Only Pharos has goals.
func goals(c Contender, r Row) (target, bool) {
	if !c.Ours {
		return target{}, false
	}
	if r.counts() {
		return target{}, c.Segment || r != Heal
	}
	gaps := map[Row]time.Duration{Row(Kill): 120, Row(Silence): 250, Row(Link): 120, Row(Freeze): 250}
	if c.Segment {
		gaps = map[Row]time.Duration{Row(Kill): 150, Row(Silence): 400, Row(Link): 400, Row(Freeze): 400, Row(Partition): 400}
	}
	switch {
	case c.bfd == fastBFD:
		gaps[Row(Silence)], gaps[Row(Freeze)] = 120, 120
	case c.lease == fastLease:
		gaps[Row(Silence)], gaps[Row(Freeze)], gaps[Row(Link)] = 60, 60, 60
	case c.lease == 100*time.Millisecond:
		gaps[Row(Silence)] = 250
	}
	gap, ok := gaps[r]
	return target{gap: gap * time.Millisecond}, ok
}
