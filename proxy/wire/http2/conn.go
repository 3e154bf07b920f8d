package http2

import (
	"time"

	"golang.org/x/net/http2/hpack"
)

// conn is the common part of client and server connections.
type conn struct {
	sendQueue
	floodLimits

	config Config
	server bool // this side is the server
	h      Handler
	sh     ServerHandler // nil on the client side
	ch     ClientHandler // nil on the server side

	dead *Error // the connection has ended; nothing is processed any more

	// Received frames.
	preface  string // the part that has not been received yet
	settled  bool   // the peer's first SETTINGS have arrived
	frames   frameBuffer
	data     payload
	block    *block // an incomplete header block; nil: none
	decoder  *hpack.Decoder
	lastSeen uint32 // highest stream that the client began
	lastDone uint32 // highest stream that was passed to the handler

	encoder encoder

	// Streams.
	streams streams
	ours    resetRing // streams that this side has reset
	nextID  uint32    // id of the next stream that a client opens
	waiting writeQueue

	// Flow control.
	sendWindow    int           // never below 0
	widest        int           // the most that sendWindow has been
	shut          time.Duration // when sendWindow last fell to 0
	credit        int           // bytes received, but not yet returned by WINDOW_UPDATE
	initialWindow int           // the peer's initial window for new streams
	peerStreams   int           // number of streams that the server allows
	growth        growth

	// Shutdown.
	goingAway goAwayState
	peerLast  uint32 // the server processes no stream above this one
	peerAway  bool
	pings     pings
}

func (c *conn) init(shared *Shared, out Output, config *Config) {
	c.shared, c.out, c.config = shared, out, *config
	c.decoder = hpack.NewDecoder(tableSize, c.field)
	c.decoder.SetMaxStringLength(2 * config.Limits.Head)
	c.encoder.limit = tableSize
	c.sendWindow, c.initialWindow = defaultWindow, defaultWindow
	c.peerStreams = assumedStreams
	c.peerLast = maxStreamID
	c.floodLimits = newFloodLimits(config.Strikes)
}

// tableSize is the size of both HPACK tables. It is the protocol's default, so
// that it is valid before SETTINGS have arrived.
const tableSize = 4096

// Feed processes received bytes. now is the time by a monotonic clock. b is not
// kept. Feed calls the handler, and sends the frames that were queued on this
// and other connections.
//
// After an error, the connection has ended: Reset was called for every open
// stream, and the GOAWAY was sent. The caller closes the transport, as after
// the last response of HTTP/1.1, so that the peer can still read the GOAWAY.
func (c *conn) Feed(b []byte, now time.Duration) *Error {
	c.now = now
	if c.dead != nil {
		return c.dead
	}
	if err := c.receive(b); err != nil {
		c.doom(err)
	}
	c.round()
	return c.dead
}

// Drained must be called when Output.Pending has fallen to 0.
func (c *conn) Drained(now time.Duration) *Error {
	c.now = now
	if c.dead == nil {
		c.control = 0
		c.round()
	}
	return c.dead
}

// round does the work at the end of each call: waiting streams may write, a
// doomed connection ends, and all queued frames are sent.
func (c *conn) round() {
	if c.doomed == nil {
		c.serve()
	}
	if c.doomed != nil {
		c.fail(c.doomed)
	}
	c.shared.Flush()
}

// fail ends the connection with an error.
func (c *conn) fail(err *Error) {
	c.queue(appendGoAway(c.buffer(), c.lastDone, err.Code, err.Reason))
	c.dead = err
	c.end(Reset{Code: err.Code, Err: err})
}

// Closed must be called when the transport has closed or the caller is about to
// close it. It calls Reset for every open stream. After that, the connection
// cannot be used any more.
func (c *conn) Closed() {
	if c.dead == nil {
		c.dead = errTransport
		c.end(Reset{Code: Cancel})
	}
	c.shared.Flush()
}

var errTransport = &Error{Code: NoError, Reason: "the transport is closed"}

// end calls Reset for every open stream and releases memory.
func (c *conn) end(why Reset) {
	for len(c.streams.open) > 0 {
		s := c.streams.open[len(c.streams.open)-1]
		c.remove(s)
		c.h.Reset(s, why)
	}
	c.frames.in = nil
	if c.block != nil {
		c.shared.releaseBlock(c.block)
		c.block = nil
	}
	c.data = payload{}
	c.waiting = nil
}

// Streams is the number of open streams.
func (c *conn) Streams() int { return len(c.streams.open) }

// Buffered is the number of bytes that the connection keeps between calls: the
// beginning of an incomplete frame or head, and queued frames.
func (c *conn) Buffered() int {
	n := cap(c.frames.in) + len(c.buf)
	if c.block != nil {
		n += c.block.size + cap(c.block.crumbs)
	}
	return n
}
