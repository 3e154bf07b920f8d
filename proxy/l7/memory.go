package l7

import (
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
)

// This file measures what connections hold, and frees it when a budget is used up. The methods of Server must not be
// called on a loop. They call their arguments on one loop after the other.

// Handshaking is the number of connections whose TLS handshake has not ended.
func (s *Server) Handshaking() int { return s.handshakes.Open() + int(s.opening.Load()) }

// Sockets is the number of connections on the loops, with clients and with servers, for any protocol.
func (s *Server) Sockets() (n int) {
	for _, l := range s.loops {
		n += l.Load()
	}
	return n
}

func (s *Server) visit(work func(*worker)) {
	for _, l := range s.loops {
		loop.Call(l, func() { work(s.workers[l]) })
	}
}

// CloseIdleIf closes the chosen ones of the client connections that have no request. since is when the client was last active.
func (s *Server) CloseIdleIf(chosen func(since time.Duration) bool) {
	s.visit(func(w *worker) {
		if w.tls != nil {
			w.tls.CloseSilentIf(chosen)
		}
		w.gate.CloseSilentIf(func(_ *listener.Listener, since time.Duration) bool { return chosen(since) })
	})
	s.eachSession(func(c *session) { c.closeIdleIf(chosen) })
}

func (s *session) closeIdleIf(chosen func(since time.Duration) bool) {
	if s.l.Probe || s.phase != awaitHead || s.m != nil && len(s.m.streams) > 0 || s.conn.Pending() > 0 || !chosen(s.active) {
		return
	}
	if s.overQUIC() {
		s.phase = lingering
		s.conn.Close()
		return
	}
	if s.m != nil {
		s.m.wire.GoAway()
		s.m.wire.GoAway() // This one names the last stream, so the client may repeat a request that is on its way.
		s.w.flushStreams()
	}
	s.conn.Close()
	s.leave()
}

// CloseIdleToServers closes the idle HTTP/1.1 connections to servers, and returns their number.
func (s *Server) CloseIdleToServers() (closed int) {
	s.visit(func(w *worker) { closed += w.idle.closeAll() })
	return closed
}

// ResetIf resets the client connections that are chosen by the bytes that they buffer.
func (s *Server) ResetIf(chosen func(buffered int, client loop.Conn) bool) {
	s.eachSession(func(c *session) {
		if !c.l.Probe && chosen(c.buffered(), c.conn) {
			c.l.Ended.Add(reason.NoMemory.Word)
			c.dismiss()
		}
	})
}

// Trim drops the buffers and the connections to servers that are kept for future requests.
func (s *Server) Trim() {
	s.CloseIdleToServers()
	for _, l := range s.loops {
		loop.Call(l, func() {
			l.Trim()
			w := s.workers[l]
			w.bodies, w.streams, w.spare, w.spareEffects, w.spareExchanges = loop.Spares{}, nil, nil, nil, nil
			w.subrequests = nil
		})
	}
}

// Buffered returns the bytes that this process holds for connected clients: input that is not used yet, output that
// is not sent yet, and the heads and held bodies of requests in flight. Kernel buffers and TLS handshakes do not count.
func (s *Server) Buffered() int {
	n := s.sum(func(w *worker) int { return w.gate.Buffered() })
	s.eachSession(func(c *session) { n += c.buffered() })
	return n
}

func (s *session) buffered() int {
	n := cap(s.in) + heldBy(s.conn) + s.x.buffered()
	if s.m == nil {
		return n
	}
	n += s.m.wire.Buffered()
	for _, t := range s.m.streams {
		n += cap(t.rest) + cap(t.ahead) + t.x.buffered()
	}
	return n
}

func (x *exchange) buffered() int {
	n := cap(x.request.head) + cap(x.accounting.asked.text) + x.accounting.notes.Size()
	if g := x.upload.gathering; g != nil {
		n += len(g.body)
	}
	if s := x.upload.screening; s != nil {
		n += len(s.held)
	}
	if t := x.answer.inspection; t != nil {
		n += len(t.body)
	}
	if x.attempt.up != nil {
		n += x.attempt.up.pending()
	}
	if p := x.steps.effects; p != nil && p.offload != nil {
		n += p.offload.pending()
	}
	return n
}

// heldBy returns the bytes that a connection buffers: unsent output and, with TLS, unused input.
func heldBy(c loop.Conn) int {
	if t, ok := c.(interface{ Held() int }); ok {
		return t.Held()
	}
	return c.Pending()
}
