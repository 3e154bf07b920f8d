package l7

import (
	"errors"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/l7/transform"
	"github.com/pharos-lb/pharos/proxy/loop/tlsconn"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

// This file decides what follows when a server fails a request: whether it is sent
// again, and where to.

const (
	// refusalsHere limits how often a request is sent to one server that refuses its stream, and maxRefusals how
	// often it is sent in total. A server that shuts down may accept new connections until it exits, and each of
	// them carries the requests of many clients.
	refusalsHere, maxRefusals = 3, 8
)

// failureOf returns the reason for which a connection failed. open says whether it had been
// made.
func failureOf(err error, open bool) *step.Reason {
	var protocol *http2.Error
	why, byTLS := tlsconn.ReasonOf(err)
	switch {
	case err == errSilent:
		return reason.ServerTimeout
	case err == errCancelled:
		return reason.ServerCancelled
	case err == errTimeout:
		return reason.ConnectTimeout
	case byTLS && why == tlsconn.BadCertificate:
		return reason.TLSCertificate
	case byTLS && why == tlsconn.PeerRefused:
		return reason.TLSAlert
	case byTLS:
		return reason.TLSFailed
	case errors.As(err, &protocol):
		return reason.ServerMalformed
	case open:
		return reason.ServerBroke
	}
	return reason.ConnectFailed
}

// statusOf returns the status that the client gets for a server's failure.
func statusOf(why *step.Reason, h *frontend.HTTP) int {
	switch why {
	case reason.ConnectFailed, reason.ConnectTimeout, reason.TLSCertificate, reason.TLSAlert, reason.TLSFailed:
		if h.Unreachable != 0 {
			return h.Unreachable
		}
	}
	switch why {
	case reason.ConnectTimeout, reason.ServerTimeout:
		return 504
	case reason.ServerRefused:
		return 503
	}
	return 502
}

// awaitDescriptor makes the request enter its pool again soon, since another server would need a descriptor too. It gives up
// after the pool's timeout for connecting.
func (a *attempt) awaitDescriptor() {
	x := a.x
	if x.isCopy && !a.isSubrequest() || x.w.loop.Now()-x.admission.queuedAt >= a.options.Connect {
		x.shed(503, reason.NoDescriptors, 1)
		return
	}
	a.tried--
	a.leaveServer()
	x.admission.leave()
	x.become(queued)
	x.watchdog.arm(budget.Poll)
}

// failed is called when the connection u to the server could not be made, or broke. The caller has
// already dropped u.
func (a *attempt) failed(u upstream, err error) {
	x := a.x
	a.up = nil
	why := failureOf(err, u.open())
	a.outcome = pool.Broken
	switch {
	case why == reason.ServerCancelled:
		a.outcome = pool.Cancelled
	case why == reason.TLSAlert && a.options.SendHost: // With TLS 1.3, a virtual host can refuse a connection after the handshake. See nameRefused.
		a.outcome = pool.Cancelled
	case why == reason.ConnectTimeout, why == reason.ServerTimeout:
		a.outcome = pool.TimedOut
	case !u.open(), why == reason.TLSAlert:
		a.outcome = pool.Unconnected(err)
	}
	if !x.active() {
		return
	}
	a.noteFailure(err, u.open())
	if why == reason.ServerMalformed || why == reason.TLSAlert {
		a.logFailure("a server violated the HTTP protocol", err)
	}
	switch {
	case x.state == tunnelling:
		x.fail(502, reason.ServerBroke)
	case errors.Is(err, budget.ErrNoDescriptor):
		a.awaitDescriptor()
	case a.besides() && (u.open() || why != reason.ConnectFailed && why != reason.ConnectTimeout):
		a.refuseSwitch()
	case a.options.SendHost && !u.open() && why != reason.ConnectFailed && why != reason.ConnectTimeout:
		a.logFailure("the TLS handshake with a server failed for a request's host", err)
		a.nameRefused(why)
	case !u.open():
		a.unmade = why
		a.logFailure("connecting to a server failed", err)
		a.next() // nothing was sent
	case x.answer.begun || u.heard() || !x.request.replayable || why == reason.ServerCancelled:
		x.fail(statusOf(why, &x.frontend.HTTP), why)
	case u.kept() && !a.retried:
		// The server has closed a reused connection while the request was on its way (RFC 9112 section 9.3.1). A new
		// connection shows whether the server still works.
		a.retried = true
		a.reach(true)
	case !a.elsewhere && x.admission.pool.Limits.MaySendAgain(x.w.loop.Now()):
		// The server has accepted the connection and closed it without a byte, so it is probably dying. One other
		// server gets the request, but not the whole pool.
		a.elsewhere = true
		a.unmade = why
		a.next()
	default:
		x.fail(statusOf(why, &x.frontend.HTTP), why)
	}
	x.upload.resume()
}

// declines reports whether the route retries requests that get this status. If so, the response is dropped, and
// another server gets the request.
func (a *attempt) declines(res *http1.Response) bool {
	if !a.mayRetry(res.Status) {
		return false // this answer is better than none
	}
	a.outcome = pool.OK
	a.x.answer.status, a.x.answer.first = res.Status, a.x.w.loop.Now() // The server's statistics need this status.
	a.retry()
	return true
}

// timedOut is called when the server has been silent for too long. The route's retry for status 504 applies to that too.
func (a *attempt) timedOut() {
	a.outcome = pool.TimedOut
	a.givenUp()
	if a.up == nil || a.up.heard() || !a.mayRetry(504) {
		a.x.fail(504, reason.ServerTimeout)
		return
	}
	a.unmade = reason.ServerTimeout
	a.x.watchdog.watch(a.options.Response)
	a.retry()
}

// mayRetry reports whether another server may get the request after this status. If so, it charges the pool's retry budget.
func (a *attempt) mayRetry(status int) bool {
	x := a.x
	if x.rule == nil || !slices.Contains(x.rule.RetryOn, status) || !x.request.replayable || x.answer.begun || a.elsewhere {
		return false
	}
	others := a.selection
	other := others.Next()
	for other != nil && other.Full() {
		other = others.Next()
	}
	return other != nil && x.admission.pool.Limits.MaySendAgain(x.w.loop.Now())
}

// retry takes the request away from its server, and sends it to another one.
func (a *attempt) retry() {
	a.elsewhere = true
	a.leaveServer()
	a.x.answer.status, a.x.answer.first = 0, 0
	u := a.up
	a.up = nil
	u.abort()
	a.next()
}

// besides reports whether the request goes by HTTP/1.1 to a pool that uses HTTP/2. If the server does not speak
// HTTP/1.1, that must not count as its failure. Otherwise clients could eject servers with such requests.
func (a *attempt) besides() bool {
	return a.x.request.protocol != nil && a.options.HTTP2 && !a.x.answer.begun
}

func (a *attempt) refuseSwitch() {
	a.outcome = pool.Cancelled
	a.x.fail(502, reason.UpgradeRefused)
}

// refused is called when the server says that it did nothing with the request (RFC 9113
// section 8.7). So the request may be sent again, whatever its method is.
func (a *attempt) refused() {
	x := a.x
	a.up = nil
	a.outcome = pool.Cancelled
	a.refusals++
	switch {
	case !x.active():
		return
	case x.answer.begun || x.request.forgot:
		x.fail(503, reason.ServerRefused)
	case a.refusals < refusalsHere, a.refusals < maxRefusals && len(x.admission.pool.Members()) == 1:
		a.reach(false) // the previous connection takes no more requests, so another one is used
	case a.refusals == refusalsHere:
		a.outcome = pool.Broken
		a.unmade = reason.ServerRefused
		a.next()
	default:
		a.outcome = pool.Broken
		x.fail(503, reason.ServerRefused)
	}
	x.upload.resume()
}

// malformed is called when the server's response cannot be parsed.
func (a *attempt) malformed(err error) {
	if a.besides() {
		a.refuseSwitch()
		return
	}
	a.noteFailure(err, true)
	a.logFailure("a server's response is malformed", err)
	a.outcome = pool.Broken
	a.x.fail(502, reason.ServerMalformed)
}

func (a *attempt) logFailure(what string, err error) {
	if a.isSubrequest() {
		return // see noteFailure
	}
	if muted, log := a.server.LogFailure(time.Now()); log {
		a.x.w.log.Warn(what, "listener", a.x.l.Name, "server", a.server.Name, "address", endpoint.String(a.server.Address), "reason", failureOf(err, a.sent > 0).String(), "error", err, "not_logged", muted)
	}
}

// nameRefused handles a failed handshake, which may have failed only because of this server name. A client must not be
// able to take a server out of the pool that way, or to cause a handshake with each server.
func (a *attempt) nameRefused(why *step.Reason) {
	a.outcome, a.unmade = pool.Cancelled, why
	if a.elsewhere {
		a.x.fail(statusOf(why, &a.x.frontend.HTTP), why)
		return
	}
	a.elsewhere = true
	a.next()
}

// replaced asks a step for a response that replaces the server's response res, and sends it. It
// reports false if the step has none. res is nil if no server has responded. whole says that all of
// the response has come, and that the server's connection can carry another exchange.
func (a *attempt) replaced(res *http1.Response, whole bool) bool {
	x := a.x
	p := x.steps.effects
	if p == nil || p.substitute == nil || p.substituteAsked || x.admission.pool == nil || x.headSent() {
		return false
	}
	p.substituteAsked = true
	c := p.substitute.Instead(res)
	if c == nil {
		return false
	}
	if res != nil {
		a.answered(res.Status)
	}
	a.withdraw()
	if u := a.up; u != nil {
		if whole {
			u.finish(true, true)
		} else {
			u.abort()
		}
		a.up = nil
	}
	x.admission.leave()
	x.admission.pool, x.affinity = nil, affinity{} // from here on, it is as if no server had been asked
	x.answer.serve(c)
	return true
}

// diverted sends the request to the route's error pool for this status, and reports false if that is not possible.
// answered says that the status comes from a server, and not from the proxy.
func (a *attempt) diverted(status int, answered bool) bool {
	x := a.x
	if x.rule == nil || x.rule.ErrorPools == nil || x.diverted || x.isCopy || x.admission.pool == nil || x.answer.begun || x.headSent() {
		return false
	}
	other := x.rule.ErrorPools[status]
	if r := &x.request; other.Pool == nil || r.withBody || len(r.protocol) > 0 {
		return false
	}
	if !answered && x.state == awaiting && !x.request.replayable {
		return false // the server may have processed the request already
	}
	x.diverted = true
	if answered {
		a.answered(status)
	}
	x.answer.dropInspection()
	a.withdraw()
	u := a.up
	*a = attempt{x: x}
	if u != nil {
		u.abort()
	}
	x.admission.leave()
	x.affinity = affinity{} // persistence applies only to the route's own pool
	if other.Path != "" {
		x.request.ask(other.Path)
	}
	if p := x.steps.effects; p != nil && p.substitute != nil {
		// A step added the conditional fields, but it will not see this response. So a 304 would reach a client without a copy.
		x.request.head = unconditional.DropLines(x.request.head)
	}
	x.admission.enter(other.Pool)
	return true
}

// unconditional removes the fields with which a cache revalidates a response (RFC 9111 section 4.3.1).
var unconditional = transform.Edits{{Remove: []string{"If-None-Match", "If-Modified-Since"}}}

// answered notes the server's status for the server's statistics, although the client gets another response.
func (a *attempt) answered(status int) {
	x := a.x
	a.outcome = pool.OK
	x.answer.status, x.answer.first = status, x.w.loop.Now()
	x.answer.timed(status)
}

// withdraw takes the request away from its queue or its server, and forgets the server's status.
func (a *attempt) withdraw() {
	x := a.x
	x.admission.leaveQueue()
	a.leaveServer()
	x.answer.status, x.answer.first = 0, 0
}
