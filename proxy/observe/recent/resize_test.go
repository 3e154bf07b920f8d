package recent

import "testing"

func TestAStoreFollowsItsNewSize(t *testing.T) {
	const small, large = 8 * chunkSize, 64 * chunkSize
	s, n := New(small), 0
	fill := func() int {
		w := s.Writer()
		for range 50_000 {
			n++
			w.Add(request(n, "", "cart", 200))
		}
		w.Flush()
		return s.others.chunks * chunkSize
	}
	fill()
	s.Resize(large)
	if got := fill(); got != large {
		t.Errorf("the enlarged store has %d bytes", got)
	}
	s.Resize(small)
	if got, latest := s.others.chunks*chunkSize, numbers(s.Search(Query{Limit: 1})); got != small || len(latest) != 1 || latest[0] != n {
		t.Errorf("the reduced store has %d bytes, and its latest entry is %v", got, latest)
	}
}
