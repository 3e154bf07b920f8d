// Package http3 is the server's codec for HTTP/3 (RFC 9114): frames and field sections. It does no I/O.
// QPACK runs without a dynamic table, so no stream waits for another.
package http3

import (
	"fmt"

	"github.com/quic-go/quic-go/quicvarint"
)

// Code is an error code (RFC 9114 section 8.1, RFC 9204 section 6).
type Code uint64

// The codes.
const (
	NoError              Code = 0x100
	InternalError        Code = 0x102
	StreamCreationError  Code = 0x103
	ClosedCriticalStream Code = 0x104
	FrameUnexpected      Code = 0x105
	FrameError           Code = 0x106
	ExcessiveLoad        Code = 0x107
	IDError              Code = 0x108
	SettingsError        Code = 0x109
	MissingSettings      Code = 0x10a
	RequestRejected      Code = 0x10b
	RequestCancelled     Code = 0x10c
	RequestIncomplete    Code = 0x10d
	MessageError         Code = 0x10e
	DecompressionFailed  Code = 0x200
	EncoderStreamError   Code = 0x201
)

func (c Code) Error() string { return fmt.Sprintf("HTTP/3 error %#x", uint64(c)) }

// FrameType is the type of a frame (RFC 9114 section 7.2).
type FrameType uint64

// The types.
const (
	Data       FrameType = 0x0
	Headers    FrameType = 0x1
	CancelPush FrameType = 0x3
	Settings   FrameType = 0x4
	GoAway     FrameType = 0x7
	MaxPushID  FrameType = 0xd
)

// Extension reports whether a receiver must ignore the type (section 9). Those of HTTP/2 are errors (section 7.2.8).
func (t FrameType) Extension() bool { return t > 0x9 && t != MaxPushID }

// The types of unidirectional streams (section 6.2, RFC 9204 section 4.2).
const (
	ControlStream = 0x0
	PushStream    = 0x1
	EncoderStream = 0x2
	DecoderStream = 0x3
)

// MaxStreamID is the highest ID of a request's stream.
const MaxStreamID = 1<<62 - 4

// Piece is a part of a frame's payload.
type Piece struct {
	Type    FrameType
	Payload []byte
	Left    uint64 // the bytes of the frame that follow
}

// Parser splits the bytes of a stream into frames. It holds at most an incomplete frame header.
type Parser struct {
	header [16]byte
	held   int
	frame  FrameType
	left   uint64
}

// Next returns the next piece, and the bytes after it. ok is false if b has no more.
func (p *Parser) Next(b []byte) (piece Piece, rest []byte, ok bool) {
	if len(b) == 0 {
		return piece, nil, false
	}
	if p.left == 0 {
		header := p.header[:p.held+copy(p.header[p.held:], b)]
		frame, n, noType := quicvarint.Parse(header)
		length, m, noLength := quicvarint.Parse(header[n:])
		if noType != nil || noLength != nil {
			p.held = len(header)
			return piece, nil, false
		}
		b, p.held, p.frame, p.left = b[n+m-p.held:], 0, FrameType(frame), length
	}
	n := min(uint64(len(b)), p.left)
	p.left -= n
	piece.Type, piece.Payload, piece.Left = p.frame, b[:n], p.left
	return piece, b[n:], true
}

// Between reports whether the last frame is complete.
func (p *Parser) Between() bool { return p.held == 0 && p.left == 0 }

// AppendFrame appends a frame.
func AppendFrame(dst []byte, t FrameType, payload []byte) []byte {
	return append(quicvarint.Append(quicvarint.Append(dst, uint64(t)), uint64(len(payload))), payload...)
}

// AppendPreface appends the beginning of a server's control stream. Its SETTINGS are the defaults: a client that was
// told a size for field sections would not send the request that gets status 431.
func AppendPreface(dst []byte) []byte { return AppendFrame(append(dst, ControlStream), Settings, nil) }

// AppendGoAway appends a GOAWAY, which says that streams from this ID on are not served.
func AppendGoAway(dst []byte, id uint64) []byte {
	return AppendFrame(dst, GoAway, quicvarint.Append(nil, id))
}
