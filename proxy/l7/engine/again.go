package engine

import (
	"slices"
	"time"
)

// Again has the connections that need another turn to read. Other connections get their turns first.
//
// Bulk transfers wait in a queue of their own, of which a round serves only a part. If each round served all of them,
// hundreds of downloads would make it last for a large part of a second, and a small request takes several rounds.
type Again[C interface{ Again() }] struct {
	list, bulk []C
	left       time.Time // At this time Run left bulk transfers waiting. It is zero if Run served all.
}

// In each round, bulk transfers get as much time as the loop's other work has taken, within these limits.
const leastForBulk, mostForBulk = 500 * time.Microsecond, 50 * time.Millisecond

// Add gives c another turn. bulk says that its last read has filled the buffer.
func (a *Again[C]) Add(c C, bulk bool) {
	if bulk {
		a.bulk = append(a.bulk, c)
	} else {
		a.list = append(a.list, c)
	}
}

// Empty reports whether no connection waits.
func (a *Again[C]) Empty() bool { return len(a.list)+len(a.bulk) == 0 }

// Run calls Again of the connections whose turn it is. Connections that are added meanwhile wait for a later call.
func (a *Again[C]) Run() {
	n, bulk := len(a.list), len(a.bulk)
	for i := range n {
		a.list[i].Again()
	}
	a.list = slices.Delete(a.list, 0, n)
	if bulk > 0 {
		a.runBulk(bulk)
	}
}

// runBulk gives turns to some of the first n bulk transfers.
func (a *Again[C]) runBulk(n int) {
	began, share := time.Now(), leastForBulk
	if !a.left.IsZero() {
		share = min(max(share, began.Sub(a.left)), mostForBulk)
	}
	served, took := 0, time.Duration(0)
	for ; served < n && took < share; served++ {
		a.bulk[served].Again()
		took = time.Since(began)
	}
	a.bulk, a.left = slices.Delete(a.bulk, 0, served), time.Time{}
	if served < n {
		a.left = began.Add(took)
	}
}
