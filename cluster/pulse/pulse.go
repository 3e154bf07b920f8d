// Package pulse lets regular work share the wake-ups of an idle process, which cost more than most of that work. A pulse
// is a multiple of 100 ms on the wall clock. The node's own probes and those of steering use the same moments.
package pulse

import "time"

// Interval is the time between two pulses.
const Interval = 100 * time.Millisecond

// Within returns the time until the last pulse that comes within d. The timer that has just fired may have been a little
// early, since it uses another clock, so the result may be up to 5 ms longer than d.
func Within(d time.Duration) time.Duration {
	d += 5 * time.Millisecond
	return d - time.Duration(time.Now().Add(d).UnixNano()%int64(Interval))
}
