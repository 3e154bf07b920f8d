// Package pulse lets regular work share the wake-ups of an idle process, which cost more than most of that work. A pulse
// is a multiple of 100 ms on the wall clock. The node's own probes and those of steering use the same moments.
package pulse

import "time"

// Interval is the time between two pulses.
const Interval = 100 * time.Millisecond

// The timer that has just fired may have been a little early, since it uses another clock. So a pulse that comes within
// this time counts as past.
const early = 5 * time.Millisecond

// Within returns the time until the last pulse that comes within d. The result may be up to 5 ms longer than d.
func Within(d time.Duration) time.Duration {
	d += early
	return d - time.Duration(time.Now().Add(d).UnixNano()%int64(Interval))
}

// Next returns the time until the next multiple of a period on the wall clock. The period must be a multiple of Interval.
// Work with the same period then runs together.
func Next(period time.Duration) time.Duration {
	return early + period - time.Duration(time.Now().Add(early).UnixNano()%int64(period))
}

// After is like time.After, for the time that Next returns.
func After(period time.Duration) <-chan time.Time { return time.After(Next(period)) }
