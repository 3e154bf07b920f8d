package proxy

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/cores"
)

// busyFor is how long a loop still counts as busy after its last busy interval, since load comes in waves.
const busyFor = time.Second

// usage measures the CPU time of an event loop. The length of its rounds would not show an overload, since the
// kernel hands a loop only a part of the waiting events at a time.
type usage struct {
	thread atomic.Int32 // It is 0 until the loop runs.

	// Only Beat uses these.
	cpu, at   time.Duration // This is the last reading, and its time.
	waited    time.Duration // This is how long the thread had waited for a CPU until then. It is 0 if this was not read.
	busyUntil time.Duration
}

// begin is called on the loop, which keeps its thread.
func (u *usage) begin() { u.thread.Store(int32(unix.Gettid())) }

// measure reports whether the loop has been busy since the last call.
func (u *usage) measure(now time.Duration) (busy bool) {
	var t unix.Timespec
	thread := u.thread.Load()
	// This is how pthread_getcpuclockid(3) makes the ID of a thread's clock.
	if thread == 0 || unix.ClockGettime(^thread<<3|6, &t) != nil {
		return false
	}
	return u.note(now, time.Duration(t.Nano()), func() time.Duration {
		schedule, _ := cores.ScheduleOf(int(thread))
		return schedule.Waited
	})
}

// note takes a reading, and reports whether the loop has wanted a CPU for half of the time since the last one.
// The CPU time alone stays below that if the loop shares its core, as it does with compression.
func (u *usage) note(now, cpu time.Duration, readWaited func() time.Duration) (busy bool) {
	span, wanted, before := now-u.at, cpu-u.cpu, u.waited
	u.cpu, u.at, u.waited = cpu, now, 0
	if wanted < span/10 {
		return false // Clients do not keep this loop busy, and an idle node saves the reading.
	}
	if u.waited = readWaited(); before > 0 {
		wanted += max(0, u.waited-before)
	}
	return wanted >= span/2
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
