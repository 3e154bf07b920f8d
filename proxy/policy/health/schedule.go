package health

import "time"

// IntervalOf returns the mean time from the start of one check to the start of the next,
// for a server with the state machine m. It is FastInterval while the last
// results contradict the state, DownInterval while the server is unhealthy, and
// otherwise Interval. c must have its defaults filled in.
func (c Config) IntervalOf(m *Machine) time.Duration {
	switch {
	case m.Pending():
		return c.FastInterval
	case m.State() == Unhealthy:
		return c.DownInterval
	}
	return c.Interval
}

// Jitter changes an interval by up to 10 %, so that checks which began together drift apart. r is a random number in [0, 1).
func Jitter(interval time.Duration, r float64) time.Duration {
	return time.Duration(float64(interval) * (0.9 + 0.2*r))
}

// Wait returns the result of IntervalOf with a Jitter.
func (c Config) Wait(m *Machine, r float64) time.Duration { return Jitter(c.IntervalOf(m), r) }

// The first checks are spread over a time that is short enough for a quick
// start of the node, and long enough to avoid a burst of checks.
const (
	firstAtLeast = 100 * time.Millisecond
	firstRate    = 5000 // checks per second
)

// First returns the delay before the i-th (from 0) of n checks that are added
// together. The checks are spread over 100 ms or, if there are many, started at
// 5000 a second, but all start within interval. Each check has its own time
// slot, and r, a random number in [0, 1), determines its position within the
// slot.
func First(i, n int, interval time.Duration, r float64) time.Duration {
	window := max(firstAtLeast, time.Duration(n)*time.Second/firstRate)
	return time.Duration(float64(min(window, interval)) * (float64(i) + r) / float64(max(n, 1)))
}
