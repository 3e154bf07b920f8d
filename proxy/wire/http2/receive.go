package http2

import "encoding/binary"

// payload is the rest of a DATA frame. DATA frames are not buffered, but passed
// on in the parts in which they arrive.
type payload struct {
	active bool
	s      *Stream // nil: the data is dropped
	left   int     // bytes of data still to come
	pad    int     // bytes of padding after the data
	end    bool    // END_STREAM
}

// receive processes the frames in b, and stores the beginning of an incomplete
// one.
func (c *conn) receive(b []byte) *Error {
	if len(c.preface) > 0 {
		n := min(len(c.preface), len(b))
		if string(b[:n]) != c.preface[:n] {
			return ErrPreface
		}
		c.preface, b = c.preface[n:], b[n:]
	}
	for len(b) > 0 && c.doomed == nil && c.dead == nil {
		if c.data.active {
			b = c.takeData(b)
			continue
		}
		head, ok := c.frames.collect(&b, headerLength)
		if !ok {
			return nil
		}
		f := parseFrame(head)
		if err := c.allowed(&f); err != nil {
			return err
		}
		if f.typ == frameData {
			need := headerLength
			if f.has(flagPadded) && f.length > 0 {
				need++
			}
			if head, ok = c.frames.collect(&b, need); !ok {
				return nil
			}
			err := c.dataFrame(&f, head[headerLength:])
			if c.frames.consume(&b, need); err != nil {
				return err
			}
			continue
		}
		need := headerLength + f.length
		all, ok := c.frames.collect(&b, need)
		if !ok {
			return nil
		}
		err := c.dispatch(&f, all[headerLength:need])
		if c.frames.consume(&b, need); err != nil {
			return err
		}
	}
	return nil
}

// frameBuffer joins a frame that arrives in several pieces.
type frameBuffer struct {
	in []byte // the beginning of an incomplete frame
}

// collect returns at least the next n bytes without consuming them. They refer
// to b, or to r.in if a part has arrived earlier. If there are fewer than n
// bytes, it stores all of b in r.in and returns false.
func (r *frameBuffer) collect(b *[]byte, n int) ([]byte, bool) {
	if len(r.in) == 0 && len(*b) >= n {
		return (*b)[:n], true
	}
	if missing := n - len(r.in); missing > 0 {
		take := min(missing, len(*b))
		r.in = append(r.in, (*b)[:take]...)
		*b = (*b)[take:]
	}
	return r.in, len(r.in) >= n
}

// consume removes the n bytes that collect returned.
func (r *frameBuffer) consume(b *[]byte, n int) {
	if len(r.in) == 0 {
		*b = (*b)[n:]
		return
	}
	r.in = r.in[:0]
	if cap(r.in) > maxKept {
		r.in = nil
	}
}

// maxKept is the maximum size of the buffer for incomplete frames that a
// connection keeps for reuse.
const maxKept = 256

// allowed returns an error if a frame with this header is not allowed now.
func (c *conn) allowed(f *frame) *Error {
	if err := f.check(); err != nil {
		return err
	}
	if !c.settled && (f.typ != frameSettings || f.has(flagAck)) {
		return ErrFirstFrame // RFC 9113 section 3.4
	}
	// A header block is one unit (section 4.3).
	if open := c.block != nil; open != (f.typ == frameContinuation) || open && f.stream != c.block.stream {
		return ErrContinuation
	}
	return nil
}

func (c *conn) dispatch(f *frame, p []byte) *Error {
	switch f.typ {
	case frameHeaders:
		return c.headersFrame(f, p)
	case frameContinuation:
		return c.blockFragment(f, p)
	case framePriority:
		// Priorities are deprecated and ignored (section 5.3.2).
		c.overhead()
		if binary.BigEndian.Uint32(p)&maxStreamID == f.stream {
			return ErrDependency
		}
	case frameReset:
		return c.resetFrame(f, p)
	case frameSettings:
		return c.settingsFrame(f, p)
	case framePushPromise:
		return ErrPush
	case framePing:
		c.pingFrame(f, p)
	case frameGoAway:
		c.goAwayFrame(p)
	case frameWindowUpdate:
		return c.windowFrame(f, p)
	default:
		c.overhead()
	}
	return nil
}

// idle reports whether a stream was never opened (RFC 9113 section 5.1).
func (c *conn) idle(id uint32) bool {
	if c.server {
		return id%2 == 0 || id > c.lastSeen
	}
	return id%2 == 0 || id >= c.nextID
}

// ignored reports whether frames of a closed stream must be ignored, because
// this side has reset or refused the stream and the peer may not know it yet.
func (c *conn) ignored(id uint32) bool {
	return c.ours.has(id) || c.server && c.goingAway == goneAway && id > c.lastDone
}

// dataFrame processes the beginning of a DATA frame (RFC 9113 section 6.1). p
// is empty, or has the length of the padding.
func (c *conn) dataFrame(f *frame, p []byte) *Error {
	if c.idle(f.stream) {
		return ErrIdle
	}
	pad := 0
	if f.has(flagPadded) {
		if len(p) == 0 {
			return ErrFrameLength
		}
		if pad = int(p[0]); pad >= f.length {
			return ErrPadding
		}
	}
	c.arrived(f.length)
	d := payload{active: f.length > len(p), left: f.length - len(p) - pad, pad: pad, end: f.has(flagEndStream)}
	s := c.streams.find(f.stream)
	switch {
	case s == nil && !c.ignored(f.stream):
		return ErrClosed
	case s == nil:
		c.lateData(f.length, d.left, c.server)
	default:
		if err := s.receiveData(f.length, d.left, d.end); err != nil {
			c.resetStream(s, err)
			s = nil
		}
	}
	if s == nil {
		c.data = d
		return nil
	}
	d.s = s
	if d.left == 0 && !d.end {
		c.overhead()
	} else {
		c.nowhere.earn(1)
	}
	s.consumed(f.length - d.left) // padding is not passed to the handler, so return it at once
	c.data = d
	if d.left == 0 && d.end {
		c.deliver(nil, true)
	}
	return nil
}

// takeData passes the part of b that belongs to the present DATA frame to the
// handler, and returns the rest of b.
func (c *conn) takeData(b []byte) []byte {
	d := &c.data
	if n := min(d.left, len(b)); n > 0 {
		d.left -= n
		c.deliver(b[:n], d.end && d.left == 0)
		b = b[n:]
	}
	if d.left == 0 {
		n := min(d.pad, len(b))
		d.pad -= n
		b = b[n:]
		d.active = d.pad > 0
	}
	return b
}

func (c *conn) deliver(b []byte, end bool) {
	s := c.data.s
	if s == nil || s.closed {
		return
	}
	s.remoteEnded = end
	c.h.Data(s, b, end)
	c.settle(s)
}

// resetFrame processes an RST_STREAM (RFC 9113 section 6.4).
func (c *conn) resetFrame(f *frame, p []byte) *Error {
	if c.idle(f.stream) {
		return ErrIdle
	}
	s := c.streams.find(f.stream)
	if s == nil {
		c.overhead()
		return nil
	}
	code := Code(binary.BigEndian.Uint32(p))
	if c.server && !s.headSent {
		c.peerReset()
	}
	c.remove(s)
	c.h.Reset(s, Reset{Code: code, Unprocessed: !c.server && code == RefusedStream && !s.gotHead})
	return nil
}
