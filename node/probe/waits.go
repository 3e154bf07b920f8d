package probe

import (
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/cores"
)

// fresh is the age up to which a reading is used again. Many listeners may be late at the
// same time, and need only one.
const fresh = 5 * time.Millisecond

// waits measures how long the threads of this process have waited for a CPU. It
// includes all threads, not only the event loops: a loop may be ready to run, but need
// something that another waiting thread holds (a P of Go's scheduler). If the event loops
// hang, no thread waits for a CPU. If the machine is overloaded, some do.
type waits struct {
	read func() reading

	mu   sync.Mutex
	last reading
}

type reading struct {
	at      time.Time
	threads map[int]thread
	stolen  map[string]time.Duration // The host of this virtual machine has taken each CPU away for this long.
}

type thread struct {
	cores.Schedule
	runnable bool
}

// waitedSince returns how long the thread has waited for a CPU in the span since an earlier reading.
func (t thread) waitedSince(before thread, span time.Duration) time.Duration {
	// The kernel's counter lacks a wait that still lasts, and the time in which the host takes the CPU of a
	// running thread. A thread that was runnable at both ends, and got no new slice, has wanted to run all the time.
	// A kernel that keeps no counters shows zeros.
	if t.runnable && before.runnable && t.Slices == before.Slices && t.Slices > 0 {
		return span - (t.Ran - before.Ran)
	}
	return t.Waited - before.Waited
}

// now returns a reading that is not older than fresh.
func (w *waits) now() reading {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); w.last.at.IsZero() || now.Sub(w.last.at) >= fresh {
		w.last = w.read()
		w.last.at = now
	}
	return w.last
}

// starved reports whether a thread has waited for a CPU, or the host has taken a CPU, for too much of the
// time since an earlier reading. Then late answers are not the fault of this process.
func (r reading) starved(since reading) bool {
	span := r.at.Sub(since.at)
	var longest time.Duration
	for id, t := range r.threads {
		// A thread that is not in the earlier reading has started since then.
		longest = max(longest, t.waitedSince(since.threads[id], span))
	}
	for processor, before := range since.stolen {
		longest = max(longest, r.stolen[processor]-before-tick) // The kernel rounds both numbers down.
	}
	return span > 0 && longest >= time.Duration(starved*float64(span))
}

// readWaits reads the counters of this process's threads and of the CPUs. It leaves out what it cannot read.
func readWaits() reading {
	entries, _ := os.ReadDir("/proc/self/task")
	stat, _ := os.ReadFile("/proc/stat")
	r := reading{threads: make(map[int]thread, len(entries)), stolen: parseStolen(string(stat))}
	for _, e := range entries {
		id, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if schedule, ok := cores.ScheduleOf(id); ok {
			r.threads[id] = thread{schedule, cores.Runnable(id)}
		}
	}
	return r
}

// tick is the unit of the times in /proc/stat.
const tick = 10 * time.Millisecond

// parseStolen returns the steal time of each CPU, which is the eighth number in its line (proc_stat(5)).
func parseStolen(stat string) map[string]time.Duration {
	stolen := map[string]time.Duration{}
	for line := range strings.Lines(stat) {
		if !strings.HasPrefix(line, "cpu") {
			break
		}
		if fields := strings.Fields(line); len(fields) > 8 && fields[0] != "cpu" {
			ticks, _ := strconv.ParseInt(fields[8], 10, 64)
			stolen[fields[0]] = time.Duration(ticks) * tick
		}
	}
	return stolen
}
