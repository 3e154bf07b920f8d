package meter

import (
	"iter"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/clock"
)

// A sharded value is hot if it is used hotUses times within hotWithin, which is 50,000 times a second. Below that, a cache
// line that moves between CPUs costs little. Only few values can be that hot, so their copies take little memory.
const (
	hotUses   = 8192
	hotWithin = 160 * time.Millisecond
)

// sharded is a set of counters that all loops share until it is hot. From then on, each loop has its own.
type sharded[T any] struct {
	loops  atomic.Pointer[[MaxLoops]atomic.Pointer[padded[T]]] // nil: it has not been hot
	uses   atomic.Uint64
	marked atomic.Int64 // when uses was last a multiple of hotUses, by package clock
	shared T
}

// padded keeps the copies of different loops out of each other's cache lines.
type padded[T any] struct {
	value T
	_     [64]byte
}

// of returns the counters that a loop changes.
func (s *sharded[T]) of(loop int) *T {
	if loops := s.loops.Load(); loops != nil {
		return &made(&loops[uint(loop)%MaxLoops]).value
	}
	if s.uses.Add(1)%hotUses == 0 {
		if now := int64(clock.Now()); now-s.marked.Swap(now) < int64(hotWithin) {
			made(&s.loops)
		}
	}
	return &s.shared
}

// all returns the counters whose sum is the total.
func (s *sharded[T]) all() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		loops := s.loops.Load()
		if !yield(&s.shared) || loops == nil {
			return
		}
		for i := range loops {
			if own := loops[i].Load(); own != nil && !yield(&own.value) {
				return
			}
		}
	}
}

// Counter is a counter that many loops can increase without slowing each other down. The zero value is ready.
type Counter struct{ counts sharded[atomic.Uint64] }

// Inc counts an event on a loop.
func (c *Counter) Inc(loop int) { c.counts.of(loop).Add(1) }

// Add counts events that are rare, or that happen on no loop.
func (c *Counter) Add(n uint64) { c.counts.shared.Add(n) }

// Load returns the total.
func (c *Counter) Load() (total uint64) {
	for n := range c.counts.all() {
		total += n.Load()
	}
	return total
}
