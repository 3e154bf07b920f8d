// Package h3 serves HTTP/3 on an event loop. quic-go has only blocking calls, so goroutines wait in them and move
// bytes. All parsing and all state are on the loop, and so are all calls of a [Conn], a [Stream] and their handlers.
package h3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// Handler gets the requests of a connection.
type Handler interface {
	// Request begins a request, and must call s.Attach or abort the connection. end says that it has no body. req is
	// valid only during the call.
	Request(s *Stream, req *http2.Request, end bool)
	// Refused is called when the connection itself has answered or reset a request.
	Refused(err *http2.Error)
	// Flooded is called when the connection ends because the client has caused too much useless work.
	Flooded(err *http2.Error)
	// Settings returns the listener's current limits and timeouts.
	Settings() *frontend.HTTP
}

// Shared is what the connections of one loop share.
type Shared struct {
	codec   http3.Codec
	due     []*Stream // have frames to send in this round
	closing atomic.Int64
}

// Closing reports whether a client has yet to be told that its connection has ended. It may be called on any goroutine.
func (s *Shared) Closing() bool { return s.closing.Load() > 0 }

// Conn is a QUIC connection whose handshake is complete. It is a [loop.Conn] without a byte stream of its own, so that
// the limits, drains and lists of connections apply to it as to any other.
type Conn struct {
	loop   loop.Loop
	shared *Shared
	quic   *quic.Conn
	owner  loop.Handler // learns of the end; nil: it knows

	state     tls.ConnectionState
	chains    [][]*x509.Certificate
	certError int

	handler Handler // nil: the connection has not been admitted
	control *quic.SendStream
	streams map[*Stream]struct{} // those that are still read or written
	next    quic.StreamID        // the ID after the highest one that is served
	budgets http2.Budgets
	growth  growth
	leaving departure
	ended   bool // no stream is served any more
}

// Adopt passes a connection to a loop, on which accept makes its owner. It may be called on any goroutine.
func Adopt(l loop.Loop, shared *Shared, q *quic.Conn, at *frontend.Frontend, accept frontend.Accept) {
	c := &Conn{loop: l, shared: shared, quic: q, state: q.ConnectionState().TLS, streams: map[*Stream]struct{}{}}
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

// Serve begins to accept requests. strikes is as in [http2.Config]. The streams' windows grow from windows.
func (c *Conn) Serve(h Handler, strikes int, windows *http2.Windows) {
	c.growth.node = windows
	c.handler, c.budgets = h, http2.NewBudgets(strikes)
	control, err := c.quic.OpenUniStream()
	if err != nil { // RFC 9114 section 6.2 requires the client to allow it.
		c.fail(http3.StreamCreationError)
		return
	}
	c.control = control
	control.SetPriority(0, false)
	c.tell(http3.AppendPreface(nil))
	go c.acceptRequests()
	go c.acceptUnidirectional()
}

// tell writes to the control stream. That never waits: quic-go buffers one packet, even without flow control credit,
// and all frames of the stream are shorter than that.
func (c *Conn) tell(frame []byte) {
	if _, err := c.control.Write(frame); err != nil {
		c.end(http3.ClosedCriticalStream)
	}
}

// count charges an event to the client's budgets, and ends the connection if one is used up.
func (c *Conn) count(e http2.Event) {
	if err := c.budgets.Count(e, c.loop.Now()); err != nil && !c.ended {
		c.handler.Flooded(err)
		c.fail(http3.ExcessiveLoad)
	}
}

// end closes the QUIC connection at once. quic-go waits for the connection's goroutine, which the loop must not.
func (c *Conn) end(code http3.Code) {
	if c.ended {
		return
	}
	c.ended = true
	c.shared.closing.Add(1)
	go func() {
		defer c.shared.closing.Add(-1)
		_ = c.quic.CloseWithError(quic.ApplicationErrorCode(code), "")
	}()
}

// fail ends the connection because of the client's error. The owner learns of it in a later callback.
func (c *Conn) fail(code http3.Code) {
	c.end(code)
	c.abortStreams()
}

func (c *Conn) abortStreams() {
	for s := range c.streams {
		s.abort(http3.RequestCancelled)
	}
}

// lost is called when the QUIC connection has ended.
func (c *Conn) lost() {
	c.ended = true
	c.loop.Disarm(&c.leaving.timer)
	c.abortStreams()
	if c.owner != nil {
		c.owner.Closed(context.Cause(c.quic.Context()))
	}
}

// Close implements [loop.Conn]. It refuses further requests, and completes the others. Unlike a socket, the connection
// needs its process until then. So the owner is still told of the end, and should count the connection until that.
func (c *Conn) Close() {
	if c.handler == nil {
		c.end(http3.ExcessiveLoad)
		return
	}
	c.GoAway()
	c.announce(refusing)
}

// Reset implements [loop.Conn].
func (c *Conn) Reset() { c.Close() }

// Abort implements [loop.Conn].
func (c *Conn) Abort() {
	c.owner = nil
	if c.handler != nil && len(c.streams) == 0 {
		c.end(http3.NoError)
	}
	c.end(http3.RequestCancelled)
}

// Closed says that the receivers have given up their streams.
func (c *Conn) Closed() { c.abortStreams() }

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

// HeldByQUIC estimates the bytes that quic-go buffers, which it does not tell. Received data can fill the streams'
// windows, and unacknowledged data the congestion window, which is at most 10,000 packets.
func (c *Conn) HeldByQUIC() int {
	stats := c.quic.ConnectionStats()
	windows := (len(c.streams)+mostUnidirectional)*leastWindow + c.growth.taken()
	return min(int(stats.BytesReceived), windows) + int(min(stats.BytesSent, stats.CongestionWindow))
}

// ConnectionState returns the results of the TLS handshake.
func (c *Conn) ConnectionState() tls.ConnectionState { return c.state }

// CertificateError returns the results of [frontend.Frontend.Examine].
func (c *Conn) CertificateError() (int, [][]*x509.Certificate) { return c.certError, c.chains }
