package l4

import (
	"hash/maphash"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// This file lets one UDP socket use several loops. One loop reads the socket, and passes each datagram to the lane of its
// flow. The lanes do all other work, and send the answers through the same socket. DESIGN.md says why there is only one.
// The methods of port are called during the reader's turn.

const (
	// lanesPerLoop limits the additional lanes of all ports together, each of which takes a descriptor.
	lanesPerLoop = 2
	// mostQueued is how many bytes may wait for a lane, including queuedOverhead for each datagram.
	mostQueued     = 256 << 10
	queuedOverhead = 256
	// pausePerFlow estimates how long each flow of a port keeps the reader from its socket when the lanes change.
	pausePerFlow = 4 * time.Microsecond
	// harmlessBacklog is how many datagrams may arrive during such a pause. It is well below what receiveBuffer holds.
	harmlessBacklog = 200
)

// lanes has the lanes of a port.
type lanes struct {
	all    []*packets // The first one is the reader.
	seed   maphash.Seed
	unwoke []*packets // These have got datagrams, but no event yet.
	since  time.Time  // This is when the lanes were last changed or reviewed.
	read   int        // The reader has got this many datagrams since then.
}

// of returns the lane of a flow.
func (s *lanes) of(key *flowKey) *packets {
	if len(s.all) == 1 {
		return s.all[0]
	}
	return s.all[maphash.Bytes(s.seed, key.client[:])%uint64(len(s.all))]
}

// wake tells the lanes of their new datagrams.
func (s *lanes) wake() {
	for i, lane := range s.unwoke {
		lane.wake()
		s.unwoke[i] = nil
	}
	s.unwoke = s.unwoke[:0]
}

// queue has datagrams in the order of their arrival.
type queue struct {
	datagrams []queued
	bytes     []byte
}

type queued struct {
	key  flowKey
	size int
}

// pass queues a datagram for another lane. If that lane is far behind, the reader does its work. So datagrams are
// lost only in the socket's queue, as with one lane.
func (p *port) pass(lane *packets, key *flowKey, b []byte) {
	lane.mu.Lock()
	q := &lane.queue
	q.datagrams, q.bytes = append(q.datagrams, queued{*key, len(b)}), append(q.bytes, b...)
	first, full := len(q.datagrams) == 1, len(q.bytes)+len(q.datagrams)*queuedOverhead > mostQueued
	lane.mu.Unlock()
	if first {
		p.lanes.unwoke = append(p.lanes.unwoke, lane)
	}
	if full {
		p.borrow(lane)
		lane.giveBack()
	}
}

// forwardQueued forwards the datagrams that the reader has passed to p.
func (p *packets) forwardQueued() {
	p.mu.Lock()
	q := p.queue
	p.queue = p.taken
	p.mu.Unlock()
	rest := q.bytes
	for i := range q.datagrams {
		d := &q.datagrams[i]
		p.fromClient(&d.key, rest[:d.size])
		rest = rest[d.size:]
	}
	p.taken = queue{q.datagrams[:0], q.bytes[:0]}
}

// borrow gives the reader's loop the turn of another lane, and empties that lane's queue. It stays empty until giveBack.
func (p *port) borrow(lane *packets) {
	lane.enter(p.reader.loop)
	lane.forwardQueued()
}

// giveBack reverts borrow. The event makes the lane's own loop learn when the lane is due, or that it is over.
func (p *packets) giveBack() {
	p.wake()
	p.leave()
}

// eachLane calls f for all lanes. Each has forwarded all datagrams that were read for it.
func (p *port) eachLane(f func(*packets)) {
	f(p.reader)
	for _, lane := range p.lanes.all[1:] {
		p.borrow(lane)
		f(lane)
		lane.giveBack()
	}
}

// widen doubles the lanes, as far as loops are free. With more lanes than it needs, a port would
// wake a thread for each datagram.
func (p *port) widen() {
	if more := p.d.addLanes(p); len(more) > 0 {
		if len(p.lanes.all) == 1 {
			p.lanes.seed = maphash.MakeSeed()
		}
		p.deal(slices.Concat(p.lanes.all, more))
	}
}

// addLanes returns up to as many new lanes as a port has. Each is on a loop that has no other lane of the port.
func (d *Datagrams) addLanes(to *port) (more []*packets) {
	d.mu.Lock()
	defer d.mu.Unlock()
	have := to.lanes.all
	free := slices.DeleteFunc(slices.Clone(d.loops), func(l *packetLoop) bool {
		return !l.waiting.Load() || slices.ContainsFunc(have, func(lane *packets) bool { return lane.epoll == l.epoll })
	})
	for len(more) < len(have) && d.lanes < lanesPerLoop*d.mostLoops {
		var l *packetLoop
		if len(d.loops) >= d.mostLoops { // A new loop is better, since a waiting one may have only a short pause.
			if len(free) == 0 {
				break
			}
			l, free = free[0], free[1:]
		}
		lane, err := newLane(to)
		if err != nil {
			break // The present lanes keep serving.
		}
		if d.place(lane, l) != nil {
			lane.close()
			break
		}
		d.lanes++
		more = append(more, lane)
	}
	return more
}

// review removes lanes while half as many would be at most half busy.
func (p *port) review() {
	n := len(p.lanes.all)
	if n == 1 {
		return
	}
	elapsed := p.reader.now.Sub(p.lanes.since)
	if elapsed < p.d.reviewEvery {
		return
	}
	var worked time.Duration
	p.eachLane(func(lane *packets) { worked, lane.worked = worked+lane.worked, 0 })
	for n > 1 && worked < elapsed*time.Duration(n)/4 {
		n = (n + 1) / 2
	}
	if pause := time.Duration(p.flows.Load()) * pausePerFlow; pause*time.Duration(p.lanes.read) <= elapsed*harmlessBacklog {
		p.narrow(n)
	}
	p.lanes.since, p.lanes.read = p.reader.now, 0
}

// narrow leaves the port at most n lanes.
func (p *port) narrow(n int) {
	extra := len(p.lanes.all) - n
	if extra <= 0 {
		return
	}
	p.deal(slices.Clone(p.lanes.all[:n]))
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	p.d.lanes -= extra
}

// deal replaces the lanes, and moves each flow to its new lane. One of the two lists begins with the other.
// A flow keeps its socket. Its datagrams keep their order, since no queue has any meanwhile.
func (p *port) deal(next []*packets) {
	involved := next
	if len(p.lanes.all) > len(next) {
		involved = p.lanes.all
	}
	for _, lane := range involved[1:] {
		p.borrow(lane)
		defer lane.giveBack()
	}
	type placed struct {
		*flow
		lane *packets
	}
	flows := make([]placed, 0, p.flows.Load())
	for i, lane := range involved {
		lane.owner, lane.idle, lane.worked, lane.retired = p.reader.owner, p.reader.idle, 0, i >= len(next)
		for f := lane.oldest.next; f != &lane.oldest; f = f.next {
			flows = append(flows, placed{f, lane})
		}
	}
	slices.SortStableFunc(flows, func(a, b placed) int { return a.active.Compare(b.active) })
	p.lanes.all, p.lanes.since, p.lanes.read = next, p.reader.now, 0
	for _, f := range flows {
		to := p.lanes.of(&f.key)
		f.lane.unlink(f.flow)
		to.link(f.flow)
		if to != f.lane {
			to.takeOver(f.flow, f.lane)
		}
	}
}

// takeOver moves the socket and the table entry of a flow from another lane to p.
func (p *packets) takeOver(f *flow, from *packets) {
	if from.table[f.key] == f {
		delete(from.table, f.key)
		p.table[f.key] = f
	}
	fd := from.release(f)
	from.epoll.forget(fd)
	if p.watch(f, fd) != nil { // The kernel has no memory for it.
		_ = unix.Close(fd)
		p.d.Evicted.Add(1)
		p.end(f, evicted)
	}
}
