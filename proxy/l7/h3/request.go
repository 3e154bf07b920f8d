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
	parser   http3.Parser
	phase    phase
	section  []byte // a HEADERS frame that is incomplete, or waits for what follows
	waits    bool   // section is a complete head
	left     int64  // the bytes of the body that Content-Length promises; negative: unknown
	last     []byte // The body's last byte waits for the end of the stream, so that no server gets all of an invalid request.
	owed     int    // the bytes that the receiver has not consumed
	asked    bool   // a read is under way
	parsing  bool
	ended    bool // nothing more is parsed
	discards bool // ended is set, but the stream is still read: see discard
}

// Unlike in HTTP/2, all streams can have an incomplete head at once. Those above usualSection share maxSections.
const usualSection, maxSections = 8 << 10, 1 << 20

var (
	errLate     = &http2.Error{Status: 408, Reason: "the request headers did not arrive in time"}
	errSections = &http2.Error{Status: 431, Reason: "too many large heads at a time"}
)

// parse processes the next bytes of the stream, and overwrites them. fin says that they are the last.
func (s *Stream) parse(b []byte, fin bool) {
	c, in := s.conn, &s.in
	in.parsing = true
	defer func() { in.parsing = false }()
	var body []byte // The frames are joined in place, so that tiny ones do not each cause a write to the server.
	for piece, b, ok := in.parser.Next(b); ok && !in.ended; piece, b, ok = in.parser.Next(b) {
		switch {
		case piece.Type.Extension():
			c.count(http2.Overhead)
		case piece.Type == http3.Headers:
			s.headers(piece, fin && len(b) == 0)
		case piece.Type != http3.Data:
			c.fail(http3.FrameUnexpected)
		case !s.data(piece):
		case body == nil:
			body = piece.Payload
		default:
			body = append(body, piece.Payload...)
		}
	}
	switch {
	case in.ended:
	case !fin:
		s.pass(body)
	case !in.parser.Between():
		c.fail(http3.FrameError)
	case in.waits:
		s.head(in.section, true, true)
	case in.phase == awaitHead:
		s.cancel(http3.RequestIncomplete)
		c.count(http2.Provoked)
	default:
		s.finish(body)
	}
}

// headers takes a piece of a HEADERS frame. last says that nothing follows it.
func (s *Stream) headers(piece http3.Piece, last bool) {
	c, in := s.conn, &s.in
	if in.waits {
		if s.head(in.section, false, true); in.ended {
			return
		}
	}
	switch size := len(in.section) + len(piece.Payload); {
	case in.phase == awaitEnd:
		c.fail(http3.FrameUnexpected)
	case uint64(size)+piece.Left > 2*uint64(c.handler.Settings().Limits.Head): // as in HTTP/2
		s.refuse(http2.ErrTooLarge)
	case in.phase == awaitHead && piece.Left == 0 && len(in.section) == 0:
		s.head(piece.Payload, last, last)
	case size > usualSection && c.sectionsBeside(s) > maxSections:
		s.refuse(errSections)
	default:
		if in.section = append(in.section, piece.Payload...); piece.Left == 0 && in.phase == awaitBody {
			in.phase = awaitEnd
		} else if piece.Left == 0 {
			s.head(in.section, last, last)
		}
	}
}

func (c *Conn) sectionsBeside(own *Stream) (n int) {
	for s := range c.streams {
		n += len(s.in.section)
	}
	return n - len(own.in.section)
}

// head begins the request. Unlike HTTP/2, the end of a stream may come in a later packet than its head. A request that
// probably has no body waits for that, unless now is set. Otherwise it could not be cached or retried.
func (s *Stream) head(payload []byte, end, now bool) {
	c, in := s.conn, &s.in
	section := s.decode(payload)
	if section == nil {
		return
	}
	req, err := section.Request(end, &c.handler.Settings().Limits)
	if err != nil {
		s.refuse(err)
		return
	}
	if !now && (req.ContentLength == 0 || req.ContentLength < 0 && !req.Continue && http1.Idempotent(req.Method) && string(req.Method) != "PUT") {
		in.section, in.left, in.waits = append(in.section[:0], payload...), req.ContentLength, true
		return
	}
	in.phase, in.left, in.section, in.waits = awaitBody, req.ContentLength, nil, false
	if c.loop.Disarm(&s.timer); end {
		s.endInput()
	}
	c.count(http2.Opened)
	c.handler.Request(s, req, end)
}

// decode returns nil if it has ended the connection.
func (s *Stream) decode(payload []byte) *http2.Section {
	c := s.conn
	section := c.shared.codec.Decode(payload, &c.handler.Settings().Limits)
	if section == nil {
		c.fail(http3.DecompressionFailed)
	}
	return section
}

// data checks a piece of a DATA frame, and reports whether it adds to the body.
func (s *Stream) data(piece http3.Piece) bool {
	in, n := &s.in, int64(len(piece.Payload))
	if in.waits && n > 0 && in.left != 0 {
		s.head(in.section, false, true)
	}
	switch {
	case in.ended:
	case in.phase != awaitBody && !in.waits:
		s.conn.fail(http3.FrameUnexpected)
	case n == 0:
		if piece.Left == 0 {
			s.conn.count(http2.Overhead)
		}
	case in.left >= 0 && n > in.left:
		s.refuse(http2.ErrBodyLength)
	default:
		in.left -= n
		s.conn.count(http2.Progress)
		return true
	}
	return false
}

// pass gives a part of the body to the receiver.
func (s *Stream) pass(b []byte) {
	in := &s.in
	if in.left == 0 && len(b) > 0 {
		b, in.last = b[:len(b)-1], []byte{b[len(b)-1]}
	}
	if len(b) > 0 && s.receiver != nil {
		in.owed += len(b)
		s.receiver.Data(b, false, nil)
	}
}

// finish ends the request with the rest of its body.
func (s *Stream) finish(b []byte) {
	in := &s.in
	var trailer []http1.Field
	var err *http2.Error
	if in.phase == awaitEnd {
		section := s.decode(in.section)
		if section == nil {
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

// refuse answers or resets a request that is malformed, late or too large.
func (s *Stream) refuse(err *http2.Error) {
	c, begun := s.conn, s.in.phase != awaitHead
	if begun || err.Status == 0 {
		s.abort(http3.MessageError)
	} else {
		if err == errLate {
			s.stopReading(http3.NoError)
		}
		s.discard()
		s.WriteHeaders(err.Status, []http1.Field{{Name: []byte("content-length"), Value: []byte("0")}}, true)
		s.Detach()
	}
	if !begun { // Otherwise its exchange has logged it.
		c.handler.Refused(err)
	}
	c.count(http2.Provoked)
}
