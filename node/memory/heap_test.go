package memory

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"
)

func TestPercentFor(t *testing.T) {
	for _, tt := range []struct {
		live uint64
		want int
	}{{0, 800}, {8 << 20, 400}, {32 << 20, 100}, {64 << 20, 50}, {1 << 30, lean}} {
		if got := percentFor(tt.live, 32<<20, lean); got != tt.want {
			t.Errorf("%d bytes in use: %d %%, want %d", tt.live, got, tt.want)
		}
	}
}

func TestGarbageGetsMoreRoomWhileCollectionsAreCostly(t *testing.T) {
	now, spent := time.Now(), 0.0
	f := floor{percent: lean, since: now}
	for _, step := range []struct {
		what  string
		lasts time.Duration
		share float64
		want  int
	}{
		{"a burst", time.Second, 1, lean},
		{"the rest of its period", 9 * time.Second, 0.02, lean},
		{"a load that lasts", period, 0.25, usual},
		{"the same load with more room", period, 0.1, usual},
		{"its end", period, 0.01, lean},
	} {
		now, spent = now.Add(step.lasts), spent+step.share*step.lasts.Seconds()
		if f.follow(now, spent); f.percent != step.want {
			t.Errorf("after %s: %d %%, want %d", step.what, f.percent, step.want)
		}
	}
}

// A heap that has grown gets a smaller percentage, and one that has shrunk a larger one.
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
			t.Fatalf("a large heap: %d %%, want 100 at most", current())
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

func TestAHeapGrowsToWhatIsExpectedWithoutCollections(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	now := time.Now()
	a := &afterCollection{floor: floor{percent: lean}, expected: 140 << 20, until: now.Add(period)}
	for _, step := range []struct {
		what  string
		after time.Duration
		live  uint64
		want  int
	}{
		{"a heap below Go's smallest", 0, 0, 3500},
		{"on its way", 0, 28 << 20, 400},
		{"half of it", 0, 70 << 20, 100},
		{"more than half", 0, 72 << 20, percentFor(72<<20, room, lean)},
		{"small again", 0, 35 << 20, 300},
		{"it has not come", period, 35 << 20, percentFor(35<<20, room, lean)},
	} {
		if a.follow(now.Add(step.after), step.live); a.percent != step.want {
			t.Errorf("%s: %d %%, want %d", step.what, a.percent, step.want)
		}
	}
}

// A node needs more memory while it starts. It once kept the percentage for that heap, and so collected twice as often as intended.
func TestAHeapThatShrinksKeepsItsRoom(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(100))
	a := &afterCollection{floor: floor{percent: lean}}
	for live := uint64(24 << 20); live >= 5<<20; live -= 1 << 20 {
		if a.follow(time.Now(), live); live*uint64(a.percent)/100 < room*3/4 {
			t.Errorf("with %d MB in use, garbage gets only %d %% of that", live>>20, a.percent)
		}
	}
}
