package shed

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// The state of a Gate is one word, so that the free slots and the presence of
// waiters can be read and changed together:
//
//	bits 0 to 30   slots that are taken
//	bit  31        somebody waits
//	bits 32 to 62  the limit
//
// Invariants:
//   - While bit 31 is set, the word is written only under the lock. The fast
//     paths, which take no lock, do not change it then.
//   - Bit 31 is set if and only if the queue is not empty (as seen under the
//     lock).
//   - Bit 31 is set only by a compare-and-swap that finds no free slot, and a
//     slot that becomes free while it is set is given to a waiter. There are
//     thus never waiters and free slots at the same time.
const (
	waitingBit = 1 << 31
	takenMask  = waitingBit - 1
	unlimited  = 1<<31 - 1
)

func taken(s uint64) int { return int(s & takenMask) }
func limit(s uint64) int { return int(s >> 32) }
func room(s uint64) bool { return taken(s) < limit(s) }

func pack(limit, taken int, waiting bool) uint64 {
	s := uint64(limit)<<32 | uint64(taken)
	if waiting {
		s |= waitingBit
	}
	return s
}

// Gate admits requests or connections to a pool, up to a limit on how many are
// in flight. Above it, a limited number of them may wait for a limited time. Their
// clients take turns.
//
// While the limit is not reached and there are no waiters, admission and
// release take one compare-and-swap each. Otherwise they take a lock, which is
// held only for a few pointer writes. All methods are safe for concurrent use.
// None blocks for longer than that or calls a callback. All times passed to one
// Gate must be from the same monotonic clock, so event loops must not count
// time from their own start.
type Gate struct {
	state atomic.Uint64
	_     [56]byte // padding, so that state has a cache line for itself

	mu         sync.Mutex
	head, tail *Waiter // in the order of arrival, and so of their timeouts
	lanes      lanes
	capacity   int           // maximum number of waiters
	timeout    time.Duration // above 0
	drain      drain

	waiting atomic.Int64 // written under mu
	refused [QueueTimeout + 1]atomic.Uint64
}

// Waiter is the place of one request in a queue. It is meant to be a field of
// the request's own type, so that waiting does not allocate. It belongs to one
// goroutine, its owner, and is used with one Gate at a time. It must not be
// copied.
type Waiter struct {
	// Wake notifies the owner that it was admitted, for example by posting a
	// function to its event loop. Set it once, before the first Admit. It is
	// called by the goroutine that has freed the slot, so it must not block.
	// The notification may arrive late, when the owner has canceled or even
	// waits again, so the owner must call Claim. If the owner's loop has ended,
	// Wake must call Claim itself, and release the slot if the result is true.
	Wake func()
	// Client is who has sent the request. Set it before each Admit.
	Client netip.Addr

	place atomic.Uint32

	// The rest is guarded by the gate's lock.
	next, prev    *Waiter // in the queue
	lane          *lane
	ahead, behind *Waiter // in the lane
	since         time.Duration
}

// The states of a Waiter. They are changed under the gate's lock and by Claim.
const (
	nowhere uint32 = iota
	inQueue
	holding   // admitted, but the owner has not called Claim yet
	overdue   // removed by the gate after the timeout; the owner's timer is about to fire
	pushedOut // removed by the gate for another client's request; the owner learns that by its timer
)

// Claim returns true once for each admission from the queue. The owner calls it
// after a wake-up, and has a slot only if the result is true.
func (w *Waiter) Claim() bool { return w.place.CompareAndSwap(holding, nowhere) }

// NewGate returns an empty Gate. limit is the number of slots; 0 means no
// limit. queue and timeout are as in [Config].
func NewGate(limit, queue int, timeout time.Duration) *Gate {
	g := &Gate{capacity: queue, timeout: timeout}
	g.state.Store(pack(orUnlimited(limit), 0, false))
	return g
}

func orUnlimited(n int) int {
	if n == NoRoom {
		return 0
	}
	if n <= 0 || n > unlimited {
		return unlimited
	}
	return n
}

// Admit requests a slot. If the result is Admitted, the caller has a slot and
// must call Release later. If it is Queued, w waits; the owner starts a timer
// with the queue's timeout, and calls Cancel when the timer fires or the client
// disconnects. All other results are refusals. w is nil if the caller cannot
// wait.
func (g *Gate) Admit(w *Waiter, now time.Duration) Verdict {
	for {
		s := g.state.Load()
		if s&waitingBit != 0 || !room(s) {
			return g.admitSaturated(w, now)
		}
		if g.state.CompareAndSwap(s, s+1) {
			return Admitted
		}
	}
}

func (g *Gate) admitSaturated(w *Waiter, now time.Duration) Verdict {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.head != nil && g.dropOverdue(now) && g.head == nil {
		g.state.Store(g.state.Load() &^ waitingBit)
	}
	for {
		s := g.state.Load()
		switch {
		case g.head == nil && room(s):
			if g.state.CompareAndSwap(s, s+1) {
				return Admitted
			}
			continue
		case w == nil || g.capacity <= 0:
			g.refused[PoolFull].Add(1)
			return PoolFull
		case int(g.waiting.Load()) >= g.capacity && !g.makeRoom(w):
			g.refused[QueueFull].Add(1)
			return QueueFull
		case g.head == nil && !g.state.CompareAndSwap(s, s|waitingBit):
			continue // a slot may have become free
		}
		if g.head == nil {
			g.drain.start(now)
		}
		g.push(w, now)
		return Queued
	}
}

// Release returns a slot. If this admits a waiter, Release returns it, and the
// caller must call its Wake. Release panics if no slot is taken, since the
// count would be wrong from then on.
func (g *Gate) Release(now time.Duration) *Waiter {
	for {
		s := g.state.Load()
		if taken(s) == 0 {
			panic("shed: a slot of the gate was released that nobody held")
		}
		if s&waitingBit != 0 {
			if w, done := g.releaseSaturated(now); done {
				return w
			}
			continue
		}
		if g.state.CompareAndSwap(s, s-1) {
			return nil
		}
	}
}

// releaseSaturated is the part of Release for a gate with waiters. done is
// false if the queue was found to be empty; then nothing has changed.
func (g *Gate) releaseSaturated(now time.Duration) (w *Waiter, done bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.head == nil {
		return nil, false
	}
	g.dropOverdue(now)
	s := g.state.Load()
	n := taken(s) - 1
	if g.head != nil && n < limit(s) {
		w = g.admitNext()
		g.drain.admitted(1, now)
		n++
	}
	g.state.Store(pack(limit(s), n, g.head != nil))
	return w, true
}

// Cancel removes w from the queue, because its client has disconnected or the
// timeout has expired. If the result is Admitted, w had been admitted
// meanwhile, and the caller must use or release the slot. QueueTimeout means
// that w has waited for the whole timeout, and Canceled that it has not.
// QueueFull means that w has lost its place to another client. Only w's owner
// may call Cancel. If a Wake is still on its way, Claim will return false.
func (g *Gate) Cancel(w *Waiter, now time.Duration) Verdict {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch w.place.Load() {
	case holding:
		w.place.Store(nowhere)
		return Admitted
	case inQueue:
		g.remove(w)
		w.place.Store(nowhere)
		if g.head == nil {
			g.state.Store(g.state.Load() &^ waitingBit)
		}
		if now-w.since < g.timeout {
			return Canceled
		}
	case overdue:
		w.place.Store(nowhere)
	case pushedOut:
		w.place.Store(nowhere)
		g.refused[QueueFull].Add(1)
		return QueueFull
	default:
		return Canceled
	}
	g.refused[QueueTimeout].Add(1)
	return QueueTimeout
}

// SetLimit changes the limit; 0 means no limit, and [NoRoom] no slot. If more slots are
// taken than the new limit allows, they are not revoked. If the new limit admits waiters,
// they are appended to woken, and the caller must call their Wake.
func (g *Gate) SetLimit(n int, now time.Duration, woken []*Waiter) []*Waiter {
	n = orUnlimited(n)
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.head == nil {
		s := g.state.Load()
		if g.state.CompareAndSwap(s, pack(n, taken(s), false)) {
			return woken
		}
	}
	g.dropOverdue(now)
	inside, before := taken(g.state.Load()), len(woken)
	for ; g.head != nil && inside < n; inside++ {
		woken = append(woken, g.admitNext())
	}
	g.drain.admitted(len(woken)-before, now)
	g.state.Store(pack(n, inside, g.head != nil))
	return woken
}

// SetQueue changes how many waiters are allowed and for how long. Present
// waiters stay in the queue, with the new timeout.
func (g *Gate) SetQueue(queue int, timeout time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.capacity, g.timeout = queue, timeout
}

// RetryAfter returns the number of seconds, 1 to 30, after which a refused
// client will probably be admitted. It is the time that the queue takes to
// drain at its recent pace.
func (g *Gate) RetryAfter(now time.Duration) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.drain.retryAfter(int(g.waiting.Load()), now)
}

// InFlight is the number of slots taken.
func (g *Gate) InFlight() int { return taken(g.state.Load()) }

// Limit is the present limit; 0 means no limit. [NoRoom] is given as 1, so that metrics do not
// take it for none.
func (g *Gate) Limit() int {
	if n := limit(g.state.Load()); n != unlimited {
		return max(n, 1)
	}
	return 0
}

// Waiting is the number of waiters in the queue.
func (g *Gate) Waiting() int { return int(g.waiting.Load()) }

// Refused counts the refusals for one reason since the start.
func (g *Gate) Refused(reason Verdict) uint64 {
	if int(reason) >= len(g.refused) {
		return 0
	}
	return g.refused[reason].Load()
}
