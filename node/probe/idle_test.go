package probe

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// loops is a data plane that can hang.
type loops struct {
	hang atomic.Bool // the event loops answer nothing
	deaf atomic.Bool // they accept nobody, but answer the watchdog
	ever atomic.Int64

	mu      sync.Mutex
	asked   time.Time // when the watchdog asked without an answer
	told    bool
	waiting []netip.AddrPort
}

func (l *loops) beat(within time.Duration) (owed time.Duration, silent bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hang.Load() {
		l.asked = time.Time{}
		return 0, false
	}
	if l.asked.IsZero() {
		l.asked, l.told = time.Now(), false
		return 0, false
	}
	owed = time.Since(l.asked)
	silent = owed >= within && !l.told
	l.told = l.told || silent
	return owed, silent
}

func (l *loops) wait(at ...netip.AddrPort) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = at
}

func (l *loops) config() Config {
	return Config{Beat: l.beat, Waiting: func() []netip.AddrPort {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.waiting
	}}
}

func (l *loops) ask(ctx context.Context, a *prober) error {
	l.ever.Add(1)
	if l.hang.Load() || l.deaf.Load() {
		return hang(ctx, a)
	}
	return nil
}

// fallsWithin checks that the target falls, but not before the loops were silent for two
// intervals.
func fallsWithin(t *testing.T, v *SelfCheck, key Key, most time.Duration) {
	t.Helper()
	began := time.Now()
	for !v.State().Targets[key].Fallen {
		if time.Since(began) > time.Minute {
			t.Fatal("it does not fall")
		}
		time.Sleep(time.Millisecond)
		synctest.Wait()
	}
	if took := time.Since(began); took > most || took < 2*target.Interval {
		t.Errorf("it has fallen after %s, want at most %s", took, most)
	}
}

func TestATargetThatHasPassedRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l loops
		v := watch(t, l.config(), l.ask)
		var targets []Target
		for i := range 100 {
			one := target
			one.Address = netip.AddrPortFrom(target.Address.Addr(), uint16(1000+i))
			targets = append(targets, one)
		}
		v.Follow(targets)
		synctest.Wait()
		if n := l.ever.Load(); n != 100 {
			t.Fatalf("%d probes at first, want one for each target", n)
		}
		time.Sleep(100*fullEvery/fullMost + 2*beatEvery)
		synctest.Wait()
		if n := l.ever.Load() - 100; n < 95 || n > 105 {
			t.Errorf("%d probes in 20 s, want about 100", n)
		}
	})
}

// The time does not depend on when the loops begin to hang between two beats.
func TestARestingTargetWhoseLoopsHangFallsWithinThreeIntervals(t *testing.T) {
	for after := time.Duration(0); after <= beatEvery; after += beatEvery / 5 {
		t.Run(after.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var l loops
				v := watch(t, l.config(), l.ask)
				v.Follow([]Target{target})
				time.Sleep(5*beatEvery + after + time.Millisecond)
				l.hang.Store(true)
				fallsWithin(t, v, target.Key, 3*target.Interval)
				l.hang.Store(false)
				time.Sleep(patience + target.Interval)
				synctest.Wait()
				if s := v.State().Targets[target.Key]; !s.Proven {
					t.Errorf("after the loops have gone on: %+v", s)
				}
			})
		})
	}
}

func TestARestingTargetThatAcceptsNobodyFallsSoonAfterItsFirstClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l loops
		v := watch(t, l.config(), l.ask)
		other := target
		other.Address = netip.MustParseAddrPort("198.51.100.2:80")
		v.Follow([]Target{target, other})
		time.Sleep(beatEvery / 2)
		synctest.Wait()
		l.deaf.Store(true)
		l.wait(target.Address)
		fallsWithin(t, v, target.Key, 4*target.Interval)
		if v.State().Targets[other.Key].Fallen {
			t.Error("a listener without clients has fallen, too")
		}
	})
}

// One event loop of many may be busy for a while. The others still serve.
func TestASilentLoopAloneMakesNoTargetFall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l loops
		v := watch(t, l.config(), func(context.Context, *prober) error { l.ever.Add(1); return nil })
		one := target
		one.Fall = 1
		v.Follow([]Target{one})
		synctest.Wait()
		<-v.Changes()
		l.hang.Store(true)
		time.Sleep(beatLimit / 2)
		synctest.Wait()
		if n := l.ever.Load(); n != 2 {
			t.Errorf("%d probes, want the first one and one after the alarm", n)
		}
		if s := v.State().Targets[one.Key]; !s.Proven {
			t.Errorf("%+v", s)
		}
	})
}

func TestManyTargetsOfTheKernelRestUntilItsProgramIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l loops
		config := l.config()
		config.Detached = l.deaf.Load
		v := watch(t, config, l.ask)
		targets := slices.Repeat([]Target{target}, 100)
		for i := range targets {
			targets[i].Listener, targets[i].Kernel = strconv.Itoa(i), true
		}
		probes := func(n int) int64 { // It counts those of one second.
			v.Follow(targets[:n])
			time.Sleep(beatEvery / 2)
			l.ever.Store(0)
			time.Sleep(time.Second)
			return l.ever.Load()
		}
		if many, few := probes(100), probes(fewKernel); many > 2*fullMost || few < 9*fewKernel {
			t.Errorf("many targets get %d probes a second, and a few get %d", many, few)
		}
		probes(100)
		l.deaf.Store(true)
		fallsWithin(t, v, targets[50].Key, 4*target.Interval)
	})
}

func TestSilentLoopsAlarmOnlySomeTargetsOfEachAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l loops
		v := watch(t, l.config(), l.ask)
		targets := slices.Repeat([]Target{target}, 1000)
		for i := range targets {
			targets[i].Address = netip.AddrPortFrom(target.Address.Addr(), uint16(1000+i))
		}
		targets[500].Address = netip.MustParseAddrPort("198.51.100.2:80")
		v.Follow(targets)
		time.Sleep(beatEvery / 2)
		l.ever.Store(0)
		l.hang.Store(true)
		fallsWithin(t, v, targets[500].Key, 3*target.Interval)
		fallen := 0
		for _, verdict := range v.State().Targets {
			if verdict.Fallen {
				fallen++
			}
		}
		if n := l.ever.Load(); n != silentMost+1 || fallen != silentMost+1 {
			t.Errorf("%d targets were probed and %d have fallen, want %d", n, fallen, silentMost+1)
		}
	})
}
