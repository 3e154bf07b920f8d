package meter

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestHotCountersSplitAndLoseNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each = hotUses / 8
		var counter Counter
		var light Light
		var loops sync.WaitGroup
		for loop := range MaxLoops {
			loops.Go(func() {
				for range each {
					counter.Inc(loop)
					light.Request(loop, &Request{Status: 200, First: time.Millisecond, Total: time.Second, Out: 3})
				}
			})
		}
		loops.Wait()
		const all = each * MaxLoops
		counts := light.Counts()
		if counter.Load() != all || light.Responses()[2] != all || counts.Out != 3*all || counts.First.Sum != all*time.Millisecond || counts.Total.Sum != all*time.Second {
			t.Errorf("%d counted, %v responses, %+v; want %d of each", counter.Load(), light.Responses(), counts, all)
		}
		if counter.counts.of(1) == counter.counts.of(2) || light.counts.of(1) == light.counts.of(2) {
			t.Error("two loops still share their counters")
		}
	})
}

// A node may have 10,000 servers and 64 loops.
func TestQuietCountersTakeNoMoreMemory(t *testing.T) {
	var counter Counter
	for range 3 {
		counter.counts.marked.Add(-int64(hotWithin))
		for loop := range hotUses {
			counter.Inc(loop)
		}
	}
	if copies := slices.Collect(counter.counts.all()); len(copies) != 1 || counter.Load() != 3*hotUses {
		t.Errorf("%d copies have counted %d", len(copies), counter.Load())
	}
}

func BenchmarkLightOnAllCPUs(b *testing.B) {
	var light Light
	var loops atomic.Int32
	b.RunParallel(func(pb *testing.PB) {
		for loop := int(loops.Add(1)); pb.Next(); {
			light.Request(loop, &Request{Status: 200, First: time.Millisecond, Total: time.Second, Out: 128})
		}
	})
}
