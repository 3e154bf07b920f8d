// Package uring is the I/O engine that uses io_uring. It uses multishot accepts,
// and multishot receives into provided buffers. The sends of a round are
// collected and submitted together. It uses raw system calls,
// with one thread and one ring for each loop.
//
// Memory that the kernel uses must stay valid until the operation has completed.
// The engine therefore passes it only the provided buffers and the arena, which
// exist as long as the ring. Sends through the ring never wait in the kernel
// (MSG_DONTWAIT). The connection keeps the bytes that the kernel does not accept,
// and sends them by normal system calls when a poll reports that this is
// possible, like the epoll engine. Receiving is similar: if more data arrives
// than fits into a buffer, or if a connection was paused, it is read by normal
// system calls until it is empty. This limits the memory for the connection and
// needs no provided buffers. The ring thus handles the common cases, and the rest
// works as with epoll.
package uring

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

const (
	sqEntries = 1024
	cqEntries = 8192
	// Buffers are used in turn, and a message usually fills only the beginning of
	// one. If a message fills a whole buffer, the engine assumes that much more
	// data follows.
	bufferSize  = loop.BulkFrom
	bufferCount = 128
)

// Loop is one event loop. Make it with [New]; Run runs it.
type Loop struct {
	ring    *ring
	buffers *buffers
	arena   arena
	wakefd  int
	now     time.Duration
	wheel   *loop.Wheel
	pace    loop.Pace
	batch   cores.Batch
	in      []byte
	spares  loop.Spares
	pipes   splice.Pipes
	stashed int // The stashes of all connections take this many bytes together.
	// A new connection gets this many single receives, since its first message may be a bulk transfer.
	firstSingles uint8

	keepAlives socket.KeepAlives
	lastAcks   socket.LastAcks
	ports      socket.SourcePorts
	lingering  socket.Lingering

	slots     []slot
	free      []int
	sends     sends
	addresses []*rawAddress // addresses of dials that are not submitted yet
	turns     loop.Turns
	held      []*conn // connections whose receive must be stopped
	failed    loop.Failures

	backlog []sqe // operations that did not fit into the submission queue
	instant bool  // the next wait must not block, since an operation completes at once or an ACK is due

	crowdedFrom int  // Tests lower it.
	completed   bool // An operation has completed since AfterCloses last looked.
	ops         int  // number of operations that have not completed
	ending      bool // no new operations may begin

	load atomic.Int64 // connections of the loop

	inbox loop.Inbox
}

// slot is the object to which the user data of an operation refers. The
// generation distinguishes completions for the present owner from late ones for
// an earlier owner.
type slot struct {
	conn       *conn
	acceptor   *acceptor
	generation uint32
}

// New returns a loop, which does nothing until Run is called. Run must be called,
// since it releases the loop's descriptors and memory at its end. If io_uring is
// refused or lacks a feature, the error is a [*NotAllowedError].
func New() (*Loop, error) {
	r, err := newRing(sqEntries, cqEntries)
	if err != nil {
		return nil, &NotAllowedError{err}
	}
	if err := supports(r); err != nil {
		r.close()
		return nil, &NotAllowedError{err}
	}
	b, err := newBuffers(r, bufferCount, bufferSize)
	if err != nil {
		r.close()
		return nil, &NotAllowedError{err}
	}
	// The descriptor is blocking. It is never read, only polled.
	wakefd, err := unix.Eventfd(0, unix.EFD_CLOEXEC)
	if err != nil {
		r.close()
		b.close()
		return nil, os.NewSyscallError("eventfd", err)
	}
	l := &Loop{ring: r, buffers: b, wakefd: wakefd, now: clock.Now(), wheel: loop.NewWheel(), in: make([]byte, loop.ReadSize), firstSingles: singleReceives, crowdedFrom: crowdedFrom}
	l.inbox.Wake = func() { _, _ = unix.Write(wakefd, []byte{1, 0, 0, 0, 0, 0, 0, 0}) }
	l.slots = append(l.slots, slot{}) // slot 0 is not used
	return l, nil
}

// Run implements [loop.Driver].
func (l *Loop) Run(done func() bool) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer l.batch.Set(false)
	defer l.close()
	if err := l.ring.enable(); err != nil {
		l.end()
		return err
	}
	l.push(sqe{opcode: opPollAdd, fd: int32(l.wakefd), len: pollAddMulti, opFlags: unix.POLLIN, userData: userData(kindWake, 0, 0)})
	for {
		if err := l.wait(); err != nil {
			l.end()
			return err
		}
		l.round()
		if done() {
			l.end()
			return nil
		}
	}
}

// round processes all completions, timers and posted functions.
func (l *Loop) round() {
	l.now = clock.Now()
	for {
		c, ok := l.ring.pop()
		if !ok {
			break
		}
		l.dispatch(c)
	}
	l.wheel.Advance(l.now)
	l.inbox.Run()
	l.turns.Run()
	l.failed.Tell()
}

// wait submits the queued operations, and waits for completions, timers and
// posted functions.
func (l *Loop) wait() error {
	l.submit()
	errno := l.ring.enter(l.await())
	l.inbox.Awake()
	l.lastAcks.Send()
	if len(l.addresses) > 0 && len(l.backlog) == 0 && l.ring.queued() == 0 {
		clear(l.addresses) // the kernel has read the addresses
		l.addresses = l.addresses[:0]
	}
	if errno != 0 {
		return os.NewSyscallError("io_uring_enter", errno)
	}
	return nil
}

// await prepares a wait, and returns what the loop waits for.
func (l *Loop) await() await {
	how := l.pace.Next(l.now)
	l.batch.Set(how == loop.Batch)
	// The results of instant operations are there at once, and one that has
	// failed needs attention.
	if l.instant || !l.turns.Empty() || !l.failed.Empty() || len(l.backlog) > 0 {
		l.instant = false
		return await{}
	}
	if l.inbox.Sleep() {
		return await{}
	}
	return await{events: 1, timeout: how.Timeout(l.wheel, clock.Now()), raw: how != loop.Rest}
}

// submit puts the operations of the round into the submission queue.
func (l *Loop) submit() {
	l.holdBack()
	l.submitSends()
	for len(l.backlog) > 0 {
		n := 0
		for n < len(l.backlog) {
			e := l.ring.push()
			if e == nil {
				break
			}
			*e = l.backlog[n]
			n++
		}
		l.backlog = l.backlog[:copy(l.backlog, l.backlog[n:])]
		if len(l.backlog) > 0 {
			_ = l.ring.enter(await{})
			if l.ring.queued() > 0 {
				break // the kernel accepts no more operations at present
			}
		}
	}
}

// push queues an operation, which is submitted at the end of the round.
func (l *Loop) push(s sqe) {
	l.ops++
	if len(l.backlog) == 0 {
		if e := l.ring.push(); e != nil {
			*e = s
			return
		}
	}
	l.backlog = append(l.backlog, s)
}

// pushInstant is like push, for operations that complete during their submission.
func (l *Loop) pushInstant(s sqe) {
	l.instant = true
	l.push(s)
}

// cancel cancels the operation with this user data.
func (l *Loop) cancel(data uint64) {
	l.pushInstant(sqe{opcode: opAsyncCancel, fd: -1, addr: data, userData: userData(kindNone, 0, 0)})
}

// kind is the kind of operation that has completed.
type kind uint8

const (
	kindNone kind = iota // the completion is ignored
	kindWake
	kindReceive
	kindSend // the index refers to sends
	kindWritable
	kindHangup
	kindConnect
	kindReadable
	kindAccept
)

const generationMask = 1<<24 - 1

// userData returns the user data for an operation of a slot's present owner.
func userData(k kind, generation uint32, index int) uint64 {
	return uint64(k)<<56 | uint64(generation&generationMask)<<32 | uint64(uint32(index))
}

func (l *Loop) data(k kind, slot int) uint64 {
	return userData(k, l.slots[slot].generation, slot)
}

func (l *Loop) dispatch(c cqe) {
	if c.flags&cqeMore == 0 {
		l.ops--
	}
	k, index := kind(c.userData>>56), int(uint32(c.userData))
	l.completed = l.completed || k != kindWake
	switch k {
	case kindNone:
		return
	case kindWake:
		if c.flags&cqeMore == 0 && !l.ending {
			l.push(sqe{opcode: opPollAdd, fd: int32(l.wakefd), len: pollAddMulti, opFlags: unix.POLLIN, userData: c.userData})
		}
		return
	case kindSend:
		l.sent(index, c.res)
		return
	}
	s := &l.slots[index]
	stale := s.generation&generationMask != uint32(c.userData>>32)&generationMask
	switch {
	case k == kindReceive && c.flags&cqeBuffer != 0:
		id := uint16(c.flags >> cqeBufferShift)
		if !stale {
			s.conn.received(c.res, l.buffers.at(id, max(int(c.res), 0)), c.flags&cqeMore != 0)
		}
		l.buffers.put(id) // also for a late completion
	case k == kindReceive:
		if !stale {
			s.conn.received(c.res, nil, c.flags&cqeMore != 0)
		}
	case k == kindAccept:
		if stale {
			if c.res >= 0 {
				_ = unix.Close(int(c.res))
			}
			return
		}
		s.acceptor.completed(c.res, c.flags&cqeMore != 0)
	case stale:
	case k == kindWritable:
		s.conn.writable(c.res)
	case k == kindReadable:
		s.conn.arrived()
	case k == kindHangup:
		s.conn.hungUp(c.res, c.flags&cqeMore != 0)
	case k == kindConnect:
		s.conn.connected(c.res)
	}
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

func (l *Loop) release(i int) {
	s := &l.slots[i]
	s.conn, s.acceptor = nil, nil
	s.generation++
	l.free = append(l.free, i)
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

// endWithin limits how long end waits for completions.
const endWithin = 2 * time.Second

// end aborts all connections, stops all acceptors, and waits until the active
// operations have completed.
func (l *Loop) end() {
	l.inbox.End()
	l.pace.End()
	l.ending = true
	l.lingering.End()
	for i := range l.slots {
		switch s := &l.slots[i]; {
		case s.conn != nil:
			s.conn.Abort()
		case s.acceptor != nil:
			s.acceptor.stop(nil)
		}
	}
	l.turns.End()
	l.failed.Drop()
	l.cancel(userData(kindWake, 0, 0))
	for deadline := time.Now().Add(endWithin); l.ops > 0 && time.Now().Before(deadline); {
		l.submit()
		if l.ring.enter(await{events: 1, timeout: loop.Tick}) != 0 {
			break
		}
		for {
			c, ok := l.ring.pop()
			if !ok {
				break
			}
			l.dispatch(c)
		}
	}
	// If some completions are still missing, stop the acceptors anyway, so that
	// no goroutine waits for ever.
	for i := range l.slots {
		if a := l.slots[i].acceptor; a != nil {
			a.over()
		}
	}
}

func (l *Loop) close() {
	l.ring.close()
	if l.ops == 0 {
		// Otherwise, the kernel may still write to this memory for a moment. It
		// is then leaked, so that it is not reused.
		l.buffers.close()
		l.arena.close()
	}
	l.pipes.Close()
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

// AfterCloses implements [loop.Driver]. A socket stays open until its cancelled operations have completed, and each
// io_uring_enter(2) completes only some. So this waits for a call that completes none.
func (l *Loop) AfterCloses(done func()) {
	l.completed = true
	var look func()
	look = func() {
		if l.completed || len(l.backlog) > 0 || l.ring.queued() > 0 {
			l.completed, l.instant = false, true
			if l.Post(look) {
				return
			}
		}
		done()
	}
	look()
}

// Undelivered implements [loop.Driver].
func (l *Loop) Undelivered() int { return l.lingering.Fragile() }

// Trim implements [loop.Driver].
func (l *Loop) Trim() { l.spares = loop.Spares{} }

// Turns implements [loop.Driver].
func (l *Loop) Turns() *loop.Turns { return &l.turns }

// Worked implements [loop.Driver].
func (l *Loop) Worked() bool { return l.pace.Worked() }

// rawAddress is a socket address in the kernel's format.
type rawAddress struct {
	mem  unix.RawSockaddrInet6 // or a RawSockaddrInet4, which is shorter
	size int
}

func newRawAddress(a netip.AddrPort) *rawAddress {
	r := &rawAddress{size: unix.SizeofSockaddrInet6}
	port := (*[2]byte)(unsafe.Pointer(&r.mem.Port)) // at the same position in both families
	port[0], port[1] = byte(a.Port()>>8), byte(a.Port())
	ip := a.Addr().Unmap()
	if !ip.Is4() {
		r.mem.Family, r.mem.Addr = unix.AF_INET6, ip.As16()
		return r
	}
	four := (*unix.RawSockaddrInet4)(unsafe.Pointer(&r.mem))
	four.Family, four.Addr = unix.AF_INET, ip.As4()
	r.size = unix.SizeofSockaddrInet4
	return r
}

// Dial implements [loop.Loop].
func (l *Loop) Dial(address netip.AddrPort, h loop.Handler) loop.Conn {
	c := l.newConn(-1, address)
	c.handler = h
	fd, err := socket.New(address)
	if err != nil {
		c.fail(err)
		return c
	}
	c.fd, c.connecting = fd, true
	if endpoint.Socket(address) != "" {
		c.dialSocket()
		return c
	}
	l.keepAlives.Add(l, c)
	if l.ports.Scarce(fd) {
		c.dialNow()
		return c
	}
	a := newRawAddress(address)
	l.addresses = append(l.addresses, a)
	l.push(sqe{opcode: opConnect, fd: int32(fd), addr: uint64(uintptr(unsafe.Pointer(&a.mem))), off: uint64(a.size), userData: c.tag(kindConnect)})
	return c
}

// Adopt implements [loop.Driver].
func (l *Loop) Adopt(fd int, peer netip.AddrPort, handler func(loop.Conn) loop.Handler) {
	c := l.newConn(fd, peer)
	c.handler = handler(c)
	if c.dead || c.closing {
		c.handler = nil // the handler refused the connection
		return
	}
	// The first data has often already arrived. So the receive does without recvPollFirst, and a connection that begins
	// paused is read in the round in which it is resumed.
	c.readable = c.paused
	c.receive(0)
}
