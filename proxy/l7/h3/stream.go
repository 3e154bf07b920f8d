package h3

import (
	"context"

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
	late     loop.Timer  // runs while the head of the request is incomplete

	reader reader
	in     incoming
	out    outgoing
}

// open adds a new stream to its connection, and reports whether it is served.
func (s *Stream) open() bool {
	c, id := s.conn, s.quic.StreamID()
	if c.closed || c.goAways == 2 && id >= c.next {
		s.cancel(http3.RequestRejected)
		return false
	}
	c.streams[s], c.next = struct{}{}, max(c.next, id+4)
	return true
}

// Attach sets the receiver of the stream's events.
func (s *Stream) Attach(r Receiver) {
	s.receiver = r
	s.unwatch = context.AfterFunc(s.quic.Context(), func() { s.conn.loop.Post(s.stopped) })
}

// Detach ends the calls of the receiver.
func (s *Stream) Detach() { s.receiver = nil }

// stopped is called when the client no longer wants the response.
func (s *Stream) stopped() {
	if !s.out.closed {
		s.broken()
	}
}

// broken aborts the stream, and tells the receiver.
func (s *Stream) broken() { s.abort(http3.RequestCancelled) }

func (s *Stream) abort(code http3.Code) {
	s.cancel(code)
	if r := s.receiver; r != nil {
		s.receiver = nil
		r.Reset()
	}
}

// Reset ends the stream without a call of the receiver. With NoError, only the rest of the request is refused.
func (s *Stream) Reset(code http2.Code) {
	switch code {
	case http2.NoError:
		s.stopReading(http3.NoError)
	case http2.Cancel:
		s.cancel(http3.RequestCancelled)
	default:
		s.cancel(http3.InternalError)
	}
}

func (s *Stream) cancel(code http3.Code) {
	if !s.out.closed {
		s.closeOutput()
		s.quic.CancelWrite(quic.StreamErrorCode(code))
	}
	s.stopReading(code)
}

func (s *Stream) stopReading(code http3.Code) {
	if !s.in.ended {
		s.endInput()
		s.quic.CancelRead(quic.StreamErrorCode(code))
	}
	s.leave()
}

// leave removes a stream from its connection once both directions have ended.
func (s *Stream) leave() {
	if s.in.ended && s.out.closed {
		delete(s.conn.streams, s)
		s.conn.settle()
	}
}
