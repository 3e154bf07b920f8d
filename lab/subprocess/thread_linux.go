package subprocess

import (
	"runtime"
	"syscall"
)

// OnSpareThread calls do on a thread that ends afterwards, so do may change the thread's namespaces and credentials.
// Processes that do starts inherit them, but goroutines do not.
func OnSpareThread(do func() error) error {
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		// The main thread never ends, and stands for the process in /proc. While it is locked, the next goroutine gets another one.
		if syscall.Gettid() == syscall.Getpid() {
			defer runtime.UnlockOSThread()
			result <- OnSpareThread(do)
			return
		}
		result <- do()
	}()
	return <-result
}
