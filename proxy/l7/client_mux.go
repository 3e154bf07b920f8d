package l7

import (
	"net/netip"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7/h3"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

// These are the protocols as logs and servers see them.
const http2Name, http3Name = "HTTP/2.0", "HTTP/3.0"

// muxSession is a client connection of HTTP/2 or HTTP/3, and handles its streams.
type muxSession struct {
	w        *worker
	s        *session
	wire     multiplexer
	h2       *http2.ServerConn // It gets the received bytes from the session. It is nil with HTTP/3.
	protocol string
	streams  []*stream // the streams that have an exchange
	leaving  bool      // GOAWAY was sent
}

// multiplexer is an [http2.ServerConn] or an [h3.Conn].
type multiplexer interface {
	GoAway()
	Finished() bool
	Closed()
	Buffered() int
}

// beginHTTP2 switches the session to HTTP/2, beginning with the connection's first byte.
func (s *session) beginHTTP2() {
	config := http2.ServerConfig(s.l.Frontend().HTTP.Limits)
	config.Strikes = s.w.floods.Count(s.peer().Addr(), s.w.loop.Now())
	m := &muxSession{w: s.w, s: s, protocol: http2Name}
	m.h2 = http2.NewServerConn(s.w.shared2, s.conn, &config, m)
	s.m, m.wire = m, m.h2
	s.phase = awaitHead
	s.w.loop.Arm(&s.timer, s.l.Frontend().HTTP.Header)
}

// preface reports whether b begins like the HTTP/2 preface, and whether b is long enough to be sure.
func preface(b []byte) (is, sure bool) {
	n := min(len(b), len(http2.Preface))
	return string(b[:n]) == http2.Preface[:n], n == len(http2.Preface) || string(b[:n]) != http2.Preface[:n]
}

// feed processes bytes from the client.
func (m *muxSession) feed(b []byte) {
	m.w.depth++
	err := m.h2.Feed(b, m.w.loop.Now())
	m.w.depth--
	m.after(err)
}

// after runs when input has been processed. It closes the connection or starts the idle timer, if needed.
func (m *muxSession) after(err *http2.Error) {
	s := m.s
	switch {
	case s.gone:
	case err != nil:
		m.Flooded(err)
		if err.Code == http2.EnhanceYourCalm {
			s.lingered = maxLinger - floodLinger
		}
		s.linger() // the GOAWAY is on its way
	case s.phase == lingering:
	case m.wire.Finished():
		s.linger() // after a close, frames that are still on their way would make the kernel reset the connection
	case len(m.streams) == 0 && !s.timer.Armed():
		m.w.loop.Arm(&s.timer, s.l.Frontend().HTTP.Idle)
	}
}

// Flooded gives the client's next connections smaller budgets, if err says that it has abused streams. A trusted proxy
// carries many clients, so it is not punished for one of them.
func (m *muxSession) Flooded(err *http2.Error) {
	peer := m.s.peer().Addr()
	if (err == http2.ErrResets || err == http2.ErrProvoked) && !m.s.l.Frontend().HTTP.Trusts(peer) {
		m.w.floods.Add(peer, m.w.loop.Now())
	}
}

func (m *muxSession) drained() {
	m.w.depth++
	m.after(m.h2.Drained(m.w.loop.Now()))
	for i := len(m.streams) - 1; i >= 0; i-- {
		if i < len(m.streams) && m.s.conn.Pending() == 0 {
			m.streams[i].resumed()
		}
	}
	m.w.depth--
	m.w.flushStreams()
}

// sendAway sends GOAWAY, so that the client takes its next requests elsewhere. If again is true, it repeats the
// GOAWAY for a client that has not answered.
func (m *muxSession) sendAway(again bool) {
	if !m.leaving || again {
		m.leaving = true
		m.wire.GoAway()
		m.w.flushStreams()
	}
	m.after(nil)
}

// close ends all streams, since the connection has ended or will.
func (m *muxSession) close() {
	for len(m.streams) > 0 {
		t := m.streams[len(m.streams)-1]
		t.x.cancel()
		t.forget()
	}
	m.wire.Closed()
}

// Refused implements [http2.ServerHandler].
func (m *muxSession) Refused(err *http2.Error) {
	m.w.refused(m.s.l, m.s.peer(), err.Status, err.Reason, m.protocol)
}

// Request implements [http2.ServerHandler].
func (m *muxSession) Request(hs *http2.Stream, req *http2.Request, end bool) {
	t := m.w.takeStream()
	hs.User = t
	m.begin(t, hs, m.s.peer(), req, end)
}

// begin starts the exchange of a new stream.
func (m *muxSession) begin(t *stream, hs wireStream, peer netip.AddrPort, req *http2.Request, end bool) {
	m.w.loop.Disarm(&m.s.timer)
	t.m, t.hs, t.index = m, hs, len(m.streams)
	m.streams = append(m.streams, t)
	t.isHead = string(req.Method) == "HEAD"
	t.whole = end
	t.x.w, t.x.l, t.x.down, t.x.peer = m.w, m.s.l, t, peer
	t.x.front, t.x.local, t.x.port = m.s.conn, netip.AddrPort{}, m.s.slot.Port
	r := &m.w.request
	r.Make(req.Method, req.Path, req.Authority, req.Fields, req.ContentLength, end, req.Continue)
	t.x.begin(r)
}

// Data implements [http2.Handler].
func (m *muxSession) Data(hs *http2.Stream, b []byte, end bool) {
	if t, ok := hs.User.(*stream); ok {
		t.receive(b, end, nil)
		return
	}
	hs.Consume(len(b)) // the request has already been answered
}

// Trailers implements [http2.Handler].
func (m *muxSession) Trailers(hs *http2.Stream, fields []http1.Field) {
	if t, ok := hs.User.(*stream); ok {
		t.receive(nil, true, fields)
	}
}

// Reset implements [http2.Handler].
func (m *muxSession) Reset(hs *http2.Stream, _ http2.Reset) {
	if t, ok := hs.User.(*stream); ok {
		t.x.cancel()
		t.forget()
	}
}

// Writable implements [http2.Handler].
func (m *muxSession) Writable(hs *http2.Stream) {
	if t, ok := hs.User.(*stream); ok {
		t.writable()
	}
}

// beginHTTP3 makes the session serve a QUIC connection.
func (s *session) beginHTTP3(c *h3.Conn) {
	s.m = &muxSession{w: s.w, s: s, wire: c, protocol: http3Name}
	c.Serve(&quicSession{s.m, c, s.peer()}, s.w.floods.Count(s.peer().Addr(), s.w.loop.Now()), s.w.windows)
}

// overQUIC reports whether the client speaks HTTP/3. Such a connection closes itself once its responses have arrived.
func (s *session) overQUIC() bool { return s.m != nil && s.m.h2 == nil }

// quicSession implements [h3.Handler].
type quicSession struct {
	*muxSession
	conn *h3.Conn
	peer netip.AddrPort // has passed the listener's lists and limits
}

func (m *quicSession) Settings() *frontend.HTTP { return &m.s.l.Frontend().HTTP }

func (m *quicSession) Request(hs *h3.Stream, req *http2.Request, end bool) {
	if peer := m.conn.Peer(); peer != m.peer && !m.migrate(peer) {
		m.s.dismiss()
		return
	}
	if !m.s.l.Frontend().HTTP3 { // A later configuration has turned it off.
		m.sendAway(false)
	}
	m.s.active = m.w.loop.Now()
	t := m.w.takeStream()
	hs.Attach(quicStream{t})
	m.begin(t, hs, m.peer, req, end)
}

// migrate reports whether the client may continue at its new address.
func (m *quicSession) migrate(to netip.AddrPort) bool {
	s := m.s
	if to.Addr() != m.peer.Addr() && !m.w.gate.Readmit(s.l, to, &s.slot) {
		return false
	}
	// Connections to servers that have named the old address in a PROXY header are kept by the identity of s.conn.
	m.w.idle.dropPrivate(s.conn)
	s.conn, m.peer = &struct{ *h3.Conn }{m.conn}, to
	return true
}

// quicStream implements [h3.Receiver].
type quicStream struct{ t *stream }

func (q quicStream) Data(b []byte, end bool, trailer []http1.Field) { q.t.receive(b, end, trailer) }
func (q quicStream) Writable()                                      { q.t.writable() }

func (q quicStream) Reset() {
	q.t.x.cancel()
	q.t.forget()
}
