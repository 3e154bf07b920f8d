package fault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Freeze stops all processes of a machine with SIGSTOP. The kernel goes on working for them.
type Freeze struct {
	Name string // for errors: "n2"
	// Pids returns the machine's processes.
	Pids func() ([]int, error)
}

// settleFor is the longest wait until the processes have stopped.
const settleFor = 5 * time.Second

// Inject implements Injector. Its Moment ends when all processes have stopped.
func (f *Freeze) Inject(ctx context.Context) (Moment, error) {
	ctx, cancel := context.WithTimeout(ctx, settleFor)
	defer cancel()
	m, stopped := Moment{}, map[int]bool{}
	// Repeat this until there is no new process, since a process may start another one before
	// it is stopped.
	for more := true; more; {
		pids, err := f.Pids()
		if err == nil && len(pids) == 0 {
			err = errors.New("no process is running")
		}
		if err != nil {
			return m, fmt.Errorf("find the processes of %s: %w", f.Name, err)
		}
		if m.Began.IsZero() {
			m.Began = time.Now()
		}
		more = false
		for _, pid := range pids {
			if stopped[pid] {
				continue
			}
			if err := unix.Kill(pid, unix.SIGSTOP); err != nil && err != unix.ESRCH {
				return m, fmt.Errorf("stop process %d of %s: %w", pid, f.Name, err)
			}
			stopped[pid], more = true, true
		}
	}
	for pid := range stopped {
		for !standsStill(pid) {
			if ctx.Err() != nil {
				return m, fmt.Errorf("wait for process %d of %s to stop: %w", pid, f.Name, context.Cause(ctx))
			}
			time.Sleep(100 * time.Microsecond)
		}
	}
	m.Done = time.Now()
	return m, nil
}

// Revert implements Injector.
func (f *Freeze) Revert(context.Context) (Moment, error) {
	m := Moment{Began: time.Now()}
	pids, err := f.Pids()
	if err != nil {
		return m, fmt.Errorf("find the processes of %s: %w", f.Name, err)
	}
	var errs []error
	for _, pid := range pids {
		if err := unix.Kill(pid, unix.SIGCONT); err != nil && err != unix.ESRCH {
			errs = append(errs, fmt.Errorf("resume process %d of %s: %w", pid, f.Name, err))
		}
	}
	m.Done = time.Now()
	return m, errors.Join(errs...)
}

// standsStill reports whether a process is stopped, traced or ended, by its state in proc(5).
func standsStill(pid int) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return true
	}
	// The state comes after the name, which is in parentheses and may contain any characters.
	rest := b[bytes.LastIndexByte(b, ')')+1:]
	return len(rest) < 2 || bytes.IndexByte([]byte("TtZX"), rest[1]) >= 0
}
