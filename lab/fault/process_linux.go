package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// Process is a fault that ends a process by a signal, and starts it again.
type Process struct {
	Name   string // for errors: "pharos serve of n2"
	Signal unix.Signal
	// Pid returns the id of the process. If Stopped returns true for its error, the process
	// does not run.
	Pid     func() (int, error)
	Stopped func(error) bool
	// Start starts the process. It need not wait until the process is ready.
	Start func(ctx context.Context) error
	// Await makes Inject wait until the process has ended. That is for signals that ask for
	// an orderly end.
	Await bool
}

// awaitSlice is how often a wait for a process checks its context.
const awaitSlice = 100 * time.Millisecond

// Inject implements Injector. Its Moment begins just before the signal is sent.
func (p *Process) Inject(ctx context.Context) (Moment, error) {
	pid, err := p.Pid()
	if err != nil {
		return Moment{}, fmt.Errorf("find %s: %w", p.Name, err)
	}
	// A pidfd always refers to the same process, while a process id can be used again.
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return Moment{}, fmt.Errorf("find %s, process %d: %w", p.Name, pid, err)
	}
	defer func() { _ = unix.Close(fd) }()
	m := Moment{Began: time.Now()}
	if err := unix.PidfdSendSignal(fd, p.Signal, nil, 0); err != nil {
		return m, fmt.Errorf("send %s to %s, process %d: %w", unix.SignalName(p.Signal), p.Name, pid, err)
	}
	if p.Await {
		if err := awaitEnd(ctx, fd); err != nil {
			return m, fmt.Errorf("wait for %s, process %d, to exit after %s: %w", p.Name, pid, unix.SignalName(p.Signal), err)
		}
	}
	m.Done = time.Now()
	return m, nil
}

// Revert implements Injector. It starts the process if that does not run.
func (p *Process) Revert(ctx context.Context) (Moment, error) {
	m := Moment{Began: time.Now()}
	_, err := p.Pid()
	switch {
	case err == nil:
		m.Done = m.Began
		return m, nil
	case !p.Stopped(err):
		return m, fmt.Errorf("find %s: %w", p.Name, err)
	}
	if err := p.Start(ctx); err != nil {
		return m, fmt.Errorf("start %s: %w", p.Name, err)
	}
	m.Done = time.Now()
	return m, nil
}

// awaitEnd waits until a pidfd is readable, which means that its process has ended
// (pidfd_open(2)).
func awaitEnd(ctx context.Context, fd int) error {
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(awaitSlice/time.Millisecond))
		switch {
		case n > 0:
			return nil
		case err != nil && !errors.Is(err, unix.EINTR):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		}
	}
}
