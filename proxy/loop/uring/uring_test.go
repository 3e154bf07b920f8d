//test:timed
package uring

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/looptest"
	"github.com/pharos-lb/pharos/proxy/loop/splice"
)

// allowed skips the test if io_uring is not allowed on this machine.
func allowed(t testing.TB) {
	t.Helper()
	var refused *NotAllowedError
	switch err := Probe(); {
	case errors.As(err, &refused):
		t.Skip(err)
	case err != nil:
		t.Fatal(err)
	}
}

func TestEngine(t *testing.T) {
	allowed(t)
	looptest.Run(t, func() (loop.Driver, error) {
		l, err := New()
		if err == nil {
			l.lingering.Patience = looptest.LingerPatience
		}
		return l, err
	})
}

// A connection gets multishot receives only after several messages, and most tests send fewer.
func TestACrowdedEngineWithMultishotReceives(t *testing.T) {
	allowed(t)
	looptest.Run(t, func() (loop.Driver, error) {
		l, err := New()
		if err == nil {
			l.firstSingles, l.crowdedFrom, l.lingering.Patience = 0, 0, looptest.LingerPatience
		}
		return l, err
	})
}

func TestTheEndTravelsWithTheLastData(t *testing.T) {
	allowed(t)
	looptest.LastPacket(t, func() (loop.Driver, error) { return New() })
}

func TestSplice(t *testing.T) {
	allowed(t)
	looptest.Splice(t, func(call func(from, to, n int) (int, unix.Errno)) (loop.Driver, *splice.Pipes) {
		l, err := New()
		if err != nil {
			t.Fatal(err)
		}
		l.pipes.Call, l.firstSingles = call, 0
		return l, &l.pipes
	})
}

// The kernel does not tell which thread it counts as waiting for I/O, so the test looks at the flags of the wait.
func TestAnIdleLoopDoesNotCountAsIOWait(t *testing.T) {
	allowed(t)
	l, err := New()
	if err != nil {
		t.Fatal(err)
	}
	var done atomic.Bool
	ended, thread := make(chan error, 1), make(chan int, 1)
	go func() { ended <- l.Run(done.Load) }()
	defer func() { done.Store(true); l.Post(func() {}); <-ended }()
	l.Post(func() { thread <- unix.Gettid() })
	file := fmt.Sprintf("/proc/self/task/%d/syscall", <-thread)
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var call, fd, submit, events, flags uint64
		if _, err := fmt.Sscan(string(text), &call, &fd, &submit, &events, &flags); err != nil || call != unix.SYS_IO_URING_ENTER {
			continue // it does not wait yet
		}
		if can := l.ring.features&featNoIOWait != 0; can != (flags&enterNoIOWait != 0) {
			t.Errorf("the loop waits with the flags %#x; the kernel can leave that out of iowait: %t", flags, can)
		}
		return
	}
	t.Error("the loop never waits")
}
