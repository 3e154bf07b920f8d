package loop

import (
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/cores"
)

// Wait says how a loop waits when it has nothing to do.
type Wait uint8

const (
	// Rest is a wait by [cores.Block], so that other goroutines can have the
	// loop's P. It may take any time.
	Rest Wait = iota
	// Hold is a wait by a raw system call, during which the loop keeps its P.
	// With Rest, each short pause of a busy loop would wake the runtime's
	// monitor thread many times.
	Hold
	// Batch is like Hold, with the scheduling policy of [cores.Batch]. A
	// sched_yield(2) before each wait would save a little more CPU time, but it gives
	// up the rest of the loop's time slice, which delays the slowest responses.
	Batch
)

// holdFor limits a wait that keeps the P. It is longer than a tick of the
// kernel on purpose. For a timeout that ends before the next tick, the kernel
// programs the CPU's timer twice, which is slow in a virtual machine.
const holdFor = Tick

// Timeout returns how long the wait may take with these timers. A negative time
// means that there is no limit.
func (w Wait) Timeout(timers *Wheel, now time.Duration) time.Duration {
	if w != Rest {
		return timers.Within(now, holdFor)
	}
	if d, ok := timers.Next(now); ok {
		return d
	}
	return -1
}

const (
	// A loop is busy after busyRounds rounds, of which each began within
	// busyGap of the one before. A probe or a single request takes fewer.
	busyRounds = 32
	busyGap    = 5 * time.Millisecond
	// A busy loop is crowded while this many connections receive data within
	// crowdWindow. With fewer connections, batches would only add latency.
	crowd       = 8
	crowdWindow = time.Millisecond
	// A loop stays crowded for this long, so that it seldom changes its policy.
	crowdLasts = 20 * time.Millisecond
	// Splicing this many bytes is about as much work as a connection that
	// receives a message, and counts as one.
	splicedAsOne = 32 << 10
)

// Pace chooses how a loop waits, by how much it has had to do lately.
type Pace struct {
	last   time.Duration // beginning of the last round
	rounds int           // number of rounds in quick succession, up to busyRounds
	holds  bool          // package cores lets the loop keep its P

	window  uint32
	began   time.Duration // beginning of the window
	active  int           // number of connections that received data in this window
	crowded time.Duration // The loop is crowded until this time.

	worked atomic.Bool // See Worked.
}

// Seen records that a connection has received data. mark is a field of the
// connection that only Pace uses.
func (p *Pace) Seen(mark *uint32) {
	if m := p.window + 1; *mark != m {
		*mark = m
		p.active++
		p.work()
	}
}

// Spliced records that n bytes were spliced.
func (p *Pace) Spliced(n int) {
	p.active += n / splicedAsOne
	p.work()
}

func (p *Pace) work() {
	if !p.worked.Load() { // A load costs less than a store.
		p.worked.Store(true)
	}
}

// Worked implements the method of [Driver]. It is the only method of Pace that other goroutines may call.
func (p *Pace) Worked() bool { return p.worked.Swap(false) }

// Next returns how the loop waits if it has to. It must be called after each
// round, with the loop's time.
func (p *Pace) Next(now time.Duration) Wait {
	if elapsed := now - p.began; elapsed >= crowdWindow {
		if time.Duration(p.active)*crowdWindow/elapsed >= crowd {
			p.crowded = now + crowdLasts
		}
		p.window++
		p.began, p.active = now, 0
	}
	if now-p.last > busyGap {
		p.End()
	} else if !p.holds {
		if p.rounds++; p.rounds == busyRounds {
			p.holds, p.rounds = cores.Hold(), 0
		}
	}
	p.last = now
	switch {
	case !p.holds:
		return Rest
	case now < p.crowded:
		return Batch
	}
	return Hold
}

// End makes the loop count as not busy. It must be called when the loop ends.
func (p *Pace) End() {
	if p.holds {
		cores.Release()
	}
	p.holds, p.rounds = false, 0
}
