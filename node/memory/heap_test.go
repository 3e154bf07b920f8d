package memory

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
)

func TestPercentFor(t *testing.T) {
	for _, tt := range []struct {
		live uint64
		want int
	}{{0, 800}, {8 << 20, 400}, {32 << 20, 100}, {1 << 30, 100}} {
		if got := percentFor(tt.live, 32<<20); got != tt.want {
			t.Errorf("%d bytes in use: %d %%, want %d", tt.live, got, tt.want)
		}
	}
}

// A heap that has grown is collected as by default, and one that has shrunk is not.
func TestSpareFollowsTheHeap(t *testing.T) {
	t.Setenv("GOGC", "")
	was := debug.SetGCPercent(100)
	defer debug.SetGCPercent(was)
	// This only reads. To set the percentage and put it back could undo what a finalizer sets in between.
	current := func() int {
		percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(percent)
		return int(percent[0].Value.Uint64())
	}
	Spare()
	if p := current(); p <= 100 {
		t.Errorf("a small heap: %d %%, want more than 100", p)
	}
	large := make([]byte, 64<<20)
	for i := 0; current() > 110; i++ {
		if i > 1000 {
			t.Fatalf("a large heap: %d %%, want about 100", current())
		}
		runtime.GC()
		runtime.Gosched()
	}
	runtime.KeepAlive(large)
	large = nil
	for i := 0; current() <= 110; i++ {
		if i > 1000 {
			t.Fatalf("it is small again: %d %%, want more than 100", current())
		}
		runtime.GC()
		runtime.Gosched()
	}
}
