package l7

import (
	"bytes"

	"github.com/pharos-lb/pharos/proxy/pool"
)

// turns has another pool answer a request, if the route has one for the status that the client would get.
// It reports false if not. answered says that a server has sent the status, and not the proxy itself.
func (x *exchange) turns(status int, answered bool) bool {
	if x.rule == nil || x.rule.ErrorPools == nil || x.turned || x.isCopy || x.admission.pool == nil || x.answer.begun || x.headSent() {
		return false
	}
	other := x.rule.ErrorPools[status]
	if r := &x.request; other.Pool == nil || r.withBody || len(r.protocol) > 0 {
		return false
	}
	a := &x.attempt
	if !answered && x.state == awaiting && !x.request.replayable {
		return false // the server may have done what was asked for
	}
	x.turned = true
	if answered { // the server's record has what it said
		a.outcome = pool.OK
		x.answer.status, x.answer.first = status, x.w.loop.Now()
		x.answer.timed(status)
	}
	x.dropTrial()
	x.admission.leaveQueue()
	a.leaveServer()
	x.answer.status, x.answer.first = 0, 0
	u := a.up
	x.attempt = attempt{x: x}
	if u != nil {
		u.abort()
	}
	x.admission.leave()
	x.bond = bond{} // sessions are those of the route's own pool
	if other.Path != "" {
		x.request.ask(other.Path)
	}
	x.admission.enter(other.Pool)
	return true
}

// ask has the head ask for another path, by GET if the request was for more than a head.
func (r *request) ask(path string) {
	method := "GET "
	if r.isHead {
		method = "HEAD "
	}
	_, rest, _ := bytes.Cut(r.head, []byte("\r\n"))
	r.head = append([]byte(method+path+" HTTP/1.1\r\n"), rest...)
}
