package cores

import (
	"bytes"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Waited returns how long a thread of this process has been ready to run without running. That is the second number
// in its schedstat (Linux, Documentation/scheduler/sched-stats.rst). ok is false if the thread has ended.
func Waited(thread int) (waited time.Duration, ok bool) {
	fd, err := unix.Open("/proc/self/task/"+strconv.Itoa(thread)+"/schedstat", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, false
	}
	var b [64]byte
	n, err := unix.Read(fd, b[:])
	_ = unix.Close(fd)
	if err != nil {
		return 0, false
	}
	return parseSchedstat(b[:n])
}

func parseSchedstat(line []byte) (waited time.Duration, ok bool) {
	fields := bytes.Fields(line)
	if len(fields) < 2 {
		return 0, false
	}
	ns, err := strconv.ParseInt(string(fields[1]), 10, 64)
	return time.Duration(ns), err == nil
}
