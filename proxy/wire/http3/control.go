package http3

import "github.com/quic-go/quic-go/quicvarint"

// maxSettings limits a SETTINGS frame. Browsers send less than 100 bytes.
const maxSettings = 1024

// Control checks a client's control stream (RFC 9114 section 6.2.1). A server without push or a dynamic table needs none of its values.
type Control struct {
	parser   Parser
	begun    bool
	settings []byte
}

// Feed takes the next bytes after the stream's type. It returns the code with which the connection must end, or 0.
func (c *Control) Feed(b []byte) Code {
	for piece, b, ok := c.parser.Next(b); ok; piece, b, ok = c.parser.Next(b) {
		switch {
		case !c.begun && piece.Type != Settings:
			return MissingSettings
		case !c.begun:
			if uint64(len(c.settings)+len(piece.Payload))+piece.Left > maxSettings {
				return ExcessiveLoad
			}
			c.settings = append(c.settings, piece.Payload...)
			if c.begun = piece.Left == 0; c.begun {
				if code := checkSettings(c.settings); code != 0 {
					return code
				}
			}
		case piece.Type != GoAway && piece.Type != MaxPushID && piece.Type != CancelPush && !piece.Type.Extension():
			return FrameUnexpected
		}
	}
	return 0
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
