package tlsconn

import (
	"crypto/tls"
	"errors"
	"io"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
)

var (
	errCancelled = errors.New("handshake was cancelled")
	errGaveWay   = errors.New("handshake was dropped to make room for newer ones")
)

const (
	// maxUnread is the amount of unprocessed data during the handshake at which
	// reading from the peer is paused. The engine delivers up to 64 KiB at a
	// time, which may come in addition.
	maxUnread = 16 << 10
	// lingerWithin is how long the connection stays open after a failed
	// handshake, so that the peer can read the alert. If it were closed while
	// the peer sends, the kernel would reset it, and the alert would be lost.
	lingerWithin = time.Second
	maxLinger    = 256 << 10
	// authorityProtocol is spoken by certificate authorities that check a domain. The handshake is
	// all that they need, and it asks for no certificate of the client. So the connection must not
	// carry anything else (RFC 8737 section 3).
	authorityProtocol = "acme-tls/1"
)

// handshake is the TLS handshake of one connection.
type handshake struct {
	c       *Conn
	config  *tls.Config
	accept  *Acceptor // nil: the connection was dialled
	timer   loop.Timer
	since   time.Duration
	queued  time.Duration // This is when the handshake asked for its latest turn.
	delayed time.Duration // This is how long the handshake has waited for turns since the last call of Prolong.
	timed   bool          // the timer is running, and the result will be counted

	silence, place links // links in loop.silent, and in a list of turns

	coroutine *coroutine // It is nil before the first turn, and after the last one.

	in     []byte // data from the peer
	eof    bool
	cause  error // This says why the handshake was closed. It is nil if it was not closed.
	paused bool  // the raw connection is paused, because of too much unprocessed data
	err    error
}

func newHandshake(c *Conn, config *tls.Config, a *Acceptor) *handshake {
	h := &handshake{c: c, config: config, accept: a}
	h.timer.Fire = func() { h.expire() }
	return h
}

// begin starts the timer of the handshake.
func (h *handshake) begin() {
	h.c.loop.turns.all.open.Add(1)
	h.timed = true
	h.since = h.c.loop.eventLoop.Now()
	h.c.loop.eventLoop.Arm(&h.timer, h.c.loop.turns.all.limits.Timeout)
}

// data processes received data.
func (h *handshake) data(b []byte) {
	h.in = append(h.in, b...)
	if len(h.in) > maxUnread && !h.paused {
		h.paused = true
		h.c.raw.Pause()
	}
	h.c.loop.turns.ready(h)
	if h.silence.in != nil { // the ClientHello was incomplete before this call
		whole, wrong, why := sniff(h.in)
		switch {
		case wrong:
			h.c.refuse(why, nil)
			return
		case whole:
			h.silence.in.remove(h)
			h.in = splitHello(h.in)
			h.join()
		}
	}
}

// join requests the first turn.
func (h *handshake) join() {
	if !h.c.loop.turns.join(h) {
		h.c.refuse(Overloaded, nil)
	}
}

// end is called when the peer has closed its sending side.
func (h *handshake) end() {
	if h.silence.in != nil {
		h.c.refuse(PeerGone, nil)
		return
	}
	if t := &h.c.loop.turns; h.place.in == &t.fresh && t.congested() {
		h.c.refuse(Overloaded, nil) // The client has given up, so its turn would be wasted.
		return
	}
	h.eof = true
	h.c.loop.turns.ready(h)
}

// give aborts a handshake that has begun, with an error.
func (h *handshake) give(cause error) {
	h.cause = cause
	h.c.loop.turns.drop(h)
	h.proceed()
}

// run performs the handshake in a coroutine.
func (h *handshake) run() {
	c := h.c
	if h.accept != nil {
		c.tls = tls.Server((*wire)(c), h.config)
	} else {
		c.tls = tls.Client((*wire)(c), h.config)
	}
	h.err = c.tls.Handshake()
}

// proceed gives the handshake a turn, and processes its output.
func (h *handshake) proceed() {
	c, t := h.c, &h.c.loop.turns
	if h.coroutine == nil {
		h.coroutine = c.loop.coroutines.take(h)
		t.all.begun.Add(1)
	}
	co := h.coroutine
	waits := co.resume()
	if len(co.out) > 0 && !c.ended {
		c.raw.Send(co.out)
	}
	co.out = co.out[:0]
	if waits {
		t.resting.add(h)
		if h.paused && len(h.in) <= maxUnread {
			h.paused = false
			c.raw.Resume()
		}
		return
	}
	h.coroutine = nil
	c.loop.coroutines.give(co)
	t.all.begun.Add(-1)
	c.shake = nil
	if !c.ended {
		c.settle(h)
	}
}

// read is the Read method for tls.Conn in the coroutine. While it waits, the
// loop does other work.
func (h *handshake) read(p []byte) (int, error) {
	for {
		switch {
		case h.cause != nil:
			return 0, h.cause
		case len(h.in) > 0:
			n := h.c.frame.next(h.in, len(p))
			copy(p, h.in[:n])
			h.in = h.in[n:]
			return n, nil
		case h.eof:
			return 0, io.EOF
		}
		h.coroutine.wait()
	}
}

// write is the Write method for tls.Conn in the coroutine. The bytes of a turn are
// sent together.
func (h *handshake) write(p []byte) (int, error) {
	if h.cause != nil {
		return 0, h.cause
	}
	h.coroutine.out = append(h.coroutine.out, p...)
	return len(p), nil
}

// expire is called when the handshake took too long.
func (h *handshake) expire() {
	c := h.c
	if c.lingering {
		c.lingering = false
		c.raw.Close()
		return
	}
	switch {
	case c.shake != h || c.ended:
	case h.accept != nil:
		c.refuse(TimedOut, nil)
	case h.coroutine == nil: // After the first turn, only the dialler's own timeout counts, which may be longer.
		c.refuse(Overloaded, nil)
	}
}

// Prolong must be called when the connect timeout of a dialled connection expires. If its handshake has waited for
// turns, that time was not the server's. Prolong then arms the timer again for that time, and reports true.
func Prolong(conn loop.Conn, timer *loop.Timer) bool {
	c, ok := conn.(*Conn)
	if !ok || c.shake == nil || c.ended {
		return false
	}
	h, t := c.shake, &c.loop.turns
	waits := h.place.in != nil && h.place.in != &t.resting
	if waits {
		h.delayed, h.queued = h.delayed+t.now()-h.queued, t.now()
	}
	if h.delayed == 0 && !waits {
		return false
	}
	c.loop.eventLoop.Arm(timer, max(h.delayed, loop.Tick))
	h.delayed = 0
	return true
}

// count counts the result of the handshake, and stops the timer.
func (h *handshake) count(f func(*Counts)) {
	h.timed = false
	all := h.c.loop.turns.all
	all.open.Add(-1)
	h.c.loop.eventLoop.Disarm(&h.timer)
	if h.silence.in != nil {
		h.silence.in.remove(h)
	}
	f(&all.counts)
	if h.accept != nil && h.accept.Counts != nil {
		f(h.accept.Counts)
	}
}

// settle continues after the end of the handshake.
func (c *Conn) settle(h *handshake) {
	if h.err != nil {
		c.shake = h
		c.refuse(reasonFor(h.err), h.err)
		c.shake = nil
		return
	}
	state := c.tls.ConnectionState()
	if h.accept != nil && state.NegotiatedProtocol == authorityProtocol {
		c.shake = h
		c.refuse(Cancelled, nil)
		c.shake = nil
		return
	}
	if h.accept != nil && h.accept.Examine != nil {
		c.examined = new(examined)
		c.examined.chains, c.examined.certError = h.accept.Examine(state)
		state = c.ConnectionState()
	}
	h.count(func(n *Counts) {
		if state.DidResume {
			n.resumed.Add(1)
		} else {
			n.full.Add(1)
		}
	})
	c.held = h.in
	early := c.unsent
	c.unsent = nil
	c.loop.enter()
	if h.accept != nil {
		if handler := h.accept.Accepted(c, state); !c.ended {
			c.handler = handler
		}
	} else {
		c.write(early)
		if c.finished {
			c.farewell()
			c.raw.CloseWrite()
		}
		c.handler.Opened()
		if len(early) > 0 && !c.ended && c.raw.Pending() == 0 {
			c.handler.Drained()
		}
	}
	c.loop.leave()
	if c.ended {
		return
	}
	if c.paused {
		c.raw.Pause()
		return
	}
	c.deliverHeld()
}

// abandon ends a handshake without notifying the peer or the connection's
// handler. It must be called on the loop. The caller must close the raw
// connection.
func (c *Conn) abandon(why Reason, err error) {
	h := c.shake
	if h.timed {
		h.count(func(n *Counts) { n.failed[why].Add(1) })
		if h.accept != nil && h.accept.Failed != nil {
			h.accept.Failed(&HandshakeError{Peer: c.raw.Peer(), Reason: why, Err: err})
		}
	}
	c.end()
	if h.coroutine != nil {
		h.give(errCancelled)
		return
	}
	c.loop.turns.drop(h)
	c.shake = nil
}

// refuse ends a handshake, and closes the connection in a way that lets the
// peer read the alert.
func (c *Conn) refuse(why Reason, err error) {
	h, handler := c.shake, c.handler
	c.abandon(why, err)
	if handler != nil {
		c.raw.Close()
		c.loop.enter()
		handler.Closed(&HandshakeError{Peer: c.raw.Peer(), Reason: why, Err: err})
		c.loop.leave()
		return
	}
	if c.rawEOF || why == TimedOut || why == PeerGone || why == Overloaded || why == GaveWay {
		c.raw.Close()
		return
	}
	c.lingering, c.control = true, 0
	c.raw.CloseWrite()
	c.raw.Resume()
	c.loop.eventLoop.Arm(&h.timer, lingerWithin)
}
