package http2

import (
	"slices"
	"sort"
	"time"
)

// Stream is one request with its response. After it has ended, because both
// sides have ended it or it was reset, its methods do nothing.
type Stream struct {
	// User is for the caller, to store a reference to its own state.
	User any

	c           *conn
	id          uint32
	advanced    int32         // the part of credit that was returned already
	sendWindow  int           // negative if the peer has reduced it (RFC 9113 section 6.9.2)
	window      int           // number of bytes that the peer may send before Consume is called
	recvWindow  int           // remaining part of window
	unconsumed  int           // bytes received, but not consumed
	credit      int           // bytes consumed since the last regular WINDOW_UPDATE
	updated     time.Duration // time of the last WINDOW_UPDATE, or of the first data
	left        int64         // remaining bytes of the body according to Content-Length; -1: unknown
	closed      bool
	localEnded  bool
	remoteEnded bool
	headSent    bool // the (final) head
	gotHead     bool // the (final) head
	toHead      bool // the method is HEAD
	wants       bool // WriteData did not send everything
	queued      bool // the stream is in c.waiting
}

// ID is the stream's identifier, for logs.
func (s *Stream) ID() uint32 { return s.id }

// Ended reports whether the stream has ended.
func (s *Stream) Ended() bool { return s.closed }

// Reset ends the stream at once. Use the code Cancel if the stream is no longer
// needed, InternalError if it cannot be completed, and NoError after a complete
// response to an incomplete request (RFC 9113 section 8.1). The handler's Reset
// is not called.
func (s *Stream) Reset(code Code) {
	if s.closed {
		return
	}
	c := s.c
	c.queueReset(s.id, code)
	// The peer may use both windows until it gets the reset.
	if !s.remoteEnded {
		c.late = min(c.late+s.recvWindow, c.config.ConnWindow)
	}
	c.remove(s)
}

// Consume returns n bytes of data to the peer's window after they were
// forwarded. n must not exceed the number of received bytes.
func (s *Stream) Consume(n int) {
	if !s.closed {
		s.consumed(min(n, s.unconsumed))
	}
}

// streams has the open streams sorted by id. New streams have the highest id,
// so a sorted slice is sufficient, and no map is needed.
type streams struct{ open []*Stream }

func (t *streams) place(id uint32) int {
	if n := len(t.open); n == 0 || t.open[n-1].id < id {
		return n
	}
	return sort.Search(len(t.open), func(i int) bool { return t.open[i].id >= id })
}

func (t *streams) find(id uint32) *Stream {
	if i := t.place(id); i < len(t.open) && t.open[i].id == id {
		return t.open[i]
	}
	return nil
}

func (t *streams) remove(s *Stream) {
	i := t.place(s.id)
	copy(t.open[i:], t.open[i+1:])
	t.open[len(t.open)-1] = nil
	t.open = t.open[:len(t.open)-1]
}

// open makes a stream. Its id must be higher than all others.
func (c *conn) open(id uint32) *Stream {
	s := &Stream{c: c, id: id, sendWindow: c.initialWindow, window: c.config.StreamWindow, recvWindow: c.config.StreamWindow, left: -1}
	c.streams.open = append(c.streams.open, s)
	return s
}

// remove removes a stream that has ended.
func (c *conn) remove(s *Stream) {
	s.closed = true
	c.streams.remove(s)
	if s.queued {
		c.waiting.unqueue(s)
	}
	s.releaseGrowth()
}

// settle removes the stream if both sides have ended it.
func (c *conn) settle(s *Stream) {
	if s.localEnded && s.remoteEnded && !s.closed {
		c.remove(s)
		c.resets.earn(1)
	}
}

// resetStream ends a stream because of an error of the peer (RFC 9113 section
// 5.4.2).
func (c *conn) resetStream(s *Stream, err *Error) {
	s.Reset(err.Code)
	c.provoked()
	c.h.Reset(s, Reset{Code: err.Code, Err: err})
}

// queueReset queues an RST_STREAM, and records the id, since further frames of
// the stream may still arrive.
func (c *conn) queueReset(id uint32, code Code) {
	c.queue(appendReset(c.buffer(), id, code))
	c.ours.add(id)
	c.unread(headerLength + 4)
}

// resetRing has the ids of the last streams that this side has reset.
type resetRing struct {
	ids       []uint32
	next      int
	forgotten uint32 // the highest id that was overwritten
}

const resetsKept = 256

func (r *resetRing) add(id uint32) {
	if len(r.ids) < resetsKept {
		r.ids = append(r.ids, id)
		return
	}
	r.forgotten = max(r.forgotten, r.ids[r.next])
	r.ids[r.next] = id
	r.next = (r.next + 1) % resetsKept
}

// has reports whether this side has reset the stream id. For old ids, it always
// returns true, in the peer's favour.
func (r *resetRing) has(id uint32) bool {
	if id <= r.forgotten {
		return true
	}
	return slices.Contains(r.ids, id)
}
