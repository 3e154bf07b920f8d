package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// room is how much garbage may collect at least before Go collects it.
const room = 32 << 20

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
	least := uint64(room)
	if limit := Limit(); limit > 0 {
		least = min(least, limit/16)
	}
	a := &afterCollection{
		least: least, floor: floor{percent: lean, since: time.Now()},
		read: []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/cpu/classes/gc/total:cpu-seconds"}},
	}
	a.adjust()
}

// afterCollection sets Go's percentage after each collection.
type afterCollection struct {
	least   uint64
	read    []metrics.Sample
	floor   floor
	percent int
}

func (a *afterCollection) adjust() {
	metrics.Read(a.read)
	a.floor.follow(time.Now(), a.read[1].Value.Float64())
	p := percentFor(a.read[0].Value.Uint64(), a.least, a.floor.percent)
	// Do this only after a large change, or at the floor. It stops all goroutines for a moment, and
	// while the size of the heap changes, Go returns memory to the system that it needs again soon.
	if p < a.percent/2 || p > a.percent*5/2 || p == a.floor.percent && p != a.percent {
		a.percent = p
		debug.SetGCPercent(p)
	}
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
