package l7

import (
	"errors"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/login"
	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/tlsconn"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// serverConn is an HTTP/1.1 connection to a server. It carries one exchange, or is idle.
type serverConn struct {
	w       *worker
	server  *pool.Server
	options *pool.ConnOptions
	name    string // see attempt
	conn    loop.Conn
	front   loop.Conn // the client's connection that it was made for
	x       *exchange // nil while idle
	timer   loop.Timer
	in      []byte // the beginning of a head
	opened  bool
	reused  bool // it has carried an exchange before the present one
	gone    bool
	broken  bool // nothing more can be sent, but the response is still read
	// negotiated is true if the server chose HTTP/1.1 although HTTP/2 was offered.
	negotiated bool
	framed     bool          // The response comes in records of FastCGI: see gatewayConn.
	since      time.Duration // idle since
	place      idlePlace
	login      *login.Binding // nil: no login has started on the connection
	postponed  bool           // The field in has a challenge that waits for the end of the request.

	reading   bool // the head was read, and the body follows
	keep      bool // the server keeps the connection
	untilEOF  bool // the body ends when the connection closes
	switched  bool // it is a tunnel
	serverEOF bool // a tunnel: the server has closed its side
	res       http1.Body
}

// dial begins a connection of HTTP/1.1 to x's server.
func (w *worker) dial(x *exchange) *serverConn {
	u := &serverConn{}
	u.dial(x, u)
	return u
}

// dial connects a new u to x's server. h gets the events of the connection.
func (u *serverConn) dial(x *exchange, h loop.Handler) {
	u.w, u.server, u.options, u.name, u.x, u.front = x.w, x.attempt.server, x.attempt.options, x.attempt.name, x, x.front
	u.timer.Fire = u.expired
	u.conn = u.w.connect(x, true, h)
	u.w.loop.Arm(&u.timer, u.options.Connect)
}

// start sends a request's head.
func (u *serverConn) start(head []byte) {
	u.reading, u.keep, u.untilEOF, u.serverEOF = false, false, false, false
	u.conn.Send(head)
}

// body sends a piece of the request's body, and its end.
func (u *serverConn) body(b []byte, done bool, trailer []http1.Field) {
	if done && u.postponed {
		u.w.loop.Post(u.resumeChallenge)
	}
	if !u.x.request.chunked {
		u.conn.Send(b)
		return
	}
	out := http1.AppendChunk(u.w.scratch[:0], b)
	if done {
		out = http1.AppendLastChunk(out, trailer)
	}
	u.conn.Send(out)
	u.w.scratch = reclaimScratch(out)
}

// tunnel implements upstream. Bytes that go nowhere do not keep the tunnel alive.
func (u *serverConn) tunnel(b []byte) {
	if !u.broken {
		u.x.watchdog.touch()
		u.conn.Send(b)
	}
}

func (u *serverConn) closeTunnel() { u.conn.CloseWrite() }
func (u *serverConn) ended() bool  { return u.serverEOF }
func (u *serverConn) pending() int { return u.conn.Pending() }
func (u *serverConn) resume()      { u.conn.Resume() }
func (u *serverConn) open() bool   { return u.opened }
func (u *serverConn) kept() bool   { return u.reused }

// heard reports whether any byte of a response has come.
func (u *serverConn) heard() bool { return len(u.in) > 0 || u.reading }

// Opened implements [loop.Handler].
func (u *serverConn) Opened() {
	u.opened = true
	u.w.loop.Disarm(&u.timer)
	if u.x != nil {
		u.x.attempt.opened()
	}
}

// Data implements [loop.Handler].
func (u *serverConn) Data(b []byte) {
	switch {
	case u.gone:
	case u.x == nil:
		// The server has sent bytes without a request, such as a 408 before it closes. They could be mistaken for
		// the response to the next request.
		u.drop()
	default:
		u.x.watchdog.touch()
		u.receive(b)
	}
}

// Outlet implements [loop.Forwarder].
func (u *serverConn) Outlet() loop.Conn {
	if u.x == nil {
		return nil
	}
	return u.x.front
}

// receive takes bytes of the response.
func (u *serverConn) receive(b []byte) {
	x := u.x
	if len(u.in) > 0 {
		u.in = append(u.in, b...)
		b = u.in
	}
	for !u.reading {
		n, fine := u.readHead(b)
		if !fine {
			return
		}
		if n == 0 {
			u.in = append(u.in[:0], b...)
			u.pushBack() // a server could send interim responses without end
			return
		}
		b = b[n:]
	}
	if x.state == tunnelling {
		if len(b) > 0 {
			x.answer.data(b)
		}
		u.in = u.in[:0]
		u.pushBack()
		return
	}
	for !u.res.Done() {
		data, n, err := u.res.Next(b)
		if err != nil {
			x.down.flush()
			x.attempt.malformed(err)
			return
		}
		b = b[n:]
		if len(data) > 0 && !x.answer.data(data) {
			return
		}
		if n == 0 {
			break
		}
	}
	u.in = u.in[:0]
	if !u.res.Done() {
		u.pushBack()
		u.splice()
		return
	}
	u.complete(u.keep && !u.broken && len(b) == 0 && u.conn.Pending() == 0)
}

// readHead takes a head at the beginning of b, and returns its length; 0 when it
// is not complete. It reports false when the exchange has ended.
func (u *serverConn) readHead(b []byte) (n int, fine bool) {
	x, res := u.x, &u.w.response
	n, err := res.Parse(b, &u.w.responseLimits, x.request.isHead)
	if n > 0 && res.Status >= 200 && (u.login != nil || login.Demanded(res)) {
		if u.postponeChallenge(res) {
			return 0, true
		}
		x.attempt.bind(u, &u.login).Answered(&x.request.login, res)
	}
	switch {
	case err != nil:
		x.down.flush()
		x.attempt.malformed(err)
		return 0, false
	case n == 0:
	case res.Status == 101:
		u.reading, u.switched = true, true
		if !x.answer.switched(res) {
			x.down.flush()
			x.fail(502, reason.UpgradeRefused)
			return 0, false
		}
	case res.Status < 200:
		x.answer.interim(res)
	case x.attempt.declines(res), x.attempt.replaced(res, res.KeepAlive && res.Body == http1.NoBody && n == len(b)), x.attempt.diverted(res.Status, true):
		return 0, false
	default:
		u.reading, u.keep, u.untilEOF = true, res.KeepAlive, res.Body == http1.UntilEOF
		u.res.ResetFor(res)
		if u.framed && u.untilEOF {
			res.Body = http1.Chunked // A record marks the end, as the last chunk does. So a cache may store the response.
		}
		x.answer.head(res)
	}
	return n, true
}

// postponeChallenge makes a login's challenge wait until the server has the whole request, and reports whether it must. An
// early response would close both connections, and the handshake would fail. The server reads the rest for the same reason.
// A client that still waits for 100 (Continue) gets the challenge at once.
func (u *serverConn) postponeChallenge(res *http1.Response) bool {
	waits := u.x.request.expects && u.x.request.bytes == 0
	u.postponed = u.login != nil && res.KeepAlive && !waits && !u.delivered() && login.Continues(res)
	if u.postponed {
		u.conn.Pause()
	}
	return u.postponed
}

// delivered reports whether nothing of the request remains to be sent.
func (u *serverConn) delivered() bool {
	return u.x.upload.sent() && (u.broken || u.conn.Pending() == 0)
}

func (u *serverConn) resumeChallenge() {
	if u.postponed && u.x != nil && u.delivered() {
		u.postponed = false
		u.conn.Resume()
		u.receive(nil)
	}
}

// pushBack sends the received bytes to the client, and stops reading from the server until the
// client has taken them.
func (u *serverConn) pushBack() {
	u.x.down.flush()
	if u.x != nil && u.x.answer.pending() > 0 {
		u.x.answer.tellHeld()
		u.conn.Pause()
	}
}

// complete is called when the response has ended.
func (u *serverConn) complete(keep bool) {
	x := u.x
	if !x.answer.end(u.res.Trailer()) {
		return
	}
	u.res.Reset(http1.NoBody, 0)
	x.complete(keep)
}

// Drained implements [loop.Handler].
func (u *serverConn) Drained() {
	if u.postponed {
		u.w.loop.Post(u.resumeChallenge)
	}
	if u.x != nil && !u.gone {
		u.x.upload.drained()
	}
}

// EOF implements [loop.Handler].
func (u *serverConn) EOF() {
	x := u.x
	switch {
	case u.gone:
	case x == nil:
		u.drop()
	case x.state == tunnelling:
		u.serverEOF = true
		x.down.endTunnel()
	case u.untilEOF && u.reading:
		u.complete(false)
	default:
		u.drop()
		x.attempt.failed(u, errEOF)
	}
}

var (
	errEOF     = errors.New("closed by the server")
	errTimeout = errors.New("timeout")
)

// Broken implements [loop.BreakHandler]. The rest of the request is read and dropped, since the client may
// read the response only after it has sent everything.
func (u *serverConn) Broken() (readOn bool) {
	if u.gone || u.x == nil {
		return false
	}
	u.broken = true
	u.Drained()
	return true
}

// Closed implements [loop.Handler].
func (u *serverConn) Closed(err error) {
	if u.gone {
		return
	}
	x := u.x
	if x != nil && x.state != tunnelling && u.reading && u.untilEOF && errors.Is(err, tlsconn.ErrTruncated) && !errors.Is(err, tlsconn.ErrPartialRecord) {
		// Many servers close without TLS's close_notify. As in nginx and HAProxy, that ends a response without a length,
		// though RFC 9112 section 9.8 calls it incomplete. A cache does not store such a response.
		u.complete(false)
		return
	}
	u.drop()
	if x != nil {
		x.attempt.failed(u, err)
	}
}

// expired is called when connecting took too long, or when u was idle for too long.
func (u *serverConn) expired() {
	if u.x == nil {
		u.drop()
		return
	}
	if !u.opened && !tlsconn.Prolong(u.conn, &u.timer) {
		u.conn.Abort()
		u.Closed(errTimeout)
	}
}

// finish implements upstream.
func (u *serverConn) finish(keep, whole bool) {
	last := !keep
	keep = keep && u.options == u.x.admission.pool.ConnOptionsOf(u.server)
	u.x = nil
	switch {
	case !whole:
		u.abort()
	case keep && u.login != nil:
		u.w.idle.hold(u)
	case keep:
		u.w.idle.release(u)
	case last && !u.serverEOF && u.options.TLS == nil && u.conn.Pending() == 0:
		// The server is about to close. If this side closed first, TIME-WAIT would block its port. So it resets, as HAProxy
		// does. TLS needs its close_notify instead. A tunnel is not reset either, since the kernel may not have sent the
		// client's last bytes yet.
		u.abort()
	default:
		u.drop()
	}
}

// Free implements [login.Conn].
func (u *serverConn) Free() bool { return u.x == nil }

// Retire implements [login.Conn]. A busy connection is closed when its exchange finishes.
func (u *serverConn) Retire() {
	if u.Free() {
		u.drop()
	}
}

// drop closes u, which no exchange uses.
func (u *serverConn) drop() {
	if u.gone {
		return
	}
	u.w.idle.forget(u)
	u.gone = true
	u.x = nil
	if u.negotiated {
		u.w.h2ConnsOf(u.server).ones--
		u.w.tidy(u.server)
	}
	u.w.loop.Disarm(&u.timer)
	u.conn.Close()
}

// abort resets u.
func (u *serverConn) abort() {
	switch {
	case u.gone:
	case u.switched:
		u.conn.Reset() // The client's last bytes still arrive.
	default:
		u.conn.Abort()
	}
	u.drop()
}
