package route

import "math/bits"

// Split distributes requests over several sides by weight, for canary releases.
// It is immutable, and safe for concurrent use.
//
// The sides are consecutive intervals on a line, each as long as its weight,
// and a number selects the interval that contains it. If a side grows at the
// expense of its neighbour, it keeps all its clients. With two sides, a change
// from 5 of 100 to 10 moves only the clients that must move.
type Split struct {
	ends []uint64 // end of each side's interval; the last is the sum of the weights
}

// NewSplit makes a split of sides with these weights, which must not be negative.
// A side of weight 0 gets no requests.
func NewSplit(weights []int) *Split {
	s := &Split{ends: make([]uint64, len(weights))}
	end := uint64(0)
	for i, w := range weights {
		end += uint64(w)
		s.ends[i] = end
	}
	return s
}

// Pick returns the index of the side for a place. place is a random number of
// 64 bits, or the [Key] of a client that should always get the same side. If no
// side has a weight above 0, Pick returns None.
func (s *Split) Pick(place uint64) int {
	if len(s.ends) == 0 {
		return None
	}
	// The high word of the product scales the place to the line without a
	// division, and without the bias of a remainder.
	at, _ := bits.Mul64(place, s.ends[len(s.ends)-1])
	for i, end := range s.ends {
		if at < end {
			return i
		}
	}
	return None
}

// Key returns the place of a client in a Split. It is the same on every node
// and in every version of Pharos. It depends on the split's name, so that
// different canaries get different clients.
func Key(split string, client []byte) uint64 {
	// FNV-1a, whose high bits are poor for short inputs, and MurmurHash3's
	// finalizer, which spreads each bit over all.
	const prime = 1099511628211
	h := uint64(14695981039346656037)
	for i := range len(split) {
		h = (h ^ uint64(split[i])) * prime
	}
	h = (h ^ 0xff) * prime // separates the name from the client; 0xff does not occur in UTF-8
	for _, c := range client {
		h = (h ^ uint64(c)) * prime
	}
	h = (h ^ h>>33) * 0xff51afd7ed558ccd
	h = (h ^ h>>33) * 0xc4ceb9fe1a85ec53
	return h ^ h>>33
}
