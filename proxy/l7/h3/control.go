package h3

import (
	"context"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// acceptUnidirectional accepts the client's unidirectional streams (RFC 9114 section 6.2).
func (c *Conn) acceptUnidirectional() {
	opened := new(http3.Opened)
	for {
		s, err := c.quic.AcceptUniStream(context.Background())
		if err != nil {
			return
		}
		go c.readUnidirectional(s, &http3.Unidirectional{Opened: opened})
	}
}

// readUnidirectional waits for the loop after each read, so that a client cannot fill the loop's queue.
func (c *Conn) readUnidirectional(s *quic.ReceiveStream, u *http3.Unidirectional) {
	w := newWindow(c.quic, nil)
	for buf, more := make([]byte, 128), true; more; {
		n, err := w.read(s, buf)
		more = false
		loop.Call(c.loop, func() {
			frames, code := u.Feed(buf[:n], err != nil)
			for range frames {
				c.count(http2.Overhead)
			}
			switch {
			case code != 0:
				c.fail(code)
			case u.Ignored() || err != nil:
				s.CancelRead(quic.StreamErrorCode(http3.StreamCreationError))
				c.count(http2.Provoked)
			default:
				more = !c.ended
			}
		})
	}
}
