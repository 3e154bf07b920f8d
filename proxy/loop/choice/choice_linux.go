// Package choice chooses the I/O engine. io_uring needs the permission of the
// kernel and of the sandbox of the process; epoll always works.
package choice

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/epoll"
	"github.com/pharos-lb/pharos/proxy/loop/uring"
)

// Kind is the name of an engine in the configuration.
type Kind string

// The kinds. Auto means IOUring if it works, and Epoll otherwise.
const (
	Auto    Kind = "auto"
	Epoll   Kind = "epoll"
	IOUring Kind = "io_uring"
)

// Choice is an engine that works on this system.
type Choice struct {
	// Engine is Epoll or IOUring.
	Engine Kind
	// Refused is the reason why Auto did not choose IOUring. It is nil if it
	// did, or if the kind was not Auto.
	Refused error
}

// Make chooses an engine. For Auto and IOUring, it makes a ring and transfers
// bytes through it as a test. This takes a few milliseconds, and in the worst
// case seconds. If want is IOUring and this does not work, the error wraps a
// [*uring.NotAllowedError].
func Make(want Kind) (Choice, error) {
	switch want {
	case Epoll:
		return Choice{Engine: Epoll}, nil
	case Auto:
		if err := uring.Probe(); err != nil {
			return Choice{Engine: Epoll, Refused: withRemedy(err)}, nil
		}
		return Choice{Engine: IOUring}, nil
	case IOUring:
		if err := uring.Probe(); err != nil {
			return Choice{}, fmt.Errorf("engine %s: %w", want, withRemedy(err))
		}
		return Choice{Engine: IOUring}, nil
	}
	return Choice{}, fmt.Errorf("engine %q is not known (auto, epoll, io_uring)", want)
}

// New returns an event loop of the engine. Its descriptors are released only by
// its method Run.
func (c Choice) New() (loop.Driver, error) {
	if c.Engine == IOUring {
		return uring.New()
	}
	return epoll.New()
}

// Loops chooses an engine like [Make], and returns n event loops of it. The kernel may allow some rings but not all, since
// they count as locked memory. Auto then chooses Epoll for all loops. After an error, no loop is left open.
func Loops(want Kind, n int) (Choice, []loop.Driver, error) { return loopsBy(Choice.New, want, n) }

func loopsBy(newLoop func(Choice) (loop.Driver, error), want Kind, n int) (Choice, []loop.Driver, error) {
	c, err := Make(want)
	if err != nil {
		return Choice{}, nil, err
	}
	var loops []loop.Driver
	for len(loops) < n {
		l, err := newLoop(c)
		if err == nil {
			loops = append(loops, l)
			continue
		}
		discard(loops)
		if c.Engine == IOUring {
			err = withRemedy(err)
		}
		err = fmt.Errorf("event loop %d of %d: %w", len(loops)+1, n, err)
		if want != Auto || c.Engine == Epoll {
			return Choice{}, nil, fmt.Errorf("engine %s: %w", c.Engine, err)
		}
		c, loops = Choice{Engine: Epoll, Refused: err}, nil
	}
	return c, loops, nil
}

// discard releases loops that have never run.
func discard(loops []loop.Driver) {
	for _, l := range loops {
		l.Post(func() {})                      // A loop asks whether it is done only after an event.
		_ = l.Run(func() bool { return true }) // It also releases the loop after an error.
	}
}

// withRemedy adds to an error of io_uring what an operator can do about it.
func withRemedy(err error) error {
	switch {
	case errors.Is(err, unix.ENOMEM):
		return fmt.Errorf("%w: raise LimitMEMLOCK (ulimit -l) or the memory limit, or set \"engine: epoll\" in the node file", err)
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.ENOSYS):
		return fmt.Errorf("%w: check kernel.io_uring_disabled and the system call filter, or set \"engine: epoll\" in the node file", err)
	}
	return err
}
