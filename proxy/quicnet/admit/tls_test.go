package admit

import (
	"crypto/ecdh"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// It reports the longest time for which 2,000 handshakes keep a goroutine from running, such as a preempted event loop.
func BenchmarkDelayBehindHandshakes(b *testing.B) {
	for name, await := range map[string]func(){"in turns": New(nil, nil, nil).awaitTurn, "all at once": func() {}} {
		b.Run(name, func(b *testing.B) {
			var longest time.Duration
			for b.Loop() {
				var all sync.WaitGroup
				var left atomic.Int64
				left.Store(2000)
				for range 2000 {
					all.Go(func() {
						await()
						for range 4 {
							_, _ = ecdh.X25519().GenerateKey(nil)
						}
						left.Add(-1)
					})
				}
				for left.Load() > 0 {
					began := time.Now()
					runtime.Gosched()
					longest = max(longest, time.Since(began))
				}
				all.Wait()
			}
			b.ReportMetric(longest.Seconds()*1000, "ms-delay")
		})
	}
}
