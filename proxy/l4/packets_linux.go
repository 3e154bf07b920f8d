package l4

import (
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
)

// port is one UDP socket. Its flows are in one lane, or in several while one loop is too slow for them.
type port struct {
	d       *Datagrams
	address netip.AddrPort
	fd      int
	reader  *packets      // This lane reads the socket, and lasts as long as it.
	closed  chan struct{} // It is closed after the descriptors.

	holds   int  // number of acceptors that are not stopped; guarded by d.mu
	started bool // an acceptor was started; guarded by d.mu

	flows     atomic.Int64                      // It also counts the flows that have left their table.
	lingering atomic.Pointer[listener.Listener] // It gets new flows while there is no owner: see Linger.
	evicts    atomic.Bool                       // Another socket has asked for room.
	backlog   atomic.Int64                      // This is when the reader last got a full batch, by package clock.
	nextWarn  atomic.Int64                      // No eviction is logged before this time.

	// Only the reader's loop uses these fields.
	drops   uint32 // The kernel had dropped this many datagrams at the last full batch.
	singles int    // This many more reads take only one datagram.
	lanes   lanes
}

// packets is a lane: it has the flows of a port, or a share of them. Fields without a comment on locking
// are used only between enter and leave.
type packets struct {
	*port
	wakefd int
	active bool // It is in its loop's list for this round. Only that loop uses the field.

	mu     sync.Mutex
	posted []func() // guarded by mu
	queue  queue    // guarded by mu
	ended  bool     // guarded by mu

	turn sync.Mutex  // The reader may take the turns of other lanes during its own, but never the reverse.
	loop *packetLoop // It has the turn.

	epoll       epoll // It belongs to the loop that waits for this lane.
	sourcePorts socket.SourcePorts

	owner     *listener.Listener // listener for new flows; nil: no new flows are accepted
	deaf      bool               // do not read from clients, since no acceptor has started, or another process or lane reads
	retired   bool               // The port no longer uses this lane.
	table     map[flowKey]*flow
	slots     []*flow // by the number in epoll's events; 0 is wakefd, 1 is fd
	free      []int
	oldest    flow // head of the list of flows, the longest idle one first
	size      int  // length of that list
	begun     int  // number of new flows since the port last tried to get more lanes
	idle      time.Duration
	now       time.Time
	clock     time.Duration // the same time by package clock, for the pools
	worked    time.Duration // length of the rounds with this lane since the last review
	forwarded uint64        // These datagrams are not in d.Forwarded yet, which all loops share.
	answers   int           // This many wait in the loop's batch. None does between turns.
	taken     queue         // It is empty, and replaces queue when that is taken.
	spare     spareRoom
	resting   restingSockets

	accessed *accesslog.Buffer // nil: nothing is logged
	flushed  time.Time
}

const (
	wakeSlot    = 0
	socketSlot  = 1
	firstSlot   = 2
	maxBatches  = 4 // to read from one socket before the others have their turn
	mostSingles = 3 // reads of one datagram between two tries of a batch
)

// newPort returns the reader of a new port.
func newPort(d *Datagrams, fd int, address netip.AddrPort) (*packets, error) {
	p, err := newLane(&port{d: d, address: address, fd: fd, closed: make(chan struct{})})
	if err != nil {
		return nil, err
	}
	p.reader, p.lanes.all = p, []*packets{p}
	enlargeQueue(fd)
	p.drops = kernelDrops(fd) // Another process may have used the socket before.
	return p, nil
}

func newLane(of *port) (*packets, error) {
	p := &packets{port: of, table: make(map[flowKey]*flow), slots: make([]*flow, firstSlot), deaf: true}
	p.oldest.prev, p.oldest.next = &p.oldest, &p.oldest
	if p.d.access != nil {
		p.accessed = p.d.access.Buffer()
	}
	var err error
	if p.wakefd, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		return nil, os.NewSyscallError("eventfd", err)
	}
	return p, nil
}

// enter gives the lane's turn to the calling loop.
func (p *packets) enter(l *packetLoop) {
	p.turn.Lock()
	p.loop = l
	if l.clock > p.clock { // The previous turn may have been that of a loop whose round began later.
		p.now, p.clock = l.now, l.clock
	}
}

// leave ends the turn.
func (p *packets) leave() {
	p.sendAnswers()
	p.turn.Unlock()
}

// listen starts or stops reading from clients.
func (p *packets) listen(on bool) {
	if p.deaf != on {
		return
	}
	p.deaf = !on
	if on {
		if err := p.epoll.watch(p.fd, p.wakefd, socketSlot); err != nil {
			p.d.log.Error("a UDP socket failed", "address", p.address, "error", err)
		}
		return
	}
	p.epoll.forget(p.fd)
}

func (p *packets) close() {
	_ = unix.Close(p.wakefd)
	if p == p.reader {
		_ = unix.Close(p.fd)
		close(p.closed)
	}
}

// watched yields the descriptors for which the socket's loop waits.
func (p *packets) watched(yield func(slot, fd int) bool) {
	if !yield(wakeSlot, p.wakefd) || !p.deaf && !yield(socketSlot, p.fd) {
		return
	}
	for f := p.oldest.next; f != &p.oldest; f = f.next {
		if !yield(f.slot, f.fd) {
			return
		}
	}
	for _, s := range p.resting.all {
		if !yield(s.slot, s.fd) {
			return
		}
	}
}

// post makes the socket's loop call f soon. It returns false if the socket has ended.
func (p *packets) post(f func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended {
		return false
	}
	p.posted = append(p.posted, f)
	p.wake()
	return true
}

// wake causes an event for the lane, which must not have ended.
func (p *packets) wake() { _, _ = unix.Write(p.wakefd, []byte{1, 0, 0, 0, 0, 0, 0, 0}) }

// woken runs the functions that were posted, and forwards the datagrams that the reader has queued.
func (p *packets) woken() {
	var b [8]byte
	_, _ = unix.Read(p.wakefd, b[:])
	p.runPosted()
	p.forwardQueued()
}

// expire ends the flows and resting sockets that are idle, flushes the log if that is due, and publishes the count of datagrams.
func (p *packets) expire() {
	if p.forwarded > 0 {
		p.d.Forwarded.Add(p.forwarded)
		p.forwarded = 0
	}
	if p.owner != nil {
		p.idle = p.owner.Frontend().Stream.Idle
	}
	for f := p.oldest.next; f != &p.oldest && p.now.Sub(f.active) >= p.idle; f = p.oldest.next {
		p.end(f, noReason)
	}
	if all := p.resting.all; len(all) > 0 && !p.now.Before(all[0].until) {
		p.closeResting(func(s resting) bool { return !p.now.Before(s.until) })
	}
	if p.unlogged() && p.now.Sub(p.flushed) >= flushLogEvery {
		p.flush()
	}
}

// finish closes a lane that is over.
func (p *packets) finish() {
	p.runPosted() // callers of post may be waiting for this
	p.flush()
	p.closeResting(func(resting) bool { return true })
	p.close()
}

// due returns when the next flow or resting socket expires, the log must be flushed, or the lanes reviewed. It is zero if none of that will happen.
func (p *packets) due() (at time.Time) {
	if first := p.oldest.next; first != &p.oldest {
		at = first.active.Add(p.idle)
	}
	if all := p.resting.all; len(all) > 0 {
		at = earlier(at, all[0].until)
	}
	if p.unlogged() {
		at = earlier(at, p.flushed.Add(flushLogEvery))
	}
	if p == p.reader && len(p.lanes.all) > 1 {
		at = earlier(at, p.lanes.since.Add(p.d.reviewEvery))
	}
	return at
}

func (p *packets) unlogged() bool { return p.accessed != nil && !p.accessed.Empty() }

// flush passes the collected lines to the access log.
func (p *packets) flush() {
	if p.accessed != nil {
		p.accessed.Flush()
		p.flushed = p.now
	}
}

// over reports whether the lane should be closed. The reader is over when the port has neither acceptors nor flows.
func (p *packets) over() bool {
	if !p.retired && (p != p.reader || !p.unused()) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = true
	return true
}

// unused removes the port and returns true if it has neither acceptors nor flows. p is the reader.
func (p *packets) unused() bool {
	if p.owner != nil || p.flows.Load() > 0 {
		return false
	}
	if p.narrow(1); p.flows.Load() > 0 { // A queued datagram may have started a flow.
		return false
	}
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	if p.holds > 0 {
		return false
	}
	if p.d.sockets[p.address] == p {
		delete(p.d.sockets, p.address)
	}
	return true
}

// held reports whether an acceptor is not stopped.
func (p *port) held() bool {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	return p.holds > 0
}

func (p *packets) runPosted() {
	p.mu.Lock()
	posted := p.posted
	p.posted = nil
	p.mu.Unlock()
	for _, f := range posted {
		f()
	}
}

func (p *packets) event(slot int) {
	switch slot {
	case wakeSlot:
	case socketSlot:
		p.fromClients()
	default:
		// A flow that ended in this round is nil. If a new flow already uses
		// its slot, reading from its socket finds no data, which does no harm.
		if slot < len(p.slots) && p.slots[slot] != nil {
			p.fromServer(p.slots[slot])
		} else { // A resting socket with a surplus answer would be reported again and again.
			p.closeResting(func(s resting) bool { return s.slot == slot })
		}
	}
}

// fromClients forwards datagrams from clients.
func (p *packets) fromClients() {
	if p.deaf || p.owner == nil && p.held() {
		return // another process reads, or another acceptor is about to start
	}
	p.sendAnswers() // They are in the batch.
	defer p.lanes.wake()
	for batch := range maxBatches {
		n, errno := p.receive(p.loop.in)
		if errno != 0 {
			return // no datagram, or a temporary error
		}
		if n == batchSize && batch == 0 {
			p.noteBacklog()
		}
		for i := range n {
			key := flowKey{p.loop.in.from[i], p.loop.in.controls[i].answer()}
			if lane := p.lanes.of(&key); lane != p {
				p.pass(lane, &key, p.loop.in.datagram(i))
			} else {
				p.fromClient(&key, p.loop.in.datagram(i))
			}
		}
		if p.lanes.read += n; n < batchSize {
			return
		}
	}
	p.loop.behind = true
}

// receive reads datagrams from clients. While they arrive one by one, it uses the cheaper call for a single datagram, and
// tries a batch only now and then. Epoll reports the socket again if more are waiting.
func (p *port) receive(in *batch) (int, unix.Errno) {
	if p.singles > 0 {
		p.singles--
		return in.receiveFrom(p.fd)
	}
	n, errno := in.receive(p.fd, 0, true)
	if n == 1 && in.controls[0].size() == 0 {
		p.singles = mostSingles
	}
	return n, errno
}

// fromClient forwards a datagram that belongs to this lane.
func (p *packets) fromClient(key *flowKey, b []byte) {
	f := p.table[*key]
	if f == nil {
		if p.d.Probes != nil && p.d.Probes.Are(key.client.addrPort()) {
			echo(p.fd, b, *key)
			return
		}
		if f = p.begin(*key); f == nil {
			p.d.Dropped.Add(1)
			return
		}
	}
	p.touch(f)
	p.toServer(f, b)
}

// toServer forwards one datagram. If the kernel reports an ICMP error that was
// caused by an earlier datagram, the flow moves to another server and this
// datagram is sent again.
func (p *packets) toServer(f *flow, b []byte) {
	if !p.vet(f) {
		p.d.Dropped.Add(1)
		return
	}
	if f = p.fit(f); f == nil {
		p.d.Dropped.Add(1)
		return
	}
	f.bytesIn += int64(len(b))
	errno := sendDatagram(f.fd, b)
	if gone(errno) { // caused by an earlier datagram; this one was not sent
		if !p.move(f, errno) {
			p.d.Dropped.Add(1)
			return
		}
		errno = sendDatagram(f.fd, b)
	}
	f.waits.add(b, p.now, &p.spare)
	if errno != 0 {
		p.d.Dropped.Add(1) // the socket buffer is full, or the datagram too long
		return
	}
	p.forwarded++
	f.requests++
	p.counted(f)
}

// fromServer collects the server's answers for sendAnswers. They are sent from the address to
// which the client had sent.
func (p *packets) fromServer(f *flow) {
	in := p.loop.in
	for range maxBatches {
		// If one answer is due, only one is read. Should there be more, epoll reports the socket again.
		at, one := p.answers, f.requests == f.responses+1
		n, errno := in.receiveAnswers(f.fd, at, one)
		if errno != 0 {
			if gone(errno) {
				p.move(f, errno)
			}
			return
		}
		if !p.vet(f) {
			p.d.Dropped.Add(uint64(n))
			return
		}
		p.touch(f)
		p.heard(f, n)
		for i := at; i < at+n; i++ {
			in.from[i], in.controls[i] = f.key.client, f.key.local
			f.bytesOut += int64(len(in.datagram(i)))
		}
		if p.answers += n; p.answers == batchSize {
			p.sendAnswers()
		}
		if !p.counted(f) || one || at+n < batchSize {
			return
		}
	}
}

// sendAnswers sends the answers that were collected, with one system call for several flows.
func (p *packets) sendAnswers() {
	if p.answers == 0 {
		return
	}
	sent := p.loop.in.reply(p.fd, p.answers)
	if p.forwarded += uint64(sent); sent < p.answers {
		p.d.Dropped.Add(uint64(p.answers - sent))
	}
	p.answers = 0
}

// gone reports whether an error means that the server cannot be reached, as
// reported by ICMP.
func gone(errno unix.Errno) bool {
	switch errno {
	case unix.ECONNREFUSED, unix.EHOSTUNREACH, unix.ENETUNREACH, unix.EHOSTDOWN, unix.EPROTO, unix.EACCES, unix.EPERM:
		return true
	}
	return false
}
