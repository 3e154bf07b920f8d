package l7

import (
	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/site"
)

// This file keeps a request away from the servers until its body has come. Many servers have a
// worker for each request, so a few hundred clients that send slowly would take all of them.

// enoughBody is how much of a longer body is waited for. Forms and calls of APIs are shorter, and
// a session may hold as much of a client anyway.
const enoughBody = maxAhead

// waitsForBody reports whether the listener has req wait for its body.
func (x *exchange) waitsForBody(req *http1.Request) bool {
	if x.request.done || x.gathering != nil {
		return false // there is no body, or a step has waited for it
	}
	switch x.site.HTTP.WaitForBody {
	case site.AllBodies:
		return true
	case site.KnownLength:
		// A body without a length may be a stream, whose client waits for the server in between.
		// A client that expects "100 Continue" wants to hear from the server before it sends.
		return req.Body == http1.Length && !req.Continue && !x.request.grpc
	}
	return false
}

// awaitBody has the request, whose head was written, wait for its body before it enters target.
func (x *exchange) awaitBody(target *pool.Pool, expects bool) {
	if x.upload == nil {
		x.upload = new(gathering)
	}
	*x.upload = gathering{x: x, target: target, most: enoughBody, open: true, body: x.request.again[:0]}
	x.gathering = x.upload
	x.become(waiting)
	x.w.loop.Arm(&x.timer, x.site.HTTP.Exchange)
	if expects {
		x.inviteBody()
	}
}

// bodyHasCome ends the wait that awaitBody has begun.
func (x *exchange) bodyHasCome(target *pool.Pool) {
	x.w.loop.Disarm(&x.timer)
	x.become(routing)
	if x.ungather() {
		x.admission.enter(target)
	}
}
