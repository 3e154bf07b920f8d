package probe

import (
	"context"
	"maps"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/cores"
)

// oneThread is the reading of a process in which one thread sleeps, and another has these counters.
func oneThread(s cores.Schedule, runnable bool) reading {
	return reading{threads: map[int]thread{1: {}, 2: {s, runnable}}}
}

// A process that gets no CPU is excused for a second. A process that has one, and does not answer, is not.
func TestAProcessThatIsStarvedDoesNotFall(t *testing.T) {
	type span = time.Duration
	for name, tc := range map[string]struct {
		excused bool
		after   func(span) reading
	}{
		"short waits":            {false, func(d span) reading { return oneThread(cores.Schedule{Waited: d / 5, Slices: int64(d)}, true) }},
		"long waits":             {true, func(d span) reading { return oneThread(cores.Schedule{Waited: d * 2 / 5, Slices: int64(d)}, false) }},
		"a wait that goes on":    {true, func(span) reading { return oneThread(cores.Schedule{Slices: 7}, true) }},
		"a thread that sleeps":   {false, func(span) reading { return oneThread(cores.Schedule{Slices: 7}, false) }},
		"a thread that spins":    {false, func(d span) reading { return oneThread(cores.Schedule{Ran: d, Slices: 7}, true) }},
		"no counters":            {false, func(span) reading { return oneThread(cores.Schedule{}, true) }},
		"the host takes a tenth": {false, func(d span) reading { return reading{stolen: map[string]span{"cpu0": (d / 10).Truncate(tick)}} }},
		"the host takes most":    {true, func(d span) reading { return reading{stolen: map[string]span{"cpu0": 0, "cpu1": d * 4 / 5}} }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				notFallen, fallen := 199*time.Millisecond, 300*time.Millisecond
				if tc.excused {
					notFallen, fallen = 999*time.Millisecond, 1400*time.Millisecond
				}
				var hanging atomic.Bool
				began := time.Now()
				v := watch(t, Config{}, func(ctx context.Context, a *prober) error {
					if hanging.Load() {
						return hang(ctx, a)
					}
					return nil
				})
				v.waits.read = func() reading { return tc.after(time.Since(began)) }
				v.Follow([]Target{target})
				time.Sleep(time.Second + target.Interval/2)
				hanging.Store(true)
				time.Sleep(notFallen)
				synctest.Wait()
				if s := v.State().Targets[target.Key]; !s.Proven || s.Fallen {
					t.Fatalf("%s after it began to hang: %+v", notFallen, s)
				}
				time.Sleep(fallen + target.Interval/2 - notFallen)
				synctest.Wait()
				if s := v.State().Targets[target.Key]; s.Proven || !s.Fallen {
					t.Fatalf("%s after it began to hang: %+v", fallen, s)
				}
			})
		})
	}
}

// The time that a thread waited before the measured interval does not count.
func TestOnlyLateWaitsCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var waited time.Duration
		w := waits{read: func() reading { return oneThread(cores.Schedule{Waited: waited}, false) }}
		first := w.now()
		time.Sleep(50 * time.Millisecond)
		waited += 20 * time.Millisecond
		second := w.now()
		if !second.starved(first) {
			t.Error("20 of 50 ms are not enough")
		}
		time.Sleep(50 * time.Millisecond)
		if w.now().starved(second) {
			t.Error("it has not waited since")
		}
		time.Sleep(fresh / 2)
		waited += time.Second
		if w.now().starved(second) {
			t.Error("a reading that is fresh was made anew")
		}
	})
}

func TestTheWaitsOfThreadsAreRead(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if r := readWaits(); len(r.threads) < 2 || !r.threads[unix.Gettid()].runnable || len(r.stolen) == 0 {
		t.Errorf("the reading lacks this thread, the others or the processors: %+v", r)
	}
}

func TestStealTimeIsParsed(t *testing.T) {
	got := parseStolen("cpu  1 2 3 4 5 6 7 30 0 0\ncpu0 1 2 3 4 5 6 7 10 0 0\ncpu2 1 2 3 4 5 6 7 20 0 0\nintr 1 2 3 4 5 6 7 8 9\n")
	if want := map[string]time.Duration{"cpu0": 100 * time.Millisecond, "cpu2": 200 * time.Millisecond}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
