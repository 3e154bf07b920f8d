package route

import (
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"
)

// Places that are spread evenly hit each target as often as its weight says,
// except for one place at each of its ends.
func TestSplitShares(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		weights := rapid.SliceOfN(rapid.IntRange(0, 256), 1, 12).Draw(t, "weights")
		s := NewSplit(weights)
		sum := 0
		for _, w := range weights {
			sum += w
		}
		if sum == 0 {
			if got := s.Pick(rapid.Uint64().Draw(t, "place")); got != None {
				t.Fatalf("side %d, and all weigh 0", got)
			}
			return
		}
		const places = 1 << 13
		offset := rapid.Uint64Range(0, 1<<51-1).Draw(t, "offset")
		counts := make([]int, len(weights))
		for i := range uint64(places) {
			counts[s.Pick(i<<51+offset)]++
		}
		for i, w := range weights {
			if off := counts[i]*sum - places*w; off > sum || off < -sum || w == 0 && counts[i] > 0 {
				t.Fatalf("side %d of weight %d of %d got %d of %d", i, w, sum, counts[i], places)
			}
		}
	})
}

func TestASplitWithoutSidesPicksNone(t *testing.T) {
	if side := NewSplit(nil).Pick(1); side != None {
		t.Errorf("side %d was picked", side)
	}
}

func BenchmarkSplit(b *testing.B) {
	s := NewSplit([]int{95, 5})
	b.ReportAllocs()
	for b.Loop() {
		s.Pick(rand.Uint64())
	}
}
