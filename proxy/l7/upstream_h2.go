package l7

import (
	"errors"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/l7/login"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/tlsconn"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

// h2Conns has the HTTP/2 connections of one loop to one server, the oldest first. Requests fill them
// in this order, so that surplus connections become idle.
type h2Conns struct {
	conns []*h2Conn
	// single says that the server chose HTTP/1.1 in its last ALPN, so each connection carries one request at a time.
	// ones counts such connections.
	single bool
	ones   int
	// limit is the stream limit from the server's last SETTINGS. A new connection uses it until its own SETTINGS
	// arrive.
	limit int
}

// h2ConnsOf returns the connections to a server. It makes an entry for it, which tidy
// removes again when it has no connection.
func (w *worker) h2ConnsOf(server *pool.Server) *h2Conns {
	all := w.h2Conns[server]
	if all == nil {
		all = &h2Conns{limit: maxStreams}
		w.h2Conns[server] = all
	}
	return all
}

// tidy forgets a server without a connection: it may have left the
// configuration.
func (w *worker) tidy(server *pool.Server) {
	if all := w.h2Conns[server]; all != nil && len(all.conns) == 0 && all.ones == 0 {
		delete(w.h2Conns, server)
	}
}

// h2Conn is an HTTP/2 connection to a server, which carries the requests of many
// clients of one loop.
type h2Conn struct {
	w       *worker
	server  *pool.Server
	options *pool.ConnOptions
	name    string // see attempt
	conn    loop.Conn
	h2      *http2.ClientConn // nil until the connection is established
	one     *serverConn       // handles all events if the server chose HTTP/1.1; otherwise nil
	timer   loop.Timer

	// private says that the connection was made for a login, and is never shared. login is set once it is established.
	private bool
	login   *login.Binding

	streams []*serverStream // the streams that have an exchange; they wait until the connection is established
	// ceiling is the number of streams that the server really accepts, whatever its SETTINGS say. A refusal lowers
	// it to the number of open streams, and each response raises it by one.
	ceiling int
	limit   int  // the most streams that its SETTINGS allow; 0: not known yet
	served  bool // an exchange was completed on it
	leaving bool // it takes no new requests
	gone    bool
	failure error // This says why the connection broke. It is nil if the proxy closed it.

	idle time.Duration // when it became idle
	last time.Duration // when the server last sent anything

	// A connection that is silent for long gets a PING (RFC 9113 section 6.7).
	moved   time.Duration // when a response last made progress
	silence time.Duration // The connection may be silent for this long before it gets a PING.
	asked   time.Duration // when the last PING was sent
	asking  bool
}

const (
	// maxWaiting limits the requests that wait for one new connection. It is below the stream limit that is assumed
	// before the server's SETTINGS arrive.
	maxWaiting = 64
	maxStreams = 128 // the most streams on one connection
	// A connection gets a PING after pingAfter of silence, and must answer within pingWithin. gRPC servers treat
	// more than two PINGs in five minutes as an attack, unless they have sent data in between. So the next PING
	// waits for pingAgain, unless a response makes progress.
	pingAfter  = 15 * time.Second
	pingAgain  = 6 * time.Minute
	pingWithin = 10 * time.Second
)

var errSilent = errors.New("the server does not answer a PING")

// flushStreams sends what was queued on connections of HTTP/2, unless a caller on the
// stack will do so when it returns.
func (w *worker) flushStreams() {
	if w.depth == 0 {
		w.shared2.Flush()
	}
}

// multiplexed sends x's request on a connection that has room for another stream, or
// makes a new connection for it.
func (w *worker) multiplexed(x *exchange, fresh bool) {
	private := x.request.login.Leg != login.None
	if all := w.h2Conns[x.attempt.server]; all != nil && !fresh {
		if all.single && x.attempt.reuse() {
			return
		}
		for i := len(all.conns) - 1; i >= 0; i-- {
			if m := all.conns[i]; m.options != x.attempt.options {
				m.retire()
			}
		}
		for _, m := range all.conns {
			if !private && !m.private && m.name == x.attempt.name && m.room(all.single) && x.upload.fits(m) {
				m.take(x)
				return
			}
		}
		all.makeRoom()
	}
	all := w.h2ConnsOf(x.attempt.server)
	m := &h2Conn{w: w, server: x.attempt.server, options: x.attempt.options, name: x.attempt.name, ceiling: all.limit, silence: pingAfter}
	m.timer.Fire, m.private = m.expired, private
	all.conns = append(all.conns, m)
	m.conn = w.connect(x, false, m)
	w.loop.Arm(&m.timer, m.options.Connect)
	m.take(x)
}

// room reports whether m takes a request now.
func (m *h2Conn) room(single bool) bool {
	switch {
	case m.leaving || m.gone || m.one != nil:
		return false
	case m.h2 != nil:
		return len(m.streams) < m.ceiling && m.h2.Available() > 0
	case single:
		return len(m.streams) == 0
	}
	return len(m.streams) < min(maxWaiting, m.ceiling)
}

// take makes a stream for x's request, which begins at once if the connection is established.
func (m *h2Conn) take(x *exchange) {
	s := m.w.takeServerStream()
	s.m, s.x, s.index, s.reused = m, x, len(m.streams), m.served
	if len(m.streams) == 0 {
		m.moved = m.w.loop.Now() // silence counts from here
	}
	m.streams = append(m.streams, s)
	x.attempt.up = s
	if m.h2 != nil {
		x.attempt.send()
	}
}

// Opened implements [loop.Handler].
func (m *h2Conn) Opened() {
	w := m.w
	if c, ok := m.conn.(*tlsconn.Conn); ok && c.ConnectionState().NegotiatedProtocol != "h2" {
		m.fallBack()
		return
	}
	if all := w.h2Conns[m.server]; all != nil {
		all.single = false
	}
	config := http2.ClientConfig()
	config.MaxStreams, config.ConnWindow = maxStreams, maxStreams*config.StreamWindow
	m.h2 = http2.NewClientConn(w.shared2, m.conn, &config, (*h2Events)(m))
	m.idle, m.last, m.moved = w.loop.Now(), w.loop.Now(), w.loop.Now()
	w.depth++
	for _, s := range slices.Clone(m.streams) {
		if s.m == m && s.hs == nil {
			s.x.attempt.opened()
		}
	}
	w.depth--
	w.flushStreams()
	m.look()
}

// fallBack is called when the server has chosen HTTP/1.1 (RFC 7301). The first request
// that waits gets the connection, and each other one needs a connection of its own.
func (m *h2Conn) fallBack() {
	w := m.w
	w.loop.Disarm(&m.timer)
	waiting := slices.Clone(m.streams)
	all := w.h2ConnsOf(m.server)
	all.single = true
	all.ones++ // until the connection's end
	m.unlist()
	for i, s := range waiting {
		x := s.x
		s.detach()
		w.recycle(s)
		if i > 0 {
			x.attempt.reach(false)
			x.upload.resume()
			continue
		}
		u := &serverConn{w: w, server: m.server, options: m.options, name: m.name, conn: m.conn, x: x, front: x.front, opened: true, negotiated: true}
		u.timer.Fire = u.expired
		m.one, x.attempt.up = u, u
		x.attempt.opened()
	}
	if m.one == nil { // all waiting requests have ended
		m.gone = true
		m.conn.Close()
		all.ones--
		w.tidy(m.server)
	}
}

// Data implements [loop.Handler].
func (m *h2Conn) Data(b []byte) {
	switch {
	case m.one != nil:
		m.one.Data(b)
	case !m.gone:
		m.last = m.w.loop.Now()
		m.w.depth++
		err := m.h2.Feed(b, m.w.loop.Now())
		m.w.depth--
		m.learn()
		m.after(err)
	}
}

// Drained implements [loop.Handler].
func (m *h2Conn) Drained() {
	switch {
	case m.one != nil:
		m.one.Drained()
	case !m.gone && m.h2 != nil:
		m.w.depth++
		err := m.h2.Drained(m.w.loop.Now())
		m.w.depth--
		m.after(err)
	}
}

// learn takes over the limit that the server's SETTINGS have set.
func (m *h2Conn) learn() {
	n := max(1, m.h2.MaxStreams())
	if all := m.w.h2Conns[m.server]; all != nil && m.limit != n {
		m.limit, all.limit = n, n
	}
}

// after runs when input has been processed, and closes the connection if needed.
func (m *h2Conn) after(err *http2.Error) {
	switch {
	case m.gone:
	case err != nil:
		if muted, log := m.server.LogFailure(time.Now()); log {
			m.w.log.Warn("a server violated the HTTP protocol", "server", m.server.Name, "address", endpoint.String(m.server.Address), "error", err, "not_logged", muted)
		}
		m.leave() // the streams were told, and the GOAWAY is on its way
	case len(m.streams) == 0 && (m.leaving || m.h2.Finished()):
		m.leave()
	}
	m.w.flushStreams()
}

// EOF implements [loop.Handler].
func (m *h2Conn) EOF() {
	if m.one != nil {
		m.one.EOF()
		return
	}
	m.fail(errEOF)
}

// Broken implements [loop.BreakHandler]. HTTP/2 never pauses, so it has nothing to wait for.
func (m *h2Conn) Broken() (readOn bool) { return m.one != nil && m.one.Broken() }

// Closed implements [loop.Handler].
func (m *h2Conn) Closed(err error) {
	if m.one != nil {
		m.one.Closed(err)
		return
	}
	m.fail(err)
}

// fail is called when the connection could not be made, or broke.
func (m *h2Conn) fail(err error) {
	if m.gone {
		return
	}
	w := m.w
	m.failure = err
	m.unlist()
	m.gone = true
	w.loop.Disarm(&m.timer)
	m.conn.Close()
	w.depth++
	if m.h2 != nil {
		m.h2.Closed() // This resets all streams.
	}
	for len(m.streams) > 0 {
		m.streams[len(m.streams)-1].failed(err)
	}
	w.depth--
	w.flushStreams()
}

// retire gives m no more requests, and closes it when those that it has are answered.
func (m *h2Conn) retire() {
	m.leaving = true
	if len(m.streams) == 0 {
		m.leave()
	}
}

// Free implements [login.Conn].
func (m *h2Conn) Free() bool { return m.room(false) }

// Retire implements [login.Conn]. It leaves the close to the timer, since a method of the connection may be running.
func (m *h2Conn) Retire() {
	m.leaving = true
	if len(m.streams) == 0 {
		m.w.loop.Arm(&m.timer, 0)
	}
}

// keep returns how long m stays open without a request.
func (m *h2Conn) keep() time.Duration {
	if m.login != nil {
		return m.login.Keep()
	}
	return m.options.Idle
}

// leave closes m, which carries no request.
func (m *h2Conn) leave() {
	if m.gone {
		return
	}
	m.unlist()
	m.gone = true
	m.w.loop.Disarm(&m.timer)
	if m.h2 != nil {
		m.h2.GoAway()
		m.w.shared2.Flush() // now, since the end of the connection comes next
	}
	m.conn.Close()
	if m.h2 != nil {
		m.h2.Closed()
	}
}

// unlist removes m from the list of its server's connections.
func (m *h2Conn) unlist() {
	m.w.idle.logins.Forget(m.login)
	all := m.w.h2Conns[m.server]
	if all == nil {
		return
	}
	if i := slices.Index(all.conns, m); i >= 0 {
		all.conns = slices.Delete(all.conns, i, i+1)
	}
	m.w.tidy(m.server)
}

// expired is called when the connection's timer fires.
func (m *h2Conn) expired() {
	switch {
	case m.gone, tlsconn.Prolong(m.conn, &m.timer):
	case m.h2 == nil:
		m.conn.Abort()
		m.fail(errTimeout)
	default:
		m.look()
	}
}

// look closes m if it has been idle for too long, and sends a PING if it has been silent.
func (m *h2Conn) look() {
	if m.gone {
		return
	}
	w, now, next := m.w, m.w.loop.Now(), pingAgain
	if len(m.streams) == 0 {
		next = m.keep() - (now - m.idle)
		if m.leaving || next <= 0 {
			m.leave()
			return
		}
	}
	if m.asking {
		if _, answered := m.h2.Pinged(); answered {
			m.asking, m.silence = false, max(m.silence, pingAgain)
		} else if now-m.asked >= pingWithin {
			m.conn.Abort()
			m.fail(errSilent)
			return
		}
	}
	switch quiet := now - max(m.moved, m.asked); {
	case m.asking:
		next = min(next, pingWithin-(now-m.asked))
	case quiet >= m.silence:
		m.asking, m.asked = true, now
		m.h2.Ping(now)
		w.flushStreams()
		next = min(next, pingWithin)
	default:
		next = min(next, m.silence-quiet)
	}
	w.loop.Arm(&m.timer, next)
}

// heard notes that a part of a response has come.
func (m *h2Conn) heard() { m.moved, m.silence = m.w.loop.Now(), pingAfter }

// makeRoom closes the oldest unused connection if there are many, since each invented name would leave one.
func (all *h2Conns) makeRoom() {
	if len(all.conns) < usualIdle {
		return
	}
	if i := slices.IndexFunc(all.conns, func(m *h2Conn) bool { return len(m.streams) == 0 && m.login == nil }); i >= 0 {
		all.conns[i].retire()
	}
}
