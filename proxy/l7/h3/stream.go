package h3

import (
	"context"
	"errors"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// Receiver gets the events of a stream, as an [http2.Handler] does.
type Receiver interface {
	// Data passes a part of the body, which must be consumed before more is read. The last one may have trailers.
	Data(b []byte, end bool, trailer []http1.Field)
	// Reset says that the stream was aborted. It is the last call.
	Reset()
	// Writable says that WriteData may accept more.
	Writable()
}

// Stream is a request and its response. Its methods are those of an [http2.Stream].
type Stream struct {
	conn     *Conn
	quic     *quic.Stream
	receiver Receiver
	unwatch  func() bool // stops waiting for the client's STOP_SENDING
	timer    loop.Timer  // limits the time before the head and after Detach; between them, it starts watch

	reader reader
	in     incoming
	out    outgoing
}

// open adds a new stream to its connection, or refuses it.
func (s *Stream) open() {
	c := s.conn
	if c.ended || c.leaving.stage == refusing {
		s.cancel(http3.RequestRejected)
		c.count(http2.Provoked)
		return
	}
	c.streams[s], c.next = struct{}{}, s.quic.StreamID()+4
	if c.leaving.timer.Armed() {
		c.announce(warned)
	}
}

// Attach sets the receiver of the stream's events.
func (s *Stream) Attach(r Receiver) {
	s.receiver, s.timer.Fire = r, s.watch
	if s.quic.Context().Err() != nil {
		s.watch()
		return
	}
	s.conn.loop.Arm(&s.timer, loop.Tick)
}

// watch waits for the client's STOP_SENDING. That costs 7 % of a small request, so it starts only if the response takes
// some time. Until then a write reports it, and the stream counts against the client's limit.
func (s *Stream) watch() {
	s.unwatch = context.AfterFunc(s.quic.Context(), func() { s.conn.loop.Post(s.stopped) })
}

// Detach ends the calls of the receiver. What is queued is still sent, unless the client stops taking it.
func (s *Stream) Detach() {
	if s.receiver = nil; !s.out.closed || s.in.discards {
		s.timer.Fire = s.expired
		s.conn.loop.Arm(&s.timer, s.conn.handler.Settings().Exchange)
	}
}

// expired ends a detached stream whose client has made no progress.
func (s *Stream) expired() {
	if s.out.closed {
		s.stopReading(http3.NoError)
		return
	}
	s.cancel(http3.RequestCancelled)
}

// stopped is called when the client no longer wants the response.
func (s *Stream) stopped() {
	if !s.out.closed {
		s.broken(context.Cause(s.quic.Context()))
	}
}

// broken aborts a stream that quic-go has given up with err.
func (s *Stream) broken(err error) {
	unanswered := !s.out.closed && !s.out.begun
	s.abort(http3.RequestCancelled)
	if _, reset := errors.AsType[*quic.StreamError](err); reset && unanswered {
		s.conn.count(http2.Abandoned)
	}
}

// abort resets the stream, and tells the receiver.
func (s *Stream) abort(code http3.Code) {
	s.cancel(code)
	if r := s.receiver; r != nil {
		s.receiver = nil
		r.Reset()
	}
}

// Reset ends the stream without a call of the receiver. With NoError, only the rest of the request is dropped.
func (s *Stream) Reset(code http2.Code) {
	switch code {
	case http2.NoError:
		s.discard()
	case http2.Cancel:
		s.cancel(http3.RequestCancelled)
	default:
		s.cancel(http3.InternalError)
	}
}

func (s *Stream) cancel(code http3.Code) {
	if !s.out.closed {
		s.closeOutput()
		if !s.conn.ended { // A reset could overtake the reason for which the connection ends.
			s.quic.CancelWrite(quic.StreamErrorCode(code))
		}
	}
	s.stopReading(code)
}

func (s *Stream) stopReading(code http3.Code) {
	if !s.in.ended || s.in.discards {
		if s.endInput(); !s.conn.ended {
			s.quic.CancelRead(quic.StreamErrorCode(code))
		}
	}
	s.leave()
}

// leave removes a stream from its connection once both directions have ended.
func (s *Stream) leave() {
	if s.in.ended && !s.in.discards && s.out.closed {
		delete(s.conn.streams, s)
		s.conn.loop.Disarm(&s.timer)
	}
}
