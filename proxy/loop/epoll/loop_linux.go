// Package epoll is the I/O engine that uses epoll(7). It is edge-triggered,
// registers each socket only once, and uses raw system calls, with one thread
// for each loop.
package epoll

import (
	"net/netip"
	"os"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/loop/splice"
)

const maxEvents = 256

// Loop is one event loop. Make it with [New]; Run runs it.
type Loop struct {
	epfd, wakefd int
	now          time.Duration
	wheel        *loop.Wheel
	in           []byte
	spares       loop.Spares

	slots  []slot
	free   []int
	inbox  loop.Inbox
	turns  loop.Turns
	failed loop.Failures

	pipes      splice.Pipes
	keepAlives socket.KeepAlives
	lastAcks   socket.LastAcks
	ports      socket.SourcePorts
	lingering  socket.Lingering

	pace  loop.Pace
	batch cores.Batch
	load  atomic.Int64 // connections of the loop
}

// slot is the object to which the user data in epoll refers. The generation
// distinguishes events for the present connection from late ones for an earlier
// one.
type slot struct {
	conn       *conn
	acceptor   *acceptor
	generation uint32
}

// New returns a loop, which does nothing until Run is called. Run must be
// called, since it closes the loop's two descriptors at its end.
func New() (*Loop, error) {
	epfd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	wakefd, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		_ = unix.Close(epfd)
		return nil, os.NewSyscallError("eventfd", err)
	}
	l := &Loop{epfd: epfd, wakefd: wakefd, now: clock.Now(), wheel: loop.NewWheel(), in: make([]byte, loop.ReadSize)}
	l.inbox.Wake = func() { _, _ = unix.Write(wakefd, []byte{1, 0, 0, 0, 0, 0, 0, 0}) }
	l.slots = append(l.slots, slot{}) // slot 0 is wakefd
	ev := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLET}
	if err := unix.EpollCtl(epfd, unix.EPOLL_CTL_ADD, wakefd, &ev); err != nil {
		_ = unix.Close(epfd)
		_ = unix.Close(wakefd)
		return nil, os.NewSyscallError("epoll_ctl", err)
	}
	return l, nil
}

// Run implements [loop.Driver].
func (l *Loop) Run(done func() bool) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer l.batch.Set(false)
	defer l.end()
	events := make([]unix.EpollEvent, maxEvents)
	for {
		n, err := l.wait(events)
		if err != nil {
			return err
		}
		l.now = clock.Now()
		for i := range events[:n] {
			l.dispatch(&events[i])
		}
		l.wheel.Advance(l.now)
		l.inbox.Run()
		l.turns.Run()
		l.failed.Tell()
		l.lastAcks.Send()
		if done() {
			return nil
		}
	}
}

// wait waits for events, timers and posted functions.
func (l *Loop) wait(events []unix.EpollEvent) (int, error) {
	how := l.pace.Next(l.now)
	l.batch.Set(how == loop.Batch)
	// First poll without blocking, since there are nearly always events under
	// load.
	n, err := l.poll(events, 0, true)
	if n > 0 || err != nil || !l.turns.Empty() || !l.failed.Empty() {
		return n, err
	}
	defer l.inbox.Awake()
	if l.inbox.Sleep() {
		return 0, nil
	}
	timeout := -1
	if d := how.Timeout(l.wheel, clock.Now()); d >= 0 {
		timeout = int((d + time.Millisecond - 1) / time.Millisecond)
	}
	return l.poll(events, timeout, how != loop.Rest)
}

// poll returns the events that are available within a timeout in milliseconds.
// A raw call does not notify Go's scheduler.
func (l *Loop) poll(events []unix.EpollEvent, timeout int, raw bool) (int, error) {
	var n uintptr
	var errno unix.Errno
	if raw {
		n, _, errno = unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(l.epfd), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), uintptr(timeout), 0, 0)
	} else {
		n, errno = cores.Block(unix.SYS_EPOLL_PWAIT, uintptr(l.epfd), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), uintptr(timeout), 0, 0)
	}
	switch errno {
	case 0:
		return int(n), nil
	case unix.EINTR:
		return 0, nil
	}
	return 0, os.NewSyscallError("epoll_wait", errno)
}

func (l *Loop) dispatch(ev *unix.EpollEvent) {
	if ev.Fd == 0 {
		var b [8]byte
		_, _ = unix.Read(l.wakefd, b[:])
		return
	}
	s := &l.slots[ev.Fd]
	if s.generation != uint32(ev.Pad) {
		return // the connection was closed earlier in this round
	}
	switch {
	case s.conn != nil:
		s.conn.event(ev.Events)
	case s.acceptor != nil:
		s.acceptor.ready()
	}
}

// add registers a descriptor under a slot of its own.
func (l *Loop) add(fd int, events uint32, c *conn, a *acceptor) (int, error) {
	i := l.take(c, a)
	if err := l.register(i, fd, events); err != nil {
		l.remove(i)
		return 0, err
	}
	return i, nil
}

// take assigns a slot to a connection or an acceptor.
func (l *Loop) take(c *conn, a *acceptor) int {
	var i int
	if n := len(l.free); n > 0 {
		i, l.free = l.free[n-1], l.free[:n-1]
	} else {
		i = len(l.slots)
		l.slots = append(l.slots, slot{})
	}
	l.slots[i].conn, l.slots[i].acceptor = c, a
	return i
}

// register makes epoll report the events of a descriptor to the owner of a slot.
func (l *Loop) register(slot, fd int, events uint32) error {
	return l.control(unix.EPOLL_CTL_ADD, slot, fd, events)
}

func (l *Loop) control(operation, slot, fd int, events uint32) error {
	ev := unix.EpollEvent{Events: events, Fd: int32(slot), Pad: int32(l.slots[slot].generation)}
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(l.epfd, operation, fd, &ev))
}

func (l *Loop) remove(i int) {
	s := &l.slots[i]
	s.conn, s.acceptor = nil, nil
	s.generation++
	l.free = append(l.free, i)
}

func (l *Loop) release(c *conn) {
	if c.slot > 0 {
		l.remove(c.slot)
		c.slot = 0
	}
	l.load.Add(-1)
}

// later gives c another turn to read, in this round or a later one.
func (l *Loop) later(c *conn) {
	if !c.queued {
		c.queued = true
		l.turns.Add(c, &c.flow)
	}
}

// Again is called for c's next turn to read.
func (c *conn) Again() {
	c.queued = false
	if c.broken != nil && !c.told && !c.dead {
		c.tellBroken()
	}
	if !c.dead {
		c.read()
	}
}

// Post implements [loop.Loop].
func (l *Loop) Post(f func()) bool { return l.inbox.Post(f) }

func (l *Loop) end() {
	l.inbox.End()
	l.pace.End()
	l.lingering.End()
	for i := range l.slots {
		if c := l.slots[i].conn; c != nil {
			c.Abort()
		}
	}
	l.turns.End()
	l.pipes.Close()
	_ = unix.Close(l.epfd)
	_ = unix.Close(l.wakefd)
}

// Now implements [loop.Loop].
func (l *Loop) Now() time.Duration { return l.now }

// Arm implements [loop.Loop].
func (l *Loop) Arm(t *loop.Timer, d time.Duration) { l.wheel.Arm(t, l.now, d) }

// Disarm implements [loop.Loop].
func (l *Loop) Disarm(t *loop.Timer) { l.wheel.Disarm(t) }

// Load implements [loop.Driver].
func (l *Loop) Load() int { return int(l.load.Load()) }

// AfterCloses implements [loop.Driver]. This engine closes at once.
func (l *Loop) AfterCloses(done func()) { done() }

// Undelivered implements [loop.Driver].
func (l *Loop) Undelivered() int { return l.lingering.Fragile() }

// Trim implements [loop.Driver].
func (l *Loop) Trim() { l.spares = loop.Spares{} }

// Turns implements [loop.Driver].
func (l *Loop) Turns() *loop.Turns { return &l.turns }

// Worked implements [loop.Driver].
func (l *Loop) Worked() bool { return l.pace.Worked() }

const connEvents = unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLPRI | unix.EPOLLET

// Dial implements [loop.Loop].
func (l *Loop) Dial(address netip.AddrPort, h loop.Handler) loop.Conn {
	c := l.dial(address, h, socket.New, l.connect)
	if endpoint.Socket(address) == "" {
		l.keepAlives.Add(l, c)
		c.holdsAck = true
	}
	return c
}

// DialOnce does the same as Dial, for a connection that sends one small message at a time, and whose
// handler has its own timeouts. It costs less, since it keeps the kernel's default socket options. sends
// promises that the handler sends its message as soon as the connection is open. Such a connection may take
// a source port that Dial leaves free.
//
// Each connection gets a new socket. Reusing one (AF_UNSPEC in connect(2)) saved a sixth of the cost of health checks. But Linux
// then continues its sequence numbers, against RFC 9293 section 3.4.1, and a server in TIME-WAIT may refuse such a SYN.
func (l *Loop) DialOnce(address netip.AddrPort, h loop.Handler, sends bool) loop.Conn {
	if sends {
		c := l.dial(address, h, socket.Sending, socket.Connect)
		c.sendsFirst = endpoint.Socket(address) == ""
		return c
	}
	return l.dial(address, h, socket.Plain, socket.Connect)
}

func (l *Loop) dial(address netip.AddrPort, h loop.Handler, open func(netip.AddrPort) (int, error), connect func(int, netip.AddrPort) error) *conn {
	c := &conn{loop: l, handler: h, peer: address, connecting: true}
	l.load.Add(1)
	fd, err := open(address)
	if err != nil {
		c.dead = true
		c.handler = nil
		l.load.Add(-1)
		l.failed.Add(h, err)
		return c
	}
	c.fd = fd
	if endpoint.Socket(address) != "" {
		c.slot = l.take(c, nil)
		c.dialSocket()
		return c
	}
	if err := connect(fd, address); err != nil {
		c.fail(err)
		return c
	}
	// Register the socket after connect, because epoll reports a hang-up for a
	// socket that was never connected.
	if c.slot, err = l.add(fd, connEvents, c, nil); err != nil {
		c.fail(err)
	}
	return c
}

// Adopt implements [loop.Driver].
func (l *Loop) Adopt(fd int, peer netip.AddrPort, handler func(loop.Conn) loop.Handler) {
	c := &conn{loop: l, fd: fd, peer: peer}
	l.load.Add(1)
	c.handler = handler(c)
	if c.dead {
		c.handler = nil // the handler refused the connection; its descriptor may already be reused
		return
	}
	if c.closing {
		c.handler = nil // it refused the connection with an answer, which is still pending
	}
	slot, err := l.add(fd, connEvents, c, nil)
	if err != nil {
		c.fail(err)
		return
	}
	c.slot = slot
}
