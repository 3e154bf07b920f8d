package tlsconn

import (
	"crypto/tls"
	"crypto/x509"
	"net/netip"

	"github.com/pharos-lb/pharos/proxy/loop"
)

// Conn is a TLS connection of one loop: an [eventLoop.Conn]. All its methods must
// be called on the loop.
type Conn struct {
	loop    *Loop
	raw     loop.Conn
	handler loop.Handler // nil before the end of the handshake if it was accepted, and after its end
	tls     *tls.Conn    // used by the handshake's coroutine until that has ended
	shake   *handshake   // nil after the handshake

	greeting []byte // sent without encryption before the handshake of a dialled connection

	// Received data that is not delivered yet: first that in tls, then that in
	// in.
	in    []byte // data from the engine; valid during the present call
	held  []byte // data that is kept while paused; the raw connection is paused as well
	frame frame

	examined *examined // nil: crypto/tls has verified the peer

	// unsent has data that is not encrypted yet. During the handshake, this is
	// all data passed to Send. After it, this is the data that is collected
	// during the present callback.
	unsent []byte

	control   int   // pending bytes of answers to the peer's control messages
	problem   error // error of reading that the handler must still be notified of
	paused    bool
	more      bool // tls may have more decrypted data
	rawEOF    bool // the peer's FIN has arrived
	eof       bool // the handler was notified of the peer's close_notify
	finished  bool // close_notify was sent, or will be sent after the handshake
	gathering bool // in loop.gathering
	sending   bool // within a call of Send
	batch     bool // the records of this call are collected in loop.sealed
	posted    bool // a call of deliverHeld was posted
	ended     bool // there are no more callbacks
	lingering bool // the handshake has failed, and the peer has some time to read the alert
}

// smallPiece is the size up to which copying data costs less than making a
// separate record for it.
const smallPiece = 4 << 10

// Send implements [eventLoop.Conn].
func (c *Conn) Send(b []byte) {
	switch {
	case c.ended || c.finished || len(b) == 0:
		return
	case c.shake != nil:
		c.unsent = append(c.unsent, b...)
		return
	}
	if len(b) > smallPiece && len(c.unsent) > 0 && recordsFor(len(c.unsent)+len(b)) > recordsFor(len(b)) {
		c.flush() // Filling this record would cost a copy, and save no record.
	}
	if len(c.unsent) > 0 {
		// Fill the record that was begun.
		n := min(len(b), maxRecord-len(c.unsent))
		c.unsent = append(c.unsent, b[:n]...)
		if b = b[n:]; len(b) == 0 {
			return
		}
		c.flush()
	}
	if len(b) > smallPiece || c.loop.depth == 0 {
		c.write(b)
		return
	}
	if c.unsent == nil {
		c.unsent = c.loop.takeBuffer()
	}
	c.unsent = append(c.unsent, b...)
	if !c.gathering {
		c.gathering = true
		c.loop.gathering = append(c.loop.gathering, c)
	}
}

// recordsFor returns how many records these many bytes need.
func recordsFor(size int) int { return (size + maxRecord - 1) / maxRecord }

// Gathers implements [eventLoop.Gatherer].
func (c *Conn) Gathers(size int) bool { return loop.Gathers(c.raw, size) }

// flush sends the collected data.
func (c *Conn) flush() {
	c.gathering = false
	if c.unsent == nil || c.shake != nil {
		return
	}
	b := c.unsent
	c.unsent = nil
	if !c.ended {
		c.write(b)
	}
	c.loop.giveBuffer(b)
}

// maxBatch is the maximum amount of data that is encrypted for one call of Send
// on the raw connection.
const maxBatch = 4 * maxRecord

// write encrypts b and sends it. Several records are sent with one call, unless
// the raw connection gathers them. Otherwise, each would cause a system call.
func (c *Conn) write(b []byte) {
	l := c.loop
	for len(b) > 0 {
		piece := b[:min(len(b), maxBatch)]
		b = b[len(piece):]
		c.sending, c.batch = true, len(piece) > maxRecord && !c.Gathers(len(piece))
		_, err := c.tls.Write(piece)
		if c.batch {
			c.raw.Send(l.sealed)
			if l.sealed = l.sealed[:0]; cap(l.sealed) > maxSealed {
				l.sealed = nil
			}
		}
		c.sending, c.batch = false, false
		if err != nil {
			// Notify the handler later, since it may be in the middle of its
			// own work.
			if c.problem == nil {
				c.problem = err
				c.deliverLater()
			}
			return
		}
	}
}

// Pending implements [eventLoop.Conn]. During the handshake, it counts the data
// passed to Send; after it, the encrypted data.
func (c *Conn) Pending() int {
	if c.shake != nil {
		return len(c.unsent)
	}
	return c.raw.Pending()
}

// Held is the number of bytes in the connection's buffers: pending encrypted
// data, collected data that is not encrypted yet, and data that was received
// while paused.
func (c *Conn) Held() int { return c.raw.Pending() + len(c.unsent) + len(c.held) }

// Pause implements [eventLoop.Conn].
func (c *Conn) Pause() {
	if c.ended {
		return
	}
	c.paused = true
	if c.shake == nil {
		c.raw.Pause()
	}
}

// Resume implements [eventLoop.Conn].
func (c *Conn) Resume() {
	if !c.paused || c.ended {
		return
	}
	c.paused = false
	switch {
	case c.shake != nil:
	case len(c.held) > 0 || c.more || c.problem != nil || c.rawEOF:
		c.deliverLater() // not from within the caller's callback
	default:
		c.raw.Resume()
	}
}

// deliverLater posts a call of deliverHeld.
func (c *Conn) deliverLater() {
	if !c.posted {
		c.posted = c.loop.eventLoop.Post(func() {
			c.posted = false
			c.deliverHeld()
		})
	}
}

// CloseWrite implements [eventLoop.Conn]. It sends close_notify and a FIN.
func (c *Conn) CloseWrite() {
	if c.ended || c.finished {
		return
	}
	c.flush()
	c.finished = true
	if c.shake == nil {
		c.farewell()
		c.raw.CloseWrite()
	}
}

// farewell sends close_notify, once.
func (c *Conn) farewell() {
	c.sending = true
	_ = c.tls.CloseWrite() // fails if an alert was sent, which is sufficient
	c.sending = false
}

// Close implements [eventLoop.Conn]. It sends close_notify after all earlier data.
func (c *Conn) Close() {
	if c.ended {
		return
	}
	if c.shake != nil {
		c.abandon(Cancelled, nil)
		c.raw.Close()
		return
	}
	c.flush()
	if !c.finished {
		c.farewell()
	}
	c.end()
	c.raw.Close()
}

// Reset implements [eventLoop.Conn]. It sends no close_notify, which would mark the data as complete.
func (c *Conn) Reset() {
	if c.ended || c.shake != nil {
		c.Abort()
		return
	}
	c.flush()
	c.end()
	c.raw.Reset()
}

// Abort implements [eventLoop.Conn].
func (c *Conn) Abort() {
	if c.ended {
		return
	}
	if c.shake != nil {
		c.abandon(Cancelled, nil)
	}
	c.end()
	c.raw.Abort()
}

// Peer implements [eventLoop.Conn].
func (c *Conn) Peer() netip.AddrPort { return c.raw.Peer() }

// Transport returns the connection below TLS.
func (c *Conn) Transport() loop.Conn { return c.raw }

// Queued implements [eventLoop.Queuer].
func (c *Conn) Queued() int { return loop.Queued(c.raw) }

// Space implements [loop.Spacer].
func (c *Conn) Space() int { return loop.Space(c.raw) }

// Local implements [eventLoop.Near].
func (c *Conn) Local() netip.AddrPort { return loop.LocalOf(c.raw) }

// ConnectionState returns the result of the handshake. It must not be called
// before Opened.
func (c *Conn) ConnectionState() tls.ConnectionState {
	state := c.tls.ConnectionState()
	if c.examined != nil && c.examined.certError == 0 {
		state.VerifiedChains = c.examined.chains
	}
	return state
}

// examined is the result of [Acceptor.Examine].
type examined struct {
	chains    [][]*x509.Certificate
	certError int
}

// CertificateError returns the results of [Acceptor.Examine], if there is one.
func (c *Conn) CertificateError() (certError int, chains [][]*x509.Certificate) {
	if c.examined == nil {
		return 0, nil
	}
	return c.examined.certError, c.examined.chains
}

// end releases the connection's buffers and its handler.
func (c *Conn) end() {
	c.ended = true
	c.handler = nil
	c.in, c.held, c.problem = nil, nil, nil
	if c.unsent != nil {
		c.loop.giveBuffer(c.unsent)
		c.unsent = nil
	}
}

// wire is the net.Conn for [tls.Conn]. During the handshake, it is used by the
// handshake's coroutine. After that, it never waits.
type wire Conn
