package fault

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// ErrNoMemoryControl means that the memory of a process cannot be limited on this machine.
var ErrNoMemoryControl = errors.New("this machine has no memory controller that a drill may use")

// memoryRoom is the part of the group's memory beyond twice the current size of the process.
// With less, the kernel could choose the process itself as the one with most memory.
const memoryRoom = 64 << 20

// OutOfMemory returns a script that takes the memory of a process. It puts the process into a
// control group (cgroups(7)) with limited memory. Other processes in the group take all that
// is left, again and again. Each time, the kernel has to kill a process of the group. That is
// one of the others or, if taken is set, the process itself. Then the script waits until that
// has happened.
func OutOfMemory(pid int, taken bool) (Script, error) {
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return Script{}, fmt.Errorf("%w: %w", ErrNoMemoryControl, err)
	}
	groups, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if err != nil {
		return Script{}, fmt.Errorf("find the control group of process %d: %w", pid, err)
	}
	g, err := findMemoryGroup(string(mounts), string(groups))
	if err != nil {
		return Script{}, err
	}
	if err := g.usable(); err != nil {
		return Script{}, err
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return Script{}, fmt.Errorf("read the memory use of process %d: %w", pid, err)
	}
	return g.script(pid, resident(string(status))+memoryRoom, taken), nil
}

// memoryGroup is the control group of a process that limits its memory.
type memoryGroup struct {
	home    string // its directory
	parent  string // directory in which a group for a drill can be created
	unified bool   // version 2
}

// findMemoryGroup finds the group of a process in the contents of /proc/self/mountinfo
// (proc(5)) and of the process's /proc/PID/cgroup. It first looks for version 1, since a
// controller belongs to only one version at a time.
func findMemoryGroup(mounts, groups string) (memoryGroup, error) {
	unified := ""
	for line := range strings.Lines(groups) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3)
		if len(fields) != 3 {
			continue
		}
		if slices.Contains(strings.Split(fields[1], ","), "memory") {
			dir := groupDir(mounts, "cgroup", "memory", fields[2])
			if dir == "" {
				return memoryGroup{}, fmt.Errorf("%w: the memory cgroup hierarchy is not mounted", ErrNoMemoryControl)
			}
			return memoryGroup{home: dir, parent: dir}, nil
		}
		if fields[0] == "0" && fields[1] == "" {
			unified = fields[2]
		}
	}
	dir := groupDir(mounts, "cgroup2", "", unified)
	if unified == "" || dir == "" {
		return memoryGroup{}, fmt.Errorf("%w: no control groups are mounted", ErrNoMemoryControl)
	}
	g := memoryGroup{home: dir, parent: dir, unified: true}
	if dir != groupDir(mounts, "cgroup2", "", "/") {
		g.parent = filepath.Dir(dir) // a group with processes cannot pass a controller on to groups below it
	}
	return g, nil
}

// groupDir returns the directory where the group with a path is mounted. It is empty if there is
// none.
func groupDir(mounts, kind, option, path string) string {
	for line := range strings.Lines(mounts) {
		before, after, ok := strings.Cut(strings.TrimSuffix(line, "\n"), " - ")
		mount, of := strings.Fields(before), strings.Fields(after)
		if !ok || len(mount) < 5 || len(of) < 3 || of[0] != kind || option != "" && !slices.Contains(strings.Split(of[2], ","), option) {
			continue
		}
		below, err := filepath.Rel(mount[3], path)
		if err != nil || below == ".." || strings.HasPrefix(below, "../") {
			continue // the group is outside this namespace
		}
		return filepath.Join(mount[4], below)
	}
	return ""
}

// usable returns an error if no group can be created for a drill.
func (g memoryGroup) usable() error {
	if g.unified {
		given, err := os.ReadFile(filepath.Join(g.parent, "cgroup.subtree_control"))
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNoMemoryControl, err)
		}
		if !slices.Contains(strings.Fields(string(given)), "memory") {
			return fmt.Errorf("%w: it is not enabled in cgroup.subtree_control of %s", ErrNoMemoryControl, g.parent)
		}
	}
	if err := unix.Access(g.parent, unix.W_OK); err != nil {
		return fmt.Errorf("%w: make a group in %s: %w", ErrNoMemoryControl, g.parent, err)
	}
	return nil
}

// resident returns the memory of a process in bytes, from its /proc/PID/status.
func resident(status string) int {
	for line := range strings.Lines(status) {
		if fields := strings.Fields(line); len(fields) == 3 && fields[0] == "VmRSS:" {
			kib, _ := strconv.Atoi(fields[1])
			return kib << 10
		}
	}
	return 0
}

// brink is the amount of memory that stays free for a while, before the script takes that
// too.
const brink = 8 << 20

// memoryScript creates the group. The processes that take the memory are in a group below it.
// So they cannot be confused with processes that the node has started itself. dd(1) keeps
// what it has read until another program reads it. Here that is sleep, which never does, for
// longer than even a busy machine needs until all memory is taken.
const memoryScript = `set -e
mkdir "$g" "$g/other"
echo %[2]d >"$g/%[3]s"
[ ! -e "$g/%[4]s" ] || echo %[5]d >"$g/%[4]s"
echo %[1]d >"$g/cgroup.procs"
setsid sh -c 'echo $$ >"$0/other/cgroup.procs" || exit
echo %[6]d >/proc/self/oom_score_adj
take() { dd if=/dev/zero bs="$1" count=1 | sleep 60 & }
while left=$((%[2]d - $(cat "$0/%[7]s"))); do
	if [ "$left" -gt %[8]d ]; then take $((left / 2)); else sleep 0.5; take %[8]d; fi
	sleep 0.1
done' "$g" </dev/null >/dev/null 2>&1 &`

const takenScript = `
echo 1000 >/proc/%[1]d/oom_score_adj
left=1000
while grep -q '^State:.[^ZX]' /proc/%[1]d/status 2>/dev/null; do
	[ $((left -= 1)) -gt 0 ] || { echo "the kernel did not end process %[1]d" >&2; exit 1; }
	sleep 0.01
done
end`

// script returns the whole fault.
func (g memoryGroup) script(pid, limit int, taken bool) Script {
	group := filepath.Join(g.parent, fmt.Sprintf("pharos-drill-%d", pid))
	memory, usage, swap, most, count := "memory.limit_in_bytes", "memory.usage_in_bytes", "memory.memsw.limit_in_bytes", limit, `"$g/memory.oom_control" "$g/other/memory.oom_control"`
	if g.unified {
		memory, usage, swap, most, count = "memory.max", "memory.current", "memory.swap.max", 0, `"$g/memory.events"`
	}
	head := "g=" + quote(group) + `
end() { for p in $(cat "$g/other/cgroup.procs"); do kill -KILL "$p"; done 2>/dev/null || :; }
`
	// The kernel kills the process with most memory. The adjustment adds a part of the
	// group's limit, in thousandths, to a process's memory (proc(5), oom_score_adj). Lowering
	// it needs a privilege that containers rarely have. So none of the processes that take
	// the memory has most of it.
	readily := 1000
	if taken {
		readily = 0
	}
	begin := head + fmt.Sprintf(memoryScript, pid, limit, memory, swap, most, readily, usage, brink)
	if taken {
		begin += fmt.Sprintf(takenScript, pid)
	}
	return Script{
		Break: begin,
		Revert: head + `[ -e "$g" ] || exit 0
for i in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do
	for p in $(cat "$g/cgroup.procs"); do echo "$p" >` + quote(g.home+"/cgroup.procs") + `; done 2>/dev/null
	end
	rmdir "$g/other" "$g" 2>/dev/null || :
	[ -e "$g" ] || exit 0
	sleep 0.1
done
echo "$g cannot be removed" >&2
exit 1`,
		// This prints how many processes the kernel had to kill.
		Count: head + "echo $(($(sed -n 's/^oom_kill /+/p' " + count + ")))",
	}
}
