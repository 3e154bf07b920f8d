package h3

import (
	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// phase is the part of a request that comes next (RFC 9114 section 4.1).
type phase uint8

const (
	awaitHead phase = iota
	awaitBody
	awaitEnd // the trailers have come
)

// incoming is the state of a request.
type incoming struct {
	parser  http3.Parser
	phase   phase
	section []byte // a HEADERS frame that is incomplete, or waits for what follows
	whole   bool   // section is complete
	left    int64  // the bytes of the body that Content-Length promises; negative: unknown
	last    []byte // The body's last byte waits for the end of the stream, so that no server gets all of an invalid request.
	owed    int    // the bytes that the receiver has not consumed
	asked   bool   // a read is under way
	parsing bool
	ended   bool
}

var errLate = &http2.Error{Status: 408, Reason: "the request headers did not arrive in time"}

// parse processes the next bytes of the stream. fin says that they are the last.
func (s *Stream) parse(b []byte, fin bool) {
	in := &s.in
	in.parsing = true
	defer func() { in.parsing = false }()
	for piece, b, ok := in.parser.Next(b); ok && !in.ended; piece, b, ok = in.parser.Next(b) {
		end := fin && len(b) == 0 && piece.Left == 0
		switch {
		case piece.Type.Extension():
		case piece.Type == http3.Headers:
			s.headers(piece, end)
		case piece.Type == http3.Data:
			s.data(piece.Payload, end)
		default:
			s.conn.fail(http3.FrameUnexpected)
		}
	}
	switch {
	case !fin || in.ended:
	case !in.parser.Between():
		s.conn.fail(http3.FrameError)
	case in.phase == awaitHead && !in.whole:
		s.cancel(http3.RequestIncomplete)
	case in.phase == awaitHead:
		s.head(in.section, true, true)
	default:
		s.finish(nil)
	}
}

func (s *Stream) headers(piece http3.Piece, end bool) {
	in := &s.in
	if in.phase == awaitHead && in.whole {
		if s.head(in.section, false, true); in.ended {
			return
		}
	}
	switch {
	case in.phase == awaitEnd:
		s.conn.fail(http3.FrameUnexpected)
	case uint64(len(in.section)+len(piece.Payload))+piece.Left > 2*uint64(s.conn.limits.Head):
		s.refuse(http2.ErrTooLarge)
	case in.phase == awaitHead && piece.First && end:
		s.head(piece.Payload, true, true)
	default:
		in.section = append(in.section, piece.Payload...)
		if in.whole = piece.Left == 0; in.whole && in.phase == awaitBody {
			in.phase = awaitEnd
		} else if in.whole {
			s.head(in.section, end, end)
		}
	}
}

// head begins the request. Unlike HTTP/2, the end of a stream may come in a later packet than its head. A request that
// probably has no body waits for that, unless now is set. Otherwise it could not be cached or retried.
func (s *Stream) head(payload []byte, end, now bool) {
	c, in := s.conn, &s.in
	section := c.codec.Decode(payload, &c.limits)
	if section == nil {
		c.fail(http3.DecompressionFailed)
		return
	}
	req, err := section.Request(end, &c.limits)
	if err != nil {
		s.refuse(err)
		return
	}
	if !now && (req.ContentLength == 0 || req.ContentLength < 0 && !req.Continue && http1.Idempotent(req.Method) && string(req.Method) != "PUT") {
		return
	}
	in.phase, in.left, in.section, in.whole = awaitBody, req.ContentLength, nil, false
	if c.loop.Disarm(&s.late); end {
		s.endInput()
	}
	c.handler.Request(s, req, end)
}

func (s *Stream) data(b []byte, end bool) {
	in := &s.in
	if in.phase == awaitHead && in.whole {
		if len(b) == 0 {
			return
		}
		if s.head(in.section, false, true); in.ended {
			return
		}
	}
	if in.phase != awaitBody {
		s.conn.fail(http3.FrameUnexpected)
		return
	}
	if in.left >= 0 {
		if in.left -= int64(len(b)); in.left < 0 {
			s.refuse(http2.ErrBodyLength)
			return
		}
		if in.left == 0 && len(b) > 0 && !end {
			b, in.last = b[:len(b)-1], []byte{b[len(b)-1]}
		}
	}
	if end {
		s.finish(b)
	} else if len(b) > 0 && s.receiver != nil {
		in.owed += len(b)
		s.receiver.Data(b, false, nil)
	}
}

// finish ends the request with the rest of its body.
func (s *Stream) finish(b []byte) {
	c, in := s.conn, &s.in
	var trailer []http1.Field
	var err *http2.Error
	if in.phase == awaitEnd {
		section := c.codec.Decode(in.section, &c.limits)
		if section == nil {
			c.fail(http3.DecompressionFailed)
			return
		}
		trailer, err = section.Trailers()
	}
	if in.left > 0 {
		err = http2.ErrBodyLength
	}
	if err != nil {
		s.refuse(err)
		return
	}
	if len(b) == 0 {
		b = in.last
	}
	s.endInput()
	if s.receiver != nil {
		s.receiver.Data(b, true, trailer)
	}
	s.leave()
}

// refuse answers or resets a request that is malformed or too large.
func (s *Stream) refuse(err *http2.Error) {
	if s.in.phase != awaitHead {
		s.abort(http3.MessageError)
		return
	}
	if err.Status == 0 {
		s.cancel(http3.MessageError)
	} else {
		s.WriteHeaders(err.Status, []http1.Field{{Name: []byte("content-length"), Value: []byte("0")}}, true)
		s.stopReading(http3.NoError)
	}
	s.conn.handler.Refused(err)
}
