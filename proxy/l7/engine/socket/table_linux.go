package socket

import "golang.org/x/sys/unix"

// reserved is the most descriptors that Reserve makes room for. Each takes 8 bytes of
// the kernel's memory.
const reserved = 1 << 17

// Reserve makes the kernel enlarge the process's table of descriptors now. Otherwise it
// doubles the table whenever that is full, and in a process with threads it then waits for
// a grace period of RCU. That stops a loop for 5 to 25 ms, just when many clients come.
func Reserve() {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return
	}
	fd, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		return
	}
	// The table never shrinks.
	if high, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, int(min(limit.Cur, reserved))-1); err == nil {
		_ = unix.Close(high)
	}
	_ = unix.Close(fd)
}
