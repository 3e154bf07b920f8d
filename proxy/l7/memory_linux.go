package l7

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// windowShare lets all HTTP/2 windows together grow by a sixteenth of the memory. That memory is used only where
// peers send faster than the data is read.
const windowShare = 16

// memory returns how many bytes this process may use: the machine's memory, or the lowest limit of
// its control groups (memory.max of cgroups v2).
func memory() int64 {
	all := int64(1 << 30)
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) == nil {
		all = int64(info.Totalram) * int64(info.Unit)
	}
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return all
	}
	return min(all, leastLimit("/sys/fs/cgroup", string(own), all))
}

// leastLimit returns the lowest limit of the process's control group and its parents. If none has a limit, it
// returns the parameter "otherwise".
func leastLimit(root, own string, otherwise int64) int64 {
	for line := range strings.Lines(own) {
		group, ok := strings.CutPrefix(strings.TrimSpace(line), "0::")
		for ; ok; group = filepath.Dir(group) {
			b, _ := os.ReadFile(filepath.Join(root, group, "memory.max"))
			if n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64); err == nil { // a group without a limit has "max", and the root has no file
				otherwise = min(otherwise, n)
			}
			if group == "/" || group == "." || group == "" {
				break
			}
		}
	}
	return otherwise
}
