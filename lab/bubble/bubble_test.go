package bubble

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// With synctest.Test and the race detector, this test crashes on a machine that has two idle processors.
func TestManyTimersThatAreAlreadyDue(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	for range 10 {
		Test(t, func(t *testing.T) {
			var all sync.WaitGroup
			for range 100 {
				all.Go(func() {
					for range 200 {
						<-time.After(0)
					}
				})
			}
			all.Wait()
			if n := runtime.GOMAXPROCS(0); race && n != 1 || !race && n != before {
				t.Errorf("GOMAXPROCS is %d in the bubble, and was %d before it", n, before)
			}
		})
	}
	if after := runtime.GOMAXPROCS(0); after != before {
		t.Errorf("GOMAXPROCS is %d after the bubbles, want %d", after, before)
	}
}
