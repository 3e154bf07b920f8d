package l4

import (
	"errors"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/tlsconn"
	"github.com/pharos-lb/pharos/proxy/observe/census"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// phase is the state of a relay.
type phase uint8

const (
	awaitHeader phase = iota // waits for the PROXY header
	delayed                  // waits for the listener's accept rates
	awaitHello               // waits for the TLS ClientHello
	shaking                  // the TLS handshake with the client is in progress
	awaitFirst               // waits for the bytes that choose the pool
	waiting                  // waits for a slot of the pool
	connecting               // connects to a server
	relaying
	over
)

// relay connects a client connection with a connection to a server.
type relay struct {
	crew     *crew
	l        *listener.Listener
	frontend *frontend.Frontend // frontend of the listener when the client connected
	port     *handed            // nil: the client came to l's own port
	index    int                // in crew.relays
	began    time.Time

	client, server side
	source, target netip.AddrPort // address of the client, and address that it connected to (invalid until it is needed)
	proxied        netip.Addr     // address of the proxy that sent a PROXY header for source, if any
	place          shed.ClientSlot
	placed         bool       // place must be released
	nextRate       uint8      // index in acceptRates()
	front          *front     // nil: the listener does not end TLS
	name           string     // server name that the client asks for
	protocol       string     // the client and the proxy have agreed on it by ALPN; empty: none
	handshake      *handshake // nil: nothing more is read of the TLS that is forwarded
	said           []byte     // data from the client that was not sent to a server yet

	pool       *pool.Pool  // nil: not chosen yet
	waiter     shed.Waiter // place in the queue of the pool's gate
	queued     bool        // waits in the gate's queue
	admitted   bool        // has a slot of the gate
	unopened   bool        // waits for a descriptor for the connection to its server
	pick       pick
	serverName string // name of the server that accepted the connection

	phase   phase
	counted census.Mark
	asked   bool       // The client has sent the latest data, so it may be waiting for an answer.
	timer   loop.Timer // timeout of the present phase

	// Times by the loop's clock.
	start, dialled    time.Duration
	entered           time.Duration // when it asked for a slot of the pool
	waited, connected time.Duration
	moved             time.Duration // when data was last transferred

	left int // pending bytes at the last call of expired
}

// side is one side of a relay, and the handler of its connection.
type side struct {
	r      *relay
	conn   loop.Conn
	held   bool  // reading is paused until the other side has sent the previous data
	eof    bool  // the peer has closed its sending side
	broken bool  // nothing more can be sent to this side, but its data is still forwarded
	busy   uint8 // number of consecutive large transfers, up to spliceAfter

	bytes int64 // bytes received from this side
}

const (
	// much is the size in bytes from which a transfer counts as large. Smaller
	// ones are probably single messages.
	much = 32 << 10
	// spliceAfter is the number of consecutive large transfers after which a
	// direction is spliced. After as many small transfers, it is copied again.
	spliceAfter = 4
)

func (s *side) other() *side {
	if s == &s.r.client {
		return &s.r.server
	}
	return &s.r.client
}

// Data implements [loop.Handler].
func (s *side) Data(b []byte) {
	r := s.r
	r.asked = s == &r.client
	switch r.phase {
	case awaitHeader, awaitHello, awaitFirst:
		r.listen(b)
		return
	case delayed, waiting, connecting:
		if s == &r.client { // it came before the pause: package proxy had to read it first
			r.said = append(r.said, b...)
			s.bytes += int64(len(b))
		}
		return
	case relaying:
	default:
		return
	}
	if r.handshake != nil && s == &r.server {
		r.overhear(b)
	}
	s.bytes += int64(len(b))
	other := s.other()
	if other.broken {
		return // This is no progress: a client that only sends runs into the idle timeout.
	}
	r.moved = r.crew.loop.Now()
	if len(b) < much {
		s.busy = 0
	} else {
		s.busy = min(s.busy+1, spliceAfter)
	}
	other.conn.Send(b)
	if other.conn.Pending() > 0 && !r.client.broken {
		s.held = true
		s.conn.Pause()
		return
	}
	s.splice()
}

// splice makes the system transfer the data of a busy direction, if this is
// possible.
func (s *side) splice() {
	if s.busy < spliceAfter {
		return
	}
	if c, ok := s.conn.(loop.Splicer); !ok || !c.SpliceTo(s.other().conn, 0) {
		s.busy = 0
	}
}

// Spliced implements [loop.SpliceHandler].
func (s *side) Spliced(n int) (more bool) {
	s.r.moved, s.r.asked = s.r.crew.loop.Now(), s == &s.r.client
	s.bytes += int64(n)
	if n >= much {
		s.busy = spliceAfter
	} else if s.busy > 0 {
		s.busy--
	}
	return s.busy > 0
}

// Drained implements [loop.Handler].
func (s *side) Drained() {
	if s.r.phase != relaying {
		return
	}
	s.r.moved = s.r.crew.loop.Now()
	s.taken()
	s.r.finish()
}

// taken resumes reading from the other side when no data is pending on this
// one.
func (s *side) taken() {
	from := s.other()
	if s.conn.Pending() > 0 || !from.held {
		return
	}
	from.held = false
	from.splice()
	from.conn.Resume()
}

// EOF implements [loop.Handler].
func (s *side) EOF() {
	switch s.r.phase {
	case awaitHeader:
		s.r.notIntroduced(errNoHeader)
		return
	case awaitHello:
		s.r.cut(noHello)
		return
	case awaitFirst:
		s.eof = true // the server is told when it has got what the client said
		s.r.readFirst(true)
		return
	case delayed, waiting, connecting:
		if s == &s.r.client {
			s.eof = true
			return
		}
	case over:
		return
	}
	s.eof = true
	s.other().conn.CloseWrite()
	s.r.finish()
}

// finish ends the relay if both sides have closed and all their data was
// forwarded.
func (r *relay) finish() {
	if !r.client.eof || !r.server.eof || r.client.conn.Pending() > 0 || r.server.conn.Pending() > 0 {
		return
	}
	r.client.conn.Close()
	r.server.conn.Close()
	r.end(noReason)
}

// Broken implements [loop.BreakHandler]. Whichever side broke, the client is read without pause from now on.
// If the server broke, the client may read the answer only when it has sent everything. If the client
// broke, the rest of its data moves to the server's connection, so that the relay need not wait for that server.
func (s *side) Broken() (readOn bool) {
	r := s.r
	switch {
	case r.phase == relaying:
		r.client.held = false
		r.client.conn.Resume()
	case r.phase != connecting || s != &r.client:
		return false
	}
	s.broken = true
	return true
}

// Closed implements [loop.Handler].
func (s *side) Closed(err error) {
	r := s.r
	switch {
	case r.phase == over:
	case r.phase == relaying && errors.Is(err, tlsconn.ErrTruncated):
		// Many programs close a connection without TLS's close_notify. This is passed on as an
		// end like any other, as HAProxy and nginx do. (RFC 8446 section 6.1 leaves it to the
		// protocol above TLS to notice a stream that was cut.)
		s.other().conn.Close()
		r.end(noReason)
	case s == &r.client && r.phase == relaying:
		r.server.conn.Reset()
		r.end(clientGone)
	case s == &r.client && r.phase == awaitHeader:
		r.notIntroduced(errNoHeader)
	case s == &r.client:
		r.cut(clientGone)
	case r.phase == connecting:
		r.refused(err)
	case s.eof:
		// The server had sent everything and closed its side before, and now
		// refuses further data. The client still gets the complete answer.
		r.client.conn.Close()
		r.end(noReason)
	default:
		r.client.conn.Reset()
		r.end(serverBroke)
	}
}

// cut resets both sides at once, so that neither takes a truncated stream for a
// complete one.
func (r *relay) cut(why reason) {
	if r.server.eof && (why == idle || why == serverDown) {
		r.client.conn.Close() // The answer is complete, and a slow client may still be reading it.
	} else {
		r.client.conn.Abort()
	}
	if r.server.conn != nil {
		r.server.conn.Abort()
	}
	r.end(why)
}

// end ends the relay, and records the reason why.
func (r *relay) end(why reason) {
	if r.phase == over {
		return
	}
	kind := r.outcome(why)
	r.phase = over
	lasted := r.crew.loop.Now() - r.start
	if r.pick.server != nil {
		r.pick.server.Traffic.Stream(r.crew.number, lasted, r.client.bytes, r.server.bytes)
	}
	r.crew.loop.Disarm(&r.timer)
	r.leave(kind)
	if why != noReason {
		r.l.Failed.Add(1)
	}
	r.l.Requests.Inc(r.crew.number)
	r.l.Tally.Note(why.isError(), 0)
	r.l.Ended.Add(why.String())
	r.l.Traffic.Stream(r.crew.number, lasted, r.client.bytes, r.server.bytes)
	if r.pool != nil {
		r.pool.Traffic.Stream(r.crew.number, lasted, r.client.bytes, r.server.bytes)
	}
	r.l.Open.Add(-1)
	load := tally.Load{Bytes: uint64(r.client.bytes + r.server.bytes)}
	if why == notAllowed || why == clientConnections || why == clientRate || why == acceptRate {
		load.Refusals = 1
	}
	r.l.Clients.Note(r.crew.number, r.l.Frontend().Owner, r.source.Addr(), r.crew.loop.Now(), load)
	r.record(why)
	r.said = nil
	r.crew.forget(r)
}

// outcome returns what the end of the relay means for the server's health. A
// server that breaks the connection before it has sent anything has failed. If
// it breaks the connection later, this may be on purpose.
func (r *relay) outcome(why reason) pool.OutcomeKind {
	switch {
	case why == noReason || r.server.bytes > 0:
		return pool.OK
	case why == serverBroke:
		return pool.Broken
	}
	return pool.Cancelled
}

// watch starts the timer for the next idle check.
func (r *relay) watch() { r.crew.loop.Arm(&r.timer, r.frontend.Stream.Idle/4) }

// expired is called when the timer fires.
func (r *relay) expired() {
	switch r.phase {
	case awaitHeader:
		r.notIntroduced(errNoHeader)
	case delayed:
		r.takeTurn()
	case awaitHello:
		r.withoutHello()
	case awaitFirst:
		r.readFirst(true)
	case waiting:
		r.overdue()
	case connecting:
		if r.unopened {
			r.redial()
		} else if !tlsconn.Prolong(r.server.conn, &r.timer) {
			r.server.conn.Abort()
			r.refused(errTimeout)
		}
	case relaying:
		// If the receiver is slow, a change of the pending bytes also counts as
		// traffic.
		left := r.client.conn.Pending() + r.server.conn.Pending()
		now := r.crew.loop.Now()
		if left != r.left {
			r.left, r.moved = left, now
		}
		if now-r.moved >= r.frontend.Stream.Idle {
			r.cut(idle)
			return
		}
		r.watch()
	}
}
