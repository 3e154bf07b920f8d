package l7

import (
	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
)

// replaced asks the step that may have a better response than res, the server's, and sends that.
// It reports false if there is none. res is nil if no server has responded. whole says that all of
// the response has come, and that the server's connection can carry another exchange.
func (x *exchange) replaced(res *http1.Response, whole bool) bool {
	p, a := x.passing, &x.attempt
	if p == nil || p.substitute == nil || x.admission.pool == nil || x.headSent() {
		return false
	}
	var s step.Substitute
	s, p.substitute = p.substitute, nil
	c := s.Instead(res)
	if c == nil {
		return false
	}
	if res != nil { // the server's record has what it said, and not what the client gets
		a.outcome = pool.OK
		x.answer.status, x.answer.first = res.Status, x.w.loop.Now()
		x.answer.timed(res.Status)
	}
	x.admission.leaveQueue()
	a.leaveServer()
	x.answer.status, x.answer.first = 0, 0
	if u := a.up; u != nil {
		if whole {
			u.finish(true, true)
		} else {
			u.abort()
		}
		a.up = nil
	}
	x.admission.leave()
	x.admission.pool, x.bond = nil, bond{} // from here on, it is as if no server had been asked
	x.serve(c)
	return true
}
