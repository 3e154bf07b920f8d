// Package bubble runs tests in virtual time, and avoids a crash of Go's race detector.
//
// In a bubble of testing/synctest, a timer that is already due fires on the thread that sets or reads it. Go 1.26 gives
// all timers of a bubble one context of the race detector, so two such threads corrupt it (https://go.dev/issue/78156).
// The process then ends with "ThreadSanitizer: CHECK failed" or SIGSEGV. This package can go when Go has mended that.
package bubble

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// Test is synctest.Test. With the race detector, the whole process runs one goroutine at a time meanwhile, so do not use
// t.Parallel around it. The detector still finds data races, since it looks for missing synchronization.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if race {
		alone.Lock()
		defer alone.Unlock()
		// The code under test may add processors, and counts on keeping them.
		taken := runtime.GOMAXPROCS(1) - 1
		defer func() { runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + taken) }()
	}
	synctest.Test(t, f)
}

// alone keeps one bubble from giving the processors back while another one runs.
var alone sync.Mutex
