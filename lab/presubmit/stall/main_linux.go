// Command stall runs a command, and holds single threads of it at random moments while its other threads go on. A busy
// machine does the same, but seldom. A test that fails here assumes that one goroutine is faster than another, or the
// code under test does. The exit code is that of the command.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// longestGap is the longest time between two stalls.
	longestGap = 10 * time.Millisecond
	// The kernel refuses to trace a thread that is ending. More refusals than this in a row mean that it allows no tracing.
	mostRefused = 100
)

func main() {
	var ms int
	if len(os.Args) > 2 {
		ms, _ = strconv.Atoi(os.Args[1])
	}
	if ms < 1 || ms > 9999 {
		fmt.Fprintln(os.Stderr, "usage: stall MS COMMAND... MS is the longest stall in milliseconds, from 1 to 9999.")
		os.Exit(2)
	}
	cmd := exec.Command(os.Args[2], os.Args[3:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	code, err := run(cmd, time.Duration(ms)*time.Millisecond)
	if err != nil {
		fmt.Fprintln(os.Stderr, "stall:", err)
	}
	os.Exit(code)
}

// run stalls the threads of cmd until it ends, and returns its exit code.
func run(cmd *exec.Cmd, longest time.Duration) (int, error) {
	runtime.LockOSThread() // Only the thread that has attached to another one may control it (ptrace(2)).
	defer runtime.UnlockOSThread()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT)
	defer signal.Stop(signals)
	if err := cmd.Start(); err != nil {
		return 2, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	refused := 0
	for {
		select {
		case err := <-ended:
			if refused > mostRefused {
				return 2, errors.New("the kernel does not allow ptrace, so no thread was held: run this as root")
			}
			if code := cmd.ProcessState.ExitCode(); code >= 0 {
				return code, nil
			}
			return 1, err
		case s := <-signals:
			_ = cmd.Process.Signal(s) // It may have ended.
		case <-time.After(rand.N(longestGap)):
			thread, ok := runningThread(cmd.Process.Pid)
			switch {
			case !ok:
			case unix.PtraceSeize(thread) != nil:
				refused++
			default:
				refused = 0
				hold(thread, time.Duration(float64(longest)*math.Pow(rand.Float64(), 3))) // Most stalls are short.
			}
		}
	}
}

// runningThread picks a thread of a process that has work to do. It never picks the first thread, since cmd.Wait
// would take the notice that it has stopped.
func runningThread(pid int) (thread int, ok bool) {
	entries, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid)) // The process may have ended.
	for _, i := range rand.Perm(len(entries)) {
		thread, _ = strconv.Atoi(entries[i].Name())
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/stat", pid, thread))
		// The state follows the name, which stands in brackets (proc_pid_stat(5)).
		if thread != pid && bytes.HasPrefix(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" R")) {
			return thread, true
		}
	}
	return 0, false
}

// hold stops a traced thread for a while, and then lets it go. The thread may end at any moment, and then there is nothing left to do.
func hold(thread int, d time.Duration) {
	_ = unix.PtraceInterrupt(thread)
	status := await(thread)
	if !status.Stopped() {
		return
	}
	var due unix.Signal
	if status>>16 == 0 { // The thread has stopped for a signal and not for the interrupt, and it must still get that signal.
		due = status.StopSignal()
	}
	time.Sleep(d)
	if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_DETACH, uintptr(thread), 0, uintptr(due), 0, 0); errno != 0 {
		await(thread) // It was killed, and its process cannot end until the tracer has noticed that.
	}
}

// await waits until a traced thread has stopped or ended.
func await(thread int) (status unix.WaitStatus) {
	for {
		if _, err := unix.Wait4(thread, &status, unix.WALL, nil); err != unix.EINTR {
			return status
		}
	}
}
