package l7

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7/accept"
	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/l7/reply"
	"github.com/pharos-lb/pharos/proxy/l7/transform"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// exchange is one request and its response. It is used again for later requests, also for those of other
// connections. So work that may outlast a request must check that it still belongs to the exchange.
type exchange struct {
	w    *worker
	l    *listener.Listener
	port *listener.Listener // has handed the connection to l; nil: none
	down downstream
	peer netip.AddrPort // the other end of the client's connection
	// front is the client's connection; a mirrored request has none. local caches its local address.
	front loop.Conn
	local netip.AddrPort

	// These keep their memory from one request to the next.
	request    request
	upload     upload
	watchdog   watchdog
	accounting accounting
	waiter     shed.Waiter // the place in a pool's queue

	progress
}

// progress has the fields of an exchange that are cleared for each request.
type progress struct {
	state      state
	isCopy     bool               // it is a mirror, a detached request or a subrequest, and is neither counted nor logged
	mirror     *mirror            // the mirrored copy of this request; nil: none
	frontend   *frontend.Frontend // the listener's frontend at the time when the request came
	rule       *frontend.Rule     // nil: no route takes it, or none was looked for yet
	routed     bool               // the search for a route is done
	diverted   bool               // the request has gone to one of the route's error pools
	generation uint32
	began      time.Duration // when the request's head had been read

	steps     pipeline
	admission admission
	attempt   attempt
	answer    answer
	affinity  affinity
}

// init prepares a new exchange, which must not be copied afterwards. The watchdog's timer calls expired.
func (x *exchange) init(expired func()) {
	x.upload.x, x.watchdog.x, x.accounting.x = x, x, x
	x.watchdog.timer.Fire = expired
	x.reset()
}

// reset forgets the last request.
func (x *exchange) reset() {
	x.progress = progress{} // A literal with fields would be built first and then copied.
	x.steps.x, x.admission.x, x.attempt.x, x.answer.x = x, x, x, x
}

// begin starts an exchange for req. It does not keep the slices of req after the call.
func (x *exchange) begin(req *http1.Request) {
	w, v := x.w, &x.w.view
	at := x.l.Frontend()
	now := w.loop.Now()
	x.reset()
	x.frontend, x.generation, x.began, x.watchdog.moved = at, w.generation.Load(), now, now
	x.become(routing)
	x.request.begin(req, at.HTTP.ClientOf(req, x.peer.Addr()), x.down.protocol())
	if !x.l.Probe {
		w.inFlight.Add(1)
	}
	h := &at.HTTP
	if len(h.Identity) > 0 {
		dropIdentity(req, h.Identity)
	}
	v.set(req, x)
	if len(h.Trusted) > 0 && h.Trusts(x.peer.Addr()) {
		v.deriveOrigin()
	}
	if x.accounting.logs() {
		x.accounting.note(req)
	}
	if h.FailureHeaders != nil {
		x.steps.failure = h.FailureHeaders.For(v)
	}
	switch {
	case budget.Memory.Level() >= budget.Full && !x.l.Probe:
		budget.RequestRefused.Note()
		x.shed(503, reason.NoMemory, 1)
		return
	case x.port != nil && !x.steps.passesPort(req):
		return
	case h.Secure && (x.port != nil || at.Takers != nil) && v.misdirected():
		return
	case x.upload.announcesTooMuch(req) && !x.upload.routeDecides():
		x.fail(413, reason.RequestTooLarge)
		return
	case h.Underscores == frontend.RefuseUnderscores && hasUnderscore(req):
		x.fail(400, reason.MalformedRequest)
		return
	case req.LastHop():
		x.reply(w.replies.New(204, h))
		return
	}
	if !x.steps.paced() && x.steps.pass(at.Steps) {
		x.route()
	}
}

// namesUser reports whether a server could take a header field for one that tells it who the user is.
func namesUser(identity []string, name []byte) bool {
	return slices.ContainsFunc(identity, func(own string) bool { return http1.SameVariable(own, name) })
}

// dropIdentity removes those fields from a request, and reports whether it had any.
func dropIdentity(req *http1.Request, identity []string) bool {
	had := len(req.Fields)
	req.Fields = slices.DeleteFunc(req.Fields, func(f http1.Field) bool { return namesUser(identity, f.Name) })
	return len(req.Fields) < had
}

func hasUnderscore(req *http1.Request) bool {
	for i := range req.Fields {
		if req.Fields[i].Kind == http1.Underscore {
			return true
		}
	}
	return false
}

// forward sends the request in view, which all steps have let pass, to a server.
func (x *exchange) forward() {
	target := x.target()
	if target == nil {
		x.fail(404, reason.NoRoute)
		return
	}
	if x.affinity.server == nil {
		x.affinity.read(x, target)
	}
	if x.steps.effects != nil {
		x.steps.effects.fillIn(&step.Later{Pool: target.Name()})
	}
	req := x.w.view.req
	p := headChanges{http: &x.frontend.HTTP, steps: x.steps.effects, codec: x.affinity.codec, peer: x.peer.Addr(), client: x.request.client, chunked: x.request.chunked}
	gateway := x.steps.gateway()
	if switchable(req) && (gateway == nil || gateway.Protocol == step.UWSGI && !x.request.chunked) {
		p.protocol = req.Upgrade
		x.request.replayable = false
	}
	measures := x.request.chunked && p.protocol == nil && x.upload.addsLength()
	waits, expects := measures || x.upload.mustWait(req), req.Continue
	req.Continue = expects && !waits && gateway == nil // the server must not invite the body again
	x.request.expects = req.Continue
	x.request.write(&x.w.view, &p)
	x.w.view.noteCredentials()
	x.request.key = target.Key(&x.w.view)
	if x.rule != nil && x.rule.Mirror != nil {
		startMirror(x)
	}
	switch {
	case measures:
		x.upload.measure(target, expects)
	case waits:
		x.upload.await(target, expects)
	case x.upload.ungather():
		if expects && gateway != nil && !x.request.done {
			x.upload.invite() // These protocols have no informational responses.
		}
		x.admission.enter(target)
	}
}

// target is the pool for the request in view; nil: there is none.
func (x *exchange) target() *pool.Pool {
	r := x.rule
	if r == nil {
		return x.frontend.Pool
	}
	switch spare := r.Spare(); {
	case spare != nil:
		return spare
	case r.Split != nil:
		if bound := x.affinity.sideOf(x, r); bound != nil {
			return bound
		}
		return r.Targets[r.Split.Pick(rand.Uint64())]
	case len(r.Targets) == 0:
		return nil
	default:
		return r.Targets[0]
	}
}

func (x *exchange) active() bool { return x.state != idle }

// headSent reports whether the client was sent the head of the server's response.
func (x *exchange) headSent() bool { return x.state >= responding }

// fail ends the exchange with an error. The client gets an error response, unless the server's response has already
// begun. In that case, the response is aborted.
func (x *exchange) fail(status int, why *step.Reason) { x.shed(status, why, 0) }

// shed is like fail, but it also sends Retry-After with this number of seconds, unless the number
// is 0.
func (x *exchange) shed(status int, why *step.Reason, retryAfter int) {
	if status >= 500 {
		x.attempt.witnessed(why)
		if x.attempt.replaced(nil, false) || x.attempt.diverted(status, false) {
			return
		}
	}
	x.accounting.count(true)
	begun, at := x.headSent(), x.frontend
	if !begun {
		x.answer.status = status
	}
	x.accounting.conclude(why)
	challenge, id, encode, marks, fields := "", "", x.steps.encoder(), x.steps.marks(), x.steps.failureFields()
	if x.steps.effects != nil {
		challenge, id = x.steps.effects.challenge, x.steps.effects.refusal
	}
	kept := x.steps.kept()
	x.release()
	if begun || why == reason.ServerCancelled && x.request.multiplexed() {
		x.down.cut(why)
		return
	}
	if x.request.grpc {
		a := x.w.replies.GRPCFailure(status, why, x.request.multiplexed(), &at.HTTP)
		a.Fields = x.answer.offerHTTP3(http1.AppendMissing(append(a.Fields, marks...), fields))
		x.down.reply(transform.WithKept(a, kept))
		return
	}
	a := x.w.replies.Failure(status, why, retryAfter, id, &at.HTTP)
	if challenge != "" {
		a.Add("WWW-Authenticate", challenge)
	}
	a.Fields = x.answer.offerHTTP3(http1.AppendMissing(append(a.Fields, marks...), fields))
	encode(a)
	x.down.reply(transform.WithKept(reply.Sized(a), kept))
}

// reply ends the exchange with a response that the proxy has made itself, and that does not count as a failure.
func (x *exchange) reply(a *step.Answer) {
	x.accounting.count(false)
	x.answer.status = a.Status
	if a.Close {
		x.accounting.conclude(reason.ClosedByRoute)
		x.release()
		x.down.cut(reason.ClosedByRoute)
		return
	}
	x.accounting.conclude(nil)
	a.Fields = append(a.Fields, x.steps.marks()...)
	if a.Status >= 400 {
		a.Fields = http1.AppendMissing(a.Fields, x.steps.failureFields())
	}
	a.Fields = x.answer.offerHTTP3(a.Fields)
	encode, kept := x.steps.encoder(), x.steps.kept()
	x.release()
	encode(a)
	x.down.reply(transform.WithKept(reply.Sized(a), kept))
}

// cancel ends the exchange because the client has gone.
func (x *exchange) cancel() {
	if x.active() {
		x.accounting.conclude(reason.ClientGone)
		x.attempt.givenUp()
		x.release()
	}
}

// complete ends the exchange after all of the response was passed on. keep says that,
// judged by the response, the server's connection can carry another exchange.
func (x *exchange) complete(keep bool) {
	u, whole := x.attempt.up, x.upload.sent()
	x.attempt.up = nil
	if x.answer.inspection != nil || x.steps.effects != nil && x.steps.effects.offload != nil {
		u.finish(keep, whole)
		return // the steps are still working on the rest of the body
	}
	x.succeed()
	u.finish(keep, whole)
	x.down.done()
}

// succeed ends an exchange whose client gets the whole response.
func (x *exchange) succeed() {
	x.accounting.count(false)
	x.accounting.conclude(nil)
	x.release()
}

// release gives back all that the exchange holds. If it still has a connection to a
// server, that is reset, since the response on it is not complete.
func (x *exchange) release() {
	if !x.active() {
		return
	}
	x.become(idle)
	if x.mirror != nil {
		x.mirror.drop()
		x.mirror = nil
	}
	x.watchdog.disarm()
	x.upload.dropGathered()
	x.upload.dropScreening()
	x.upload.unsent, x.upload.spliced = nil, false
	x.upload.uncount()
	x.answer.dropInspection()
	if !x.isCopy && !x.l.Probe {
		x.w.inFlight.Add(-1)
	}
	if x.steps.held != nil {
		x.steps.held.cancel()
		x.steps.held = nil
	}
	x.admission.leaveQueue()
	x.attempt.leaveServer()
	x.admission.leave()
	if u := x.attempt.up; u != nil {
		x.attempt.up = nil
		u.abort()
	}
	if x.steps.effects != nil {
		x.w.recycleEffects(x.steps.effects)
		x.steps.effects, x.steps.failure = nil, nil
	}
}

// localAddress returns the address that the client connected to.
func (x *exchange) localAddress() netip.AddrPort {
	if !x.local.IsValid() && x.front != nil {
		x.local = accept.Unmapped(loop.LocalOf(x.front))
	}
	return x.local
}

// reclaim frees the buffers of a request that has ended, if they have grown large.
func (x *exchange) reclaim() {
	x.request.head, x.request.again = reclaim(x.request.head), reclaim(x.request.again)
	x.accounting.asked.text = reclaim(x.accounting.asked.text)
	x.accounting.notes.Reset()
}
