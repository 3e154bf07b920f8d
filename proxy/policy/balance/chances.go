package balance

import "time"

// draws is how often Chances asks an algorithm that chooses at random.
const draws = 4096

// Chances returns, for each member of a picker, the probability that it gets the next request with this key. It asks
// the picker itself, and uses up no turn.
func Chances(p Picker, key uint64, now time.Duration, members int) []float64 {
	n := draws
	switch own := p.(type) {
	case *RoundRobin:
		p, n = &RoundRobin{order: own.order}, len(own.order) // A copy of the picker runs through one whole cycle.
	case *hashed:
		n = 1
	}
	out := make([]float64, members)
	for range n {
		if at := p.Pick(key, now); at >= 0 && at < members {
			out[at] += 1 / float64(n)
		}
	}
	return out
}
