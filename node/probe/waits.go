package probe

import (
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/proxy/cores"
)

// fresh is the age up to which a reading is used again. Many listeners may be late at the
// same time, and need only one.
const fresh = 5 * time.Millisecond

// waits measures how long the threads of this process have waited for a processor. It
// includes all threads, not only the event loops: a loop may be ready to run, but need
// something that another waiting thread holds (a P of Go's scheduler). If the event loops
// hang, no thread waits for a processor. If the machine is overloaded, some do.
type waits struct {
	read func() map[int]time.Duration // time by thread, since the thread started

	mu   sync.Mutex
	last reading
}

type reading struct {
	at      time.Time
	threads map[int]time.Duration
}

// now returns a reading that is not older than fresh.
func (w *waits) now() reading {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); w.last.at.IsZero() || now.Sub(w.last.at) >= fresh {
		w.last = reading{now, w.read()}
	}
	return w.last
}

// starved reports whether a thread has waited for a processor for too much of the time since
// an earlier reading. Then late answers are not the fault of this process.
func (r reading) starved(since reading) bool {
	span := r.at.Sub(since.at)
	for id, waited := range r.threads {
		// A thread that is not in the earlier reading has started since then.
		if span > 0 && waited-since.threads[id] >= time.Duration(starved*float64(span)) {
			return true
		}
	}
	return false
}

// readWaits reads how long each thread of this process has been ready to run without running.
// Threads that cannot be read are left out.
func readWaits() map[int]time.Duration {
	entries, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return nil
	}
	out := make(map[int]time.Duration, len(entries))
	for _, e := range entries {
		id, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if waited, ok := cores.Waited(id); ok {
			out[id] = waited
		}
	}
	return out
}
