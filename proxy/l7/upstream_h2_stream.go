package l7

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

// serverStream is one request on an HTTP/2 connection to a server: an
// upstream.
type serverStream struct {
	m     *h2Conn
	hs    *http2.Stream // nil until the connection is established
	x     *exchange     // nil: it has ended
	index int           // in m.streams

	reused bool // the connection had served before
	spoke  bool // a part of a response has come

	// These fields hold the part of the request's body that flow control has held back, and say whether it is the
	// last part.
	rest []byte
	last bool
	late []http1.Field
	// credit counts the bytes of the response that the client has not taken yet. The server's window gets them back
	// only after that.
	credit int
}

// outgoingLimits accept any head that the proxy has written itself. The listener's limits were checked before.
var outgoingLimits = http1.Limits{Fields: 1 << 14, Line: 4 << 20, Head: 8 << 20}

// maxSpareServerStreams limits the unused streams to servers that a loop keeps.
const maxSpareServerStreams = 256

func (w *worker) takeServerStream() *serverStream {
	if n := len(w.spare); n > 0 {
		s := w.spare[n-1]
		w.spare = w.spare[:n-1]
		return s
	}
	return &serverStream{}
}

// recycle keeps s, which was detached, for another exchange.
func (w *worker) recycle(s *serverStream) {
	*s = serverStream{rest: reclaim(s.rest)}
	if len(w.spare) < maxSpareServerStreams {
		w.spare = append(w.spare, s)
	}
}

// detach takes s off its connection and its exchange.
func (s *serverStream) detach() {
	m := s.m
	end := len(m.streams) - 1
	m.streams[s.index] = m.streams[end]
	m.streams[s.index].index = s.index
	m.streams[end] = nil
	m.streams = m.streams[:end]
	if s.hs != nil {
		s.hs.User = nil
	}
	s.x = nil
	if end > 0 || m.gone || m.h2 == nil {
		return
	}
	m.idle = m.w.loop.Now()
	if m.leaving {
		m.w.loop.Arm(&m.timer, 0) // it waits for the timer, since a method of the connection may be running
		return
	}
	m.w.loop.Arm(&m.timer, min(m.options.Idle, pingAfter))
}

// start implements upstream. The head was written as HTTP/1.1, so it is parsed again, to
// be sent as HTTP/2.
func (s *serverStream) start(head []byte) {
	w := s.m.w
	r := &w.outgoing
	if _, err := r.Parse(head, &outgoingLimits); err != nil {
		w.log.Error("internal error: the proxy cannot read a request that it wrote", "listener", s.x.l.Name, "error", err)
		s.refuse()
		return
	}
	req := &w.outgoing2
	*req = http2.Request{Method: r.Method, Scheme: schemeHTTP, Authority: r.Host, Path: r.Target, Fields: r.Fields, Trailers: true}
	if s.m.options.TLS != nil {
		req.Scheme = schemeHTTPS
	}
	if s.hs = s.m.h2.NewStream(req, r.Body == http1.NoBody); s.hs == nil {
		s.refuse() // the connection had room for the stream when it was chosen
		return
	}
	s.hs.User = s
	w.flushStreams()
}

var (
	schemeHTTP  = []byte("http")
	schemeHTTPS = []byte("https")
)

// refuse ends s in the loop's next round, since a method of its exchange is still running.
func (s *serverStream) refuse() {
	x := s.x
	s.m.w.loop.Post(func() {
		if s.x == x && s.hs == nil {
			s.refused()
		}
	})
}

// body implements upstream.
func (s *serverStream) body(b []byte, done bool, trailer []http1.Field) {
	if s.hs == nil {
		return
	}
	if done {
		s.last, s.late = true, http1.CloneFields(nil, trailer)
	}
	s.push(b)
	s.m.w.flushStreams()
}

// push sends as much as flow control allows, and keeps the rest.
func (s *serverStream) push(b []byte) {
	end := s.last && len(s.late) == 0
	if len(s.rest) == 0 {
		b = b[s.hs.WriteData(b, end):]
	}
	if len(b) > 0 {
		s.rest = append(s.rest, b...)
		return
	}
	if len(s.late) > 0 && len(s.rest) == 0 {
		s.hs.WriteTrailers(s.late)
	}
}

// The tunnel methods do nothing, since HTTP/2 has no Upgrade.

func (s *serverStream) tunnel([]byte) {}
func (s *serverStream) closeTunnel()  {}
func (s *serverStream) ended() bool   { return false }

func (s *serverStream) pending() int { return len(s.rest) }
func (s *serverStream) open() bool   { return s.hs != nil }

// kept implements upstream. If the server has reset only this stream, the connection was not stale.
func (s *serverStream) kept() bool  { return s.reused && s.m.failure != nil }
func (s *serverStream) heard() bool { return s.spoke }

// resume implements upstream.
func (s *serverStream) resume() {
	if s.credit > 0 && s.hs != nil {
		s.hs.Consume(s.credit)
		s.credit = 0
		s.m.w.flushStreams()
	}
}

// finish implements upstream.
func (s *serverStream) finish(_, whole bool) {
	w := s.m.w
	s.m.served = true
	s.m.ceiling = min(s.m.ceiling+1, maxStreams)
	if !whole || len(s.rest) > 0 {
		s.hs.Reset(http2.Cancel) // The rest of the request is no longer needed.
	}
	s.detach()
	w.recycle(s)
	w.flushStreams()
}

// abort implements upstream.
func (s *serverStream) abort() {
	w, m := s.m.w, s.m
	if s.hs != nil {
		s.hs.Reset(http2.Cancel)
		if s.x.attempt.outcome == pool.TimedOut && w.loop.Now()-m.last >= m.options.Response {
			m.leaving = true // the connection may be dead, so the next request should not use it
		}
	}
	s.detach()
	w.recycle(s)
	w.flushStreams()
}

// failed is called when the connection could not be made, or when it or the stream broke.
func (s *serverStream) failed(err error) {
	w, x := s.m.w, s.x
	s.detach()
	x.attempt.failed(s, err)
	w.recycle(s)
}

// refused is called when the server says that it did nothing with the request.
func (s *serverStream) refused() {
	w, m, x := s.m.w, s.m, s.x
	m.learn() // this must happen before the request's next connection is chosen
	s.detach()
	if m.ceiling = len(m.streams); m.ceiling == 0 {
		m.leaving = true // a connection that refuses its only stream will refuse later ones too
		w.loop.Arm(&m.timer, 0)
	}
	w.recycle(s)
	x.attempt.refused()
}

// errCancelled says that the server has cancelled a gRPC call, as it does after the client's deadline. Clients read
// the error code of the reset.
var errCancelled = errors.New("the server cancelled the call")

// of returns the serverStream of a stream of the codec; nil if its exchange has ended.
func (m *h2Conn) of(hs *http2.Stream) *serverStream {
	s, _ := hs.User.(*serverStream)
	if s == nil || s.hs != hs {
		return nil
	}
	return s
}

// h2Events handles the events on the streams of an h2Conn. It implements [http2.ClientHandler].
type h2Events h2Conn

// Response implements [http2.ClientHandler].
func (a *h2Events) Response(hs *http2.Stream, res *http2.Response, end bool) {
	m := (*h2Conn)(a)
	s := m.of(hs)
	if s == nil {
		return
	}
	m.heard()
	w, x := m.w, s.x
	s.spoke = true
	x.watchdog.touch()
	w.reason = append(w.reason[:0], http.StatusText(res.Status)...)
	r := &w.response
	ended := end || res.Status < 200 || x.request.isHead || res.Status == 204 || res.Status == 304
	r.Make(res.Status, w.reason, res.Fields, res.ContentLength, ended)
	if res.Status < 200 {
		// HTTP/2 has no flow control for interim responses. So they are dropped while the client has many
		// unread bytes.
		if x.down.pending() <= maxAhead {
			x.answer.interim(r)
		}
		return
	}
	if m.login != nil {
		m.login.Answered(&x.request.login, r)
	}
	if x.attempt.declines(r) || x.attempt.replaced(r, end) || x.attempt.diverted(r.Status, true) {
		return
	}
	x.answer.head(r)
	if end {
		s.complete(nil)
	} else {
		x.down.flush()
	}
}

// Data implements [http2.Handler].
func (a *h2Events) Data(hs *http2.Stream, b []byte, end bool) {
	m := (*h2Conn)(a)
	s := m.of(hs)
	if s == nil {
		hs.Consume(len(b)) // the exchange has already ended
		return
	}
	m.heard()
	x := s.x
	x.watchdog.touch()
	if len(b) > 0 && !x.answer.data(b) {
		return
	}
	if end {
		s.complete(nil)
		return
	}
	x.down.flush()
	switch {
	case s.hs != hs: // it has ended meanwhile
	case x.answer.pending() > 0:
		x.answer.tellHeld()
		s.credit += len(b)
	default:
		hs.Consume(len(b) + s.credit)
		s.credit = 0
	}
}

// Trailers implements [http2.Handler].
func (a *h2Events) Trailers(hs *http2.Stream, fields []http1.Field) {
	m := (*h2Conn)(a)
	if s := m.of(hs); s != nil {
		m.heard()
		s.x.watchdog.touch()
		s.complete(fields)
	}
}

// complete is called when the response has ended.
func (s *serverStream) complete(trailer []http1.Field) {
	if x := s.x; x.answer.end(trailer) && s.x == x {
		x.complete(true)
	}
}

// Reset implements [http2.Handler].
func (a *h2Events) Reset(hs *http2.Stream, why http2.Reset) {
	m := (*h2Conn)(a)
	s := m.of(hs)
	switch {
	case s == nil:
	case m.failure != nil:
		s.failed(m.failure)
	case why.Unprocessed:
		s.refused()
	case why.Code == http2.HTTP11Required && why.Err == nil && !s.spoke:
		s.x.attempt.plain = true
		s.refused()
	case why.Err != nil:
		s.failed(why.Err)
	case why.Code == http2.Cancel && s.x.request.grpc:
		s.failed(errCancelled)
	default:
		s.failed(fmt.Errorf("stream reset by the server: %v", why.Code))
	}
}

// Writable implements [http2.Handler].
func (a *h2Events) Writable(hs *http2.Stream) {
	s := (*h2Conn)(a).of(hs)
	if s == nil || len(s.rest) == 0 {
		return
	}
	n := hs.WriteData(s.rest, s.last && len(s.late) == 0)
	if n < len(s.rest) {
		s.rest = s.rest[:copy(s.rest, s.rest[n:])]
		return
	}
	s.rest = s.rest[:0]
	if len(s.late) > 0 {
		hs.WriteTrailers(s.late)
	}
	s.x.upload.drained()
}

// GoAway implements [http2.ClientHandler].
func (a *h2Events) GoAway(code http2.Code) {
	m := (*h2Conn)(a)
	m.leaving = true
	if code == http2.NoError {
		return
	}
	if muted, log := m.server.LogFailure(time.Now()); log {
		m.w.log.Warn("a server closed an HTTP/2 connection with an error", "server", m.server.Name, "address", endpoint.String(m.server.Address), "code", code.String(), "not_logged", muted)
	}
}
