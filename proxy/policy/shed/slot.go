package shed

import "sync/atomic"

// Slot counts the requests in flight on one server, within its limit. The zero
// value has no limit. All methods are safe for concurrent use.
type Slot struct {
	taken atomic.Int64
	limit atomic.Int64
}

// TryAcquire takes a slot, unless the limit is reached. The caller must return
// it with Release.
func (s *Slot) TryAcquire() bool {
	for {
		n := s.taken.Load()
		if l := s.limit.Load(); l > 0 && n >= l {
			return false
		}
		if s.taken.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Release returns a slot. It panics if none is taken.
func (s *Slot) Release() {
	if s.taken.Add(-1) < 0 {
		panic("shed: a server's slot was released that nobody held")
	}
}

// SetLimit changes the limit; 0 means no limit. If more slots are taken than
// the new limit allows, they are not revoked. Slow start calls SetLimit as the
// limit rises.
func (s *Slot) SetLimit(n int) { s.limit.Store(int64(max(n, 0))) }

// Limit is the present limit; 0 means no limit.
func (s *Slot) Limit() int { return int(s.limit.Load()) }

// InFlight is the number of slots that are taken.
func (s *Slot) InFlight() int { return int(s.taken.Load()) }

// Free reports whether TryAcquire would succeed at this moment.
func (s *Slot) Free() bool {
	l := s.limit.Load()
	return l <= 0 || s.taken.Load() < l
}

// Capacity returns the limit for a pool's [Gate] that follows from the limits
// of its servers. It is the sum of the limits of the usable servers, plus the
// requests still in flight on the others, since these have slots of the gate as
// well. It returns 0, which means no limit, if a usable server has no limit.
//
// With this limit, each admitted request finds a server with a free slot. The
// limit must be computed again when a server is added or removed, when its
// limit or health changes, and when a request on an unusable server ends.
// Before that, a race can leave an admitted request without a slot; the result
// is then [ServersFull].
func Capacity(slots []*Slot, usable func(i int) bool) int {
	sum := 0
	for i, s := range slots {
		switch {
		case !usable(i):
			sum += s.InFlight()
		case s.Limit() == 0:
			return 0
		default:
			sum += s.Limit()
		}
	}
	return sum
}

// NoRoom is a limit that admits nothing. It cannot be 0, which means no limit.
const NoRoom = -1

// Least returns the smallest of several limits, where 0 means no limit. It is
// used to combine the limits from the configuration, [Capacity] and [Gradient].
func Least(limits ...int) int {
	least := 0
	for _, l := range limits {
		if (l > 0 || l == NoRoom) && (least == 0 || l < least) {
			least = l
		}
	}
	return least
}
