package socket

import (
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
)

// MostUnsent is how many bytes may wait in the kernel for a client that does not take them. Bytes
// that are on their way do not count, so distant clients get their full speed. Without this limit,
// each client that stops reading can hold 4 MB of the memory of TCP. With 256 KiB, responses of
// 1 MiB took 10 to 27 % more CPU time.
const MostUnsent = 1 << 20

// Space estimates how many bytes a client's socket takes now, up to [loop.ReadSize]. That is also the result if the system
// does not tell. TCP takes data until either the send buffer is full, or [MostUnsent] bytes wait.
func Space(fd int) int {
	var memory [unix.SK_MEMINFO_VARS]uint32 // see sock_diag(7)
	size := uint32(unsafe.Sizeof(memory))
	_, _, errno := unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_MEMINFO, uintptr(unsafe.Pointer(&memory)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return loop.ReadSize
	}
	used := int(memory[unix.SK_MEMINFO_WMEM_QUEUED])
	space := int(memory[unix.SK_MEMINFO_SNDBUF]) - used
	if used > MostUnsent-loop.ReadSize {
		space = min(space, MostUnsent-Unsent(fd))
	}
	return min(max(space, 0), loop.ReadSize)
}

// Unsent returns how many bytes TCP has not sent yet.
func Unsent(fd int) int { return queued(fd, unix.SIOCOUTQNSD) }

// LimitUnsent replaces MostUnsent for one socket. It is writable while less than half of that is unsent (tcp_notsent_lowat in ip-sysctl.rst).
func LimitUnsent(fd, most int) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, most)
}
