package http2

import "time"

// ClientConn is a connection to a server.
type ClientConn struct{ conn }

// NewClientConn makes a connection, which is ready for requests at once. It
// queues the preface and its SETTINGS. config must be valid.
func NewClientConn(shared *Shared, out Output, config *Config, h ClientHandler) *ClientConn {
	c := &ClientConn{}
	c.init(shared, out, config)
	c.h, c.ch = h, h
	c.nextID, c.growth.dialled = 1, c.clock()
	c.start()
	return c
}

// Available returns how many more requests the connection accepts now. It is 0
// if the limit of either side is reached, or if the connection is shutting down
// or has ended.
func (c *ClientConn) Available() int {
	if c.dead != nil || c.doomed != nil || c.peerAway || c.goingAway != staying || c.nextID > maxStreamID-2*maxStreamsEver {
		return 0
	}
	return max(min(c.peerStreams, c.config.MaxStreams)-len(c.streams.open), 0)
}

// MaxStreams returns how many requests may be open at the same time by the
// limits of both sides. Until the server's SETTINGS have arrived, a default is
// assumed for its limit (RFC 9113 section 5.1.2).
func (c *ClientConn) MaxStreams() int { return min(c.peerStreams, c.config.MaxStreams) }

// SendWindow returns how many bytes the server's window for the connection allows now.
func (c *ClientConn) SendWindow() int { return c.sendWindow }

// ShutFor returns for how long that window has been used up; 0 if it is open.
func (c *ClientConn) ShutFor() time.Duration {
	if c.sendWindow > 0 {
		return 0
	}
	return c.clock() - c.shut
}

// SendWindowSizes returns the sizes of the server's windows when nothing is unread. known is false before its SETTINGS.
func (c *ClientConn) SendWindowSizes() (stream, conn int, known bool) {
	return c.initialWindow, max(c.widest, defaultWindow), c.settled
}

// maxStreamsEver is the largest possible MaxStreams. The last ids stay unused,
// so that Available need not check whether there are enough ids.
const maxStreamsEver = 10_000

// NewStream sends a request. end says that it has no body. Hop-by-hop fields of
// req are left out, see [Request]. NewStream returns nil if Available is 0.
func (c *ClientConn) NewStream(req *Request, end bool) *Stream {
	if c.Available() == 0 {
		return nil
	}
	s := c.open(c.nextID)
	c.nextID += 2
	s.toHead = string(req.Method) == "HEAD"
	s.headSent = true
	start := len(c.buffer())
	b := beginBlock(c.buf)
	b = c.encoder.begin(b)
	b = c.encoder.requestLine(b, req)
	b = c.encoder.fields(b, req.Fields, false)
	if req.Trailers {
		b = c.encoder.field(b, []byte("te"), []byte("trailers"))
	}
	c.queue(endBlock(b, start, endFlag(end), s.id))
	if end {
		s.localEnded = true
	}
	return s
}

// takeResponse processes the head of a response (RFC 9113 section 8.3.2).
func (c *conn) takeResponse(s *Stream, b *block) {
	if b.err == nil {
		b.makeResponse()
	}
	if b.err != nil {
		c.resetStream(s, b.err)
		return
	}
	res := &b.response
	if res.Status < 200 {
		c.overhead() // limits the number of interim responses
		c.ch.Response(s, res, false)
		return
	}
	if s.left = b.length; s.toHead || res.Status == 204 || res.Status == 304 {
		// This response has no body. Its Content-Length is that of another
		// response (RFC 9110 section 8.6).
		s.left = 0
	} else if b.end && b.length > 0 {
		c.resetStream(s, ErrBodyLength)
		return
	}
	s.gotHead = true
	s.remoteEnded = b.end
	c.ch.Response(s, res, b.end)
	c.settle(s)
}

// makeResponse fills b.response from a complete block.
func (b *block) makeResponse() {
	for kind, seen := range b.seen {
		if seen != (kind == pseudoStatus) {
			b.err = ErrPseudo
			return
		}
	}
	v := b.pseudo[pseudoStatus]
	if len(v) != 3 || v[0] < '1' || v[0] > '5' || v[1] < '0' || v[1] > '9' || v[2] < '0' || v[2] > '9' {
		b.err = ErrStatus
		return
	}
	status := int(v[0]-'0')*100 + int(v[1]-'0')*10 + int(v[2]-'0')
	// HTTP/2 has no status 101 (RFC 9113 section 8.6), and interim responses
	// must not end the stream (section 8.1).
	if status == 101 || status < 200 && b.end {
		b.err = ErrStatus
		return
	}
	b.response = Response{Status: status, Fields: b.fields, ContentLength: b.length}
}
