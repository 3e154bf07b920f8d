package l4

import (
	"cmp"
	"os"
	"runtime"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
)

// packetLoop is a goroutine that serves UDP sockets. All sockets begin on one loop, where they share its wake-ups. A loop
// that gets no pause passes sockets, or shares of their flows, to other loops, of which there is at most one for each CPU.
type packetLoop struct {
	d       *Datagrams
	number  int // It selects the shards of counters.
	epoll   epoll
	waiting atomic.Bool // The loop has nothing to do at this moment.
	arrived []*packets  // These are not in sockets yet. d.mu guards the list.

	// Only the loop's goroutine uses the other fields.
	sockets map[int]*packets // The key is wakefd, which events have as the number of the socket.
	due     time.Time        // No socket is due before this time. Zero means never.
	paused  time.Duration    // This is when the loop last waited, or tried to pass a socket on.
	now     time.Time        // This is when the round began.
	clock   time.Duration    // This is the same time by package clock.
	behind  bool             // The round has left datagrams in a socket.
	pace    loop.Pace
	batch   cores.Batch
	in      *batch
	events  [128]unix.EpollEvent
	active  []*packets // These sockets have had events in this round.
}

// place gives p to a loop, or to a new one if l is nil. The caller holds d.mu, and the loop takes p once the lock is released.
func (d *Datagrams) place(p *packets, l *packetLoop) error {
	fresh := l == nil
	if fresh {
		e, err := newEpoll()
		if err != nil {
			return err
		}
		l = &packetLoop{d: d, number: len(d.loops), epoll: e, sockets: map[int]*packets{}, paused: clock.Now(), in: newBatch()}
	}
	for slot, fd := range p.watched {
		if err := l.epoll.watch(fd, p.wakefd, slot); err != nil {
			l.forget(p)
			if fresh {
				_ = unix.Close(int(l.epoll))
			}
			return err
		}
	}
	p.epoll, l.arrived = l.epoll, append(l.arrived, p)
	p.post(func() {}) // The event makes the loop find the socket, and learn when it is due.
	if fresh {
		d.loops = append(d.loops, l)
		cores.MakeRoomForUDP(len(d.loops))
		d.running.Go(l.run)
	}
	return nil
}

// run serves the loop's sockets until it has none.
func (l *packetLoop) run() {
	// Like an event loop, it has its own thread. The drill listener-hang stops that thread, which must have no other work.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer l.batch.Set(false)
	defer l.pace.End()
	var events []unix.EpollEvent
	for len(l.sockets) > 0 || l.adopt() {
		events = l.wait(len(events) > 1 || l.behind)
		l.round(events)
		l.settleDue()
	}
}

// round handles events.
func (l *packetLoop) round(events []unix.EpollEvent) {
	l.now, l.clock, l.behind = time.Now(), clock.Now(), false
	for _, e := range events {
		p := l.socket(e)
		if p == nil {
			continue
		}
		if !p.active {
			p.active = true
			l.active = append(l.active, p)
		}
		if e.Pad == wakeSlot { // This comes first, so that a new acceptor gets the datagrams that already wait.
			p.enter(l)
			p.woken()
			p.leave()
		}
	}
	l.serve(events)
	end, busy := clock.Now(), len(l.active)
	readers := l.active[:0]
	for _, p := range l.active {
		if closed := l.settle(p, end-l.clock); !closed && p == p.reader {
			readers = append(readers, p)
		}
	}
	if len(readers) > 0 && end-l.paused >= l.d.spreadAfter {
		if busy > 1 {
			l.spread(readers)
		} else {
			l.divide(readers[0])
		}
	}
	clear(l.active)
	l.active = l.active[:0]
}

// serve handles the events of sockets. Successive events of a lane share one turn, so that their answers are sent together.
func (l *packetLoop) serve(events []unix.EpollEvent) {
	for len(events) > 0 {
		n := 1
		for n < len(events) && events[n].Fd == events[0].Fd {
			n++
		}
		if p := l.sockets[int(events[0].Fd)]; p != nil && p.active {
			p.enter(l)
			for _, e := range events[:n] {
				p.event(int(e.Pad))
			}
			p.leave()
		}
		events = events[n:]
	}
}

// socket returns the socket of an event. It is nil if the socket has left the loop.
func (l *packetLoop) socket(e unix.EpollEvent) *packets {
	if p := l.sockets[int(e.Fd)]; p != nil {
		return p
	}
	l.adopt()
	return l.sockets[int(e.Fd)]
}

// adopt takes over the sockets that have arrived. If the loop has no socket even then, adopt removes it and returns false.
func (l *packetLoop) adopt() bool {
	l.d.mu.Lock()
	defer l.d.mu.Unlock()
	for _, p := range l.arrived {
		l.sockets[p.wakefd] = p
	}
	if l.arrived = nil; len(l.sockets) > 0 {
		return true
	}
	l.d.loops = slices.DeleteFunc(l.d.loops, func(other *packetLoop) bool { return other == l })
	_ = unix.Close(int(l.epoll))
	return false
}

// wait returns the next events. It waits in the same ways as the event loops do.
// If events are likely, it first polls without waiting.
func (l *packetLoop) wait(likely bool) []unix.EpollEvent {
	how := l.pace.Next(clock.Now())
	l.batch.Set(how == loop.Batch)
	if likely {
		if events := l.epoll.poll(l.events[:], 0); len(events) > 0 {
			return events
		}
	}
	l.waiting.Store(true)
	defer func() {
		l.waiting.Store(false)
		l.paused = clock.Now()
	}()
	switch {
	case how != loop.Rest:
		return l.epoll.poll(l.events[:], loop.Tick)
	case l.due.IsZero():
		return l.epoll.sleep(l.events[:], -1)
	}
	return l.epoll.sleep(l.events[:], max(time.Until(l.due), loop.Tick))
}

// settle ends a lane's part in a round of some length, and closes the lane if nothing uses it any more.
func (l *packetLoop) settle(p *packets, round time.Duration) (closed bool) {
	p.enter(l)
	defer p.leave()
	p.active = false
	p.worked += round
	if p == p.reader {
		p.review()
	}
	p.expire()
	if p.over() {
		l.forget(p)
		delete(l.sockets, p.wakefd)
		p.finish()
		return true
	}
	l.due = earlier(l.due, p.due())
	return false
}

// settleDue gives a turn to the sockets that have idle flows, or lines for the log.
func (l *packetLoop) settleDue() {
	if l.due.IsZero() || time.Until(l.due) > -time.Millisecond { // The delay lets one search find many flows.
		return
	}
	l.due = time.Time{}
	l.now, l.clock = time.Now(), clock.Now()
	for _, p := range l.sockets {
		p.enter(l)
		due := p.due()
		p.leave()
		if due.IsZero() || due.After(l.now) {
			l.due = earlier(l.due, due)
		} else {
			l.settle(p, 0)
		}
	}
}

// delayPerFlow delays the move of a socket for each of its flows, so that moves take only a small share of the time.
const delayPerFlow = 100 * time.Microsecond

// spread moves the active socket with the fewest flows to another loop, if this one has had no pause for too long.
func (l *packetLoop) spread(active []*packets) {
	p := slices.MinFunc(active, func(a, b *packets) int { return cmp.Compare(a.flows.Load(), b.flows.Load()) })
	now, d := clock.Now(), l.d
	if now-l.paused < d.spreadAfter+time.Duration(p.flows.Load())*delayPerFlow {
		return
	}
	l.paused = now
	d.mu.Lock()
	defer d.mu.Unlock()
	var to *packetLoop
	if i := slices.IndexFunc(d.loops, func(other *packetLoop) bool { return other.waiting.Load() }); i >= 0 {
		to = d.loops[i]
	} else if len(d.loops) >= d.mostLoops {
		return
	}
	if d.place(p, to) == nil { // If the move fails, this loop still serves p.
		l.forget(p)
		delete(l.sockets, p.wakefd)
	}
}

// divide gives the port of the reader p more lanes, if it alone has left this loop no pause for too long. That time is
// longer than for a move, since more lanes take more CPU time, and one delay of the thread proves no overload.
func (l *packetLoop) divide(p *packets) {
	if clock.Now()-l.paused < 3*l.d.spreadAfter+time.Duration(p.size)*delayPerFlow {
		return
	}
	p.enter(l)
	defer p.leave()
	if p.flows.Load() > 1 || p.begun > 1 { // One flow cannot be divided.
		p.widen()
	}
	p.begun, l.paused, l.due = 0, clock.Now(), earlier(l.due, p.due())
}

// forget stops the events of p. Closing a descriptor does not do that while it has a duplicate (epoll(7)).
func (l *packetLoop) forget(p *packets) {
	for _, fd := range p.watched {
		l.epoll.forget(fd)
	}
}

// earlier returns the earlier of two times. The zero time means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// epoll is the descriptor of a level-triggered epoll instance.
type epoll int

func newEpoll() (epoll, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	return epoll(fd), os.NewSyscallError("epoll_create1", err)
}

// watch asks for an event whenever fd is readable. The event has the socket's number in Fd, and the slot in Pad.
func (e epoll) watch(fd, socket, slot int) error {
	ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(socket), Pad: int32(slot)}
	return os.NewSyscallError("epoll_ctl", unix.EpollCtl(int(e), unix.EPOLL_CTL_ADD, fd, &ev))
}

// forget reverts watch.
func (e epoll) forget(fd int) { _ = unix.EpollCtl(int(e), unix.EPOLL_CTL_DEL, fd, nil) }

// poll returns the events that come within a short time. It does not tell Go's scheduler that it waits.
func (e epoll) poll(room []unix.EpollEvent, within time.Duration) []unix.EpollEvent {
	n, _, _ := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(e), uintptr(unsafe.Pointer(&room[0])), uintptr(len(room)), uintptr(within.Milliseconds()), 0, 0)
	return room[:max(int(n), 0)] // With valid arguments, only a signal makes the call fail (epoll_wait(2)).
}

// sleep is like poll for a long time, during which other goroutines can use the P. A negative time means no limit.
func (e epoll) sleep(room []unix.EpollEvent, within time.Duration) []unix.EpollEvent {
	timeout := -1
	if within >= 0 {
		timeout = int(min(within, time.Hour).Milliseconds()) + 1
	}
	n, _ := cores.Block(unix.SYS_EPOLL_PWAIT, uintptr(e), uintptr(unsafe.Pointer(&room[0])), uintptr(len(room)), uintptr(timeout), 0, 0)
	return room[:max(int(n), 0)]
}
