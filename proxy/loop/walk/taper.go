package walk

import (
	"context"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
)

// Taper is like [Each], for connections that may stay open until a deadline, but must not all close then. It visits each as late as
// the rate of [Pace] allows, and so only in the last third of the time left. It omits as many as may close at once. l is one of
// several loops. The walk stops when ctx ends.
func Taper[T any](ctx context.Context, l loop.Loop, list *[]T, loops int, left time.Duration, visit func(T)) {
	deadline, rate := l.Now()+left, closeRate(len(*list), loops, left)
	w := &walk[T]{loop: l, list: list, left: len(*list), visit: visit}
	w.delay = func() time.Duration {
		excess := w.left - atOnce/loops
		if excess <= 0 || ctx.Err() != nil {
			return never
		}
		return deadline - l.Now() - time.Duration(float64(excess)/rate*float64(time.Second))
	}
	w.run()
}
