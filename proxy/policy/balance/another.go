package balance

import (
	"math/bits"
	"math/rand/v2"
	"time"
)

// Tried is the set of members that were already tried for a request, by their positions. In a
// pool of more than 64 members, positions that differ by 64 share a bit. A member may
// therefore be skipped although it was not tried, which does no harm since there are others.
type Tried uint64

// MaxTried is the size of a full Tried.
const MaxTried = 64

// Len returns the size of the set.
func (t Tried) Len() int { return bits.OnesCount64(uint64(t)) }

// Has reports whether the member at position is in the set.
func (t Tried) Has(position int) bool { return t>>(uint(position)%64)&1 != 0 }

// Add puts the member at position into the set.
func (t *Tried) Add(position int) { *t |= 1 << (uint(position) % 64) }

// Remove takes the member at position out of the set.
func (t *Tried) Remove(position int) { *t &^= 1 << (uint(position) % 64) }

// Another picks a further member for a request that none of the tried members has accepted.
// It returns the member that the algorithm would choose without these. It does not use up a
// turn, so that the shares of the other members do not change. members is the number of
// members that p was made for. The result is -1 if all were tried.
func Another(p Picker, key uint64, now time.Duration, members int, tried Tried) int {
	at := 0
	switch p := p.(type) {
	case *leastConn:
		return p.another(tried)
	case *RoundRobin:
		// A random turn selects a random member by weight.
		for range maxRehash {
			if at = int(p.order[rand.Uint64N(uint64(len(p.order)))]); !tried.Has(at) {
				return at
			}
		}
	default:
		// With a hash algorithm, hash the key again, so that every node chooses the same
		// server.
		for range maxRehash {
			key = mix(key)
			if at = p.Pick(key, now); !tried.Has(at) {
				return at
			}
		}
	}
	for range members {
		if at = (at + 1) % members; !tried.Has(at) {
			return at
		}
	}
	return -1
}
