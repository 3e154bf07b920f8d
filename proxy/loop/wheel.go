package loop

import "time"

// Tick is the resolution of a Wheel.
const Tick = 16 * time.Millisecond

const (
	wheelSlots = 1024 // One turn of the near slots takes 16 s.
	farTicks   = 256  // A far slot covers 4 s, and one turn of them 70 minutes. Longer timers wait for several turns.
)

// Wheel is a hierarchical timer wheel with two levels (Varghese and Lauck, 1987). Starting and
// stopping a timer take constant time for any number of timers. A long timer, such as that of an idle connection,
// is not touched until shortly before it is due. The engines use the wheel and pass it the time.
type Wheel struct {
	slots, far [wheelSlots]Timer // heads of circular lists
	now        int64             // number of ticks that were processed
	count      int
}

// NewWheel returns a wheel whose time is 0.
func NewWheel() *Wheel {
	w := &Wheel{}
	for i := range w.slots {
		near, far := &w.slots[i], &w.far[i]
		near.prev, near.next, far.prev, far.next = near, near, far, far
	}
	return w
}

// Arm starts t. It fires when Advance reaches now+d.
func (w *Wheel) Arm(t *Timer, now, d time.Duration) {
	w.Disarm(t)
	t.at = now + max(d, 0)
	w.place(t)
	w.count++
}

// place links t into its slot.
func (w *Wheel) place(t *Timer) {
	// Round up, so that the timer does not fire too early. Do not use a slot
	// that was already processed, or the timer would fire one turn late.
	tick := max(int64((t.at+Tick-1)/Tick), w.now+1)
	head := &w.slots[tick%wheelSlots]
	if tick-w.now > wheelSlots {
		head = w.farSlot(tick)
	}
	t.prev, t.next = head.prev, head
	head.prev.next = t
	head.prev = t
}

func (w *Wheel) farSlot(tick int64) *Timer { return &w.far[tick/farTicks%wheelSlots] }

// cascade places the timers of a tick's far slot again.
func (w *Wheel) cascade(tick int64) {
	head := w.farSlot(tick)
	t := head.next
	head.prev, head.next = head, head
	for t != head { // The last one still points to the head.
		next := t.next
		w.place(t)
		t = next
	}
}

// Disarm stops t.
func (w *Wheel) Disarm(t *Timer) {
	if t.next == nil {
		return
	}
	t.prev.next, t.next.prev = t.next, t.prev
	t.prev, t.next = nil, nil
	w.count--
}

// Advance fires the timers that are due at now. Fire may start and stop any
// timer.
func (w *Wheel) Advance(now time.Duration) {
	target := int64(now / Tick)
	if target-w.now > wheelSlots {
		// More than one turn has passed, but each slot needs to be processed
		// only once.
		skipped := max(w.now, target-wheelSlots-wheelSlots*farTicks)
		w.now = target - wheelSlots
		for tick := w.now; tick/farTicks > skipped/farTicks; tick -= farTicks {
			w.cascade(tick)
		}
	}
	for w.now < target {
		if (w.now+1)%farTicks == 0 {
			w.cascade(w.now + 1)
		}
		w.now++
		head := &w.slots[w.now%wheelSlots]
		// First move all due timers to a separate list. Timers that Fire adds
		// to this slot are for a later turn, and timers that Fire stops must
		// not fire.
		var due Timer
		due.prev, due.next = &due, &due
		for t := head.next; t != head; {
			next := t.next
			if t.at <= now {
				t.prev.next, t.next.prev = t.next, t.prev
				t.prev, t.next = due.prev, &due
				due.prev.next = t
				due.prev = t
			}
			t = next
		}
		for due.next != &due {
			t := due.next
			w.Disarm(t)
			t.Fire()
		}
	}
}

// Next returns the time until Advance must be called again, at most a full
// turn. It returns false if no timer is running.
func (w *Wheel) Next(now time.Duration) (time.Duration, bool) {
	if w.count == 0 {
		return 0, false
	}
	// Count from the last processed tick, not from now, which may be within the
	// next one. Otherwise, a timer of exactly one turn would fire late.
	return w.Within(now, max(time.Duration(w.now+wheelSlots)*Tick-now, 0)), true
}

// Within returns the time until Advance must be called again, but not more than most. It looks only at the slots of that
// time. A busy loop asks in each round, and its next timer may be hundreds of slots away.
func (w *Wheel) Within(now, most time.Duration) time.Duration {
	for tick := w.now + 1; tick <= w.now+wheelSlots; tick++ {
		d := time.Duration(tick)*Tick - now
		if d >= most {
			break
		}
		if head := &w.slots[tick%wheelSlots]; head.next != head {
			return max(d, 0)
		}
		if tick%farTicks == 0 {
			if head := w.farSlot(tick); head.next != head {
				return max(d, 0)
			}
		}
	}
	return most
}
