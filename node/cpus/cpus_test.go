package cpus

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

func TestTheScarcestResourceDecidesTheNumberOfCPUs(t *testing.T) {
	const plenty = math.MaxUint64
	for _, tt := range []struct {
		name   string
		limits limits
		want   int
		why    string
	}{
		{"systemd's defaults", limits{524288, 8 << 30, 4915 / 2, "TasksMax"}, 128, ""},
		{"unknown memory", limits{plenty, 0, plenty, ""}, 128, ""},
		{"descriptors", limits{256, 1 << 30, plenty, ""}, 16, "to use all 128 CPUs, raise LimitNOFILE and reload the node"},
		{"threads", limits{1024, plenty, 64, "TasksMax"}, 16, "to use all 128 CPUs, raise TasksMax and reload the node"},
		{"memory", limits{1024, 256 << 20, plenty, ""}, 16, "to use all 128 CPUs, raise the memory limit and reload the node"},
		{"hardly any threads", limits{plenty, plenty, 3, "TasksMax"}, 1, "to use all 128 CPUs, raise TasksMax and reload the node"},
	} {
		if n, why := tt.limits.fit(128); n != tt.want || why != tt.why {
			t.Errorf("%s: %d, %q", tt.name, n, why)
		}
	}
}

func TestThreadsLeaveRoomForAnUpgradeAndForOthers(t *testing.T) {
	for used, want := range map[string]uint64{"10": 50, "365": 30, "500": 0} {
		root := t.TempDir()
		for name, text := range map[string]string{
			"proc/self/cgroup":           "0::/a/b",
			"sys/fs/cgroup/a/pids.max":   "400",
			"sys/fs/cgroup/a/b/pids.max": "100", "sys/fs/cgroup/a/b/pids.current": "5", "sys/fs/cgroup/a/pids.current": used,
		} {
			path := filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, by := threadsOf(root, 5); got != want {
			t.Errorf("with %s threads in the slice: %d by %s, want %d", used, got, by, want)
		}
	}
}
