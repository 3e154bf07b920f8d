// Package walk visits the connections of an event loop a few at a time, so that the loop keeps serving meanwhile.
//
// A list may change during a walk, if a new element is appended and the last element takes the place of one that is removed.
// Each element that is in the list throughout is visited. One that has moved may be visited twice.
package walk

import (
	"cmp"
	"math"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
)

// batch is how many elements are visited in one round of a loop. Closing that many connections takes a few milliseconds.
const batch = 256

// lookBatch is the same for visits that only read, which take about 0.1 µs each. A busy loop has few rounds in a second.
const lookBatch = 8 * batch

// Each calls visit for the elements of a list, and then done, which may be nil. It must be called on the loop. A short list
// is finished when Each returns.
func Each[T any](l loop.Loop, list *[]T, visit func(T), done func()) {
	w := &walk[T]{loop: l, list: list, left: len(*list), visit: visit, done: done}
	w.run()
}

// Look is like Each, for visits that make no system call.
func Look[T any](l loop.Loop, list *[]T, visit func(T), done func()) {
	w := &walk[T]{loop: l, list: list, left: len(*list), batch: lookBatch, visit: visit, done: done}
	w.run()
}

// Wait is like Each, but returns when the walk is finished. It does nothing if the loop has ended. It must not be called on a loop.
func Wait[T any](l loop.Loop, list *[]T, visit func(T)) {
	done := make(chan struct{})
	if l.Post(func() { Each(l, list, visit, func() { close(done) }) }) {
		<-done
	}
}

type walk[T any] struct {
	loop  loop.Loop
	list  *[]T
	left  int // The elements from this index on have been visited.
	batch int // 0: the constant
	visit func(T)
	done  func()
	delay func() time.Duration // how long the next visit must wait, or never; nil: no limit
	timer loop.Timer
}

// never is the delay that ends a walk.
const never time.Duration = math.MaxInt64

func (w *walk[T]) run() {
	for n := 1; ; n++ {
		if w.left = min(w.left, len(*w.list)); w.left == 0 {
			break
		}
		if w.delay != nil {
			if delay := w.delay(); delay == never {
				break
			} else if delay > 0 {
				w.timer.Fire = w.run
				w.loop.Arm(&w.timer, max(delay, loop.Tick))
				return
			}
		}
		w.left--
		w.visit((*w.list)[w.left])
		if n%cmp.Or(w.batch, batch) == 0 && w.loop.Post(w.run) { // A loop that is ending has no next round.
			return
		}
	}
	if w.done != nil {
		w.done()
	}
}
