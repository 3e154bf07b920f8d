package l4

import (
	"cmp"
	"errors"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/observe/census"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// flowKey identifies a flow of a socket.
type flowKey struct {
	client address
	local  control // the address to which the client sent; answers are sent from it
}

// flow is the traffic between one client and one server.
type flow struct {
	key      flowKey
	l        *listener.Listener
	frontend *frontend.Frontend // frontend of l when the flow began
	client   netip.AddrPort
	place    shed.ClientSlot
	pool     *pool.Pool
	pick     pick
	fd       int // socket connected to the server; -1: none
	family   int // address family of fd
	slot     int
	began    time.Time
	active   time.Time
	looked   time.Duration // when the server's health was last checked
	vetted   time.Duration // when the listener last allowed the client
	dialed   time.Duration // when the flow got its present server
	stood    bool          // the pool was told that this server works
	answered bool          // the server has sent a datagram since its health was last checked
	counted  census.Mark
	waits    unanswered
	seen     uint32 // for loop.Pace

	superseded bool // The client has a flow in a later process too.

	serverName          string // name of the present or last server
	bytesIn, bytesOut   int64
	requests, responses int // These count the datagrams of the client and of the server.

	prev, next *flow // neighbours in the list that is sorted by active
}

// begin makes a flow. It returns nil if a limit is reached or no server is available.
// Datagrams do not wait in a pool's queue.
func (p *packets) begin(key flowKey) *flow {
	l := cmp.Or(p.owner, p.lingering.Load())
	if l == nil {
		return nil
	}
	at := l.Frontend()
	if client := key.client.addrPort(); l.Denied.Has(client.Addr()) || at.Sources != nil && !at.Sources.Admits(client.Addr()) {
		l.Refused.Add(1)
		l.Ended.Add(notAllowed.String())
		return nil
	}
	f := &flow{key: key, l: l, frontend: at, client: key.client.addrPort(), pool: at.Pool, fd: -1, began: p.now, active: p.now, looked: p.clock, vetted: p.clock}
	l.Accepted.Add(1)
	l.Clients.Note(p.loop.number, l.Frontend().Owner, f.client.Addr(), p.clock, tally.Load{Connections: 1})
	if !p.admit(f) {
		l.Failed.Add(1)
		l.Clients.Note(p.loop.number, l.Frontend().Owner, f.client.Addr(), p.clock, tally.Load{Refusals: 1})
		l.Requests.Add(1)
		return nil
	}
	room := p.makeRoom()
	p.flows.Add(1)
	l.Open.Add(1)
	p.link(f)
	p.begun++
	p.table[key] = f
	p.d.open.Add(1)
	if !room {
		p.d.Evicted.Add(1)
		p.end(f, evicted)
		return nil
	}
	if !p.connect(f, p.inheritedServer(f), nil) {
		p.end(f, f.pick.why())
		return nil
	}
	return f
}

// admit reports whether f is within all limits, and takes its slots. A refusal is only
// counted and not logged, since a client could fill the log by sending datagrams.
func (p *packets) admit(f *flow) bool {
	c := f.frontend.Clients
	if c != nil {
		var ok bool
		if f.place, ok = c.Acquire(f.client.Addr()); !ok {
			return false
		}
	}
	rated := c == nil
	if !rated {
		rated, _ = c.Allow(c.AddressKey(f.client.Addr()), p.clock)
	}
	// There is no pool if the listener's configuration has just changed to one without a
	// pool.
	if rated && f.pool != nil && f.pool.Limits.Gate().Admit(nil, p.clock) == shed.Admitted {
		return true
	}
	if c != nil {
		c.Release(f.place)
	}
	return false
}

// connect finds a server for f and connects to it. It tries first before the others, and does not choose but. Both may be nil.
func (p *packets) connect(f *flow, first, but *pool.Server) bool {
	f.pick = choose(f.pool, first, f.client.Addr(), p.clock)
	for f.pick.next() {
		if f.pick.server == but {
			f.pick.end(pool.Cancelled, p.clock)
			continue
		}
		err := p.dial(f, f.pick.server.Address)
		// Without a free port, connect fails with EAGAIN for UDP, although connect(2) names EADDRNOTAVAIL.
		if (errors.Is(err, unix.EAGAIN) || errors.Is(err, budget.ErrNoDescriptor)) && p.freePorts(f) {
			err = p.dial(f, f.pick.server.Address)
		}
		if err == nil {
			f.dialed, f.stood, f.serverName = p.clock, false, f.pick.server.Name
			f.pick.stands(0, p.clock)
			return true
		}
		p.failed(f, err)
		kind := pool.Unconnected(err)
		if call := (*os.SyscallError)(nil); !errors.As(err, &call) || call.Syscall != "connect" || errors.Is(err, unix.EAGAIN) {
			kind = pool.Cancelled // the error is local, such as a lack of descriptors or ports
		}
		f.pick.failed(kind, p.clock)
	}
	return false
}

// dial connects f's socket to a server. The kernel only records the address and sends
// nothing.
func (p *packets) dial(f *flow, server netip.AddrPort) error {
	to := addressOf(server)
	if f.family = to.family(); !p.reuse(f) {
		fd, err := unix.Socket(f.family, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return os.NewSyscallError("socket", err)
		}
		if err := budget.Descriptors.Keep(fd); err != nil {
			return err
		}
		if err := p.watch(f, fd); err != nil {
			_ = unix.Close(fd)
			return err
		}
	}
	var err error
	if errno := connectDatagrams(f.fd, &to); errno != 0 {
		err = os.NewSyscallError("connect", errno)
	} else {
		err = p.sourcePorts.RefuseItself(f.fd, server)
	}
	if err != nil {
		_ = unix.Close(p.release(f))
	}
	return err
}

// watch makes fd the socket of f, and asks for its events.
func (p *packets) watch(f *flow, fd int) error {
	slot := len(p.slots)
	if n := len(p.free); n > 0 {
		slot, p.free = p.free[n-1], p.free[:n-1]
	} else {
		p.slots = append(p.slots, nil)
	}
	if err := p.epoll.watch(fd, p.wakefd, slot); err != nil {
		p.free = append(p.free, slot)
		return err
	}
	p.slots[slot], f.slot, f.fd = f, slot, fd
	return nil
}

// release takes the socket from f, and returns it.
func (p *packets) release(f *flow) (fd int) {
	p.slots[f.slot] = nil
	p.free = append(p.free, f.slot)
	fd, f.fd = f.fd, -1
	return fd
}

func (p *packets) failed(f *flow, err error) {
	s := f.pick.server
	if muted, log := s.LogFailure(p.now); log {
		p.d.log.Warn("sending datagrams to a server failed", "listener", f.l.Name, "pool", f.pool.Name(),
			"server", s.Name, "address", endpoint.String(s.Address), "error", err, "not_logged", muted)
	}
}

// hangUp closes the socket to the server, and reports the outcome to the pool.
func (p *packets) hangUp(f *flow, kind pool.OutcomeKind) {
	if f.fd >= 0 {
		_ = unix.Close(p.release(f))
	}
	f.pick.end(kind, p.clock)
}

// move assigns f to another server after an ICMP error from the present one, and sends the
// unanswered datagrams there. If there is no other server, it ends f and returns false.
func (p *packets) move(f *flow, err error) bool {
	p.failed(f, err)
	if !p.elsewhere(f, pool.ConnectFailed) {
		return false
	}
	if f.waits.moves++; f.waits.moves > mostMoves {
		f.waits.forget(&p.spare) // no server accepts it
		return true
	}
	f.waits.each(func(b []byte) {
		if errno := sendDatagram(f.fd, b); errno != 0 {
			p.d.Dropped.Add(1)
		}
	})
	return true
}

// elsewhere assigns f to another server, and reports the outcome kind for the old one. If
// there is no other server, it ends f and returns false.
func (p *packets) elsewhere(f *flow, kind pool.OutcomeKind) bool {
	was := f.pick.server
	p.hangUp(f, kind)
	if !p.followPool(f) {
		p.end(f, poolFull)
		return false
	}
	if !p.connect(f, nil, was) {
		p.end(f, f.pick.why())
		return false
	}
	return true
}

// followPool takes f, which has no server at the moment, into the listener's present pool. The flow's earlier pool may
// still list servers that were removed. followPool returns false if the present pool is full.
func (p *packets) followPool(f *flow) bool {
	if p.owner == nil {
		return true
	}
	present := cmp.Or(p.owner.Frontend().Pool, f.pool)
	if present == f.pool {
		return true
	}
	if present.Limits.Gate().Admit(nil, p.clock) != shed.Admitted {
		return false
	}
	f.pool.Limits.Leave(p.clock)
	f.pool = present
	return true
}

// vet ends f and returns false if the listener no longer allows its client. It checks that at most once in lookEvery.
// Datagrams in either direction keep a flow alive, so both directions call it.
func (p *packets) vet(f *flow) bool {
	if p.clock-f.vetted < p.d.lookEvery || p.owner == nil {
		return true
	}
	f.vetted = p.clock
	if lists := p.owner.Frontend().Sources; lists != nil && !lists.Admits(f.client.Addr()) {
		p.end(f, notAllowed)
		return false
	}
	return true
}

// fit checks f's server, once in lookEvery and after a failover, and moves the client if it must leave that server. Otherwise a
// client that keeps sending would stay with a dead or removed server for ever, unless there are ICMP errors.
// fit returns the client's flow, or nil if it has none any more. The flow is a new one if the client goes to another
// pool, or if the listener's numbers of datagrams have changed.
func (p *packets) fit(f *flow) *flow {
	if p.clock-f.looked < p.d.lookEvery && !f.pick.server.Barred() {
		return f
	}
	f.looked = p.clock
	p.trustSilence(f)
	present, counts := f.pool, f.frontend.Stream.Datagrams
	if p.owner != nil {
		at := p.owner.Frontend()
		present, counts = cmp.Or(at.Pool, present), at.Stream.Datagrams
	}
	stays := present.KeepsFlows(f.pick.server) || f.answered && present == f.pool && present.Lingers(f.pick.server)
	f.answered = false
	switch {
	case !stays && present != f.pool, !sameCounts(counts, f.frontend.Stream.Datagrams):
		p.end(f, noReason)
		return p.begin(f.key)
	case !stays && !p.elsewhere(f, pool.Cancelled):
		return nil
	}
	return f
}

// trustSilence tells the pool that f's server works if it has caused no ICMP error for lookEvery. A server that never
// answers, as with syslog, could not pass its test after failures otherwise. Silence proves nothing if the listener
// expects responses, or if an earlier server of the flow has sent some.
func (p *packets) trustSilence(f *flow) {
	each := f.frontend.Stream.Datagrams.Responses
	if f.stood || f.responses > 0 || each != nil && *each > 0 || p.clock-f.dialed <= p.d.lookEvery {
		return
	}
	f.stood = true
	// The success dates from the first datagram. The client may have paused since, and the server may have died meanwhile.
	f.pool.Stood(f.pick.server, 0, f.dialed)
}

// heard records n datagrams from the server.
func (p *packets) heard(f *flow, n int) {
	f.waits.forget(&p.spare)
	f.responses += n
	f.answered = true
	if !f.stood {
		f.stood = true
		f.pool.Stood(f.pick.server, 0, p.clock)
	}
}

// touch records that f had traffic.
func (p *packets) touch(f *flow) {
	f.active = p.now
	p.loop.pace.Seen(&f.seen)
	p.unlink(f)
	p.link(f)
}

// link adds f to the end of the list of flows.
func (p *packets) link(f *flow) {
	f.prev, f.next = p.oldest.prev, &p.oldest
	f.prev.next, p.oldest.prev = f, f
	p.size++
}

// unlink reverts link.
func (p *packets) unlink(f *flow) {
	f.prev.next, f.next.prev = f.next, f.prev
	p.size--
}

// end ends f. It reports a good outcome for the server, since a dead server would have
// caused an ICMP error.
func (p *packets) end(f *flow, why reason) {
	f.waits.forget(&p.spare)
	lasted := p.now.Sub(f.began)
	if f.pick.server != nil {
		f.pick.server.Traffic.Stream(0, lasted, f.bytesIn, f.bytesOut)
	}
	p.hangUp(f, pool.OK)
	f.pool.Limits.Leave(p.clock)
	if f.frontend.Clients != nil {
		f.frontend.Clients.Release(f.place)
	}
	p.unlink(f)
	p.detach(f)
	if p.flows.Add(-1) == 0 && p.owner == nil {
		p.lingering.Store(nil)
		if p != p.reader {
			p.reader.post(func() {}) // Its loop then checks whether the port is over.
		}
	}
	if why != noReason {
		f.l.Failed.Add(1)
	}
	f.l.Requests.Add(1)
	f.l.Tally.Note(why.isError(), 0)
	f.l.Ended.Add(why.String())
	f.l.Traffic.Stream(p.loop.number, lasted, f.bytesIn, f.bytesOut)
	f.pool.Traffic.Stream(p.loop.number, lasted, f.bytesIn, f.bytesOut)
	f.l.Clients.Note(p.loop.number, f.l.Frontend().Owner, f.client.Addr(), p.clock, tally.Load{Bytes: uint64(f.bytesIn + f.bytesOut)})
	f.l.Open.Add(-1)
	p.record(f, why)
	if p.d.open.Add(-1) == 0 {
		select {
		case p.d.empty <- struct{}{}:
		default:
		}
	}
}

// record writes the flow to the access log. For a flow that ended because it was idle or complete, why
// is noReason, since this is the normal end.
func (p *packets) record(f *flow, why reason) {
	if p.accessed == nil || !f.frontend.Stream.Log {
		return
	}
	if p.accessed.Empty() {
		p.flushed = p.now
	}
	p.accessed.Add(&accesslog.Record{
		At: p.now, Listener: f.l.Name, Client: f.client, Protocol: "udp", Pool: f.pool.Name(), Server: f.serverName,
		BytesIn: f.bytesIn, BytesOut: f.bytesOut, Total: p.now.Sub(f.began), Why: why.String(),
		Format: f.frontend.Stream.LogFormat, Owner: f.frontend.Owner, Failed: why.isError(),
	})
}

func (p *packets) count(before time.Time) (all, older int) {
	for f := p.oldest.next; f != &p.oldest; f = f.next {
		if f.began.Before(before) {
			older++
		}
	}
	return p.size, older
}
