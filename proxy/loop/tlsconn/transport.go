package tlsconn

import (
	"errors"
	"fmt"
	"io"

	"github.com/pharos-lb/pharos/proxy/loop"
)

// ErrTruncated is the error of a connection that ended without close_notify. An
// attacker may have ended it, so the received data may be incomplete (RFC 8446
// section 6.1).
var ErrTruncated = errors.New("tls: connection ended without close_notify")

// ErrPartialRecord is an [ErrTruncated] with data that is known to be incomplete.
var ErrPartialRecord = fmt.Errorf("%w, within a record", ErrTruncated)

// ErrFlood is the error of a connection whose peer sends many control messages,
// but does not read the answers.
var ErrFlood = errors.New("tls: peer does not read the answers to its key updates")

// maxControl limits the size of these answers in bytes.
const maxControl = 16 << 10

// below is the [eventLoop.Handler] of the raw connection.
type below Conn

// Opened implements [eventLoop.Handler]. A dialled connection is established, and
// the client side begins the handshake.
func (b *below) Opened() {
	c := (*Conn)(b)
	if c.shake != nil && !c.ended {
		if len(c.greeting) > 0 {
			c.raw.Send(c.greeting)
			c.greeting = nil
		}
		c.shake.begin()
		c.shake.join()
	}
}

// Data implements [eventLoop.Handler].
func (b *below) Data(p []byte) {
	c := (*Conn)(b)
	switch {
	case c.lingering:
		if c.control += len(p); c.control > maxLinger {
			c.lingering = false
			c.raw.Close() // closes after the alert; unread data causes a reset
		}
	case c.ended:
	case c.shake != nil:
		c.shake.data(p)
	default:
		c.in = p
		c.deliver()
		if len(c.in) > 0 {
			// The connection was paused during the call, so keep the rest for
			// later.
			c.held = append(c.held, c.in...)
		}
		c.in = nil
	}
}

// Outlet implements [loop.Forwarder].
func (b *below) Outlet() loop.Conn { return loop.OutletOf(b.handler) }

// Drained implements [eventLoop.Handler].
func (b *below) Drained() {
	c := (*Conn)(b)
	c.control = 0
	if c.handler != nil && c.shake == nil {
		c.loop.enter()
		c.handler.Drained()
		c.loop.leave()
	}
}

// EOF implements [eventLoop.Handler].
func (b *below) EOF() {
	c := (*Conn)(b)
	c.rawEOF = true
	switch {
	case c.lingering:
		c.lingering = false
		c.raw.Close()
	case c.ended:
	case c.shake != nil:
		c.shake.end()
	case len(c.held) == 0:
		c.deliver()
	}
}

// Broken implements [eventLoop.BreakHandler].
func (b *below) Broken() (readOn bool) {
	c := (*Conn)(b)
	if c.ended || c.shake != nil {
		return false
	}
	c.loop.enter()
	defer c.loop.leave()
	return loop.PassBroken(c.handler)
}

// Closed implements [eventLoop.Handler].
func (b *below) Closed(err error) {
	c := (*Conn)(b)
	c.lingering = false
	if c.ended {
		return
	}
	h := c.handler
	if c.shake != nil {
		stood := c.shake.timed
		c.abandon(PeerGone, err)
		if stood { // otherwise, the handshake had not begun
			err = &HandshakeError{Peer: c.raw.Peer(), Reason: PeerGone, Err: err}
		}
	}
	c.end()
	if h != nil {
		c.loop.enter()
		h.Closed(err)
		c.loop.leave()
	}
}

// deliverHeld continues to deliver data after a pause or after the handshake.
func (c *Conn) deliverHeld() {
	if c.ended || c.paused || c.shake != nil {
		return
	}
	c.in, c.held = c.held, nil
	c.deliver()
	if len(c.in) > 0 {
		c.held = c.in
	}
	c.in = nil // an empty slice would keep its array in memory
	if !c.ended && !c.paused && len(c.held) == 0 {
		c.raw.Resume()
	}
}

// deliver decrypts c.in and passes the data to the handler until the handler
// pauses.
func (c *Conn) deliver() {
	c.loop.enter()
	defer c.loop.leave()
	for c.handler != nil && !c.paused && !c.eof {
		n, err := 0, c.problem
		if err == nil {
			n, err = c.read(c.loop.plain)
		}
		if n > 0 {
			c.handler.Data(c.loop.plain[:n])
		}
		if err == nil || c.ended {
			continue
		}
		if err == errDry {
			if !c.rawEOF {
				return
			}
			if err = ErrTruncated; c.frame.left+c.frame.have > 0 {
				err = ErrPartialRecord
			}
		}
		if c.problem = err; c.paused {
			return // the handler is notified after the pause
		}
		c.tell(err)
	}
	if c.eof && !c.ended {
		c.in = nil // ignore data after close_notify, which is not allowed
	}
}

// tell notifies the handler of the end of the stream or of an error.
func (c *Conn) tell(err error) {
	if err == io.EOF {
		c.eof, c.problem = true, nil
		c.handler.EOF()
		return
	}
	h := c.handler
	c.flush() // the data may be the answer to the valid part of the input
	c.end()
	if err == ErrFlood {
		c.raw.Abort()
	} else {
		c.raw.Close() // closes after the alert
	}
	h.Closed(err)
}

// read decrypts data into b until b is full or there is no complete record
// left.
func (c *Conn) read(b []byte) (n int, err error) {
	for n < len(b) {
		if len(c.in) == 0 && !c.more {
			return n, errDry
		}
		m, err := c.tls.Read(b[n:])
		// If b was not filled, tls has no more decrypted data, since it gets
		// only one record at a time.
		c.more = err == nil && m == len(b)-n
		n += m
		if c.control > maxControl {
			return n, ErrFlood
		}
		if err != nil && !(err == errDry && len(c.in) > 0) {
			return n, err
		}
	}
	return n, nil
}
