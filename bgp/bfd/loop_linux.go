package bfd

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// batch is the maximum number of packets that are received before the timers are checked again.
	// After a full batch, the loop stops receiving for the duration of the constant rest. A flood that
	// passes the filter can thus use only a limited share of a core, and does not delay sent packets.
	batch = 64
	rest  = time.Millisecond
	// reopenEach is the time between two attempts to open a socket.
	reopenEach = time.Second
	// longestFarewell limits how long packets with the state AdminDown are sent to a
	// removed peer.
	longestFarewell = time.Second
)

// loop is the thread that sends and receives. Only this thread uses its fields, except
// commands. It takes no lock, waits for no other goroutine, and allocates only when a
// session's state or the set of sessions changes. It can therefore be delayed only by
// the kernel, and while Go's garbage collector stops all threads.
type loop struct {
	engine   *Engine
	random   *rand.Rand
	commands chan func()
	wake     int // an eventfd
	done     chan struct{}

	sessions  map[string]*session
	order     []*session   // the same sessions, and those that are ending
	receivers [4]*receiver // see receiverOf
	faults    [4]error     // Each error says why the receiver at the same index could not be opened.
	reopenAt  time.Time
	restUntil time.Time
	detached  bool
	ending    bool
	ring      *ring  // for sending ahead; nil: the kernel does not support or allow it
	serial    uint64 // last number that was used for the ring
	spare     bool   // the runtime has an additional P for this thread: see reserve

	fds     [6]unix.PollFd // wake, ring, receivers
	timeout unix.Timespec
	out     [lengthMandatory]byte
}

// session is the session with one peer. Only the loop uses it.
type session struct {
	peer    Peer
	source  source
	machine *Machine
	fd      int    // -1: the socket is not open
	port    uint16 // local port of fd; 0: any port
	to      [len(paths)]unix.Sockaddr
	path    path      // path of the last packet from the router
	heard   time.Time // when the last packet was read
	calls   bool      // the router sends packets while the session is on Hold
	shown   *published
	since   time.Time
	remote  bool      // the peer has taken the session down on purpose
	begins  time.Time // when a held session starts; zero: it has started, or is still held
	until   time.Time // when an ending session is removed; zero: it is not ending
	sendErr error     // error of the last packet; nil: it was sent
	last    Status    // last published status
	ahead   ahead
	stamps  stamps
}

func newLoop(e *Engine) (*loop, error) {
	wake, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("start BFD: %w", err)
	}
	return &loop{
		engine: e, random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		commands: make(chan func(), 1), wake: wake, done: make(chan struct{}), sessions: map[string]*session{},
	}, nil
}

// do calls f on the loop's thread and waits until it returns. It must not be called
// after close.
func (l *loop) do(f func()) {
	ran := make(chan struct{})
	select {
	case l.commands <- func() { defer close(ran); f() }:
	case <-l.done:
		return
	}
	one := binary.NativeEndian.AppendUint64(nil, 1)
	_, _ = unix.Write(l.wake, one)
	select {
	case <-ran:
	case <-l.done:
	}
}

// close closes the descriptor that do uses.
func (l *loop) close() { _ = unix.Close(l.wake) }

// run never unlocks its thread. The runtime therefore ends the thread together with the
// goroutine, and no other goroutine gets its high priority.
func (l *loop) run() {
	runtime.LockOSThread()
	defer close(l.done)
	priority := raisePriority()
	l.engine.lateness.priority.Store(&priority)
	l.ring, _ = newRing()
	for !l.ending || len(l.order) > 0 && !l.detached {
		l.turn()
	}
	for _, s := range l.order {
		l.shut(s)
	}
	if l.ring != nil {
		l.ring.close()
	}
	l.closeReceivers()
	l.reserve(false)
}

// turn is one round of the loop: wait, execute commands, receive, and send.
func (l *loop) turn() {
	now := time.Now()
	l.wait(now)
	if l.fds[0].Revents != 0 {
		l.obey()
	}
	l.look(time.Now())
}

// resume starts sessions that were adopted from another process. Their detection time
// begins now, because no packets were received while the sockets were being opened.
// This took up to 56 ms at load 15 on two cores, and may take longer than a detection
// time.
func (l *loop) resume() {
	now := time.Now()
	for _, s := range l.order {
		s.machine.Listen(now)
	}
	l.look(now)
}

// look receives waiting packets, and sends those that are due.
func (l *loop) look(now time.Time) {
	if l.ring != nil {
		l.reap(now)
	}
	if !l.detached && !l.reopenAt.IsZero() && !now.Before(l.reopenAt) {
		l.open(now)
	}
	if !now.Before(l.restUntil) {
		// Receive from all sockets, whatever poll has reported. After poll returned,
		// this thread may have waited for a P, and packets may have arrived meanwhile.
		for _, r := range l.receivers {
			if r != nil {
				l.receive(r)
			}
		}
	}
	// Use the time before the packets were received to check for expired sessions, so
	// that a session does not expire while its packets wait in the queue.
	gone := false
	for _, s := range l.order {
		if !s.begins.IsZero() && !now.Before(s.begins) {
			l.begin(s, now)
		}
		if s.heard.After(now) {
			l.advance(s, s.heard)
		} else {
			l.advance(s, now)
		}
		gone = gone || !s.until.IsZero() && !now.Before(s.until)
	}
	if gone {
		l.drop(now)
	}
}

// wait sleeps until a command, a packet, or the next deadline.
func (l *loop) wait(now time.Time) {
	l.fds[0] = unix.PollFd{Fd: int32(l.wake), Events: unix.POLLIN}
	l.fds[1] = unix.PollFd{Fd: -1} // ignored
	if l.ring != nil && slices.ContainsFunc(l.order, (*session).awaitsCompletions) {
		l.fds[1] = unix.PollFd{Fd: int32(l.ring.fd), Events: unix.POLLIN}
	}
	resting := now.Before(l.restUntil)
	for i, r := range l.receivers {
		l.fds[2+i] = unix.PollFd{Fd: -1}
		if r != nil && !resting {
			l.fds[2+i] = unix.PollFd{Fd: int32(r.fd), Events: unix.POLLIN}
		}
	}
	next := l.reopenAt
	earlier := func(t time.Time) {
		if !t.IsZero() && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	if resting {
		earlier(l.restUntil)
	}
	for _, s := range l.order {
		if !s.held() {
			earlier(s.machine.Next(now))
		}
		earlier(s.begins)
		earlier(s.until)
	}
	timeout := (*unix.Timespec)(nil)
	if !next.IsZero() {
		l.timeout = unix.NsecToTimespec(max(0, int64(next.Sub(now))))
		timeout = &l.timeout
	}
	poll(&l.fds, timeout)
}

func (l *loop) obey() {
	var count [8]byte
	_, _ = unix.Read(l.wake, count[:])
	for {
		select {
		case f := <-l.commands:
			f()
		default:
			return
		}
	}
}

func (l *loop) receive(r *receiver) {
	var now time.Time
	for range batch {
		packet, how, ok := r.receive()
		if !ok {
			return
		}
		now = time.Now() // the thread may have been interrupted since the beginning of the turn
		if !l.deliver(packet, how, now) {
			l.engine.lateness.refused.Add(1)
		}
	}
	l.restUntil = now.Add(rest)
}

// deliver passes a packet to its session. It returns false if the packet is invalid or
// belongs to no session.
func (l *loop) deliver(b []byte, how arrival, now time.Time) bool {
	p, err := Parse(b)
	if err != nil {
		return false
	}
	for _, s := range l.order {
		if !s.takes(p, how) {
			continue
		}
		if s.held() {
			s.calls = s.peer.Hold
			l.note(s, Unchanged, now)
			return true
		}
		s.path, s.heard = how.path, now
		l.note(s, s.machine.Receive(now, p), now)
		return true
	}
	return false
}

// advance sends the packets of a session that are due.
func (l *loop) advance(s *session, now time.Time) {
	if !s.ahead.fits(s.machine, now) {
		l.takeBack(s, now)
	}
	defer l.stock(s, now)
	for !s.held() {
		if next := s.machine.Next(now); next.IsZero() || next.After(now) {
			return
		}
		p, send, late, change := s.machine.Advance(now)
		if send && s.fd >= 0 {
			l.send(s, p)
			if late >= 0 {
				l.engine.lateness.add(late + time.Since(now))
			}
		}
		l.note(s, change, now)
	}
}

// set changes the set of sessions to these peers.
func (l *loop) set(peers []Peer, adopted []Handover) {
	if l.detached {
		return
	}
	now := time.Now()
	wanted := map[string]bool{}
	for _, p := range peers {
		wanted[p.Name] = true
		old := l.sessions[p.Name]
		if old != nil && old.peer.Address == p.Address {
			was := old.held()
			if old.peer.Source != p.Source {
				l.shut(old) // open opens it again with the new address
			}
			old.peer = p
			if p.Hold {
				old.begins = time.Time{}
			} else if old.calls = false; was && old.begins.IsZero() {
				old.begins = now.Add(p.Settle)
			}
			old.machine.Configure(now, p.Config)
			l.note(old, Unchanged, now)
			continue
		}
		if old != nil {
			l.farewell(old, now)
		}
		var from *Handover
		if i := slices.IndexFunc(adopted, func(h Handover) bool { return h.Peer == p.Name }); i >= 0 {
			from = &adopted[i]
		}
		l.add(p, from, now)
	}
	for name, s := range l.sessions {
		if !wanted[name] {
			l.farewell(s, now)
		}
	}
	l.open(now)
	l.reserve(len(l.sessions) > 0)
	l.publish()
}

// reserve increases GOMAXPROCS by one for the loop's thread, or reverts this. A thread
// that wakes up needs one of the runtime's Ps to run Go code. If all Ps belong to
// threads of the proxy that the kernel has interrupted, the high priority of this
// thread does not help, and it has waited for up to 120 ms. With an additional P, it
// runs at once.
func (l *loop) reserve(want bool) {
	switch {
	case want && !l.spare:
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1)
	case !want && l.spare:
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) - 1)
	}
	l.spare = want
}

func (l *loop) add(p Peer, from *Handover, now time.Time) {
	s := &session{peer: p, fd: -1, shown: &published{was: Down}}
	if from != nil && from.Session.Discriminator != 0 && from.Session.Config.Validate() == nil {
		s.machine = Resume(from.Session, l.random, now)
		s.machine.Configure(now, p.Config)
		s.port, s.since = from.SourcePort, from.Since
		if from.Multihop {
			s.path = routed
		}
		s.shown.failures.Store(int64(from.Failures))
		s.shown.seen, s.shown.was = int64(from.Failures), from.Session.State
	} else {
		s.machine = NewMachine(p.Config, l.discriminator(), l.random, now)
	}
	l.sessions[p.Name] = s
	l.order = append(l.order, s)
	s.last = l.status(s)
	first := s.last
	s.shown.status.Store(&first)
}

// held reports whether the session is on hold. Then no packets are sent, and received
// packets are ignored.
func (s *session) held() bool {
	return (s.peer.Hold || !s.begins.IsZero()) && s.machine.state != Up && s.until.IsZero()
}

// begin restarts a session that was on hold. It keeps the diagnostic of the session's
// last end.
func (l *loop) begin(s *session, now time.Time) {
	diag := s.machine.localDiag
	s.machine = NewMachine(s.peer.Config, s.machine.localDiscr, l.random, now)
	s.machine.localDiag = diag
	s.remote, s.begins = false, time.Time{}
}

// discriminator returns a random number that is not 0 and unique on this node (RFC 5880
// 6.8.1). An attacker who cannot see the packets cannot guess it.
func (l *loop) discriminator() uint32 {
	for {
		d := rand.Uint32()
		if d != 0 && !slices.ContainsFunc(l.order, func(s *session) bool { return s.machine.localDiscr == d }) {
			return d
		}
	}
}

// farewell takes a session down on purpose, and notifies the peer for a detection time
// of the peer (RFC 5880 6.8.16).
func (l *loop) farewell(s *session, now time.Time) {
	delete(l.sessions, s.peer.Name)
	linger := min(time.Duration(s.peer.Config.Multiplier)*s.machine.transmitInterval(), longestFarewell)
	if s.machine.state != Up && s.machine.state != Init {
		linger = 0
	}
	s.until = now.Add(linger)
	s.machine.Disable(now)
	l.advance(s, now)
}

// drop removes the ending sessions whose peers have been notified for long enough.
func (l *loop) drop(now time.Time) {
	l.order = slices.DeleteFunc(l.order, func(s *session) bool {
		over := !s.until.IsZero() && !now.Before(s.until)
		if over {
			// Send a last packet, since the earlier one may have been lost.
			s.machine.prompt = true
			l.advance(s, now)
			l.shut(s)
		}
		return over
	})
	l.open(now)
}

// publish makes the set of sessions visible to other threads.
func (l *loop) publish() {
	shown := make(map[string]*published, len(l.sessions))
	for name, s := range l.sessions {
		shown[name] = s.shown
	}
	l.engine.sessions.Store(&shown)
	l.tell()
}

func (l *loop) tell() {
	select {
	case l.engine.news <- struct{}{}:
	default:
	}
}

// detach makes the loop only send packets, and only to these peers.
func (l *loop) detach(peers []string) []Handover {
	l.detached = true
	l.reopenAt = time.Time{}
	l.closeReceivers()
	var out []Handover
	l.order = slices.DeleteFunc(l.order, func(s *session) bool {
		if s.until.IsZero() && slices.Contains(peers, s.peer.Name) {
			out = append(out, Handover{
				Peer: s.peer.Name, SourcePort: s.port, Session: s.machine.Snapshot(), Since: s.since, Failures: int(s.shown.failures.Load()),
				Multihop: s.path == routed,
			})
			s.machine.Leave()
			return false
		}
		l.shut(s)
		return true
	})
	return out
}
