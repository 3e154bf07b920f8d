package walk

import (
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
)

// These apply to all loops of a process together.
const (
	atOnce    = 1000 // So many connections are closed without a delay.
	leastRate = 2000 // closes per second, if the deadline does not require more
)

// restFor is the pause after a walk for each element of the list. It keeps repeated walks below a few percent of the loop's time.
const restFor = 2 * time.Microsecond

// Pace spreads the closes of one loop over time, so that the clients do not all reconnect at once. It is a token bucket. Only
// the loop may use it, and Plan must be called first.
type Pace struct {
	rate, burst, tokens float64       // rate is per second
	filled              time.Duration // when tokens were added last
	walking             bool
	rested              time.Duration // No walk starts before this time.
}

// Plan sets the rate for a loop that has some connections, and is one of several loops. All can be closed within a third of
// the time left, which leaves the rest for requests in flight. If left is 0, there is no deadline. The rate of a walk
// that is under way only rises.
func (p *Pace) Plan(connections, loops int, left time.Duration) {
	rate := closeRate(connections, loops, left)
	if p.walking {
		rate = max(rate, p.rate)
	}
	// The bucket must hold what accumulates while the timer is late.
	p.rate, p.burst, p.rested = rate, max(atOnce/float64(loops), rate/10, 1), 0
	if !p.walking {
		p.tokens = p.burst
	}
}

func closeRate(connections, loops int, left time.Duration) float64 {
	rate := leastRate / float64(loops)
	if left != 0 {
		rate = max(rate, 3*float64(connections)/max(left, time.Millisecond).Seconds())
	}
	return rate
}

// Walking reports whether a walk is under way.
func (p *Pace) Walking() bool { return p.walking }

func (p *Pace) delay(now time.Duration) time.Duration {
	p.tokens, p.filled = min(p.tokens+p.rate*(now-p.filled).Seconds(), p.burst), now
	if p.tokens < 1 {
		return loop.Tick
	}
	return 0
}

// Paced is like [Each], but waits whenever visit has closed as many connections as p allows. It does nothing if p's last walk
// is under way or has only just finished, so it can be called often.
func Paced[T any](l loop.Loop, p *Pace, list *[]T, visit func(T) (closed bool)) {
	if p.walking || l.Now() < p.rested {
		return
	}
	w := &walk[T]{loop: l, list: list, left: len(*list), delay: func() time.Duration { return p.delay(l.Now()) }}
	w.visit = func(element T) {
		if visit(element) {
			p.tokens--
		}
	}
	w.done = func() { p.walking, p.rested = false, l.Now()+time.Duration(len(*list))*restFor }
	p.walking = true
	w.run()
}
