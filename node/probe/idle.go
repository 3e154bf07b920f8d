package probe

import (
	"errors"
	"net/netip"
	"slices"
	"time"
)

// A target that has passed rests: it is not probed at each interval any more, since a new
// connection every 100 ms to each address costs more than anything else that an idle node does.
// Instead, one goroutine checks at each beat what all targets depend on:
//
//   - The event loops answer. If one does not, the targets are probed at once, and the time
//     without an answer counts as their first failure. So a target whose loops hang falls as soon
//     as if it had been probed all the time. Some targets stand for an address that has thousands,
//     since one failure withdraws it, and so many probes would stall the loops again.
//   - No client waits. If one does, the target is probed at once. So a listener whose loops work,
//     but which accepts nobody, falls as soon after its first client.
//   - The kernel's program is on its interfaces. If not, its targets are probed at once.
//
// What these checks cannot see, such as an address that the machine has lost, is found by a full
// probe now and then.
//
// A target that has failed does not rest until it has passed again.

const (
	// fullEvery is how often resting targets are probed, fullMost at a time and in turn. So an
	// idle node with a few listeners probes each of them every second, and one with hundreds does
	// not do more than that.
	fullEvery = time.Second
	fullMost  = 5
	// silentMost is how many targets of one kind on one IP address are probed when an event loop is silent.
	silentMost = 256
	// The kernel's targets rest only if there are more than fewKernel, since their probes are cheap.
	fewKernel = 8
	// silentAfter is how long an event loop may take to answer until its targets are probed. It
	// is a bit less than the time between two beats, which are not exact.
	silentAfter = beatEvery * 3 / 4
)

// alarm makes a target be probed now.
type alarm struct {
	// asked is when an event loop was asked that has not answered. It is zero if the alarm has
	// another reason.
	asked time.Time
}

var errSilent = errors.New("an event loop does not answer")

// rests reports whether a target is only probed after an alarm.
func (v *SelfCheck) rests(t Target) bool {
	if v.config.Beat == nil || v.config.Waiting == nil || t.Interval < beatEvery {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	is := v.state.Targets[t.Key]
	return is.Proven && is.row == 0 && (!t.Kernel || v.kernelRests.Load())
}

// countKernel decides whether the kernel's targets may rest, and wakes them if they no longer may.
func (v *SelfCheck) countKernel(targets map[Key]Target) {
	n := 0
	for _, t := range targets {
		if t.Kernel {
			n++
		}
	}
	if may := n > fewKernel && v.config.Detached != nil; v.kernelRests.Swap(may) && !may {
		v.raise(alarm{}, func(r *round) bool { return r.target.Kernel })
	}
}

// heed counts the silence of an event loop as a failure of the target, unless that would be the
// last one: the target itself may still answer. It returns how long it may take to do so.
func (v *SelfCheck) heed(t Target, why alarm, now time.Time) (limit time.Duration) {
	limit = t.Timeout
	if why.asked.IsZero() || now.Sub(why.asked) < t.Timeout*3/4 || v.saturated(t) {
		return limit
	}
	v.mu.Lock()
	last := v.state.Targets[t.Key].row+1 >= t.Fall
	v.mu.Unlock()
	if last {
		return limit
	}
	return min(limit, v.note(t, Outcome{Err: errSilent}))
}

// beat checks the event loops and the clients that wait, and raises alarms.
func (v *SelfCheck) beat() {
	if v.config.Beat == nil {
		return
	}
	owed, silent := v.config.Beat(silentAfter)
	if owed < beatLimit {
		owed = 0
	}
	v.alter(func(s *State) bool {
		matters := (owed > 0) != (s.Owed > 0)
		s.Owed = owed
		return matters
	})
	if v.config.Waiting == nil {
		return
	}
	if v.kernelRests.Load() && v.config.Detached() {
		v.raise(alarm{}, func(r *round) bool { return r.target.Kernel })
	}
	now := time.Now()
	if silent {
		type group struct {
			address netip.Addr
			kind    Kind
			kernel  bool
		}
		seen := map[group]int{}
		v.raise(alarm{asked: now.Add(-beatEvery)}, func(r *round) bool {
			g := group{r.target.Address.Addr(), r.target.Kind, r.target.Kernel}
			seen[g]++
			return seen[g] <= silentMost
		})
		return
	}
	if at := v.config.Waiting(); len(at) > 0 {
		v.raise(alarm{}, func(r *round) bool { return slices.Contains(at, r.target.Address) })
	}
	if now.Sub(v.full) >= fullEvery {
		v.full = now
		left := fullMost
		v.raise(alarm{}, func(r *round) bool {
			if left == 0 || now.Sub(r.full) < r.target.Interval {
				return false
			}
			left--
			r.full = now
			return true
		})
	}
}

// raise alarms the targets that concerned selects. It asks for those first that it has not
// selected for the longest time.
func (v *SelfCheck) raise(a alarm, concerned func(*round) bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var first, last []*round
	for _, r := range v.rounds {
		if !concerned(r) {
			first = append(first, r)
			continue
		}
		last = append(last, r)
		select {
		case r.alarm <- a:
		default: // it is alarmed already
		}
	}
	v.rounds = append(first, last...)
}
