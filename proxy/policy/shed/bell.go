package shed

import "sync/atomic"

// Bell wakes the goroutine that reports this node's clients to the other nodes. Until that
// goroutine calls Hush, a further Ring costs only one atomic load.
type Bell struct {
	rung atomic.Bool
	c    chan struct{}
	of   *Bell // Ringing a part also rings this bell. It is nil unless Part made the Bell.
}

// NewBell returns a Bell that has not been rung.
func NewBell() *Bell { return &Bell{c: make(chan struct{}, 1)} }

// Part returns a bell that wakes the listener of b, and remembers by itself that it was rung.
func (b *Bell) Part() *Bell { return &Bell{of: b} }

// Rung says whether the bell was rung since the last Hush.
func (b *Bell) Rung() bool { return b.rung.Load() }

// Ring wakes the listener. It never blocks.
func (b *Bell) Ring() {
	if b.rung.Load() || b.rung.Swap(true) {
		return
	}
	if b.of != nil {
		b.of.Ring()
		return
	}
	select {
	case b.c <- struct{}{}:
	default:
	}
}

// C receives a value after Ring, also after that of a part. It is nil for a part. Its reader calls Hush before it looks for news.
func (b *Bell) C() <-chan struct{} { return b.c }

// Hush makes the next Ring wake the listener again.
func (b *Bell) Hush() { b.rung.Store(false) }
