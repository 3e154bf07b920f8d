package h3

import (
	"context"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"
)

// readSize is the most that a stream reads ahead of its receiver, apart from its flow control window.
const readSize = 32 << 10

// reader passes the bytes of a stream to the loop, one read at a time. Its goroutine and the loop take turns with the fields.
type reader struct {
	buffer *[]byte
	n      int
	err    error
	more   chan bool // the loop wants the next read; false: no more. It is nil without a goroutine.
}

// acceptRequests accepts the streams of requests. Most have arrived completely, and need no goroutine of their own.
func (c *Conn) acceptRequests() {
	var size atomic.Int64 // of the latest stream whose end has arrived
	ended := func(final int64) { size.Store(final) }
	for {
		q, err := c.quic.AcceptStream(context.Background())
		if err != nil {
			return
		}
		s := &Stream{conn: c, quic: q}
		size.Store(0)
		q.SetReceiveFinalSizeCallback(ended)
		if known := size.Load(); known > 0 {
			_ = q.SetReadDeadline(time.Now().Add(time.Millisecond)) // An earlier packet may be lost.
			s.readArrived(int(min(known, readSize)))
			if errors.Is(s.reader.err, os.ErrDeadlineExceeded) {
				s.reader.err = nil
			}
		}
		if s.reader.err == nil {
			q.SetReceiveFinalSizeCallback(nil) // Its end must not pass for that of a later stream.
			s.reader.more = make(chan bool, 1)
			go s.readOn()
		}
		// The loop sees the streams in the order of their IDs, which GOAWAY relies on.
		c.loop.Post(s.begin)
	}
}

// readArrived reads from a stream whose end has arrived, so that its window no longer grows.
func (s *Stream) readArrived(size int) {
	r := &s.reader
	r.buffer = borrow(size)
	r.n, r.err = s.quic.Read((*r.buffer)[:size])
}

// readOn reads whenever the loop asks for it.
func (s *Stream) readOn() {
	var first [1]byte
	r, w := &s.reader, newWindow(s.conn.quic, &s.conn.growth)
	defer w.release()
	for gone := s.conn.quic.Context().Done(); ; {
		select {
		case more := <-r.more:
			if !more {
				return
			}
		case <-gone:
			return
		}
		_ = s.quic.SetReadDeadline(time.Time{})
		_, _ = s.quic.Peek(first[:]) // A silent stream holds no buffer. Read has the same error.
		r.buffer = borrow(readSize)
		r.n, r.err = w.read(s.quic, (*r.buffer)[:readSize])
		last := r.err != nil
		if !s.conn.loop.Post(s.received) || last {
			return
		}
	}
}

func (s *Stream) begin() {
	s.open()
	s.received()
}

// received processes a read.
func (s *Stream) received() {
	r := &s.reader
	s.in.asked = false
	buffer, n, err := r.buffer, r.n, r.err
	r.buffer, r.n = nil, 0
	if buffer != nil {
		defer release(buffer)
	}
	switch {
	case s.in.ended:
	case err != nil && err != io.EOF:
		s.broken(err)
	case buffer != nil:
		s.parse((*buffer)[:n], err == io.EOF)
	}
	if s.in.discards {
		s.discarded(err)
	}
	if s.in.phase == awaitHead && !s.in.ended && !s.timer.Armed() {
		s.timer.Fire = func() { s.refuse(errLate) }
		s.conn.loop.Arm(&s.timer, s.conn.handler.Settings().Header)
	}
	s.Consume(0)
}

// Consume says that the receiver has passed on n bytes. The stream is read again when that holds for all.
func (s *Stream) Consume(n int) {
	in := &s.in
	if in.owed -= n; !in.asked && !in.parsing && (in.discards || !in.ended && in.owed <= 0) {
		in.asked = true
		s.reader.more <- true
	}
}

// discard drops the rest of a request whose response is complete. Detach must follow, which limits the time for that.
//
// RFC 9114 section 4.1 suggests STOP_SENDING instead. But Chromium misses that frame while one of its writes waits, and
// shows a response only after its last write. Its page would hang, and then send the request again.
func (s *Stream) discard() {
	if in := &s.in; !in.ended {
		in.ended, in.discards, in.section = true, true, nil
		s.Consume(0)
	}
}

// discarded is called after each read of such a request. A body without a length may never end, so it gains no time.
func (s *Stream) discarded(err error) {
	switch {
	case err != nil:
		s.endInput()
		s.leave()
	case s.in.left > 0 && s.out.closed:
		s.Detach()
	}
}

// endInput ends the request's direction.
func (s *Stream) endInput() {
	s.in.ended, s.in.discards, s.in.section = true, false, nil
	if s.reader.more != nil {
		close(s.reader.more)
	}
}
