package h3

import (
	"sync"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

const (
	// maxDirect is how much of a response quic-go may copy without waiting. Only the client's window would limit that otherwise.
	maxDirect = 32 << 10
	// maxQueued is how much of a body may wait while a goroutine writes the part before.
	maxQueued = 64 << 10
)

var writeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// outgoing is the state of a response.
type outgoing struct {
	queued  []byte
	home    *[]byte // where queued came from; nil: nothing is queued
	size    int64   // the bytes that were passed to quic-go
	writing int     // the bytes that a goroutine is writing
	begun   bool    // the final head is queued or written
	wanted  bool    // the receiver waits for Writable
	ended   bool    // all of the response is queued or written
	closed  bool    // quic-go has all of it, or it was reset
}

// queue returns the buffer for the next frames.
func (o *outgoing) queue() []byte {
	if o.home == nil {
		o.home = writeBuffers.Get().(*[]byte)
		o.queued = (*o.home)[:0]
	}
	return o.queued
}

// take removes what is queued. The caller gives it back to writeBuffers.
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
		o.queued, o.begun = s.conn.shared.codec.AppendHeaders(o.queue(), status, fields), o.begun || status >= 200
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
	n := min(len(b), max(maxQueued-len(o.queued), 0))
	if n > 0 {
		o.queued = http3.AppendFrame(o.queue(), http3.Data, b[:n])
	}
	o.wanted, o.ended = n < len(b), end && n == len(b)
	s.Flush()
	return n
}

// Flush passes the queued frames to quic-go.
func (s *Stream) Flush() {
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
		writeBuffers.Put(b)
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
	writeBuffers.Put(b)
	s.conn.loop.Post(func() {
		o := &s.out
		if o.writing = 0; err != nil {
			s.broken(err)
			return
		}
		wanted := o.wanted
		o.wanted = false
		if s.Flush(); wanted && s.receiver != nil {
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
