package http2

import (
	"sync/atomic"
	"time"
)

// This file adapts the size of windows to the capacity of a connection. The peer can send at
// most one window of data per round trip: 256 KiB at 150 ms give 1.7 MB/s, whatever the
// bandwidth. If a body is larger than its window, a PING measures the round trip time. If half
// of the window is then received and consumed in little more than one round trip, the window
// may limit the peer, and it grows, as in implementations of QUIC. If this takes several round
// trips, the reader or the path is slower than the window allows, and the window shrinks to the
// configured size, since the node has to buffer all data that the reader has not consumed yet.
//
// Only the stream that needs it gets a larger window, and only until it ends.

const (
	// mostStreamWindow is the maximum size of a stream's window, enough for 425 Mbit/s at 150
	// ms.
	mostStreamWindow = 8 << 20
	// growBy is the factor by which a window grows in one step. TCP's slow start doubles its
	// window in each round trip, and a window update takes one round trip to have an effect.
	growBy = 4
	// A stream whose reader takes less than briskPace for a byte (1 MB/s) gets at least briskWindow,
	// however near the peer is. A smaller window would cost more updates and system calls.
	briskPace, briskWindow = time.Microsecond, 256 << 10
)

// Windows limits how much the windows of many connections may exceed their configured size in
// total. This is the memory that peers can fill with data that is not consumed. It is safe for
// concurrent use.
type Windows struct {
	left   atomic.Int64
	size   int64
	allows func(total int64) bool // It may be nil.
}

// NewWindows returns a Windows with this number of bytes.
func NewWindows(bytes int64) *Windows {
	w := &Windows{size: bytes}
	w.left.Store(bytes)
	return w
}

// Asking makes each growth also depend on allows, which gets the bytes that all windows would have taken. It returns w.
func (w *Windows) Asking(allows func(total int64) bool) *Windows {
	w.allows = allows
	return w
}

// Left is the number of bytes that no connection uses.
func (w *Windows) Left() int64 { return w.left.Load() }

// Take reserves n bytes, and reports whether enough were left.
func (w *Windows) Take(n int) bool {
	if left := w.left.Add(-int64(n)); w.allows != nil && !w.allows(w.size-left) || left < 0 {
		w.left.Add(int64(n))
		return false
	}
	return true
}

// Give returns bytes that Take has reserved.
func (w *Windows) Give(n int) {
	if n > 0 {
		w.left.Add(int64(n))
	}
}

// growth has the state for adapting the windows of a connection.
type growth struct {
	asking bool          // a PING that measures the round trip is unanswered
	asked  time.Duration // when
	rtt    time.Duration // the shortest round trip; 0: not measured yet
	queued bool          // The last PING has waited behind data, so larger windows would only add to that queue.
	known  int           // the largest window that was needed; new streams get it at once

	dialled time.Duration // At this time the SETTINGS were sent to a server. It is 0 for a client, and after the answer.
	empty   time.Duration // This is how long the answer to the SETTINGS took. It is 0 if that is unknown.
}

// growPing is the payload of the PING that measures the round trip.
var growPing = [8]byte{'m', 'e', 'a', 's', 'u', 'r', 'e', 0}

// clock returns the present time, also between the calls that pass it.
func (c *conn) clock() time.Duration {
	if c.shared.Now != nil {
		return c.shared.Now()
	}
	return c.now
}

// began is called when data arrives on s, which may need a larger window.
func (c *conn) began(s *Stream) {
	if s.updated == 0 {
		s.updated = c.now
	}
	if c.growth.rtt == 0 && (s.left > int64(s.recvWindow) || s.left < 0 && s.recvWindow <= s.window/2) {
		c.askDistance()
	}
}

func (c *conn) askDistance() {
	g := &c.growth
	if g.asking || c.shared.Windows == nil {
		return
	}
	g.asking, g.asked = true, c.clock()
	c.queue(appendPing(c.buffer(), 0, growPing[:]))
	c.unread(headerLength + 8)
}

// greeted is called when the peer has acknowledged the SETTINGS. That round trip shows how near a server is. The answer
// to a PING waits behind the downloads of all clients, so large windows would make it late, and thus grow further.
func (g *growth) greeted(now time.Duration) {
	if g.dialled > 0 {
		g.empty, g.dialled = now-g.dialled, 0
	}
}

// distance is called when the answer to the PING has arrived. It updates the round trip time.
func (g *growth) distance(now time.Duration) (expected bool) {
	if !g.asking {
		return false
	}
	g.asking = false
	rtt := max(now-g.asked, 1)
	if g.rtt == 0 || rtt < g.rtt {
		g.rtt = rtt
	}
	if g.empty > 0 {
		g.rtt = min(g.rtt, g.empty)
	}
	g.queued = rtt > 4*g.rtt
	return true
}

// adapt changes the size of s's window if necessary. It is called each time that half of the
// window has been consumed.
func (c *conn) adapt(s *Stream) {
	g := &c.growth
	now := c.clock()
	took := now - s.updated
	s.updated = now
	least := c.config.StreamWindow
	if took < time.Duration(s.credit)*briskPace {
		least = max(least, briskWindow)
	}
	switch {
	case g.rtt == 0:
	case 2*took < 3*g.rtt:
		if s.left < 0 || s.left > int64(s.recvWindow) {
			if !g.queued {
				c.widen(s, min(max(growBy*s.window, g.known), mostStreamWindow))
			}
			c.askDistance() // the measured time may have been longer because of data in flight
		}
	case took > 4*g.rtt:
		kept := max(min(s.owed(), s.window-least), 0)
		s.credit -= kept
		s.window -= kept
		c.shared.Windows.Give(kept)
		g.known = 0
	}
	c.widen(s, least)
}

// widen enlarges the window of s to size bytes, if the node has enough left.
func (c *conn) widen(s *Stream, size int) {
	more, all := size-s.window, c.shared.Windows
	if more <= 0 || all == nil || !all.Take(more) {
		return
	}
	s.window = size
	s.credit += more // sent to the peer by the next window update
	c.growth.known = max(c.growth.known, size)
}

// releaseGrowth returns the growth of a window that gets no more data to the node.
func (s *Stream) releaseGrowth() {
	least := s.c.config.StreamWindow
	s.c.shared.Windows.Give(s.window - least)
	s.window = least
}
