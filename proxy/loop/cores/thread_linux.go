package cores

import (
	"bytes"
	"strconv"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Schedule has the scheduler's counters of a thread (Linux, Documentation/scheduler/sched-stats.rst).
type Schedule struct {
	Ran    time.Duration
	Waited time.Duration // This is how long the thread has waited for a CPU. The kernel adds a wait only when it has ended.
	Slices int64         // This is how often the thread got a CPU.
}

// ScheduleOf reads the counters of a thread of this process. ok is false if the thread has ended.
func ScheduleOf(thread int) (s Schedule, ok bool) {
	var b [64]byte
	return parseSchedstat(readOfThread(thread, "schedstat", b[:]))
}

// Runnable reports whether a thread of this process runs, or waits for a CPU.
func Runnable(thread int) bool {
	var b [64]byte
	stat := readOfThread(thread, "stat", b[:])
	// The state follows the name, which may contain brackets (proc_pid_stat(5)).
	return bytes.HasPrefix(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" R "))
}

// readOfThread reads the start of one of a thread's files into b. It returns nothing if the thread has ended.
func readOfThread(thread int, name string, b []byte) []byte {
	fd, err := unix.Open("/proc/self/task/"+strconv.Itoa(thread)+"/"+name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	n, _ := unix.Read(fd, b)
	_ = unix.Close(fd)
	return b[:max(0, n)]
}

func parseSchedstat(line []byte) (s Schedule, ok bool) {
	fields := bytes.Fields(line)
	var numbers [3]int64
	if len(fields) < len(numbers) {
		return s, false
	}
	for i := range numbers {
		var err error
		if numbers[i], err = strconv.ParseInt(string(fields[i]), 10, 64); err != nil {
			return s, false
		}
	}
	return Schedule{Ran: time.Duration(numbers[0]), Waited: time.Duration(numbers[1]), Slices: numbers[2]}, true
}

// Batch switches one thread between Linux's usual scheduling policy and SCHED_BATCH (sched(7)). With that policy, the
// thread gets the same share of a CPU, but an event does not let it interrupt a thread that is running. If a client or a
// server runs there, the thread then finds several events at once. On a free CPU, the policy changes nothing.
//
// Only a goroutine that is locked to its thread may use a Batch, and it must turn it off before it unlocks. Go starts no
// other thread from a locked one, so none inherits the policy.
type Batch struct {
	wanted   bool
	switched bool
}

// Set turns the policy on or off. It leaves a thread alone to which an operator has given another policy. It ignores
// errors, since the policy only saves CPU time.
func (b *Batch) Set(on bool) {
	if on == b.wanted {
		return
	}
	switch b.wanted = on; {
	case on:
		b.switched = policy() == unix.SCHED_NORMAL && setPolicy(unix.SCHED_BATCH)
	case b.switched && policy() == unix.SCHED_BATCH:
		setPolicy(unix.SCHED_NORMAL)
	}
}

func policy() uintptr {
	present, _, _ := unix.RawSyscall(unix.SYS_SCHED_GETSCHEDULER, 0, 0, 0)
	return present
}

// setPolicy keeps the thread's nice value, which sched_setattr(2) would overwrite.
func setPolicy(to uintptr) bool {
	var priority int32 // It must be 0 for these policies.
	_, _, errno := unix.RawSyscall(unix.SYS_SCHED_SETSCHEDULER, 0, to, uintptr(unsafe.Pointer(&priority)))
	return errno == 0
}

// The runtime promises to keep these two functions as they are (go.dev/issue/67401).

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// Block makes a system call that is expected to wait, and gives the goroutine's P back at once. With syscall.Syscall6, the
// thread would keep its P for 10 ms, and the runtime's monitor thread would wake up again and again to look at it.
//
//go:nosplit
//go:norace
//go:uintptrescapes
func Block(trap, a1, a2, a3, a4, a5, a6 uintptr) (uintptr, syscall.Errno) {
	entersyscallblock()
	result, _, errno := syscall.RawSyscall6(trap, a1, a2, a3, a4, a5, a6) // Nothing here may grow the stack.
	exitsyscall()
	return result, errno
}
