//test:timed
package bfd

import (
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"
)

// aheadLoop returns a loop that has one session up. No thread runs the loop, so all
// packets that are sent come from the kernel.
func aheadLoop(t *testing.T, p *fakePeer, c Config) (*loop, *session) {
	t.Helper()
	r, err := newRing()
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.EOPNOTSUPP) {
		t.Skipf("this kernel sends nothing ahead: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	l, err := newLoop(New(p.options(nil, nil)))
	if err != nil {
		t.Fatal(err)
	}
	l.ring = r
	l.set([]Peer{p.peer(c)}, nil)
	s := l.sessions["tor1"]
	t.Cleanup(func() {
		l.reserve(false)
		l.shut(s)
		if l.ring != nil { // nil if the loop gave the ring up because the kernel was slow to give packets back
			l.ring.close()
		}
		l.closeReceivers()
		l.close()
	})
	calmly := func(state State) []byte {
		return Packet{State: state, DetectMult: 10, MyDiscriminator: 1, YourDiscriminator: s.machine.localDiscr, DesiredMinTx: 5 * time.Second, RequiredMinRx: 10 * ms}.Append(nil)
	}
	l.deliver(calmly(Init), arrival{from: s.source, hops: hopLimit}, time.Now())
	final, _ := Parse(calmly(Up))
	final.Final = true // ends the poll sequence for the timers of Up
	l.turn()
	l.deliver(final.Append(nil), arrival{from: s.source, hops: hopLimit}, time.Now())
	return l, s
}

// The test's thread may be interrupted at any line and for any time. So the horizon is
// compared with the clock before and after the call, and not with the first packet.
func TestTheKernelGoesOnSendingForAHorizon(t *testing.T) {
	runtime.LockOSThread() // the kernel sends on behalf of this thread
	defer runtime.UnlockOSThread()
	const interval = 40 * ms // shortened by up to a quarter
	for _, c := range []struct {
		address     string
		interrupted bool
	}{{"127.0.0.1", false}, {"::1", false}, {"127.0.0.1", true}} {
		p := newFakePeer(t, c.address)
		l, s := aheadLoop(t, p, Config{Interval: interval, Multiplier: 3})
		var before, after time.Time
		// A thread that is late by a whole interval passes on at most one packet.
		for tries := 0; tries == 0 || s.ahead.count < 2; tries++ {
			if tries == 100 {
				t.Fatalf("%+v: the kernel has %d packets", c, s.ahead.count)
			}
			l.turn() // the loop itself sends at least one packet first, to report Up at once
			l.takeBack(s, time.Now())
			before = time.Now()
			turnBegan := before
			if c.interrupted { // the first packet became due during the turn
				turnBegan, s.machine.sendAt = before.Add(-interval), before.Add(-interval/2)
			}
			l.stock(s, turnBegan)
			after = time.Now()
		}
		count, first, last := s.ahead.count, s.ahead.oldest().at, s.ahead.newest().at
		if last.Sub(after) > horizon || last.Sub(before) <= horizon-interval {
			t.Fatalf("%+v: the last packet is due %s after the start of a call that took %s", c, last.Sub(before), after.Sub(before))
		}
		if mean := last.Sub(first) / time.Duration(count-1); mean < interval*3/4 || mean > interval {
			t.Fatalf("%+v: the kernel has %d packets for %s", c, count, last.Sub(first))
		}
		// From here on the loop does not run, and the kernel has to send.
		earlier := packetsOfKnownLateness(l)
		for read := 0; read < count || !time.Now().After(last); read++ {
			if got := p.read(); got.State != Up || got.MyDiscriminator != s.machine.localDiscr {
				t.Fatalf("%+v: the kernel sends %v", c, got)
			}
		}
		for s.ahead.count > 0 {
			if err := l.ring.enter(1); err != nil {
				t.Fatal(err)
			}
			l.reap(time.Now())
		}
		if known := packetsOfKnownLateness(l) - earlier; known != count {
			t.Errorf("%+v: the lateness of %d packets is known, of %d", c, known, count)
		}
		if l.turn(); s.ahead.count == 0 {
			t.Errorf("%+v: the kernel has no more packets", c)
		}
	}
}

func TestTheThreadWakesForSentPacketsOnlyIfTheNeighborSendsTooFew(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for _, c := range []struct {
		own, neighbors time.Duration
		wakes          bool
	}{{50 * ms, 50 * ms, false}, {50 * ms, 10 * ms, false}, {50 * ms, 300 * ms, true}, {time.Second, time.Second, true}} {
		l, s := aheadLoop(t, newFakePeer(t, "127.0.0.1"), Config{Interval: c.own, Multiplier: 3})
		for s.ahead.count == 0 {
			l.turn()
		}
		up := Packet{State: Up, DetectMult: 255, MyDiscriminator: 1, YourDiscriminator: s.machine.localDiscr, DesiredMinTx: c.neighbors, RequiredMinRx: 10 * ms}
		l.deliver(up.Append(nil), arrival{from: s.source, hops: hopLimit}, time.Now())
		l.wait(time.Now())
		if wakes := l.fds[1].Fd >= 0; wakes != c.wakes {
			t.Errorf("%+v: the thread waits for sent packets: %v", c, wakes)
		}
		// The neighbor has sent nothing more, and the session must keep sending.
		for given := l.serial; l.serial == given; l.turn() {
			if s.machine.state != Up {
				t.Fatalf("%+v: the kernel got no more packets before the session ended", c)
			}
		}
	}
}

// The kernel can send a packet after the loop has read the completions, and before it reads the timestamps.
func TestATimestampWaitsForTheCompletionOfItsPacket(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	var s stamps
	s.enable(fd)
	errBind := unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
	self, errName := unix.Getsockname(fd)
	for range 2 {
		due := time.Now()
		if err := errors.Join(errBind, errName, unix.Sendmsg(fd, []byte{0}, s.ask[:], self, 0)); err != nil {
			t.Fatal(err)
		}
		_, early := s.read(fd)
		s.sent(due)
		if _, known := s.read(fd); early || !known {
			t.Errorf("the lateness is known before the completion: %v, and after it: %v", early, known)
		}
	}
}

func packetsOfKnownLateness(l *loop) (sum int) {
	for _, n := range l.engine.Sender().Lateness {
		sum += int(n)
	}
	return sum
}

func TestWhatIsSentAheadIsTakenBack(t *testing.T) {
	for name, change := range map[string]func(l *loop, s *session){
		"another multiplier": func(_ *loop, s *session) {
			s.machine.Configure(time.Now(), Config{Interval: 5 * time.Second, Multiplier: 9})
		},
		"a silence": func(_ *loop, s *session) { s.machine.expire = time.Now() },
		"the neighbor says that it is down": func(l *loop, s *session) {
			down := Packet{State: Down, DetectMult: 3, MyDiscriminator: 1, YourDiscriminator: s.machine.localDiscr, DesiredMinTx: time.Second, RequiredMinRx: 10 * ms}
			l.deliver(down.Append(nil), arrival{from: s.source, hops: hopLimit}, time.Now())
		},
		"the neighbor wants to hear less": func(l *loop, s *session) {
			slow := Packet{State: Up, DetectMult: 3, MyDiscriminator: 1, YourDiscriminator: s.machine.localDiscr, DesiredMinTx: time.Second, RequiredMinRx: 9 * time.Second}
			l.deliver(slow.Append(nil), arrival{from: s.source, hops: hopLimit}, time.Now())
		},
		"the end of the session": func(l *loop, s *session) { l.farewell(s, time.Now()) },
	} {
		t.Run(name, func(t *testing.T) {
			p := newFakePeer(t, "127.0.0.1")
			// The interval is so long that the kernel sends no packet during the test.
			l, s := aheadLoop(t, p, Config{Interval: 5 * time.Second, Multiplier: 3})
			for s.ahead.count == 0 {
				l.turn()
			}
			if s.ahead.count != 1 {
				t.Errorf("the kernel has %d packets of a slow session", s.ahead.count)
			}
			given := s.ahead.oldest().id
			change(l, s)
			l.advance(s, time.Now())
			if s.ahead.count > 0 && s.ahead.oldest().id == given {
				t.Error("the kernel still has it")
			}
			if at := s.machine.sendAt; s.machine.state != Up && s.ahead.count > 0 {
				t.Errorf("the kernel has something to say of a session that is %v; next at %s", s.machine.state, at)
			}
		})
	}
}

// With two neighbors, the numbers of their packets are mixed. A packet that was
// attributed to the wrong session never counted as sent, and the thread waited for it
// in a busy loop that used a whole core.
func TestEachSessionLearnsOfItsOwnPackets(t *testing.T) {
	give := func(ids ...uint64) *session {
		s := &session{machine: NewMachine(Config{Interval: 50 * ms, Multiplier: 3}, 1, rand.New(rand.NewPCG(1, 2)), time.Now()), fd: -1}
		for _, id := range ids {
			s.ahead.count++
			s.ahead.newest().id = id
		}
		return s
	}
	first, second := give(2, 4, 10), give(6, 8)
	l := &loop{order: []*session{first, second}}
	for _, id := range []uint64{6, 8} {
		l.completed(cqe{userData: id + 1, res: -int32(unix.ECANCELED)}, time.Now())
	}
	if first.ahead.count != 3 || second.ahead.count != 0 {
		t.Errorf("the second session's packets are taken back: the kernel has %d of the first, want 3, and %d of the second, want none", first.ahead.count, second.ahead.count)
	}
}

// A packet that is taken back leaves the session as if it had not been given.
func TestAheadAndBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		side := newSide(t, Config{Interval: time.Duration(rapid.IntRange(10, 300).Draw(t, "interval")) * ms, Multiplier: 3})
		if side.up(); rapid.Bool().Draw(t, "sends") {
			side.next()
		}
		a, now := side.Machine, side.now
		b := *a
		marks := []plan{a.plan}
		for range rapid.IntRange(1, aheadOf).Draw(t, "ahead") {
			p, at, ok := a.Ahead(now)
			if !ok || p.State != Up || !at.After(a.lastSent.Add(-time.Nanosecond)) {
				t.Fatalf("ahead: %v at %s, %v", p, at, ok)
			}
			if d := a.sendAt.Sub(at); d > a.transmitInterval() || d < a.transmitInterval()*3/4 {
				t.Fatalf("the next one is planned %s later, at an interval of %s (RFC 5880 6.8.7)", d, a.transmitInterval())
			}
			marks = append(marks, a.plan)
		}
		if !slices.IsSortedFunc(marks, func(a, b plan) int { return a.sendAt.Compare(b.sendAt) }) {
			t.Fatalf("plans: %v", marks)
		}
		a.plan = marks[0]
		if a.plan != b.plan || a.Next(now) != b.Next(now) {
			t.Fatalf("taken back: %+v, before %+v", a.plan, b.plan)
		}
	})
}

// The kernel reports success when a signal ends the wait of a call that has also
// submitted something. Go's runtime sends many signals. A ring that was tested at
// such a moment counted as not supported.
func TestASignalDoesNotEndTheWaitForCompletions(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	r, err := newRing()
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.EOPNOTSUPP) {
		t.Skipf("this kernel sends nothing ahead: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer r.close()
	thread, over, stopped := unix.Gettid(), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-over:
				return
			default:
				_ = unix.Tgkill(unix.Getpid(), thread, unix.SIGURG) // the signal by which Go preempts a thread
			}
		}
	}()
	r.past = unix.NsecToTimespec(int64(20 * ms)) // from now on
	r.push(sqe{opcode: opTimeout, addr: addressOf(&r.past), len: 1, userData: 1})
	err = r.enter(1)
	close(over)
	<-stopped
	if c, ok := r.next(); err != nil || !ok || c.userData != 1 {
		t.Errorf("the call ended with %v, and completion %v (there is one: %t)", err, c, ok)
	}
}
