package memory

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/budget"
)

type files = map[string]string

// machine returns the root of a machine with 1 GiB, in which the process is in some groups. cgroups are below /sys/fs/cgroup.
func machine(t *testing.T, groups string, cgroups files) (root string) {
	root = t.TempDir()
	all := files{"proc/meminfo": "MemTotal:        1048576 kB\nMemAvailable:    1000 kB\n", "proc/self/cgroup": groups + "\n"}
	for name, text := range cgroups {
		all["sys/fs/cgroup/"+name] = text + "\n"
	}
	for name, text := range all {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestTheLowestLimitCounts(t *testing.T) {
	const unit, none = "0::/a.slice/b.service", "9223372036854771712"
	for _, tt := range []struct {
		name, groups string
		files        files
		bytes        uint64
		source       string
	}{
		{"the machine alone", "0::/", nil, 1<<30 - 64<<20, "the machine"},
		{"a limit above the machine's", unit, files{"a.slice/b.service/memory.max": "2000000000"}, 1<<30 - 64<<20, "the machine"},
		{"MemoryMax", unit, files{
			"a.slice/b.service/memory.max": "300", "a.slice/b.service/memory.high": "max", "a.slice/memory.max": "max",
		}, 300, "MemoryMax of cgroup /a.slice/b.service"},
		{"MemoryHigh", unit, files{
			"a.slice/b.service/memory.max": "300", "a.slice/b.service/memory.high": "200",
		}, 200, "MemoryHigh of cgroup /a.slice/b.service"},
		{"a slice", unit, files{"a.slice/b.service/memory.max": "300", "a.slice/memory.high": "100"}, 100, "MemoryHigh of cgroup /a.slice"},
		{"a parent in version 1", "5:cpu,cpuacct:/c\n4:memory:/a/b\n0::/", files{
			"memory/a/b/memory.limit_in_bytes": none, "memory/a/memory.limit_in_bytes": "600",
			"memory/a/b/memory.stat": "hierarchical_memory_limit 600",
		}, 600, "MemoryMax of cgroup /a"},
		{
			"controllers that share a hierarchy", "4:cpu,memory:/a",
			files{"cpu,memory/a/memory.limit_in_bytes": "6"},
			6,
			"MemoryMax of cgroup /a",
		},
		{"a cgroup namespace", "0::/", files{"memory.max": "500"}, 500, "MemoryMax of cgroup /"},
		{"outside its cgroup namespace", "0::/../a", files{"memory.max": "500"}, 1<<30 - 64<<20, "the machine"},
		{
			"a container without a namespace", "4:memory:/docker/01",
			files{"memory/memory.limit_in_bytes": "500"},
			500,
			"MemoryMax of cgroup /",
		},
		{"a service in such a container", "4:memory:/docker/01/b.service", files{
			"memory/memory.limit_in_bytes": "500", "memory/b.service/memory.limit_in_bytes": "400",
		}, 400, "MemoryMax of cgroup /b.service"},
		{"a hidden parent", "4:memory:/", files{
			"memory/memory.limit_in_bytes": none, "memory/memory.stat": "rss 1\nhierarchical_memory_limit 700",
		}, 700, "a cgroup outside the container"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := readAllowance(machine(t, tt.groups, tt.files)); got.Bytes != tt.bytes || got.Source != tt.source {
				t.Errorf("%d by %s, want %d by %s", got.Bytes, got.Source, tt.bytes, tt.source)
			}
		})
	}
}

func TestTheMachinesMemoryIsKnownWithoutProc(t *testing.T) {
	if got, want := machineBytes(t.TempDir()), machineBytes("/"); got < want || want == 0 {
		t.Errorf("%d, want at least %d", got, want)
	}
}

func TestLimitsOfMappingsLeaveWhatIsNotMappedYet(t *testing.T) {
	for _, l := range mappingLimits {
		var before unix.Rlimit
		if err := unix.Getrlimit(l.resource, &before); err != nil {
			t.Fatal(err)
		}
		root, room := machine(t, "0::/", nil), uint64(900<<20)
		if err := unix.Setrlimit(l.resource, &unix.Rlimit{Cur: l.taken() + room, Max: before.Max}); err != nil {
			t.Fatal(err)
		}
		got := readAllowance(root)
		if err := unix.Setrlimit(l.resource, &before); err != nil || got.Bytes != room || got.Source != l.setting || l.taken() == 0 {
			t.Errorf("%s: %+v, with %d bytes taken (%v)", l.setting, got, l.taken(), err)
		}
	}
}

func TestSocketBuffersCountInVersion2(t *testing.T) {
	t.Cleanup(func() {
		budget.Memory.Bound(budget.Bounds{})
		debug.SetMemoryLimit(math.MaxInt64)
	})
	apply(readAllowance(machine(t, "0::/", files{"memory.high": "500000000", "memory.stat": "sock_throttled 7\nsock 12288"})), 1)
	if got := budget.Memory.Bounds().Kernel(); got != 12288 {
		t.Errorf("%d bytes", got)
	}
}

func TestTheBuffersOfManyLoopsComeOffTheHeap(t *testing.T) {
	for _, tt := range []struct {
		limit, want int64 // MiB
		loops       int
	}{{250, 200, 2}, {4096, 3840, 2}, {4096, 3168, 128}, {200, 100, 128}} {
		if got := usable(tt.limit<<20, tt.loops) >> 20; got != tt.want {
			t.Errorf("%+v: got %d", tt, got)
		}
	}
}

func TestTheMemoryOfOtherProcessesCounts(t *testing.T) {
	defer others.Store(nil)
	Beside(func() []int { return []int{os.Getpid(), -1} })
	held := bytes.Repeat([]byte{1}, 8<<20)
	if got := othersBytes(); got < int64(len(held)) {
		t.Errorf("%d bytes", got)
	}
	runtime.KeepAlive(held)
}
