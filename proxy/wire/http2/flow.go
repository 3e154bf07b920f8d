package http2

import (
	"encoding/binary"
	"slices"
)

// receiveData updates the stream for a received DATA frame of n bytes, of which
// size bytes are data without padding (RFC 9113 sections 6.9, 8.1.1).
func (s *Stream) receiveData(n, size int, end bool) *Error {
	switch {
	case s.remoteEnded:
		return ErrHalfClosed
	case !s.gotHead:
		return ErrNoHead
	case n > s.recvWindow:
		return ErrStreamWindow
	}
	if s.left >= 0 {
		if s.left -= int64(size); s.left < 0 || end && s.left > 0 {
			return ErrBodyLength
		}
	}
	s.recvWindow -= n
	s.unconsumed += n
	s.c.began(s)
	return nil
}

// consumed returns n received bytes to the stream's window. A window update is
// sent when half of the window can be returned, so that the peer can still use
// the other half meanwhile.
func (s *Stream) consumed(n int) {
	c := s.c
	s.unconsumed -= n
	if s.remoteEnded {
		if s.unconsumed == 0 { // The response may take long, and other streams need the memory.
			s.releaseGrowth()
		}
		return
	}
	s.credit += n
	if s.credit >= s.window/2 {
		c.adapt(s)
	}
	switch {
	case s.credit >= s.window/2:
		s.update()
		s.credit, s.advanced = 0, 0
	case s.owed() >= advanceStep && s.needsAdvance():
		s.update()
	}
}

// advanceStep is the credit that a client gets in advance while another of its streams is blocked. In
// that state, curl (8.23) sends only 64 KiB for each frame that it receives, or else once a second.
const advanceStep = 32 << 10

// needsAdvance reports whether only the client delays the stream, and another of its streams is blocked.
func (s *Stream) needsAdvance() bool {
	c := s.c
	blocked := func(other *Stream) bool { return other != s && other.recvWindow == 0 && !other.remoteEnded }
	return c.server && s.unconsumed < advanceStep && c.out.Pending() == 0 && slices.ContainsFunc(c.streams.open, blocked)
}

// owed returns the credit that the peer has not got yet.
func (s *Stream) owed() int { return s.credit - int(s.advanced) }

// update sends that credit.
func (s *Stream) update() {
	c, n := s.c, s.owed()
	if n == 0 {
		return
	}
	c.queue(appendWindowUpdate(c.buffer(), s.id, n))
	s.recvWindow += n
	s.advanced = int32(s.credit)
	c.unread(headerLength + 4)
}

// arrived returns the n bytes of a DATA frame to the connection's window, also if they are
// dropped. So half of that window is always open, and no frame can exceed it.
func (c *conn) arrived(n int) {
	c.credit += n
	if c.credit >= c.config.ConnWindow/2 {
		c.queue(appendWindowUpdate(c.buffer(), 0, c.credit))
		c.credit = 0
		c.unread(headerLength + 4)
	}
}

// windowFrame processes a WINDOW_UPDATE (RFC 9113 section 6.9).
func (c *conn) windowFrame(f *frame, p []byte) *Error {
	increment := int(binary.BigEndian.Uint32(p) & maxWindow)
	if increment < smallWindow {
		c.overhead()
	}
	if f.stream == 0 {
		switch {
		case increment == 0:
			return ErrNoIncrement
		case c.sendWindow+increment > maxWindow:
			return ErrConnWindow
		}
		c.sendWindow += increment
		c.widest = max(c.widest, c.sendWindow)
		return nil
	}
	if c.idle(f.stream) {
		return ErrIdle
	}
	s := c.streams.find(f.stream)
	switch {
	case s == nil:
		c.overhead() // the frame may have been sent before the stream ended
	case increment == 0:
		c.resetStream(s, ErrStreamIncrement)
	case s.sendWindow+increment > maxWindow:
		c.resetStream(s, ErrStreamWindow)
	default:
		s.sendWindow += increment
		c.waiting.enqueue(s)
	}
	return nil
}

// writeQueue has the streams that wait for room on the connection, in order.
type writeQueue []*Stream

// enqueue adds s to the waiting streams if it has data to write and its own
// window is open.
func (q *writeQueue) enqueue(s *Stream) {
	if s.wants && !s.queued && s.sendWindow > 0 {
		s.queued = true
		*q = append(*q, s)
	}
}

func (q *writeQueue) unqueue(s *Stream) {
	s.queued = false
	for i, x := range *q {
		if x == s {
			*q = append((*q)[:i], (*q)[i+1:]...)
			return
		}
	}
}

// room reports whether data can be sent on the connection. Its window must be
// open, and the system must have accepted all earlier data.
func (c *conn) room() bool {
	if len(c.buf) >= maxBatch {
		c.flush()
	}
	return c.sendWindow > 0 && c.out.Pending() == 0
}

// serve lets the waiting streams write, one after the other. No stream waits
// while there is room, so new streams do not overtake others.
func (c *conn) serve() {
	for len(c.waiting) > 0 && c.dead == nil && c.room() {
		s := c.waiting[0]
		c.waiting.unqueue(s)
		if s.sendWindow > 0 && s.wants {
			s.wants = false
			c.h.Writable(s)
		}
	}
}

// WriteData sends as much of b as the windows and the system accept, and
// returns the number of bytes. end says that the body ends after b. If not all
// of b was sent, the caller must keep the rest, stop reading from its source,
// and continue when the handler's Writable is called. The head must have been
// sent before.
func (s *Stream) WriteData(b []byte, end bool) int {
	c := s.c
	if s.closed || s.localEnded {
		return len(b)
	}
	n := 0
	for n < len(b) {
		if s.sendWindow <= 0 || !c.room() {
			s.wants = true
			c.waiting.enqueue(s)
			return n
		}
		size := min(len(b)-n, s.sendWindow, c.sendWindow, maxFrame)
		last := n+size == len(b)
		if !last && size < smallWindow {
			c.overhead()
		} else {
			c.nowhere.earn(2)
		}
		s.sendWindow -= size
		c.sendWindow -= size
		if c.sendWindow == 0 {
			c.shut = c.clock()
		}
		flags := frameFlags(0)
		if last && end {
			flags = flagEndStream
		}
		buf := appendFrame(c.buffer(), size, frameData, flags, s.id)
		c.queue(append(buf, b[n:n+size]...))
		n += size
	}
	if end {
		if len(b) == 0 {
			c.queue(appendFrame(c.buffer(), 0, frameData, flagEndStream, s.id))
		}
		s.endLocal()
	}
	return n
}

// endLocal is called after END_STREAM was queued.
func (s *Stream) endLocal() {
	s.localEnded = true
	s.wants = false
	s.c.settle(s)
}
