package proxy

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// busyFor is how long a loop still counts as busy after its last busy interval, since load comes in waves.
const busyFor = time.Second

// usage measures the CPU time of an event loop. The length of its rounds would not show an overload, since the
// kernel hands a loop only a part of the waiting events at a time.
type usage struct {
	thread atomic.Int32 // It is 0 until the loop runs.

	// Only Beat uses these.
	cpu, at   time.Duration // This is the last reading, and its time.
	busyUntil time.Duration
}

// begin is called on the loop, which keeps its thread.
func (u *usage) begin() { u.thread.Store(int32(unix.Gettid())) }

// measure reports whether the loop has used at least half of a core since the last call.
func (u *usage) measure(now time.Duration) (busy bool) {
	var t unix.Timespec
	// This is how pthread_getcpuclockid(3) makes the ID of a thread's clock.
	if thread := u.thread.Load(); thread == 0 || unix.ClockGettime(^thread<<3|6, &t) != nil {
		return false
	}
	cpu := time.Duration(t.Nano())
	busy = cpu-u.cpu >= (now-u.at)/2
	u.cpu, u.at = cpu, now
	return busy
}

func saturated(beats []*beat, now time.Duration) bool {
	busy, hangs := false, false
	for _, b := range beats {
		worked := b.loop.Worked()
		if b.usage.measure(now) && worked {
			b.usage.busyUntil = now + busyFor
		}
		busy = busy || now < b.usage.busyUntil
		hangs = hangs || !worked && b.asked.Load() != 0
	}
	return busy && !hangs
}

// Saturated reports whether the last Beat found that clients keep an event loop busy, and that no loop hangs.
func (p *Proxy) Saturated() bool { return p.probes.saturated.Load() }
