package h3

import (
	"math/bits"
	"slices"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

const (
	// maxDirect is how much of a response quic-go may copy without waiting. Only the client's window would limit that otherwise.
	maxDirect = 32 << 10
	// Between these limits, one congestion window of a body may wait while a goroutine writes the part before. Each part
	// wakes up to four threads, so a fast client gets large ones.
	leastQueued, mostQueued = 64 << 10, 256 << 10
	// frameHead is the most that precedes the payload of a frame.
	frameHead = 9
)

// outgoing is the state of a response.
type outgoing struct {
	queued  []byte
	home    *[]byte // where queued came from; nil: nothing is queued
	size    int64   // the bytes that were passed to quic-go
	writing int     // the bytes that a goroutine is writing
	begun   bool    // the final head is queued or written
	due     bool    // the stream is in Shared.due
	wanted  bool    // the receiver waits for Writable
	ended   bool    // all of the response is queued or written
	closed  bool    // quic-go has all of it, or it was reset
}

// queue returns the buffer for the next frames, with a capacity of at least size.
func (o *outgoing) queue(size int) []byte {
	if cap(o.queued) < size {
		home := borrow(size)
		*home = append(*home, o.queued...)
		if o.home != nil {
			release(o.take())
		}
		o.home, o.queued = home, *home
	}
	return o.queued
}

// take removes what is queued. The caller releases it.
func (o *outgoing) take() *[]byte {
	home := o.home
	*home, o.home, o.queued = o.queued, nil, nil
	return home
}

// WriteInformational sends an interim response.
func (s *Stream) WriteInformational(status int, fields []http1.Field) {
	s.WriteHeaders(status, fields, false)
	s.Flush()
}

// WriteHeaders queues the head of a response. end says that it has no body.
func (s *Stream) WriteHeaders(status int, fields []http1.Field, end bool) {
	if o := &s.out; !o.ended {
		o.queued, o.begun = s.conn.shared.codec.AppendHeaders(o.queue(1), status, fields), o.begun || status >= 200
		if o.ended = end; end {
			s.Flush()
		}
	}
}

// WriteTrailers ends a response.
func (s *Stream) WriteTrailers(fields []http1.Field) { s.WriteHeaders(0, fields, true) }

// WriteData sends as much of b as there is room for, and returns the number of bytes. If that is not all, Writable follows.
func (s *Stream) WriteData(b []byte, end bool) int {
	o := &s.out
	if o.ended {
		return len(b)
	}
	n, size := len(b), len(o.queued)+frameHead+len(b)
	if size > maxDirect {
		size = s.conn.queueLimit()
		n = min(n, max(size-frameHead-len(o.queued), 0))
	}
	if n > 0 {
		o.queued = http3.AppendFrame(o.queue(size), http3.Data, b[:n])
	}
	o.wanted, o.ended = n < len(b), end && n == len(b)
	s.Flush()
	return n
}

// queueLimit returns how many bytes a stream may queue. It is a power of two.
func (c *Conn) queueLimit() int {
	share := min(c.quic.ConnectionStats().CongestionWindow, uint64(2*mostQueued/max(len(c.streams), 2)))
	return max(leastQueued, 1<<bits.Len64(share)>>1)
}

// Flush has the queued frames sent at the end of the loop's round. So one wake-up of quic-go serves all responses of
// the round, and those of one connection share packets.
func (s *Stream) Flush() {
	all := s.conn.shared
	if o := &s.out; o.due || o.writing > 0 || o.closed {
		return
	}
	s.out.due, all.due = true, append(all.due, s)
	if len(all.due) == 1 {
		s.conn.loop.Post(all.send)
	}
}

func (all *Shared) send() {
	for i := 0; i < len(all.due); i++ { // The list may grow meanwhile.
		all.due[i].out.due = false
		all.due[i].send()
	}
	all.due = slices.Delete(all.due, 0, len(all.due))
}

// send passes the queued frames to quic-go.
func (s *Stream) send() {
	o := &s.out
	if o.writing > 0 || o.closed {
		return
	}
	if o.home != nil {
		b := o.take()
		if o.size += int64(len(*b)); o.size > maxDirect || o.wanted || s.quic.TryWriteAll(*b) != nil {
			o.writing = max(len(*b), 1)
			go s.write(b)
			return
		}
		release(b)
	}
	if o.ended {
		s.closeOutput()
		_ = s.quic.Close() // It fails only if the client has reset the stream.
		c := s.conn
		c.leaving.responded(c.loop.Now(), o.size, c.handler.Settings().Exchange)
		c.count(http2.Completed)
		s.leave()
	}
}

// write waits until quic-go has made packets of b. Without a limiter, it would keep the last bytes in a buffer, where
// they could wait for the client's window unnoticed.
func (s *Stream) write(b *[]byte) {
	_, err := s.quic.WriteWithLimit(*b, func(allowed int) int { return allowed })
	release(b)
	s.conn.loop.Post(func() {
		o := &s.out
		if o.writing = 0; err != nil {
			s.broken(err)
			return
		}
		wanted := o.wanted
		o.wanted = false
		if s.send(); wanted && s.receiver != nil {
			s.receiver.Writable()
		} else if s.receiver == nil {
			s.Detach() // The client has made progress.
		}
	})
}

// closeOutput ends the response's direction.
func (s *Stream) closeOutput() {
	s.out.ended, s.out.closed, s.out.home, s.out.queued = true, true, nil, nil
	if s.unwatch != nil {
		s.unwatch()
	}
}
