package memory

import (
	"math"
	"path/filepath"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/node/cgroup"
)

// system is the memory that a machine needs for its kernel and a few services.
const system = 64 << 20

// Allowance is how much memory this process may use.
type Allowance struct {
	Bytes  uint64 // 0: unknown
	Source string // what sets the limit, in words for an operator

	group cgroup.Group // It sets the limit, or is zero.
}

// lower replaces a by other, if that is less.
func (a *Allowance) lower(other Allowance) {
	if other.Bytes < math.MaxInt64/2 && (a.Source == "" || other.Bytes < a.Bytes) { // Version 1 writes "no limit" as a number.
		*a = other
	}
}

// readAllowance returns the lowest of all limits. root is "/" except in tests.
func readAllowance(root string) (a Allowance) {
	if total := machineBytes(root); total > 0 {
		a.lower(Allowance{Bytes: total - min(total/2, system), Source: "the machine"})
	}
	groups := cgroup.Of(root, "memory")
	for _, g := range groups {
		limitBy := func(file, setting string) {
			if n, ok := g.Number(file); ok {
				a.lower(Allowance{Bytes: max(n, 1), Source: setting + " of cgroup " + g.Name, group: g})
			}
		}
		if !g.Unified {
			limitBy("memory.limit_in_bytes", "MemoryMax")
			continue
		}
		limitBy("memory.max", "MemoryMax")
		limitBy("memory.high", "MemoryHigh") // Above it, the kernel slows the process down so much that it cannot serve.
	}
	// Only version 1 tells a container the limits of the groups above it.
	if len(groups) > 0 && !groups[0].Unified && !groups[len(groups)-1].SeesAll() {
		if n, ok := groups[0].Field("memory.stat", "hierarchical_memory_limit"); ok {
			a.lower(Allowance{Bytes: max(n, 1), Source: "a cgroup outside the container"})
		}
	}
	for _, l := range mappingLimits {
		var limit unix.Rlimit
		if unix.Getrlimit(l.resource, &limit) == nil && limit.Cur != unix.RLIM_INFINITY {
			a.lower(Allowance{Bytes: max(limit.Cur-min(l.taken(), limit.Cur), 1), Source: l.setting})
		}
	}
	return a
}

// mappingLimits count mappings instead of the pages in use (getrlimit(2)). Go ends the process if its heap reaches one of them.
var mappingLimits = []struct {
	setting  string
	resource int
	taken    func() uint64
}{
	{"LimitDATA", unix.RLIMIT_DATA, mappedBesideHeap("VmData:")},
	{"LimitAS", unix.RLIMIT_AS, mappedBesideHeap("VmSize:")},
}

// mappedBesideHeap returns a function for the part of a figure in /proc/self/status that Go's memory limit does not cover, such as
// the program and over a gigabyte of reserved addresses. The function measures once, so that the allowance is steady.
func mappedBesideHeap(key string) func() uint64 {
	return sync.OnceValue(func() uint64 {
		own := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
		metrics.Read(own)
		all := bytesIn("/proc/self/status", key)
		return all - min(own[0].Value.Uint64(), all)
	})
}

// machineBytes prefers /proc/meminfo, in which lxcfs shows a container's limit. ProcSubset=pid hides that file.
func machineBytes(root string) uint64 {
	if n := bytesIn(filepath.Join(root, "proc/meminfo"), "MemTotal:"); n > 0 {
		return n
	}
	var info unix.Sysinfo_t
	_ = unix.Sysinfo(&info) // After an error, the result is 0.
	return uint64(info.Totalram) * uint64(info.Unit)
}

// bytesIn returns the value of a line such as "MemTotal: 1024 kB" in a file of proc(5), or 0.
func bytesIn(path, key string) uint64 {
	for line := range strings.Lines(cgroup.ReadFile(path)) {
		if value, ok := strings.CutPrefix(line, key); ok {
			kib, _ := strconv.ParseUint(strings.TrimSpace(strings.TrimSuffix(value, " kB\n")), 10, 64)
			return kib << 10
		}
	}
	return 0
}
