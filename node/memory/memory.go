// Package memory determines how much memory this process may use, and sets Go's memory limit
// accordingly.
package memory

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/pharos-lb/pharos/proxy/budget"
)

// system is the memory that a machine needs for its kernel and a few services.
const system = 64 << 20

// reserve is the largest amount of memory that is kept free. It is for memory that Go does
// not count, such as cached pages of files, and for what the process allocates during a
// garbage collection. When only a tenth of 256 MiB was free, the kernel killed a node.
const reserve = 256 << 20

// Limit returns how many bytes of memory this process may use. That is the lowest limit of
// its control groups (cgroups(7), both versions), which a container or MemoryMax of systemd
// sets, or the memory of the machine without what its system needs. It returns 0 if the limit
// is not known.
func Limit() uint64 {
	limit, _ := limitOf("/")
	return limit
}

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

func keep(processes uint64) {
	limit, group := limitOf("/")
	if limit == 0 {
		return
	}
	// The budget is not halved for an upgrade, which must not cost clients anything.
	bounds := budget.Bounds{Limit: int64(limit), Usable: int64(limit - min(limit/5, reserve))}
	if processes == 1 {
		bounds.Others = othersBytes
	}
	if group != "" {
		bounds.Kernel = func() int64 { return socketBytes(group) }
	}
	budget.Memory.Bound(bounds)
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(bounds.Usable / int64(processes))
	}
}

// limitOf returns the limit, and the directory of the control group that sets it, if one does.
func limitOf(root string) (least uint64, setBy string) {
	least = math.MaxUint64
	if kib, ok := total(filepath.Join(root, "proc/meminfo")); ok {
		least = kib<<10 - min(kib<<10/2, system)
	}
	groups, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	for line := range strings.Lines(string(groups)) {
		// The format is hierarchy:controllers:path. With version 2, there are no controllers.
		part := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(part) != 3 {
			continue
		}
		dir, file := "", ""
		switch part[1] {
		case "":
			dir, file = "sys/fs/cgroup", "memory.max"
		case "memory":
			dir, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		default:
			continue
		}
		// In a container, the process's own group may be the root, although the path is
		// another one. So the loop tries all parents.
		for group := filepath.Join("/", part[2]); ; group = filepath.Dir(group) {
			text, _ := os.ReadFile(filepath.Join(root, dir, group, file))
			// If it is not a number, the text is "max", or there is no file.
			if n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil && n < least {
				least, setBy = n, filepath.Join(root, dir, group)
			}
			if group == "/" {
				break
			}
		}
	}
	if least >= math.MaxInt64/2 { // version 1 writes "no limit" as a number
		return 0, ""
	}
	return least, setBy
}

// total returns MemTotal from /proc/meminfo (proc(5)), in KiB.
func total(meminfo string) (uint64, bool) {
	text, _ := os.ReadFile(meminfo)
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) == 3 && fields[0] == "MemTotal:" {
			n, err := strconv.ParseUint(fields[1], 10, 64)
			return n, err == nil
		}
	}
	return 0, false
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

// socketBytes returns the memory of the kernel's socket buffers in a control group of version 2, where it counts toward memory.max
// ("sock" in memory.stat of the kernel's cgroup-v2 guide). Version 1 has no such line, since it limits that memory separately.
func socketBytes(group string) int64 {
	text, _ := os.ReadFile(filepath.Join(group, "memory.stat"))
	for line := range strings.Lines(string(text)) {
		if number, ok := strings.CutPrefix(line, "sock "); ok {
			n, _ := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
			return n
		}
	}
	return 0
}
