// Package h3 serves HTTP/3 on an event loop. quic-go has only blocking calls, so goroutines wait in them and move
// bytes. All parsing and all state are on the loop, and so are all calls of a [Conn], a [Stream] and their handlers.
package h3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// Handler gets the requests of a connection.
type Handler interface {
	// Request begins a request, and must call s.Attach. end says that it has no body. req is valid only during the call.
	Request(s *Stream, req *http2.Request, end bool)
	// Refused is called when the connection itself has answered or reset a request.
	Refused(err *http2.Error)
}

// Conn is a QUIC connection whose handshake is complete. It is a [loop.Conn] without a byte stream of its own, so that
// the limits, drains and lists of connections apply to it as to any other.
type Conn struct {
	loop  loop.Loop
	quic  *quic.Conn
	owner loop.Handler // learns of the end

	state     tls.ConnectionState
	chains    [][]*x509.Certificate
	certError int

	handler Handler
	codec   *http3.Codec
	limits  http1.Limits
	header  time.Duration // how long the head of a request may take
	control *quic.SendStream
	streams map[*Stream]struct{} // those that are still read or written
	next    quic.StreamID        // the ID after the highest one seen

	goAways  int        // after the first, streams are still served; after the second, new ones are not
	settling loop.Timer // runs while a leaving connection has no stream
	sent     uint64     // the packets that had been sent when settling was armed
	closed   bool       // the owner and the handler get no more calls
}

// Adopt passes a connection to a loop, on which accept makes its owner. It may be called on any goroutine.
func Adopt(l loop.Loop, q *quic.Conn, at *frontend.Frontend, accept frontend.Accept) {
	c := &Conn{loop: l, quic: q, state: q.ConnectionState().TLS, streams: map[*Stream]struct{}{}}
	c.settling.Fire = c.settled
	if at.Examine != nil {
		if c.chains, c.certError = at.Examine(c.state); c.certError == 0 {
			c.state.VerifiedChains = c.chains
		}
	}
	if !l.Post(func() { c.owner = accept(l, c) }) {
		c.end(http3.NoError)
		return
	}
	context.AfterFunc(q.Context(), func() { l.Post(c.lost) })
}

// Serve begins to accept requests. codec is shared by the loop's connections.
func (c *Conn) Serve(h Handler, codec *http3.Codec, settings *frontend.HTTP) {
	c.handler, c.codec, c.limits, c.header = h, codec, settings.Limits, settings.Header
	control, err := c.quic.OpenUniStream()
	if err != nil || control.TryWriteAll(http3.AppendPreface(nil)) != nil { // RFC 9114 section 6.2 requires room for both.
		c.fail(http3.StreamCreationError)
		return
	}
	c.control = control
	go c.acceptRequests()
	go c.acceptUnidirectional()
}

// GoAway begins a graceful shutdown (RFC 9114 section 5.2). The first call tells the client to send no more requests,
// and the second also refuses those that are on their way. The connection closes itself after its last response.
func (c *Conn) GoAway() {
	if c.goAways < 2 && c.control != nil {
		id := [...]uint64{http3.MaxStreamID, uint64(c.next)}[c.goAways]
		_ = c.control.TryWriteAll(http3.AppendGoAway(nil, id)) // Without flow control credit, the client learns it from the close.
		c.goAways++
	}
	c.settle()
}

// quiet is how long a leaving connection must have sent nothing before it is closed. A close discards what the client
// has not acknowledged, which quic-go does not tell. But it would have sent that again.
const quiet = time.Second

// settle closes a leaving connection once it has no stream, and its data has arrived.
func (c *Conn) settle() {
	if (c.goAways > 0 || c.closed) && len(c.streams) == 0 && !c.settling.Armed() && c.quic.Context().Err() == nil {
		stats := c.quic.ConnectionStats()
		c.sent = stats.PacketsSent
		c.loop.Arm(&c.settling, quiet+4*stats.SmoothedRTT)
	}
}

func (c *Conn) settled() {
	if len(c.streams) == 0 && c.quic.ConnectionStats().PacketsSent == c.sent {
		c.end(http3.NoError)
		return
	}
	c.settle()
}

// end closes the QUIC connection at once. quic-go waits for the connection's goroutine, which the loop must not.
func (c *Conn) end(code http3.Code) {
	go func() { _ = c.quic.CloseWithError(quic.ApplicationErrorCode(code), "") }()
}

// fail ends the connection because of the client's error. The owner learns of it in a later callback.
func (c *Conn) fail(code http3.Code) {
	c.end(code)
	for s := range c.streams {
		s.broken()
	}
}

// lost is called when the QUIC connection has ended.
func (c *Conn) lost() {
	c.loop.Disarm(&c.settling)
	for s := range c.streams {
		s.broken()
	}
	if !c.closed {
		c.closed = true
		c.owner.Closed(context.Cause(c.quic.Context()))
	}
}

// Close implements [loop.Conn]. Responses that were written completely are still delivered.
func (c *Conn) Close() {
	c.closed = true
	if c.handler == nil { // It was not admitted.
		c.end(http3.ExcessiveLoad)
		return
	}
	c.GoAway()
	c.GoAway()
}

// Reset implements [loop.Conn].
func (c *Conn) Reset() { c.Close() }

// Abort implements [loop.Conn].
func (c *Conn) Abort() {
	c.closed = true
	c.end(http3.RequestCancelled)
}

// Closed resets the streams whose responses are incomplete. Their receivers have given them up.
func (c *Conn) Closed() {
	for s := range c.streams {
		if !s.out.ended {
			s.cancel(http3.RequestCancelled)
		}
	}
}

// Finished is always false, since the connection closes itself.
func (c *Conn) Finished() bool { return false }

// Buffered returns the bytes that the streams hold outside of quic-go.
func (c *Conn) Buffered() (n int) {
	for s := range c.streams {
		n += cap(s.in.section) + cap(s.out.queued) + s.out.writing
	}
	return n
}

// These methods of [loop.Conn] are about a byte stream.
func (c *Conn) Send([]byte)  {}
func (c *Conn) Pending() int { return 0 }
func (c *Conn) Pause()       {}
func (c *Conn) Resume()      {}
func (c *Conn) CloseWrite()  {}

// Peer implements [loop.Conn]. It changes when the client has migrated, and has proved its new address.
func (c *Conn) Peer() netip.AddrPort { return addressOf(c.quic.RemoteAddr()) }

// Local implements [loop.Near].
func (c *Conn) Local() netip.AddrPort { return addressOf(c.quic.LocalAddr()) }

func addressOf(a net.Addr) netip.AddrPort {
	p := a.(*net.UDPAddr).AddrPort()
	return netip.AddrPortFrom(p.Addr().Unmap(), p.Port())
}

// ConnectionState returns the results of the TLS handshake.
func (c *Conn) ConnectionState() tls.ConnectionState { return c.state }

// CertificateError returns the results of [frontend.Frontend.Examine].
func (c *Conn) CertificateError() (int, [][]*x509.Certificate) { return c.certError, c.chains }
