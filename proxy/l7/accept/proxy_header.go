package accept

import (
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/tlsconn"
	"github.com/pharos-lb/pharos/proxy/wire/proxyproto"
)

// headerReader handles a client connection that must begin with a PROXY protocol header, even before TLS. After the
// header, it passes all events on to the next handler.
type headerReader struct {
	loop.Passthrough
	g     *Gate
	l     *listener.Listener
	port  *listener.Listener // see Gate.Accept
	conn  loop.Conn
	timer loop.Timer
	in    []byte // the received part of the header, at most 16+proxyproto.MaxLength bytes
	since time.Duration
	index int // in g.headers
	gone  bool
}

// readHeader awaits the header of a connection.
func (g *Gate) readHeader(l, port *listener.Listener, conn loop.Conn) loop.Handler {
	r := &headerReader{g: g, l: l, port: port, conn: conn, since: g.Loop.Now(), index: len(g.headers)}
	g.headers = append(g.headers, r)
	r.timer.Fire = func() { r.refuse(errNoHeader) }
	g.Loop.Arm(&r.timer, l.Frontend().HTTP.Header)
	g.Open.Add(1)
	l.Open.Add(1)
	return r
}

// errNoHeader says that the header did not come in time, or that the client left before it.
const errNoHeader proxyproto.Error = "no PROXY protocol header"

// proxiedConn is a connection with the addresses from its PROXY header.
type proxiedConn struct {
	loop.Conn
	source, destination netip.AddrPort
}

// Peer returns the address of the original client.
func (c *proxiedConn) Peer() netip.AddrPort { return c.source }

// Local returns the address that the original client connected to.
func (c *proxiedConn) Local() netip.AddrPort { return c.destination }

// Queued implements [loop.Queuer].
func (c *proxiedConn) Queued() int { return loop.Queued(c.Conn) }

// Space implements [loop.Spacer].
func (c *proxiedConn) Space() int { return loop.Space(c.Conn) }

// Gathers implements [loop.Gatherer].
func (c *proxiedConn) Gathers(size int) bool { return loop.Gathers(c.Conn, size) }

// Unwrapped returns a client's connection as the engine knows it. Only that one can be used for splice(2) and sendfile(2).
func Unwrapped(c loop.Conn) loop.Conn {
	if r, ok := c.(*proxiedConn); ok {
		return r.Conn
	}
	return c
}

// Introduced reports whether a PROXY header has named the client of a TLS connection.
func Introduced(c loop.Conn) (ok bool) {
	if secure, is := c.(*tlsconn.Conn); is {
		_, ok = secure.Transport().(*proxiedConn)
	}
	return ok
}

// Data implements [loop.Handler].
func (r *headerReader) Data(b []byte) {
	switch {
	case r.Next != nil:
		r.Next.Data(b)
		return
	case r.gone:
		return
	}
	if len(r.in) > 0 {
		r.in = append(r.in, b...)
		b = r.in
	}
	h, n, err := proxyproto.Parse(b)
	if err == nil && h.Datagram {
		err = proxyproto.ErrFamily // a header for datagrams is not valid on a TCP connection
	}
	switch {
	case err != nil:
		r.refuse(err)
		return
	case n == 0:
		r.in = append(r.in[:0], b...)
		return
	}
	conn := r.conn
	if h.Source.IsValid() { // without an address, the peer itself is the client
		conn = &proxiedConn{conn, Unmapped(h.Source), Unmapped(h.Destination)}
	}
	// The session is counted before the header reader ends. Otherwise a drain could see no open connection.
	r.Next = r.g.admit(r.l, r.port, conn)
	r.forget()
	r.in = nil
	if n < len(b) {
		r.Next.Data(b[n:])
	}
}

// EOF implements [loop.Handler].
func (r *headerReader) EOF() {
	if r.Next != nil {
		r.Next.EOF()
		return
	}
	r.refuse(errNoHeader)
}

// Closed implements [loop.Handler].
func (r *headerReader) Closed(err error) {
	if r.Next != nil {
		r.Next.Closed(err)
		return
	}
	r.refuse(errNoHeader)
}

// refuse closes a connection without a valid header. It sends no response, since the peer's protocol is unknown.
func (r *headerReader) refuse(why error) {
	if r.gone {
		return
	}
	r.l.Accepted.Add(1)
	r.l.Unintroduced.Add(1)
	if g, now := r.g, r.g.Loop.Now(); g.warned == 0 || now-g.warned >= warnEvery {
		g.warned = now
		g.Log.Warn("a connection without a PROXY protocol header came from a source in accept_proxy", "listener", r.l.Name, "source", r.conn.Peer(), "reason", why.Error())
	}
	r.close()
}

// warnEvery limits how often a loop logs a warning that any client can cause.
const warnEvery = time.Second

// close closes the connection, and forgets it.
func (r *headerReader) close() {
	if !r.gone {
		r.conn.Close()
		r.forget()
	}
}

// forget removes a finished reader from the loop's list.
func (r *headerReader) forget() {
	g := r.g
	r.gone = true
	g.Loop.Disarm(&r.timer)
	last := len(g.headers) - 1
	g.headers[r.index] = g.headers[last]
	g.headers[r.index].index = r.index
	g.headers[last] = nil
	g.headers = g.headers[:last]
	g.Open.Add(-1)
	r.l.Open.Add(-1)
}

// CloseSilentIf closes the chosen ones of the connections whose header has not come. since is when they were accepted.
func (g *Gate) CloseSilentIf(chosen func(l *listener.Listener, since time.Duration) bool) {
	for _, r := range slices.Backward(g.headers) { // backwards, since the last one takes the place of one that leaves
		if chosen(r.l, r.since) {
			r.close()
		}
	}
}
