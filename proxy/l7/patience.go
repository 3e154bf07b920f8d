package l7

import (
	"time"

	"github.com/pharos-lb/pharos/proxy/pool"
)

// patience returns how long the exchange may stand still in its present state, and whether
// the server is the one that has to act.
//
// A call of gRPC that has begun is like a tunnel: either side may be silent for
// long, and the deadline is the client's.
func (x *exchange) patience() (limit time.Duration, server bool) {
	h := &x.site.HTTP
	switch {
	case x.state == tunnelling, x.request.grpc && x.headSent():
		return h.Tunnel, true
	case x.attempt.up == nil || !x.attempt.up.open():
		return h.Exchange, true // connecting is timed by itself
	}
	server = x.request.done || x.attempt.up.pending() > 0
	if x.attempt.terms != nil && !x.headSent() && (server || x.request.grpc) {
		return x.attempt.terms.Response, true
	}
	return h.Exchange, server
}

// watch looks again after d, and while the head is awaited at least as often as
// either of what is timed then or afterwards: the timer is not moved whenever a
// byte does, nor when somebody else is waited for.
func (x *exchange) watch(d time.Duration) {
	if t := x.attempt.terms; t != nil && !x.headSent() {
		d = min(d, t.Response, x.site.HTTP.Exchange)
	}
	x.w.loop.Arm(&x.timer, d)
}

// expired ends the exchange if it has stood still for too long.
func (x *exchange) expired() {
	if !x.active() {
		return
	}
	switch x.state {
	case queued:
		x.admission.expired()
		return
	case waiting:
		if x.gathering == nil || !x.gathering.open {
			x.fail(504, stepTimeout)
		} else if quiet := x.w.loop.Now() - x.moved; quiet < x.site.HTTP.Exchange {
			x.w.loop.Arm(&x.timer, x.site.HTTP.Exchange-quiet)
		} else {
			x.fail(408, requestTimeout)
		}
		return
	}
	limit, server := x.patience()
	switch quiet := x.w.loop.Now() - x.moved; {
	case quiet < limit:
		x.watch(limit - quiet)
	case !server:
		x.fail(408, requestTimeout)
	default:
		x.attempt.outcome = pool.TimedOut
		x.attempt.givenUp()
		x.fail(504, serverTimeout)
	}
}
