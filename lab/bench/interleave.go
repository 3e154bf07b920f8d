package bench

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/lab/bench/goal"
)

// This file compares proxies more precisely than whole turns can. The speed of a shared machine changes from second to
// second. So all proxies of a round run at the same time, and their loads alternate in slices that are much shorter.

const (
	slice = 50 * time.Millisecond
	// After a slice, the proxy has this time for the requests that it has already received.
	afterSlice = 10 * time.Millisecond
)

// interleaves reports whether the load of a case can be paused. A load with a fixed rate would catch up in a burst,
// and a valve pauses only one program.
func (c benchCase) interleaves() bool {
	_, two := c.load.(mixed)
	return c.load != nil && !c.half && !two
}

// connecting returns how long the load needs to open its connections, in whole seconds. wrk sends no request until it has
// opened them all, and its time also runs out while it is paused.
func (c benchCase) connecting() time.Duration {
	w, _ := c.load.(wrk)
	return time.Duration(w.connections/1000) * time.Second
}

// lane is a running proxy with its load.
type lane struct {
	valve *valve
	cpu   func() (time.Duration, error)
	load  func(time.Duration) (Sample, error)
}

// interleaved starts the proxies, measures one round, and ends them.
func (b *box) interleaved(ctx context.Context, c benchCase, proxies []proxy) ([]Sample, error) {
	var lanes []lane
	_, cores := c.placement()
	for i, p := range proxies {
		own := *b
		own.vip, own.control, own.valve = fmt.Sprintf("198.51.100.%d", 2+i), fmt.Sprintf("127.0.0.%d", 2+i), new(valve)
		if err := own.addVIP(); err != nil {
			return nil, err
		}
		running, err := own.ready(ctx, c, p)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.name, err)
		}
		defer running.End()
		lanes = append(lanes, lane{own.valve, running.cpu, func(d time.Duration) (Sample, error) {
			s, err := c.load.run(ctx, &own, cores, d)
			if err != nil {
				err = fmt.Errorf("%s: %w", p.name, err)
			}
			return s, err
		}})
	}
	n := time.Duration(len(lanes))
	if _, err := alternate(lanes, warmUp+c.connecting()*n); err != nil {
		return nil, fmt.Errorf("warm up: %w", err)
	}
	return alternate(lanes, (b.o.Duration+c.connecting())*n)
}

// alternate lets the loads take slices of a time, until all have ended. A proxy's CPU time counts only in its own slices.
// The samples have no latencies, since these would include the pauses.
func alternate(lanes []lane, d time.Duration) ([]Sample, error) {
	samples, errs := make([]Sample, len(lanes)), make([]error, len(lanes))
	ended := make([]chan error, len(lanes))
	for i, l := range lanes {
		l.valve.set(false)
		end := make(chan error, 1)
		ended[i] = end
		go func() {
			s, err := l.load(d)
			samples[i].Units, samples[i].Failed, samples[i].Why, samples[i].Size = s.Units, s.Failed, s.Why, s.Size
			end <- err
		}()
	}
	for i, left := 0, len(lanes); left > 0; i = (i + 1) % len(lanes) {
		if ended[i] == nil {
			continue
		}
		before, errBefore := lanes[i].cpu()
		began := time.Now()
		lanes[i].valve.set(true)
		var err error
		select {
		case err = <-ended[i]:
			ended[i] = nil
			left--
		case <-time.After(slice):
			lanes[i].valve.set(false)
			lanes[i].valve.finish()
		}
		samples[i].Took += time.Since(began)
		time.Sleep(afterSlice)
		after, errAfter := lanes[i].cpu()
		samples[i].CPU += after - before
		errs[i] = cmp.Or(errs[i], err, errBefore, errAfter)
	}
	return samples, errors.Join(errs...)
}

// paired returns the geometric mean of the ratios of CPU time per unit in each round, and its standard error. The error is 0
// after one round.
func paired(ours, theirs []Sample) (mean, standardError float64) {
	ratios := make([]float64, len(ours))
	for i := range ours {
		ratios[i] = ratio(ours[i].PerUnit(), theirs[i].PerUnit())
	}
	return goal.Mean(ratios)
}

// valve pauses and resumes a load, whose connections stay open meanwhile. The zero value lets the load run.
type valve struct {
	mu      sync.Mutex
	resumed chan struct{} // It is nil while the load runs.
	process *os.Process   // It is nil if goroutines make the load.
	// A load holds this during each request if it would keep the proxy busy after the slice.
	finishing sync.RWMutex
}

// finish waits for the requests that have to end within their slice.
func (v *valve) finish() {
	v.finishing.Lock()
	defer v.finishing.Unlock()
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
