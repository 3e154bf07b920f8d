package l7

import (
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/accept"
	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/l7/reply"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/observe/census"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// phase says what a session expects from its client next.
type phase uint8

const (
	awaitHead     phase = iota // between requests, or in the middle of a head
	awaitBody                  // the request's body is passed on
	awaitResponse              // the request is complete; the client may send more, which waits
	tunnel                     // upgraded: bytes are passed on both ways
	lingering                  // the last response was sent, and further input is dropped
)

// session is one HTTP/1.1 client connection: it reads the requests that come
// over it, one after the other, and writes their responses. It is the
// downstream of its exchange.
type session struct {
	w      *worker
	l      *listener.Listener
	conn   loop.Conn
	index  int32      // in w.sessions
	opened uint32     // when the session began, in ageUnit
	timer  loop.Timer // bounds how long the client may take for its next request, or to leave

	in     []byte        // bytes of the client that were not used yet
	served int           // number of requests that were answered
	active time.Duration // when the client last sent or took anything
	slot   accept.Slot
	local  *netip.AddrPort // caches the exchanges' local address; nil: none has needed it

	m *muxSession // It is set if the client speaks HTTP/2 or HTTP/3, and then handles the requests.
	x *h1Exchange // Between requests, it is w.vacant.

	lingered  int32 // bytes dropped while lingering
	phase     phase
	waiting   bool // the timer runs for a head that has begun
	advancing bool // advance is running
	clientEOF bool
	broken    bool // a tunnel: the client has gone, and the rest of its data is read
	gone      bool
	blanks    uint8 // empty lines since the last request
	counted   census.Mark
	requestState
}

// h1Exchange is what a session needs only during a request. It borrows that from its worker, since most connections are idle.
type h1Exchange struct {
	exchange
	body    http1.Body // parses the request's body
	spareIn []byte     // an empty buffer for session.in
}

// maxSpareExchanges limits the unused exchanges that a loop keeps.
const maxSpareExchanges = 1024

// borrow gives the session an exchange.
func (s *session) borrow() {
	w := s.w
	if n := len(w.spareExchanges) - 1; n >= 0 {
		s.x, w.spareExchanges[n] = w.spareExchanges[n], nil
		w.spareExchanges = w.spareExchanges[:n]
	} else {
		s.x = &h1Exchange{}
		s.x.w = w
		s.x.init(s.x.watchdog.expired)
	}
	x := s.x
	x.l, x.port, x.down, x.front, x.peer, x.local = s.l, s.slot.Port, s, s.conn, s.peer(), netip.AddrPort{}
	if s.local != nil {
		x.local = *s.local
	}
	if s.in == nil {
		s.in, x.spareIn = x.spareIn, nil
	}
}

// giveBack returns the session's exchange, if it has one. That must have ended. It still refers to the session,
// since its methods may be on the stack.
func (s *session) giveBack() {
	w, x := s.w, s.x
	if x == &w.vacant {
		return
	}
	s.x = &w.vacant
	if s.local == nil && x.local.IsValid() && !s.gone {
		s.local = new(x.local)
	}
	if len(s.in) == 0 && s.in != nil {
		s.in, x.spareIn = nil, reclaim(s.in)
	}
	x.reclaim()
	if len(w.spareExchanges) < maxSpareExchanges {
		w.spareExchanges = append(w.spareExchanges, x)
	}
}

// peer is the other end of the connection.
func (s *session) peer() netip.AddrPort { return accept.Unmapped(s.conn.Peer()) }

// requestState has the session's state for one request.
type requestState struct {
	client10   bool // the client speaks HTTP/1.0
	closeAfter bool // the connection ends after the response
	isHead     bool
	framing    outFraming // the framing of the response's body
}

// maxAhead limits the bytes of a client that a session buffers before it can use them.
const maxAhead = 16 << 10

// maxBlanks limits the empty lines before a request. Without it, a client could keep a loop busy with them until its
// connection times out, and no limit for requests would count that.
const maxBlanks = 100

const (
	// lingerTime is how long the proxy keeps reading from a client after the last response, so that it is not lost.
	lingerTime = 2 * time.Second
	// maxLinger limits how many bytes of input are dropped while lingering, apart from the request's body.
	maxLinger = 1 << 20
	// floodLinger is the same for a client that is sent away for a flood, and will not stop by itself.
	floodLinger = 64 << 10
)

// Opened implements [loop.Handler]; client connections are open from the
// beginning.
func (s *session) Opened() {}

// Data implements [loop.Handler].
func (s *session) Data(b []byte) {
	if s.gone {
		return
	}
	s.active = s.w.loop.Now()
	switch s.phase {
	case lingering:
		if s.stillUploads() {
			s.x.body.Skip(int(min(int64(len(b)), s.x.body.Left())))
			s.armLinger()
			return
		}
		if s.lingered += int32(len(b)); s.lingered > maxLinger {
			s.conn.Close() // The response may still be on its way.
			s.leave()
		}
		return
	case tunnel:
		s.tunnelled(b)
		return
	}
	if s.m != nil {
		s.m.feed(b)
		return
	}
	if len(s.in) > 0 {
		s.in = append(s.in, b...)
		b = s.in
	}
	if s.fresh() && s.upgraded(b) {
		return
	}
	s.advance(b)
	if len(b) >= splicePiece {
		s.splice()
	}
}

// fresh reports whether nothing has been read of the connection.
func (s *session) fresh() bool { return s.served == 0 && s.phase == awaitHead && !s.waiting }

// upgraded finds out whether a new connection speaks HTTP/2 (RFC 9113 section 3.3), and
// if so, makes the session one of HTTP/2. It reports true if b was used, or was kept
// since more is needed to tell.
func (s *session) upgraded(b []byte) bool {
	h := &s.l.Frontend().HTTP
	is, sure := preface(b)
	if !is || h.NoHTTP2 || h.Secure { // with TLS, ALPN chooses the protocol
		return false
	}
	if !sure {
		s.in = append(s.in[:0], b...)
		return true
	}
	first := append([]byte(nil), b...) // b may be s.in
	s.in = nil
	s.beginHTTP2()
	s.m.feed(first)
	return true
}

// tunnelled passes on what the client sends after a switch of protocols.
func (s *session) tunnelled(b []byte) {
	s.x.request.bytes += int64(len(b))
	s.x.attempt.up.tunnel(b)
	if s.x.attempt.up.pending() > 0 && !s.broken {
		s.conn.Pause()
	}
}

// advance uses as much of b as it can, and keeps the rest in s.in.
func (s *session) advance(b []byte) {
	s.advancing = true
	for !s.gone {
		n, more := s.step(b)
		b = b[n:]
		if !more {
			break
		}
	}
	s.advancing = false
	if s.gone || s.phase == lingering {
		s.in = nil
		return
	}
	if s.clientEOF && (s.starved(len(b)) || s.deserted()) {
		s.conn.Close()
		s.leave()
		return
	}
	if len(b) == 0 {
		if s.in = reclaim(s.in); s.phase == awaitHead {
			s.in = nil // An idle connection keeps no buffer.
		}
		return
	}
	s.in = append(s.in[:0], b...)
	if s.phase != awaitHead && len(s.in) >= maxAhead {
		s.conn.Pause()
	}
}

// starved reports whether the session can only continue if the client sends more. left is
// the number of bytes that it has sent and that could not be used.
func (s *session) starved(left int) bool {
	switch s.phase {
	case awaitHead:
		return true
	case awaitBody:
		return left == 0 || s.x.upload.ready()
	}
	return false
}

// deserted reports whether a client that has closed its side before its response counts as gone. Usually it is gone,
// and others can use its place in the queue and the server's time.
func (s *session) deserted() bool {
	return s.x.active() && !s.x.headSent() && !s.x.frontend.HTTP.HalfClose
}

// step uses some of b, and reports whether another step may use more.
func (s *session) step(b []byte) (n int, more bool) {
	switch s.phase {
	case awaitHead:
		if n := http1.EmptyLine(b); n > 0 {
			if s.blanks++; s.blanks > maxBlanks {
				s.refuse(errBlanks)
				return 0, false
			}
			return n, len(b) > n
		}
		n, err := s.w.request.Parse(b, &s.l.Frontend().HTTP.Limits)
		switch {
		case err != nil:
			s.refuse(err)
		case n > 0:
			s.begin(&s.w.request)
			return n, len(b) > n
		case len(b) > 0 && !s.waiting:
			// The timeout for a head runs from its first byte. Later bytes do not extend it, which stops Slowloris
			// attacks.
			s.waiting = true
			s.w.loop.Arm(&s.timer, s.l.Frontend().HTTP.Header)
		}
	case awaitBody:
		return s.passBody(b)
	case tunnel:
		if len(b) > 0 {
			s.tunnelled(b)
		}
		return len(b), false
	}
	return 0, false
}

func (s *session) begin(req *http1.Request) {
	s.waiting, s.blanks = false, 0
	s.requestState = requestState{client10: req.Minor == 0, closeAfter: !req.KeepAlive, isHead: string(req.Method) == "HEAD"}
	s.borrow()
	s.x.body.Reset(req.Body, req.ContentLength)
	s.phase = awaitBody
	if s.x.body.Done() {
		s.phase = awaitResponse
	}
	s.w.loop.Disarm(&s.timer)
	s.x.begin(req)
}

// passBody passes a piece of the request's body on.
func (s *session) passBody(b []byte) (n int, more bool) {
	if !s.x.upload.ready() {
		// While no server has the request, the session reads on up to maxAhead, to notice if the client gives up.
		if s.x.attempt.up != nil && s.x.attempt.up.open() {
			s.conn.Pause()
		}
		return 0, false
	}
	data, n, err := s.x.body.Next(b)
	if err != nil {
		s.x.fail(err.Status, reason.OfStatus(err.Status))
		return n, false
	}
	done := s.x.body.Done()
	if done {
		s.phase, s.closeAfter = awaitResponse, s.closeAfter || s.lostSpliced()
	}
	if len(data) > 0 || done {
		s.x.watchdog.touch()
		s.x.upload.write(data, done, s.x.body.Trailer())
	}
	return n, n > 0
}

// Drained implements [loop.Handler]: the client took what was sent.
func (s *session) Drained() {
	if s.gone {
		return
	}
	s.active = s.w.loop.Now()
	if s.m != nil {
		s.m.drained()
		return
	}
	if s.x.active() {
		s.x.answer.drained()
	}
}

// more implements downstream: it uses what waits in s.in, and lets the client
// send more.
func (s *session) more() {
	if len(s.in) > 0 && !s.advancing {
		s.advance(s.in)
	}
	if !s.gone && (s.phase == awaitHead || s.phase == tunnel || len(s.in) < maxAhead && (s.phase != awaitBody || s.x.upload.ready())) {
		s.conn.Resume()
	}
}

// EOF implements [loop.Handler]. A client that closes its side while its response
// comes gets the rest. The listener says whether a client that closes it before may still
// get its response.
func (s *session) EOF() {
	if s.gone {
		return
	}
	s.clientEOF = true
	if s.m != nil && s.phase != lingering {
		s.conn.Close() // the client can no longer open its flow-control windows
		s.leave()
		return
	}
	switch s.phase {
	case tunnel:
		s.x.attempt.up.closeTunnel()
		if s.x.attempt.up.ended() {
			s.finishTunnel()
		}
	case lingering:
		s.conn.Close()
		s.leave()
	default:
		if s.starved(len(s.in)) || s.deserted() {
			s.conn.Close()
			s.leave()
		}
	}
}

// Broken implements [loop.BreakHandler]. A request whose client has gone is given up. The rest of a tunnel's data
// moves to the server's connection without pause, so that the session need not wait for that server.
func (s *session) Broken() (readOn bool) {
	if s.broken = s.phase == tunnel; s.broken {
		s.conn.Resume()
	}
	return s.broken
}

// Closed implements [loop.Handler].
func (s *session) Closed(error) {
	if !s.gone {
		s.leave()
	}
}

// leave forgets the session, whose connection was closed before, and gives up
// the exchange under way.
func (s *session) leave() {
	if s.gone {
		return
	}
	s.gone = true
	s.x.cancel()
	s.giveBack()
	if s.m != nil {
		s.m.close()
	}
	s.w.loop.Disarm(&s.timer)
	s.w.forget(s)
	s.w.idle.dropPrivate(s.conn)
	s.slot.Release()
	if !s.l.Probe {
		s.w.open.Add(-1)
	}
	s.l.Open.Add(-1)
	s.in = nil
}

// expired is called when the client has taken too long.
func (s *session) expired() {
	switch {
	case s.gone:
	case s.overQUIC():
		s.m.wire.GoAway()
	case s.m != nil && s.phase != lingering:
		s.m.sendAway(false)
		s.linger()
	case s.phase == awaitHead && len(s.in) > 0:
		s.refuse(errLate)
	default:
		s.conn.Close()
		s.leave()
	}
}

// refuse answers a malformed or incomplete request. It then ends the connection, since the start of
// the next request is unknown.
func (s *session) refuse(err *http1.Error) {
	s.w.refused(s.l, s.peer(), err.Status, err.Reason, "HTTP/1.1")
	s.requestState = requestState{closeAfter: true}
	s.reply(reply.Sized(s.w.replies.Failure(err.Status, reason.OfStatus(err.Status), 0, "", &s.l.Frontend().HTTP)))
}

var (
	errLate   = &http1.Error{Status: 408, Reason: "the request headers did not arrive in time"}
	errBlanks = &http1.Error{Status: 400, Reason: "too many empty lines before the request"}
)

// linger closes the connection so that the client gets the last response. A close with unread input makes the kernel
// send a reset, and the client could then lose the response (RFC 9112 section 9.6).
func (s *session) linger() {
	if s.gone {
		return
	}
	if s.m != nil {
		s.m.close()
	}
	if s.clientEOF {
		s.conn.Close()
		s.leave()
		return
	}
	s.phase = lingering
	s.in = nil
	s.conn.CloseWrite()
	s.conn.Resume()
	s.armLinger()
}

// stillUploads reports whether a lingering client has yet to send a part of a body of known length, which is dropped
// without a limit. Chromium reads a response only after its upload. A reset makes it fail, or send the request again.
func (s *session) stillUploads() bool {
	x := s.x
	return x.request.withBody && !x.request.chunked && !x.body.Done() && x.answer.status != 408
}

func (s *session) armLinger() {
	wait := lingerTime
	if s.stillUploads() {
		wait = s.l.Frontend().HTTP.Exchange
	}
	s.w.loop.Arm(&s.timer, wait)
}

// next waits for the next request, which may have come already.
func (s *session) next() {
	if s.gone {
		return
	}
	s.phase = awaitHead
	s.giveBack()
	// The connection stays open even if the listener began to close after the head was sent. That head
	// told the client to keep the connection, and the client may be using it.
	if s.clientEOF && len(s.in) == 0 && !s.advancing {
		s.conn.Close()
		s.leave()
		return
	}
	s.w.loop.Arm(&s.timer, s.l.Frontend().HTTP.Idle)
	s.more()
}
