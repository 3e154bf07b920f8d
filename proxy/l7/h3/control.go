package h3

import (
	"context"
	"io"
	"sync/atomic"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/quicvarint"

	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// acceptUnidirectional reads the client's unidirectional streams (RFC 9114 section 6.2). They never concern the loop.
func (c *Conn) acceptUnidirectional() {
	var opened [http3.DecoderStream + 1]atomic.Bool
	for {
		s, err := c.quic.AcceptUniStream(context.Background())
		if err != nil {
			return
		}
		go func() {
			switch kind, err := quicvarint.Read(quicvarint.NewReader(s)); {
			case err != nil:
			case kind > http3.DecoderStream:
				s.CancelRead(quic.StreamErrorCode(http3.StreamCreationError))
			case kind == http3.PushStream || opened[kind].Swap(true):
				c.end(http3.StreamCreationError)
			case kind == http3.ControlStream:
				c.end(readControl(s))
			}
			// Without a dynamic table, QPACK's streams carry nothing of use. Flow control bounds what is left unread.
		}()
	}
}

// readControl returns the code with which the connection ends.
func readControl(s io.Reader) http3.Code {
	var control http3.Control
	for buf := make([]byte, 128); ; {
		n, err := s.Read(buf)
		if code := control.Feed(buf[:n]); code != 0 {
			return code
		}
		if err != nil {
			return http3.ClosedCriticalStream
		}
	}
}
