package balance

import (
	"math"
	"math/bits"
	"sync/atomic"
)

// The lookup table of Maglev (Eisenbud et al., NSDI 2016, section 3.4): each
// server steps through the entries in an order of its own, and an entry
// belongs to the server whose step on it comes first.
//
// The table is filled differently than in the paper. There, a server whose step
// meets a taken entry takes its next step at once. This makes the shares equal,
// but each server then affects all others: when one of 1,000 leaves, 7.0 times
// the ideal share of the keys moves with the paper's 65,537 entries, and still
// 4.3 times with 655,373. Here, such a step is simply lost. Each server has
// fixed times for its steps (the k-th step of weight w at (k + a constant of
// its own)/w). When a server leaves, because it is unhealthy or was removed
// from the configuration, only its own entries change. The measured share of
// moved keys is 1.07 times the ideal one, also when a weight changes. The
// disadvantage is that the shares vary: among 1,000 equal servers by 2.2 %
// (standard deviation; the largest share is 7 % above the mean), among 100 by
// 0.7 %. This requires more entries than in the paper.
//
// The number of entries is the same for every pool, since a change of it would
// move all keys. Filling all of them takes 10 to 30 ms, which is too long for hundreds
// of pools. So each of the 256 blocks is filled when a key first needs it. A full table
// has 256 KiB for up to 4 members, 512 KiB for up to 16, and 2 MiB for more than 256.
const (
	tableBits = 20
	// The table is filled in blocks that fit into a core's L1 cache.
	blockBits = 12

	// stepsPerEntry limits the number of steps. With 4, a share of e^-4, 1.8 %,
	// of the entries gets no step. More steps would reduce this share, but cost
	// more time.
	stepsPerEntry = 4
	// Times are integers, and steps end at 1<<deadlineBits. Integers give the
	// same result on all architectures, unlike floating-point numbers with
	// fused multiplication.
	deadlineBits = 40
	ownerBits    = 64 - deadlineBits
)

// Steps go to random entries (Knuth's linear congruential generator, as in
// MMIX) instead of following a permutation. With a permutation, a server with a
// large weight would reach all entries early and get more than its share.
const (
	multiplier = 6364136223846793005
	increment  = 1442695040888963407
)

// maxMembers is the maximum number of members in a table.
const maxMembers = 1 << 16

// table maps the first tableBits bits of a key to the position of a member.
type table struct {
	steppers []stepper
	width    uint64 // An entry has this many bits: a power of two, so that it is within one word.
	blocks   [1 << (tableBits - blockBits)]atomic.Pointer[[]uint64]
}

// stepper is a member with the time from one of its steps to the next.
type stepper struct{ id, interval uint64 }

const block = 1 << blockBits

// newTable makes a table. Which member owns an entry depends only on the IDs
// and weights, not on the order of the members or an earlier table.
func newTable(members []Member) *table {
	sum := uint64(0)
	for _, m := range members {
		sum += uint64(m.weight())
	}
	t := &table{steppers: make([]stepper, len(members)), width: 1}
	for i, m := range members {
		hi, lo := bits.Mul64(1<<deadlineBits, sum)
		interval, _ := bits.Div64(hi, lo, stepsPerEntry*block*uint64(m.weight()))
		t.steppers[i] = stepper{m.ID, interval}
	}
	for 1<<t.width < len(members) {
		t.width *= 2
	}
	return t
}

func (t *table) owner(key uint64) int {
	if len(t.steppers) == 1 {
		return 0
	}
	entry := key >> (64 - tableBits)
	words := t.blocks[entry/block].Load()
	if words == nil {
		words = t.fill(entry / block) // Another goroutine may do the same, with the same result.
	}
	bit := entry % block * t.width
	return int((*words)[bit/64] >> (bit % 64) & (1<<t.width - 1))
}

// fill makes one block.
func (t *table) fill(b uint64) *[]uint64 {
	var first [block]uint64 // time << ownerBits | owner of the first step
	for i := range first {
		first[i] = math.MaxUint64
	}
	for i, m := range t.steppers {
		h := mix(m.id ^ mix(b))
		due, _ := bits.Mul64(mix(h), m.interval) // a random time in the first interval
		for at := h; due < 1<<deadlineBits; due += m.interval {
			at = at*multiplier + increment
			entry := &first[at>>(64-blockBits)]
			*entry = min(*entry, due<<ownerBits|uint64(i))
		}
	}
	words := make([]uint64, block*t.width/64)
	for i, f := range &first {
		// An entry without a step gets the owner of another entry, which is found by hashing the entry's number. It
		// therefore also changes only when that owner leaves.
		for h := b<<blockBits | uint64(i); f == math.MaxUint64; {
			h = mix(h)
			f = first[h%block]
		}
		bit := uint64(i) * t.width
		words[bit/64] |= f & (1<<ownerBits - 1) << (bit % 64)
	}
	t.blocks[b].Store(&words)
	return &words
}
