package bench

import (
	"bytes"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

// valve pauses and resumes a load, whose connections stay open meanwhile. The zero value lets the load run.
type valve struct {
	mu      sync.Mutex
	resumed chan struct{} // It is nil while the load runs.
	process *os.Process   // It is nil if goroutines make the load.
}

// set lets the load run, or pauses it.
func (v *valve) set(runs bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case runs && v.resumed != nil:
		close(v.resumed)
		v.resumed = nil
	case !runs && v.resumed == nil:
		v.resumed = make(chan struct{})
	}
	v.signal()
}

// signal brings the process into the state of the valve. The caller holds the lock.
func (v *valve) signal() {
	signal := syscall.SIGCONT
	if v.resumed != nil {
		signal = syscall.SIGSTOP
	}
	if v.process != nil {
		_ = v.process.Signal(signal) // The process may have ended.
	}
}

// wait blocks while the load is paused.
func (v *valve) wait() {
	v.mu.Lock()
	resumed := v.resumed
	v.mu.Unlock()
	if resumed != nil {
		<-resumed
	}
}

// output runs a program that makes the load, and returns what it has printed.
func (v *valve) output(cmd *exec.Cmd) ([]byte, error) {
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	v.wait()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	v.mu.Lock()
	v.process = cmd.Process
	v.signal()
	v.mu.Unlock()
	err := cmd.Wait()
	return out.Bytes(), err
}
