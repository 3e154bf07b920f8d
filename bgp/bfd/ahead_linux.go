package bfd

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The loop passes packets of established sessions to the kernel before they are
// due, and the kernel sends each one at its time on behalf of the loop's thread.
// Packets are therefore not delayed if the thread must wait for a P of Go's
// scheduler or for the garbage collector.
//
// The neighbor still notices a failure of this process. Only a few packets are
// passed ahead, so a process that hangs stops sending soon, and one that is
// stopped or dead stops at once. When the contents of the packets must change,
// the loop takes the remaining packets back.

const (
	// horizon is how long the kernel continues to send without the thread. The
	// thread was up to 367 ms late on two cores when a new process took over at
	// load 12. A process that hangs is also detected later by this time.
	horizon = 500 * time.Millisecond
	// aheadOf is the maximum number of packets of one session that wait in the kernel. With intervals
	// of at least 21 ms, they last for the whole horizon.
	aheadOf = 32
)

// ahead has the packets of one session that were passed to the kernel.
type ahead struct {
	slots [aheadOf]slot
	first int // the oldest slot
	count int
	taken bool // some packets were taken back, and the session's plan was reset to the state before the first of them
}

// slot is a packet that was passed to the kernel. It must not be moved until the
// kernel has completed it.
type slot struct {
	id       uint64 // user data of the timeout, an even number; that of the packet is one higher
	at       time.Time
	before   plan          // the session's plan before this packet was passed to the kernel
	interval time.Duration // the interval with which at was computed
	time     unix.Timespec
	bytes    [lengthMandatory]byte
	vector   unix.Iovec
	header   unix.Msghdr
	address  unix.RawSockaddrInet6 // large enough for both families
}

func (a *ahead) oldest() *slot { return &a.slots[a.first] }

func (a *ahead) newest() *slot { return &a.slots[(a.first+a.count-1)%aheadOf] }

// fits reports whether the packets that wait in the kernel still match what the session would send.
func (a *ahead) fits(m *Machine, now time.Time) bool {
	if a.count == 0 {
		return true
	}
	if m.expires(now) || m.prompt || m.silent() || a.newest().interval != m.transmitInterval() {
		return false
	}
	var out [lengthMandatory]byte
	return string(m.packet().Append(out[:0])) == string(a.newest().bytes[:])
}

// awaitsCompletions reports whether the thread must wake up for each packet that the kernel has sent, to pass the next
// one. If the neighbor sends at least as often, each of its packets wakes the thread, which does that work then.
func (s *session) awaitsCompletions() bool {
	m := s.machine
	return s.ahead.count > 0 && (m.expire.IsZero() || m.receiveInterval() > min(m.transmitInterval(), horizon/5))
}

// stock passes the next packets of a session to the kernel.
func (l *loop) stock(s *session, now time.Time) {
	if l.ring == nil || s.fd < 0 || !s.until.IsZero() {
		return
	}
	var zero int64 // the present time by the kernel's clock; it corresponds to now
	given := false
	for s.ahead.count < aheadOf && l.ring.room(2) {
		if s.ahead.count > 0 && s.machine.sendAt.After(now.Add(horizon)) {
			break // a session with a long interval has at least one packet
		}
		before := s.machine.plan
		p, at, ok := s.machine.Ahead(now)
		if !ok {
			break
		}
		if zero == 0 {
			now, zero = monotonic()
		}
		l.serial += 2
		s.ahead.count++
		e := s.ahead.newest()
		e.id, e.at, e.before, e.interval = l.serial, at, before, s.machine.transmitInterval()
		e.time = unix.NsecToTimespec(zero + int64(at.Sub(now)))
		p.Append(e.bytes[:0])
		e.vector.Base = &e.bytes[0]
		e.vector.SetLen(len(e.bytes))
		e.header.Name, e.header.Namelen = (*byte)(unsafe.Pointer(&e.address)), s.source.rawSockaddr(l.port(s.path), &e.address)
		e.header.Iov = &e.vector
		e.header.SetIovlen(1)
		e.header.Control = nil
		e.header.SetControllen(0)
		if s.stamps.on {
			e.header.Control = &s.stamps.ask[0]
			e.header.SetControllen(len(s.stamps.ask))
		}
		l.ring.push(sqe{
			opcode: opTimeout, flags: sqeLink, addr: addressOf(&e.time), len: 1, opFlags: timeoutAbs | timeoutETimeIsGood, userData: e.id,
		})
		l.ring.push(sqe{
			opcode: opSendmsg, fd: int32(s.fd), addr: addressOf(&e.header), len: 1, opFlags: unix.MSG_DONTWAIT, userData: e.id + 1,
		})
		given = true
	}
	if given && l.ring.enter(0) != nil {
		l.lay()
	}
}

// monotonic returns the present time both as a time.Time and by the kernel's
// monotonic clock. A time.Time does not give access to its monotonic part.
func monotonic() (now time.Time, clock int64) {
	var ts unix.Timespec
	for range 5 {
		now = time.Now()
		_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts)
		if time.Since(now) < time.Millisecond {
			break // otherwise, the thread was interrupted between the two calls
		}
	}
	return now, ts.Nano()
}

// mostRounds limits how often takeBack asks the kernel for the packets. Usually,
// two rounds are enough. Without a limit, this thread could block others because
// of its high priority.
const mostRounds = 1000

// takeBack cancels the packets of a session that the kernel has not sent yet.
func (l *loop) takeBack(s *session, now time.Time) {
	for round := 0; s.ahead.count > 0 && l.ring != nil; round++ {
		if round == mostRounds {
			l.lay()
			return
		}
		if l.ring.room(aheadOf) {
			for i := range s.ahead.count {
				e := &s.ahead.slots[(s.ahead.first+i)%aheadOf]
				l.ring.push(sqe{opcode: opTimeoutRemove, addr: e.id})
			}
		}
		if l.ring.enter(1) != nil {
			l.lay()
			return
		}
		l.reap(now)
	}
}

// reap processes the kernel's completions for the packets that were passed ahead.
func (l *loop) reap(now time.Time) {
	for c, ok := l.ring.next(); ok; c, ok = l.ring.next() {
		if c.userData%2 != 0 { // even numbers are timeouts or their removals
			l.completed(c, now)
		}
	}
	for _, s := range l.order {
		for late, ok := s.stamps.read(s.fd); ok; late, ok = s.stamps.read(s.fd) {
			l.engine.lateness.add(late)
		}
	}
}

// completed processes the completion of a packet for the session to which it
// belongs.
func (l *loop) completed(c cqe, now time.Time) {
	for _, s := range l.order {
		if s.ahead.has(c.userData - 1) {
			l.settle(s, c, now)
			return
		}
	}
}

// has reports whether the packet with this id belongs to the session. It checks all slots, since
// the ids of the sessions' packets are interleaved.
func (a *ahead) has(id uint64) bool {
	for i := range a.count {
		if a.slots[(a.first+i)%aheadOf].id == id {
			return true
		}
	}
	return false
}

// settle processes the result of a packet and removes it from its slot.
func (l *loop) settle(s *session, c cqe, now time.Time) {
	a := &s.ahead
	for a.count > 0 && a.oldest().id < c.userData {
		e := a.oldest()
		a.first = (a.first + 1) % aheadOf
		a.count--
		switch {
		case c.res == -int32(unix.ECANCELED):
			if !a.taken {
				s.machine.plan = e.before
			}
			a.taken = true
		case c.res < 0:
			s.sendErr = unix.Errno(-c.res)
			l.engine.lateness.unsent.Add(1)
			s.stamps.enable(s.fd) // restart the numbering, since it is unknown whether this packet was counted
		default:
			s.sendErr = nil
			s.stamps.sent(e.at)
		}
	}
	if a.count == 0 && a.taken {
		a.taken = false
		s.machine.reschedule(now)
	}
}

// lay turns off sending ahead, because the kernel has refused an operation that
// it accepted before.
func (l *loop) lay() {
	now := time.Now()
	for _, s := range l.order {
		if s.ahead.count > 0 {
			s.machine.plan = s.ahead.oldest().before
			s.machine.reschedule(now)
		}
		s.ahead.count, s.ahead.taken = 0, false
	}
	if l.ring != nil {
		l.ring.close()
		l.ring = nil
	}
}
