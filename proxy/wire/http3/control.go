package http3

import (
	"bytes"

	"github.com/quic-go/quic-go/quicvarint"
)

// maxSettings limits a SETTINGS frame. Browsers send less than 100 bytes.
const maxSettings = 1024

// Opened has the types of the unidirectional streams that a client has opened, and may open only once.
type Opened [DecoderStream + 1]bool

// Unidirectional checks one of a client's unidirectional streams (RFC 9114 section 6.2). A server without push or a
// dynamic table needs none of their values.
type Unidirectional struct {
	Opened *Opened // shared by the streams of a connection

	kind  uint64
	typed bool   // kind has arrived
	held  []byte // the incomplete type, or SETTINGS

	parser Parser
	begun  bool // SETTINGS has arrived
}

// Ignored reports whether the stream has an unknown type, and need not be read.
func (u *Unidirectional) Ignored() bool { return u.typed && u.kind > DecoderStream }

// Feed takes the next bytes of the stream. last says that it has ended or was reset. Feed returns the number of frames
// or other pieces that it has seen, and the code with which the connection must end, or 0.
func (u *Unidirectional) Feed(b []byte, last bool) (pieces int, code Code) {
	if !u.typed {
		u.held = append(u.held, b...)
		kind, n, err := quicvarint.Parse(u.held)
		if err != nil {
			return 0, 0
		}
		if u.kind, u.typed, u.held, b = kind, true, nil, u.held[n:]; u.Ignored() {
			return 0, 0
		}
		if kind == PushStream || u.Opened[kind] {
			return 0, StreamCreationError
		}
		u.Opened[kind] = true
	}
	switch pieces = 1; u.kind {
	case ControlStream:
		pieces, code = u.control(b)
	case EncoderStream:
		if len(bytes.TrimLeft(b, "\x20")) > 0 { // It may only set the table's capacity to 0 (RFC 9204 section 4.3.1).
			code = EncoderStreamError
		}
	}
	if code == 0 && last && !u.Ignored() {
		code = ClosedCriticalStream
	}
	return pieces, code
}

// control checks the frames of the control stream (section 6.2.1).
func (u *Unidirectional) control(b []byte) (pieces int, code Code) {
	for piece, b, ok := u.parser.Next(b); ok && code == 0; piece, b, ok = u.parser.Next(b) {
		switch pieces++; {
		case !u.begun && piece.Type != Settings:
			code = MissingSettings
		case !u.begun && uint64(len(u.held)+len(piece.Payload))+piece.Left > maxSettings:
			code = ExcessiveLoad
		case !u.begun:
			if u.held = append(u.held, piece.Payload...); piece.Left == 0 {
				code, u.begun, u.held = checkSettings(u.held), true, nil
			}
		case piece.Type == CancelPush: // No push was promised (section 7.2.3).
			code = IDError
		case piece.Type != GoAway && piece.Type != MaxPushID && !piece.Type.Extension():
			code = FrameUnexpected
		}
	}
	return pieces, code
}

// checkSettings refuses repeated settings, and those of HTTP/2 (section 7.2.4).
func checkSettings(b []byte) Code {
	seen := map[uint64]bool{0: true, 2: true, 3: true, 4: true, 5: true}
	for len(b) > 0 {
		id, n, noID := quicvarint.Parse(b)
		_, m, noValue := quicvarint.Parse(b[n:])
		switch {
		case noID != nil || noValue != nil:
			return FrameError
		case seen[id]:
			return SettingsError
		}
		seen[id], b = true, b[n+m:]
	}
	return 0
}
