// Package cpus decides how many CPUs this process uses.
//
// Each CPU gets an event loop, which needs file descriptors, threads and memory. So on a large machine, the loops alone could
// exhaust a limit that was chosen for a small one.
package cpus

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/metrics"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/node/cgroup"
	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

const (
	// A loop has two descriptors, and all loops get an eighth of the limit.
	descriptorsEach = 16
	// Threads are needed for the loop, for other goroutines such as the garbage collector's, and for UDP or QUIC.
	threadsEach = 3
	// baseThreads are for the runtime, BFD, health checks and calls that wait for the disk.
	baseThreads = 16
	// memoryEach is well above what the buffers of a busy loop take.
	memoryEach = 16 << 20
)

// limits are those of a process.
type limits struct {
	descriptors, memory uint64 // memory is 0 if it is unknown
	threads             uint64 // for this process
	threadsBy           string // the setting that limits the threads
}

// Fit lowers GOMAXPROCS and the number of event loops to what the limits of the process allow. Call it before any other work,
// since Go ends a process that cannot start a thread.
func Fit() {
	l := limits{descriptors: uint64(socket.Descriptors()), memory: memory.Limit()}
	l.threads, l.threadsBy = threadsOf("/", ownThreads())
	if n, why := l.fit(runtime.GOMAXPROCS(0)); why != "" {
		cores.Limit(n, why)
		memory.Keep() // Fewer loops leave more for the heap.
	}
}

// fit returns how many of the CPUs can be used. If that is not all, it also returns the reason.
func (l limits) fit(cpus int) (n int, why string) {
	n = cpus
	lower := func(to uint64, setting string) {
		if to = max(to, 1); to < uint64(n) {
			n, why = int(to), fmt.Sprintf("to use all %d CPUs, raise %s and reload the node", cpus, setting)
		}
	}
	lower(l.descriptors/descriptorsEach, "LimitNOFILE")
	lower((l.threads-min(baseThreads, l.threads))/threadsEach, l.threadsBy)
	if l.memory > 0 {
		lower(l.memory/memoryEach, "the memory limit")
	}
	return n, why
}

// threadsOf returns how many threads this process may have, and the setting that decides it. An upgrade needs two processes, so
// each gets half of a limit. It also leaves a quarter of the free threads to the processes that already run.
// own is how many this process has.
func threadsOf(root string, own uint64) (threads uint64, setting string) {
	threads = math.MaxUint64
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NPROC, &limit) == nil && os.Getuid() != 0 { // The kernel exempts root.
		threads, setting = limit.Cur/2, "LimitNPROC"
	}
	for _, g := range cgroup.Of(root, "pids") {
		most, ok := g.Number("pids.max")
		if !ok {
			continue
		}
		used, _ := g.Number("pids.current")
		used -= min(own, used)
		if n := min(most/2, (most-min(used, most))*3/4); n < threads {
			threads, setting = n, "TasksMax of cgroup "+g.Name
		}
	}
	return threads, setting
}

func ownThreads() uint64 {
	threads := []metrics.Sample{{Name: "/sched/threads/total:threads"}}
	metrics.Read(threads)
	return threads[0].Value.Uint64()
}

// CheckThreads returns an error if too few threads are left for a node. Go would otherwise end the process with a stack trace,
// perhaps only under load. In an upgrade, that could also hit the old process.
func CheckThreads() error {
	if threads, setting := threadsOf("/", ownThreads()); threads < baseThreads {
		return fmt.Errorf("too few threads are allowed: raise %s, so that at least %d are free", setting, 2*baseThreads)
	}
	return nil
}
