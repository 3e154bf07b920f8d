package l7

import (
	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

// wireStream is an [http2.Stream], or its counterpart in HTTP/3.
type wireStream interface {
	WriteInformational(status int, fields []http1.Field)
	WriteHeaders(status int, fields []http1.Field, end bool)
	WriteData(b []byte, end bool) int
	WriteTrailers(fields []http1.Field)
	Flush()
	Consume(n int)
	Reset(code http2.Code)
	Detach()
}

// stream is one request of an HTTP/2 or HTTP/3 client and its response: a downstream.
type stream struct {
	m     *muxSession
	hs    wireStream
	index int // in m.streams
	x     exchange

	// These fields hold the part of the request's body that the server has not taken, and the credit that the
	// client's window has yet to get back.
	ahead   []byte
	whole   bool // all of it has come
	trailer []http1.Field
	credit  int

	// The response.
	isHead bool
	ended  bool   // all of it was given to the stream
	held   []byte // a view of the last piece, until flush
	rest   []byte // bytes that the client's windows do not allow yet
	last   bool   // held and rest end the body, and only the trailer follows
	late   []http1.Field
	after  bool // the exchange has ended; the rest is still to go
	broken bool // the response is truncated, so a reset follows the rest
}

// takeStream returns a stream to use, maybe one that was used before.
func (w *worker) takeStream() *stream {
	if n := len(w.streams); n > 0 {
		t := w.streams[n-1]
		w.streams = w.streams[:n-1]
		return t
	}
	t := &stream{}
	t.x.init(t.expired)
	return t
}

// maxSpareStreams limits the unused streams that a loop keeps.
const maxSpareStreams = 256

// forget removes the stream from its connection, and keeps it for reuse. The exchange has ended.
func (t *stream) forget() {
	m := t.m
	end := len(m.streams) - 1
	m.streams[t.index] = m.streams[end]
	m.streams[t.index].index = t.index
	m.streams[end] = nil
	m.streams = m.streams[:end]
	t.hs.Detach()
	t.x.watchdog.disarm()
	t.x.reclaim()
	t.x.front = nil
	t.x.reset()
	w := m.w
	t.m, t.hs, t.credit, t.trailer, t.late, t.held = nil, nil, 0, nil, nil, nil
	t.whole, t.isHead, t.ended, t.last, t.after, t.broken = false, false, false, false, false, false
	t.rest, t.ahead = reclaim(t.rest), reclaim(t.ahead)
	if len(w.streams) < maxSpareStreams {
		w.streams = append(w.streams, t)
	}
	if len(m.streams) == 0 && !m.s.gone {
		w.loop.Arm(&m.s.timer, m.s.l.Frontend().HTTP.Idle)
	}
}

// receive takes a piece of the request's body.
func (t *stream) receive(b []byte, end bool, trailer []http1.Field) {
	t.whole = end
	if !t.x.active() {
		t.hs.Consume(len(b))
		return
	}
	if len(t.ahead) > 0 || !t.x.upload.ready() {
		t.ahead = append(t.ahead, b...)
		t.credit += len(b)
		t.trailer = http1.CloneFields(t.trailer, trailer)
		return
	}
	t.pass(b, len(b), trailer)
}

// pass sends a piece of the body to the server. Once the server has taken it, pass returns the flow
// control credit to the client.
func (t *stream) pass(b []byte, credit int, trailer []http1.Field) {
	hs := t.hs
	t.x.watchdog.touch()
	t.x.upload.write(b, t.whole, trailer)
	switch {
	case t.hs != hs: // it has ended meanwhile
	case t.x.active() && t.x.attempt.up != nil && t.x.attempt.up.pending() > 0:
		t.credit += credit
	default:
		hs.Consume(credit + t.credit)
		t.credit = 0
	}
}

// more implements downstream.
func (t *stream) more() {
	if !t.x.active() || !t.x.upload.ready() {
		return
	}
	if len(t.ahead) > 0 || t.whole && !t.x.request.done {
		b := t.ahead
		t.ahead = nil
		t.pass(b, 0, t.trailer)
	}
	if t.hs != nil && t.credit > 0 && t.x.active() && t.x.upload.ready() {
		t.hs.Consume(t.credit)
		t.credit = 0
	}
	t.flushOutside()
}

// flushOutside sends the queued frames, since no other flush may follow.
func (t *stream) flushOutside() {
	if t.m != nil {
		t.m.w.flushStreams()
	}
}

// interim implements downstream.
func (t *stream) interim(res *http1.Response) {
	if res.Status != 101 {
		t.hs.WriteInformational(res.Status, t.x.answer.fieldsOut(res))
	}
}

// head implements downstream.
func (t *stream) head(res *http1.Response) {
	t.ended = res.Body == http1.NoBody
	t.hs.WriteHeaders(res.Status, t.x.answer.fieldsOut(res), t.ended)
}

// data implements downstream. The last piece is held until flush, since it may
// be the end.
func (t *stream) data(b []byte) {
	if len(t.held) > 0 {
		t.push(t.held, false)
	}
	t.held = b
}

// push writes as much as flow control allows, and keeps the rest.
func (t *stream) push(b []byte, end bool) {
	if len(t.rest) == 0 {
		n := t.hs.WriteData(b, end)
		if b = b[n:]; len(b) == 0 {
			t.ended = t.ended || end
			return
		}
	}
	t.rest = append(t.rest, b...)
}

// end implements downstream. It copies the trailer only if the body must wait for flow control, since a copy would
// make every gRPC call dearer.
func (t *stream) end(trailer []http1.Field) {
	t.last = true
	if len(trailer) == 0 || t.hs == nil || t.ended {
		return
	}
	t.data(nil) // The piece that is held is not the end.
	if len(t.rest) > 0 {
		t.late = http1.CloneFields(nil, trailer)
		return
	}
	t.ended = true
	t.hs.WriteTrailers(trailer)
}

// flush implements downstream.
func (t *stream) flush() {
	if t.hs == nil {
		return
	}
	if held := t.held; len(held) > 0 {
		t.held = nil
		t.push(held, t.last)
	}
	t.finish()
	t.hs.Flush()
	t.flushOutside()
}

// finish ends the response once all of it went out.
func (t *stream) finish() {
	if !t.last || t.ended || len(t.rest) > 0 {
		return
	}
	t.ended = true
	if len(t.late) > 0 {
		t.hs.WriteTrailers(t.late)
	} else {
		t.hs.WriteData(nil, true)
	}
}

// writable is called when flow control allows more bytes.
func (t *stream) writable() {
	if len(t.rest) > 0 {
		n := t.hs.WriteData(t.rest, t.last && len(t.late) == 0)
		if n < len(t.rest) {
			t.rest = t.rest[:copy(t.rest, t.rest[n:])]
			return
		}
		t.rest = t.rest[:0]
		t.ended = t.ended || t.last && len(t.late) == 0
	}
	t.finish()
	if t.after {
		t.leave()
		return
	}
	t.resumed()
}

// resumed continues to read from the server if the client has taken all pending bytes.
func (t *stream) resumed() {
	if t.hs != nil && t.x.active() && len(t.rest) == 0 {
		t.x.answer.drained()
	}
}

// switched and endTunnel implement downstream: these protocols have no Upgrade.
func (t *stream) switched(*http1.Response) {}
func (t *stream) direct() loop.Conn        { return nil }
func (t *stream) endTunnel()               {}

// protocol implements downstream.
func (t *stream) protocol() string { return t.m.protocol }

// pending implements downstream.
func (t *stream) pending() int { return len(t.rest) + t.m.s.conn.Pending() }

// reply implements downstream.
func (t *stream) reply(a *step.Answer) {
	body := a.Body
	if t.isHead {
		body = nil
	}
	t.hs.WriteHeaders(a.Status, a.Fields, len(body) == 0)
	t.ended, t.last = len(body) == 0, true
	if len(body) > 0 {
		t.push(body, true)
	}
	t.done()
}

// cut implements downstream.
func (t *stream) cut(why *step.Reason) {
	if why == reason.ServerBroke && len(t.rest) > 0 {
		t.broken, t.last = true, false
		t.done()
		return
	}
	code := http2.InternalError
	if why == reason.ServerCancelled || why == reason.ClosedByRoute {
		code = http2.Cancel
	}
	t.hs.Reset(code)
	w := t.m.w
	t.forget()
	w.flushStreams()
}

// done implements downstream.
func (t *stream) done() {
	w := t.m.w
	if len(t.rest) > 0 || !t.ended {
		t.awaitClient()
	} else {
		t.leave()
	}
	w.flushStreams() // A client that waits for credit sends nothing that would cause another flush.
}

// awaitClient keeps a stream whose response is complete, but not sent. The client may never grant more flow control
// credit. A browser does so only after its upload has ended, so the rest of the request is dropped as it comes.
func (t *stream) awaitClient() {
	t.after = true
	t.x.watchdog.arm(t.x.frontend.HTTP.Exchange)
	t.hs.Consume(t.credit)
	t.credit, t.ahead = 0, nil
}

// expired is called when the client has not taken the rest of the response in time, and
// when the exchange's own timer fires.
func (t *stream) expired() {
	if !t.after {
		t.x.watchdog.expired()
		return
	}
	w := t.m.w
	t.hs.Reset(http2.Cancel)
	t.forget()
	w.shared2.Flush()
}

// leave ends a stream whose response went out. What is left of the request is
// not wanted any more (RFC 9113 section 8.1).
func (t *stream) leave() {
	switch {
	case t.broken:
		t.hs.Reset(http2.InternalError)
	case !t.whole:
		t.hs.Reset(http2.NoError)
	}
	t.forget()
}
