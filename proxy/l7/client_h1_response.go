package l7

import (
	"github.com/pharos-lb/pharos/proxy/l7/accept"
	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/l7/reply"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// This file writes responses in HTTP/1.1. The parts of a response are collected in the worker's buffer, so that one
// system call sends them.

const (
	// gather is how many bytes of a body are copied behind the head, so that one system call sends both.
	gather = 16 << 10
	// A body of up to gatherAlways bytes is copied even if the connection gathers pieces itself.
	gatherAlways = 4 << 10
)

// interim implements downstream. HTTP/1.0 knows no informational responses.
func (s *session) interim(res *http1.Response) {
	if !s.client10 {
		s.w.out = appendHead(s.w.out, res.Status, res.Reason, s.x.answer.fieldsOut(res), asIs, "")
	}
}

// head implements downstream.
func (s *session) head(res *http1.Response) {
	s.framing = asIs
	if res.Body == http1.NoBody && !res.HasLength() && !s.isHead && res.Status != 204 && res.Status != 304 {
		s.framing = empty
	}
	if res.Body == http1.Chunked || res.Body == http1.UntilEOF {
		s.framing = chunked
		if s.client10 {
			s.framing, s.closeAfter = untilEnd, true
		}
	}
	// If the server answers before it has read the whole request, the connection must close.
	// Otherwise, the rest of the body could be read as a new request.
	s.closeAfter = s.closeAfter || !s.x.request.done || s.l.Closing()
	s.w.out = appendHead(s.w.out, res.Status, res.Reason, s.x.answer.fieldsOut(res), s.framing, s.connection())
}

// connection is the response's Connection field, empty for none.
func (s *session) connection() string {
	switch {
	case s.closeAfter:
		return "close"
	case s.client10:
		return "keep-alive"
	}
	return ""
}

// data implements downstream.
func (s *session) data(b []byte) {
	out := s.w.out
	switch {
	case s.phase != tunnel && s.framing == chunked:
		s.w.out = http1.AppendChunk(out, b)
	case len(out) > 0 && (len(b) <= gatherAlways || len(b) <= gather && !loop.Gathers(s.conn, len(b))):
		s.w.out = append(out, b...)
	default:
		s.flush()
		s.conn.Send(b)
	}
}

// end implements downstream.
func (s *session) end(trailer []http1.Field) {
	if s.framing == chunked {
		s.w.out = http1.AppendLastChunk(s.w.out, trailer)
	}
}

// flush implements downstream.
func (s *session) flush() {
	if len(s.w.out) > 0 {
		s.conn.Send(s.w.out)
	}
	s.w.out = reclaimScratch(s.w.out)
}

// protocol implements downstream.
func (s *session) protocol() string {
	if s.client10 {
		return "HTTP/1.0"
	}
	return "HTTP/1.1"
}

// pending implements downstream.
func (s *session) pending() int { return s.conn.Pending() }

// direct implements downstream.
func (s *session) direct() loop.Conn {
	if s.framing != asIs || s.phase == tunnel {
		return nil
	}
	return accept.Unwrapped(s.conn)
}

// switched implements downstream.
func (s *session) switched(res *http1.Response) {
	s.w.out = appendHead(s.w.out, res.Status, res.Reason, s.x.answer.fieldsOut(res), asIs, "Upgrade")
	s.phase = tunnel
	// A tunnel may last for days, and must not keep the buffers that other requests have grown.
	s.x.request.again, s.x.spareIn = nil, nil
	if len(s.in) == 0 {
		s.in = nil
	}
	s.more() // the client may already have sent bytes for the tunnel
}

// endTunnel implements downstream: the server has closed its side.
func (s *session) endTunnel() {
	s.conn.CloseWrite()
	if s.clientEOF {
		s.finishTunnel()
	}
}

// finishTunnel is called when both sides have closed the tunnel.
func (s *session) finishTunnel() {
	s.closeAfter = true
	s.x.complete(false)
}

// reply implements downstream.
func (s *session) reply(a *step.Answer) {
	last := s.closeAfter || !s.x.body.Done() || s.l.Closing()
	s.closeAfter = last
	s.w.out = appendHead(s.w.out, a.Status, []byte(reply.Phrase(a.Status)), a.Fields, asIs, s.connection())
	if !s.isHead {
		s.w.out = append(s.w.out, a.Body...)
	}
	s.flush()
	if last {
		s.linger()
		return
	}
	s.next()
}

// cut implements downstream.
func (s *session) cut(why *step.Reason) {
	switch {
	case why == reason.ClientGone:
		s.conn.Abort() // it has taken nothing for too long already
	case s.phase != tunnel && s.framing != untilEnd:
		s.conn.Close() // the framing shows that something is missing
	default:
		s.conn.Reset() // only a reset shows that the body is incomplete
	}
	s.leave()
}

// done implements downstream.
func (s *session) done() {
	s.served++
	switch {
	case !s.closeAfter:
		s.next()
	case s.x.body.Done() && len(s.in) == 0:
		s.conn.Close()
		s.leave()
	default:
		s.linger()
	}
}
