package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
)

// room is how much garbage may collect at least before Go collects it.
const room = 32 << 20

// leastRoom returns room, or less under a low limit.
func leastRoom() uint64 {
	if limit := budget.Memory.Limit(); limit > 0 {
		return min(room, uint64(limit)/16)
	}
	return room
}

// Garbage may take this many percent of the memory in use, if that is more than room.
const (
	lean  = 40  // while collections cost little
	usual = 100 // Go's default
)

// These are shares of a core that collections take, on average over a period. Above costly, the
// usual percentage holds, until they take less than cheap. The period is long enough that a burst
// of garbage, as from a change of the configuration, does not count.
const (
	costly = 0.2
	cheap  = 0.05
	period = 10 * time.Second
)

// Spare adapts how often Go collects garbage. By default, it does so whenever the heap has doubled.
// A node in which only 5 MB are in use would do so many times a second under TLS handshakes, for a
// tenth of their cost. A node with a large configuration would need twice its memory, although it
// makes little garbage. A percentage in the environment (GOGC) takes precedence.
func Spare() {
	if os.Getenv("GOGC") != "" {
		return
	}
	a := &afterCollection{
		floor: floor{percent: lean, since: time.Now()},
		read:  []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/cpu/classes/gc/total:cpu-seconds"}},
	}
	a.adjust()
	sparing.Store(a)
}

// sparing is what Spare has started. There is only one, as there is only one heap.
var sparing atomic.Pointer[afterCollection]

// Expect says that the heap will soon have this many bytes. While less than half of that is in use, no
// garbage is collected below that size, but only for some seconds. Otherwise a heap that grows from nothing
// to that of a large configuration would be searched a dozen times on its way. Expect does nothing
// without Spare.
func Expect(heap uint64) {
	a := sparing.Load()
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	metrics.Read(a.read)
	a.expected, a.until = heap, time.Now().Add(period)
	if p := percentUpTo(a.read[0].Value.Uint64(), heap); p > a.percent {
		a.set(p, true)
	}
}

// afterCollection sets Go's percentage after each collection.
type afterCollection struct {
	mu       sync.Mutex
	read     []metrics.Sample
	floor    floor
	percent  int
	raised   bool      // percent is for what is expected, and holds only for one collection
	expected uint64    // see Expect
	until    time.Time // when expected ends
}

func (a *afterCollection) set(percent int, raised bool) {
	a.percent, a.raised = percent, raised
	debug.SetGCPercent(percent)
}

// follow sets the percentage for a heap in which some bytes are in use.
func (a *afterCollection) follow(now time.Time, live uint64) {
	p := percentFor(live, leastRoom(), a.floor.percent)
	if up := percentUpTo(live, a.expected); up > p && now.Before(a.until) {
		a.set(up, true)
		return
	}
	// Do this only after a large change, or at the floor. It stops all goroutines for a moment, and
	// while the size of the heap changes, Go returns memory to the system that it needs again soon.
	// A percentage that is too low is corrected sooner, since it makes collections more frequent.
	if a.raised || p < a.percent/2 || p > a.percent*5/4 || p == a.floor.percent && p != a.percent {
		a.set(p, false)
	}
}

func (a *afterCollection) adjust() {
	a.mu.Lock()
	defer a.mu.Unlock()
	metrics.Read(a.read)
	now := time.Now()
	a.floor.follow(now, a.read[1].Value.Float64())
	a.follow(now, a.read[0].Value.Uint64())
	// The finalizer of an object that nothing refers to runs after the next collection.
	runtime.SetFinalizer(&struct{ *afterCollection }{a}, func(s *struct{ *afterCollection }) { s.adjust() })
}

// floor is the lowest percentage, which depends on what collections have cost lately.
type floor struct {
	percent int
	since   time.Time // when the present period began
	spent   float64   // seconds of CPU time that all collections had taken by then
}

func (f *floor) follow(now time.Time, spent float64) {
	lasted := now.Sub(f.since)
	if lasted < period {
		return
	}
	switch share := (spent - f.spent) / lasted.Seconds(); {
	case share > costly:
		f.percent = usual
	case share < cheap:
		f.percent = lean
	}
	f.since, f.spent = now, spent
}

// percentFor returns how much the heap may grow, in percent of what is in use: so much that there is
// least room, but between floor and 800.
func percentFor(live, least uint64, floor int) int {
	return max(floor, int(min(least*100/max(live, 1), 800)))
}

// percentUpTo returns the percentage with which Go collects garbage when the heap has a size. It returns 0
// if more than half of that is in use.
func percentUpTo(live, heap uint64) int {
	const smallest = 4 << 20 // Go takes a smaller heap for one of this size
	if live > heap/2 {
		return 0
	}
	return int((heap - live) * 100 / max(live, smallest))
}
