// Package memory determines how much memory this process may use, and sets Go's memory limit
// and the proxy's budget accordingly.
package memory

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/cluster/pulse"
	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
)

// reserve is the largest amount of memory that is kept free. It is for memory that Go does
// not count, such as cached pages of files, and for what the process allocates during a
// garbage collection. When only a tenth of 256 MiB was free, the kernel killed a node.
const reserve = 256 << 20

// loopBytes is the most that an event loop maps outside Go's heap: io_uring's rings, and the buffers for receiving and sending.
const loopBytes = 6<<20 + 256<<10

// followEvery is how often Follow reads the limits. The kernel has no event for a change of most of them.
const followEvery = 2 * time.Second

// kept is what Go's limit and the budget were last set for.
var kept struct {
	sync.Mutex
	allowance Allowance
	processes int64 // 0: they have not been set
}

// Current returns the allowance that is in effect. That is the lowest limit of the process and its control groups, or the memory
// of the machine without what its system needs.
func Current() Allowance {
	kept.Lock()
	defer kept.Unlock()
	if kept.processes == 0 {
		return readAllowance("/")
	}
	return kept.allowance
}

// Limit returns the bytes of [Current]; 0: unknown.
func Limit() uint64 { return Current().Bytes }

// Keep makes Go collect garbage more often when the process comes close to its limit, since
// the kernel would kill it above that. By default, garbage may take as much memory as the
// data in use. A limit in the environment (GOMEMLIMIT) takes precedence for that. Keep also
// gives the limit to the proxy's budget.
func Keep() { keep(1) }

// Share does the same as Keep while two processes run the node: each may use half. It also
// returns unused memory to the system.
func Share() {
	keep(2)
	debug.FreeOSMemory()
}

func keep(processes int64) {
	kept.Lock()
	defer kept.Unlock()
	kept.allowance, kept.processes = readAllowance("/"), processes
	apply(kept.allowance, processes)
}

// Follow repeats the last call of Keep or Share whenever a limit changes, until ctx ends. It calls changed with the first
// allowance, and with each new one.
func Follow(ctx context.Context, changed func(Allowance)) {
	var told Allowance
	for {
		if now := refresh(); now != told {
			told = now
			changed(now)
		}
		select {
		case <-pulse.After(followEvery):
		case <-ctx.Done():
			return
		}
	}
}

func refresh() Allowance {
	kept.Lock()
	defer kept.Unlock()
	before := kept.allowance
	now := readAllowance("/")
	if now == before {
		return before
	}
	// Without a free file descriptor, the limits cannot be read, and would seem to be lifted.
	if _, _, err := budget.CountDescriptors(); err != nil {
		return before
	}
	kept.allowance, kept.processes = now, max(kept.processes, 1)
	apply(now, kept.processes)
	return now
}

func apply(a Allowance, processes int64) {
	if a.Bytes == 0 {
		return
	}
	// The budget is not halved for an upgrade, which must not cost clients anything.
	bounds := budget.Bounds{Limit: int64(a.Bytes), Usable: usable(int64(a.Bytes), cores.Count())}
	if processes == 1 {
		bounds.Others = othersBytes
	}
	if a.group.Unified { // Version 1 limits the kernel's socket buffers separately.
		bounds.Kernel = func() int64 {
			n, _ := a.group.Field("memory.stat", "sock")
			return int64(n)
		}
	}
	budget.Memory.Bound(bounds)
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(bounds.Usable / processes)
	}
}

// usable returns how much of a limit Go's heap may take. The buffers of a few event loops fit into half of the reserve, and
// those of many enlarge it.
func usable(limit int64, loops int) int64 {
	free := min(limit/5, reserve)
	return limit - min(max(free, free/2+int64(loops)*loopBytes), limit/2)
}

// others returns the IDs of the node's other processes.
var others atomic.Pointer[func() []int]

// Beside makes the budget leave room for the node's other processes, which share its limit after an upgrade. pids may be nil.
func Beside(pids func() []int) { others.Store(&pids) }

// othersBytes returns the memory of those processes that the kernel cannot reclaim.
func othersBytes() (sum int64) {
	pids := others.Load()
	if pids == nil || *pids == nil {
		return 0
	}
	for _, pid := range (*pids)() {
		var size, resident, files int64 // in pages: proc_pid_statm(5)
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
		if _, err := fmt.Sscan(string(text), &size, &resident, &files); err == nil {
			sum += (resident - files) * int64(os.Getpagesize())
		}
	}
	return sum
}
