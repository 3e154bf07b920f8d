package l4

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
)

// DefaultFlows is the default limit of flows. The machine usually has a lower one: see machineFlows.
const DefaultFlows = 65536

// Datagrams serves the flows of UDP listeners. A flow is the traffic between one
// address and port of a client and one server. It has its own socket to the
// server. A flow ends after a time without traffic in both directions, which is
// set by the present frontend of its listener, or the last frontend if the listener was
// removed. Make a Datagrams with [NewDatagrams].
//
// A few loops wait for all sockets and flows together, so that a flow costs little more than its socket.
type Datagrams struct {
	log    *slog.Logger
	access *accesslog.Log // nil: none
	most   int            // maximum number of flows of all sockets

	// Probes has the ports of the node's own probes. A probe is sent back and
	// does not become a flow. nil means that there are no probes. Set it before
	// the first Acceptor.
	Probes *listener.Probes

	lookEvery   time.Duration // minimum time between two checks of a flow's server's health
	spreadAfter time.Duration // A loop that has had no pause for this time passes a socket on.
	reviewEvery time.Duration // A port with several lanes checks this often whether it needs them.
	mostLoops   int

	// Forwarded counts the forwarded datagrams in both directions. Dropped counts
	// the others: a limit was reached, no server was available, a socket buffer
	// was full, or the VIP drains. Evicted counts the flows that were ended to
	// make room for new ones.
	Forwarded, Dropped, Evicted atomic.Uint64

	succession succession

	limit, limitUntil atomic.Int64 // They keep the result of flowLimit.

	inherited atomic.Pointer[inheritance] // nil: no flow of the previous process is left

	open    atomic.Int64
	empty   chan struct{} // receives a value when open falls to 0
	running sync.WaitGroup

	mu      sync.Mutex
	sockets map[netip.AddrPort]*packets // the readers, by the address that the socket is bound to
	loops   []*packetLoop
	lanes   int // number of lanes that are not readers
}

// NewDatagrams returns a Datagrams without flows. All sockets together have at most the
// given number of flows; when it is reached, a new flow replaces an
// idle one. Listeners with logging enabled write to access;
// nil means no logging.
func NewDatagrams(log *slog.Logger, access *accesslog.Log, flows int) *Datagrams {
	return &Datagrams{
		log: log, access: access, most: flows, lookEvery: time.Second, spreadAfter: 20 * time.Millisecond, mostLoops: cores.Count(),
		reviewEvery: time.Second, empty: make(chan struct{}, 1), sockets: make(map[netip.AddrPort]*packets),
	}
}

// PacketAcceptor accepts new flows on one socket for one listener.
type PacketAcceptor struct {
	packets *packets
	owner   *listener.Listener
	started bool
	lingers bool
}

// Acceptor returns an acceptor for listener l. It takes ownership of fd, a socket
// that is bound to address (see listener.BindUDP). The acceptor does nothing
// until Start, and must be stopped in any case. If flows of an earlier, stopped
// acceptor still exist at the same address, the new flows share their socket, and
// fd is closed.
func (d *Datagrams) Acceptor(fd int, address netip.AddrPort, l *listener.Listener) (*PacketAcceptor, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.sockets[address]
	if p == nil {
		var err error
		if p, err = newPort(d, fd, address); err != nil {
			return nil, errors.Join(err, unix.Close(fd))
		}
		var first *packetLoop
		if len(d.loops) > 0 {
			first = d.loops[0]
		}
		if err := d.place(p, first); err != nil {
			p.close()
			return nil, err
		}
		d.sockets[address] = p
	} else {
		_ = unix.Close(fd)
	}
	p.holds++
	return &PacketAcceptor{packets: p, owner: l}, nil
}

// Dup returns a new descriptor of the socket at address, if flows still use one
// there. Binding another socket to the address would fail.
func (d *Datagrams) Dup(address netip.AddrPort) (fd int, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.sockets[address]
	if p == nil {
		return -1, false
	}
	fd, err := unix.FcntlInt(uintptr(p.fd), unix.F_DUPFD_CLOEXEC, 0)
	return fd, err == nil
}

// Cede stops reading at an address that QUIC has taken over. Its flows only forward the remaining answers of their servers.
func (d *Datagrams) Cede(address netip.AddrPort) {
	d.mu.Lock()
	p := d.sockets[address]
	d.mu.Unlock()
	done := make(chan struct{})
	if p != nil && p.post(func() { p.listen(false); close(done) }) {
		<-done
	}
}

// Start begins to accept new flows. It returns at once.
func (a *PacketAcceptor) Start() {
	a.started = true
	p := a.packets
	undoQUIC(p.fd)
	p.post(func() {
		p.eachLane(func(lane *packets) { lane.owner, lane.idle = a.owner, a.owner.Frontend().Stream.Idle })
		p.listen(true)
	})
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	p.started = true
}

// Stop ends accepting. After it returns, no new flow begins, except as Linger allows. Existing flows
// continue in both directions until they are idle.
func (a *PacketAcceptor) Stop() { a.stop(false) }

// Linger lets new flows begin even after Stop, until the socket has none. A drain needs that: while the socket is open,
// steering brings the datagrams of known clients here. It does not know that a flow was complete, idle or evicted.
func (a *PacketAcceptor) Linger() { a.lingers = true }

// Yield is like Stop, for a socket that another process also has open. From now
// on, the other process receives all datagrams from clients. Existing flows only
// forward the remaining answers of their servers, until they are idle.
func (a *PacketAcceptor) Yield() { a.stop(true) }

func (a *PacketAcceptor) stop(yield bool) {
	p := a.packets
	if a.started {
		done := make(chan struct{})
		if p.post(func() {
			p.eachLane(func(lane *packets) { lane.owner = nil })
			p.lingering.Store(nil)
			if a.lingers && p.flows.Load() > 0 {
				p.lingering.Store(a.owner)
			}
			p.listen(!yield)
			close(done)
		}) {
			<-done
		}
	}
	p.d.mu.Lock()
	p.holds--
	unused := p.holds == 0 && !p.started
	if unused {
		delete(p.d.sockets, p.address)
	}
	p.d.mu.Unlock()
	p.post(func() {}) // The loop then checks whether the socket is over.
	if unused {
		<-p.closed // The caller may bind the address again at once.
	}
}

// Open is the number of flows.
func (d *Datagrams) Open() int { return int(d.open.Load()) }

// OpenSince is the number of flows that began before a time.
func (d *Datagrams) OpenSince(before time.Time) int {
	_, older := d.visit(func(p *packets) (int, int) { return p.count(before) })
	return older
}

// Drain waits until all flows have ended. When ctx ends, it ends the remaining
// ones. It returns their number, and how many of them began before since. Drain
// returns after all loops have ended. All acceptors must be
// stopped before.
func (d *Datagrams) Drain(ctx context.Context, since time.Time) (cut, older int) {
	for d.open.Load() > 0 {
		select {
		case <-d.empty:
			continue
		case <-ctx.Done():
		}
		cut, older = d.visit(func(p *packets) (cut, older int) {
			cut, older = p.count(since)
			for p.oldest.next != &p.oldest {
				p.end(p.oldest.next, cutOff)
			}
			return cut, older
		})
		break
	}
	d.running.Wait()
	return cut, older
}

// visit calls look for every lane of every socket, and returns the sums of the
// results.
func (d *Datagrams) visit(look func(*packets) (int, int)) (a, b int) {
	d.mu.Lock()
	var all []*packets
	for _, p := range d.sockets {
		if p.started {
			all = append(all, p)
		}
	}
	d.mu.Unlock()
	type answer struct{ a, b int }
	answers := make(chan answer, len(all))
	waiting := 0
	for _, p := range all {
		if p.post(func() {
			var sum answer
			p.eachLane(func(lane *packets) {
				a, b := look(lane)
				sum = answer{sum.a + a, sum.b + b}
			})
			answers <- sum
		}) {
			waiting++
		}
	}
	for range waiting {
		n := <-answers
		a, b = a+n.a, b+n.b
	}
	return a, b
}
