package l7

import (
	"crypto/tls"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/accept"
	"github.com/pharos-lb/pharos/proxy/l7/h3"
	"github.com/pharos-lb/pharos/proxy/l7/remote"
	"github.com/pharos-lb/pharos/proxy/l7/reply"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/tlsconn"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/observe/sampler"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

// shared is what the workers of one server share.
type shared struct {
	log    *slog.Logger
	access *accesslog.Log // nil: none
	node   string         // the node's name; may be empty
	// handshakes are the TLS handshakes of all loops.
	handshakes *tlsconn.Handshakes
	// windows is the memory budget from which HTTP/2 flow-control windows grow.
	windows  *http2.Windows
	jobs     jobQueue      // Slow steps transform the bodies of responses here.
	reads    chan struct{} // bounds how many files are read at a time, since each takes a thread
	open     atomic.Int64  // client connections
	gathered atomic.Int64  // bytes of requests that steps look at before a server gets them
	measured atomic.Int64  // bytes of memory for bodies that are held to learn their length
	inFlight atomic.Int64  // requests and tunnels being served
	surplus  surplusRoom
	remotes  remote.Hosts // the servers of subrequests
	// generation counts the drains that have begun. It shows which requests are older than a drain.
	generation atomic.Uint32
}

// worker holds the sessions of one loop, and the state that they share without locks. Only the loop uses it.
type worker struct {
	holders map[netip.Addr]int64 // the bytes of bodies that wait for a step, by network: see holding

	*shared
	loop         loop.Loop
	number       int // the loop's index, from 0
	sessions     []*session
	gate         *accept.Gate
	tls          *tlsconn.Loop
	streams      []*stream // to be used again
	shared2      *http2.Shared
	shared3      h3.Shared
	floods       shed.Floods
	spareEffects []*effects  // to be used again
	bodies       loop.Spares // These buffers hold the beginnings of large uploads.
	turns        *loop.Turns // It is nil on a loop without real sockets.
	mirrors      map[*mirror]struct{}
	subrequests  []*subrequest // to be used again
	idle         idlePool
	h2Conns      map[*pool.Server]*h2Conns
	spare        []*serverStream // to be used again
	depth        int             // number of calls on the stack that will flush shared2 when they end
	// watch is called before each change of an exchange's state. Only tests set it.
	watch func(x *exchange, to state)

	spareExchanges []*h1Exchange
	vacant         h1Exchange // All sessions without a request point to it. It is never active.

	// One of each is enough, since no parsed message outlives a callback.
	request        http1.Request
	response       http1.Response
	outgoing       http1.Request // the request's head, parsed again for a server that does not speak HTTP/1.1
	outgoing2      http2.Request
	reason         []byte // the reason phrase for an HTTP/2 response
	responseLimits http1.Limits
	gateways       gatewayBuffers
	view           view
	replies        reply.Builder
	fields         []http1.Field // the header fields of the response
	marked         []http1.Field // the fields that steps add to the proxy's own response
	served         []http1.Field // the fields of a response that a step makes in the place of a server
	failed         []http1.Field // the fields that a listener or a route adds to the proxy's own error

	mayWarnOfChunks time.Duration // See upload.warn.

	viaText    []byte
	cookieText []byte
	sticky     sticky.Scratch
	wallTime   time.Time
	wallAt     time.Duration
	accessed   *accesslog.Buffer // nil: nothing is logged
	logTimer   loop.Timer
	sample     *sampler.Sample // nil: requests are not remembered

	// out collects bytes for a client, and scratch for a server. Both are empty between callbacks.
	out, scratch []byte
}

func newWorker(s *shared, l loop.Loop, number int) *worker {
	w := &worker{
		shared:         s,
		loop:           l,
		shared2:        &http2.Shared{Windows: s.windows, Now: l.Now},
		floods:         shed.Floods{},
		number:         number,
		replies:        reply.NewBuilder(l),
		mirrors:        make(map[*mirror]struct{}),
		idle:           newIdlePool(l, &s.surplus),
		h2Conns:        make(map[*pool.Server]*h2Conns),
		responseLimits: http1.ResponseLimits(),
	}
	w.gate = accept.New(accept.Config{Loop: l, Number: number, Log: s.log, Open: &s.open, Serve: w.begin, Refused: w.recordConnection})
	if s.reads == nil {
		s.reads = make(chan struct{}, maxReads)
	}
	if s.handshakes != nil {
		w.tls = tlsconn.NewLoop(l, s.handshakes)
	}
	if s.access != nil {
		w.accessed = s.access.Buffer()
		w.logTimer.Fire = w.accessed.Flush
	}
	return w
}

// begin makes the handler of a connection that has passed all limits.
func (w *worker) begin(l *listener.Listener, conn loop.Conn, slot accept.Slot) loop.Handler {
	at := l.Frontend()
	if q, ok := conn.(*h3.Conn); ok {
		l.Secured(q.ConnectionState().DidResume)
		s := w.admit(l, q)
		s.slot = slot
		s.beginHTTP3(q)
		return s
	}
	if at.TLS == nil {
		s := w.admit(l, conn)
		s.slot = slot
		return s
	}
	return w.tls.Accept(conn, &tlsconn.Acceptor{
		Config:  at.TLS,
		Examine: at.Examine,
		Urgent:  l.Probe,
		Accepted: func(c loop.Conn, state tls.ConnectionState) loop.Handler {
			l.Secured(state.DidResume)
			s := w.admit(l, c)
			s.slot = slot
			if state.NegotiatedProtocol == "h2" {
				s.beginHTTP2()
				w.shared2.Flush()
			}
			if l.Denied.Has(s.peer().Addr()) { // the client was denied during the handshake
				w.loop.Post(s.dismiss)
			}
			return s
		},
		Failed: func(*tlsconn.HandshakeError) {
			l.HandshakeFailed()
			l.Tally.Note(true, 0)
			slot.Release()
		},
	})
}

// admit makes the session of a client connection of l.
func (w *worker) admit(l *listener.Listener, conn loop.Conn) *session {
	s := &session{w: w, l: l, conn: conn, index: int32(len(w.sessions)), opened: uint32(w.loop.Now() / ageUnit), active: w.loop.Now(), x: &w.vacant}
	s.timer.Fire = s.expired
	w.sessions = append(w.sessions, s)
	if !l.Probe {
		w.open.Add(1)
	}
	l.Open.Add(1)
	l.Accepted.Inc(w.number)
	l.Clients.Note(w.number, l.Frontend().Owner, s.peer().Addr(), s.active, tally.Load{Connections: 1})
	w.loop.Arm(&s.timer, l.Frontend().HTTP.Header)
	return s
}

// forget takes a session out of the list.
func (w *worker) forget(s *session) {
	last := len(w.sessions) - 1
	w.sessions[s.index] = w.sessions[last]
	w.sessions[s.index].index = s.index
	w.sessions[last] = nil
	w.sessions = w.sessions[:last]
}

// exchanges calls f for each exchange that is under way.
func (s *session) exchanges(f func(*exchange)) {
	if s.x.active() {
		f(&s.x.exchange)
	}
	if s.m == nil {
		return
	}
	for _, t := range s.m.streams {
		if t.x.active() {
			f(&t.x)
		}
	}
}

// stop terminates the TLS handshakes, closes the idle connections to servers, and hands over what is
// logged.
func (w *worker) stop() {
	if w.tls != nil {
		w.tls.Close()
	}
	if w.accessed != nil {
		w.accessed.Flush()
	}
	w.idle.closeAll()
	for _, all := range w.h2Conns {
		for len(all.conns) > 0 {
			all.conns[len(all.conns)-1].leave()
		}
	}
}

// reclaimScratch is like reclaim, but for the buffers of a worker, which may be larger.
func reclaimScratch(b []byte) []byte {
	if cap(b) > 256<<10 {
		return nil
	}
	return b[:0]
}

// reclaim empties a buffer for its next use, and drops it if one large message has made it
// grow.
func reclaim(b []byte) []byte {
	if cap(b) > 16<<10 {
		return nil
	}
	return b[:0]
}
