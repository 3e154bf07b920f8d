package l7

import (
	"github.com/pharos-lb/pharos/proxy/l7/accept"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

// This file passes long bodies of HTTP/1.1 on with splice(2), which saves copying them through the process. It needs
// a known length, no TLS on either side, and no step that reads the body.

const (
	// spliceFrom is the least number of remaining bytes of a response for which splice(2) is used.
	spliceFrom = 256 << 10
	// spliceRest is how many bytes at the end of a response are not spliced. By reading them, the proxy
	// notices if the server sends more than it has announced.
	spliceRest = 16 << 10
	// spliceUploadFrom is like spliceFrom, for a request. It can be lower, since a request is spliced to its end.
	// What follows is the client's next request.
	spliceUploadFrom = 32 << 10
	// splicePiece is the size below which a piece of an upload costs less to copy. Most clients are slower than
	// the proxy, so their pieces are small.
	splicePiece = 16 << 10
)

// splice begins to splice the response's body, if that is possible.
func (u *serverConn) splice() {
	x := u.x
	if x == nil || u.framed || x.steps.effects.needsBody() || x.state != responding || u.res.Left() < spliceFrom || x.answer.pending() > 0 {
		return
	}
	if c, ok := u.conn.(loop.Splicer); ok {
		if to := x.down.direct(); to != nil {
			c.SpliceTo(to, u.res.Left()-spliceRest)
		}
	}
}

// Spliced implements [loop.SpliceHandler].
func (u *serverConn) Spliced(n int) (more bool) {
	if u.x == nil {
		return false
	}
	u.x.watchdog.touch()
	u.res.Skip(n)
	u.x.answer.bytes += int64(n)
	return true
}

// splice begins to splice the request's body, if that is possible.
func (s *session) splice() {
	if s.gone || s.phase != awaitBody || len(s.in) > 0 || s.x.body.Left() < spliceUploadFrom {
		return
	}
	if c, ok := accept.Unwrapped(s.conn).(loop.Splicer); ok {
		if to := s.x.upload.direct(); to != nil && c.SpliceTo(to, s.x.body.Left()) {
			s.x.upload.spliced, s.x.request.forgot = true, true
		}
	}
}

// Spliced implements [loop.SpliceHandler].
func (s *session) Spliced(n int) (more bool) {
	s.active = s.w.loop.Now()
	s.x.watchdog.touch()
	s.x.body.Skip(n)
	s.x.request.bytes += int64(n)
	if s.x.body.Done() {
		s.phase = awaitResponse
		s.x.upload.write(nil, true, nil)
		return false
	}
	return n >= splicePiece
}

// lostSpliced reports whether a part of the request's body was lost, because the server's connection has failed. The
// session then cannot tell where the next request begins.
func (s *session) lostSpliced() bool {
	return s.x.upload.spliced && accept.Unwrapped(s.conn).(loop.Splicer).Lost()
}

// direct returns the server's connection if the rest of the body can be written to it unchanged now, and nil otherwise.
func (u *upload) direct() loop.Conn {
	x := u.x
	up, isHTTP1 := x.attempt.up.(*serverConn)
	if !isHTTP1 || !u.ready() || u.gathering != nil || u.screening != nil || x.mirror != nil || x.request.chunked || x.request.protocol != nil {
		return nil
	}
	if p := x.steps.effects; p != nil && len(p.senders) > 0 {
		return nil
	}
	return up.conn
}

// stuck reports whether the server does not take a spliced body. Its bytes wait in the kernel, so nothing is pending.
func (u *upload) stuck() bool {
	to, isSocket := u.direct().(loop.Socket)
	if !isSocket || !u.spliced {
		return false
	}
	full, known := socket.Full(to)
	return full && known
}
