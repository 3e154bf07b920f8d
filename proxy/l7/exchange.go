package l7

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/engine"
	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/site"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/tally"
)

// downstream is where an exchange's response goes: an HTTP/1.1 connection, or
// one stream of an HTTP/2 connection.
type downstream interface {
	// interim passes an informational response on (RFC 9110 section 15.2).
	interim(res *http1.Response)
	// head begins the final response, data goes on with its body, and end
	// completes it. What they make may be held back until flush.
	head(res *http1.Response)
	data(b []byte)
	end(trailer []http1.Field)
	flush()
	// switched passes on that the server has changed protocols: from now on
	// data is the tunnel's.
	switched(res *http1.Response)
	// endTunnel says that the server has closed its side of the tunnel.
	endTunnel()
	// protocol is what the client speaks, as the access log names it.
	protocol() string
	// pending is the number of bytes that the client has not taken yet.
	pending() int
	// direct is the client's connection, if it takes the body as it is; else nil.
	direct() engine.Conn
	// more says that the server takes more of the request's body.
	more()
	// reply answers in the proxy's own words. The exchange has ended before.
	reply(a *step.Answer)
	// cut ends a response that cannot be completed, so that the client sees
	// it, and why, if its protocol can say so. The exchange has ended before.
	cut(why reason)
	// done says that the response is complete, and the exchange has ended.
	done()
}

// exchange is one request and its response. It lives in its downstream, and is used
// again for the next request.
type exchange struct {
	w    *worker
	l    *listener.Listener
	down downstream
	peer netip.AddrPort // the other end of the client's connection
	// front is the client's connection, and local its near end once somebody
	// has asked for it; nil: there is none, for a copy.
	front engine.Conn
	local netip.AddrPort

	// timer looks from time to time whether anything has moved, or bounds the
	// wait in a queue.
	timer   engine.Timer
	waiter  shed.Waiter // for the pool's gate
	upload  *gathering  // is used again for each body that the listener waits for; nil: there was none yet
	request request
	progress
}

// progress is how far an exchange has come.
type progress struct {
	state      state
	isCopy     bool       // it is the copy of another one: it counts for nobody, and is not logged
	mirror     *mirror    // its own copy; nil: none
	site       *site.Site // the listener's site at the time when the request came
	rule       *site.Rule // nil: no route takes it, or none was looked for yet
	routed     bool       // one was looked for
	turned     bool       // it has gone to a pool of the route for errors
	generation uint32
	began      time.Duration // when the request's head had been read
	moved      time.Duration // when anything moved last

	passing   *passing   // what the steps have asked for; nil: nothing
	trial     *trial     // the response that a step looks at before the client gets it; nil: none
	held      *held      // the step that it waits for; nil: none
	gathering *gathering // a part of the request's body that no server has got yet; nil: none
	admission admission
	attempt   attempt
	answer    answer
	bond      bond
}

// begin takes a request up. Its views are used during the call alone.
func (x *exchange) begin(req *http1.Request) {
	w, v := x.w, &x.w.view
	at := x.l.Site()
	now := w.loop.Now()
	x.progress = progress{} // and not a literal of all fields, which would be made first and then copied
	x.site, x.generation, x.began, x.moved = at, w.generation.Load(), now, now
	x.admission.x, x.attempt.x, x.answer.x = x, x, x
	x.become(routing)
	x.request.begin(req, clientOf(req, x.peer.Addr(), &at.HTTP), x.down.protocol())
	if !x.l.Probe {
		w.inFlight.Add(1)
	}
	h := &at.HTTP
	v.set(req, x)
	if x.logs() {
		x.request.asked.keep(req)
		if len(h.Noted) > 0 {
			x.note()
		}
	}
	switch {
	case h.MaxBody > 0 && req.Body == http1.Length && req.ContentLength > h.MaxBody:
		x.fail(413, requestTooLarge)
		return
	case h.Underscores == site.RefuseUnderscores && hasUnderscore(req):
		x.fail(400, malformedRequest)
		return
	case req.LastHop():
		x.reply(w.newAnswer(204, h))
		return
	}
	if !x.paced() && x.pass(at.Steps) {
		x.route()
	}
}

func hasUnderscore(req *http1.Request) bool {
	for i := range req.Fields {
		if req.Fields[i].Kind == http1.Underscore {
			return true
		}
	}
	return false
}

// route finds the route of the request in view, which the listener's steps have let
// pass.
func (x *exchange) route() {
	rule, fine := x.site.Find(&x.w.view)
	if !fine {
		x.fail(400, malformedRequest)
		return
	}
	x.rule, x.routed = rule, true
	x.remember()
	steps := x.site.Unrouted
	if rule != nil {
		steps = rule.Steps
	}
	if x.pass(steps) {
		x.forward()
	}
}

// forward sends the request in view, which all steps have let pass, to a server.
func (x *exchange) forward() {
	target := x.target()
	if target == nil {
		x.fail(404, noRoute)
		return
	}
	if x.bond.server == nil {
		x.bond.read(x, target)
	}
	if x.passing != nil {
		x.passing.complete(target.Name(), "", netip.AddrPort{})
	}
	req := x.w.view.req
	p := passage{http: &x.site.HTTP, steps: x.passing, jar: x.bond.jar, peer: x.peer.Addr(), client: x.request.client, chunked: x.request.chunked}
	if switchable(req) {
		p.protocol = req.Upgrade
		x.request.replayable = false
	}
	waits, expects := x.waitsForBody(req), req.Continue
	req.Continue = expects && !waits // the server must not invite the body again
	x.request.write(&x.w.view, &p)
	x.request.key = target.Key(&x.w.view)
	if x.rule != nil && x.rule.Mirror != nil {
		x.mirrored()
	}
	if waits {
		x.awaitBody(target, expects)
	} else if x.ungather() {
		x.admission.enter(target)
	}
}

// target is the pool for the request in view; nil: there is none.
func (x *exchange) target() *pool.Pool {
	r := x.rule
	if r == nil {
		return x.site.Pool
	}
	switch spare := r.Spare(); {
	case spare != nil:
		return spare
	case r.Split != nil:
		if bound := x.bond.among(x, r.Targets); bound != nil {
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

// touch notes that a byte was sent or received, which puts timeouts off.
func (x *exchange) touch() { x.moved = x.w.loop.Now() }

// takesBody reports whether the server takes a piece of the request's body now;
// if not, down.more will tell.
func (x *exchange) takesBody() bool {
	if x.gathering != nil {
		return x.gathering.open
	}
	up := x.attempt.up
	return up != nil && up.open() && up.pending() == 0
}

// body passes a piece of the request's body on, and says whether it is the last one. It
// may be called only while takesBody reports true.
func (x *exchange) body(b []byte, done bool, trailer []http1.Field) {
	r := &x.request
	r.bytes += int64(len(b))
	if most := x.site.HTTP.MaxBody; most > 0 && r.bytes > most {
		x.fail(413, requestTooLarge)
		return
	}
	if x.gathering != nil {
		x.gathering.take(b, done, trailer)
		return
	}
	r.done = done
	trailer = x.allowed(trailer)
	b, passes := x.throughSteps(b, done)
	if !passes {
		return
	}
	if t := x.attempt.terms; t != nil && t.HTTP2 && !x.headSent() {
		r.remember(b, trailer)
	}
	if x.mirror != nil {
		x.mirror.feed(b, done, trailer)
	}
	x.attempt.up.body(b, done, trailer)
}

// allowed leaves out of a request's trailer what steps take out of its head, such as the name of a user: some servers
// treat both alike.
func (x *exchange) allowed(trailer []http1.Field) []http1.Field {
	if len(trailer) == 0 || x.passing == nil {
		return trailer
	}
	var kept []http1.Field
	for _, f := range trailer {
		if !x.passing.requestEdits.drop(f.Name) {
			kept = append(kept, f)
		}
	}
	return kept
}

// throughSteps gives a piece of the request's body to the steps that asked for it, and reports
// false if one of them has ended the exchange for it.
func (x *exchange) throughSteps(b []byte, done bool) (out []byte, passes bool) {
	if x.passing == nil {
		return b, true
	}
	for _, r := range x.passing.senders {
		r.Read(b, done)
	}
	out, refused := x.passing.request.next(b, done)
	if refused != nil {
		x.shed(refused.Status, refused.Reason, refused.RetryAfter)
		return nil, false
	}
	return out, true
}

// goOn asks the client's connection for the request's body. It is needed where the request
// was sent to a server later than it came, since the body may have come meanwhile.
func (x *exchange) goOn() {
	if x.active() && x.takesBody() {
		x.down.more()
	}
}

// drained is called when the client has taken all bytes that were pending.
func (x *exchange) drained() {
	x.touch()
	if x.attempt.up != nil && !x.changing() && x.trial == nil {
		x.attempt.up.resume()
	}
}

// fail ends the exchange with an error: the client gets an answer of the proxy's own, or,
// if it has got the beginning of the server's response, a response that is cut.
func (x *exchange) fail(status int, why reason) { x.shed(status, why, 0) }

// shed is fail, and also tells the client after how many seconds to try again; 0: the
// client is told nothing.
func (x *exchange) shed(status int, why reason, retryAfter int) {
	if status >= 500 {
		x.attempt.witnessed(why)
		if x.replaced(nil, false) || x.turns(status, false) {
			return
		}
	}
	x.count(true)
	begun, at := x.headSent(), x.site
	if !begun {
		x.answer.status = status
	}
	x.conclude(why)
	challenge, id, encode, marks := "", "", x.encoder(), x.marks()
	if x.passing != nil {
		challenge, id = x.passing.challenge, x.passing.refusal
	}
	x.release()
	if begun || why == serverCancelled && x.request.spoken == "HTTP/2.0" {
		x.down.cut(why)
		return
	}
	if x.request.grpc {
		a := x.w.grpcFailure(x, status, why)
		a.Fields = append(a.Fields, marks...)
		x.down.reply(a)
		return
	}
	a := x.w.failure(status, why, retryAfter, id, &at.HTTP)
	if challenge != "" {
		a.Add("WWW-Authenticate", challenge)
	}
	encode(a)
	a.Fields = append(a.Fields, marks...)
	x.down.reply(sized(a))
}

// encoder returns what changes answers of the proxy's own for the client.
func (x *exchange) encoder() func(*step.Answer) {
	if x.passing == nil || x.passing.encode == nil {
		return func(*step.Answer) {}
	}
	return x.passing.encode
}

// count counts a request that was answered.
func (x *exchange) count(failed bool) {
	if x.isCopy {
		return
	}
	x.l.Requests.Add(1)
	if failed {
		x.l.Failed.Add(1)
	}
}

// reply ends the exchange with an answer of the proxy's own that is no failure.
func (x *exchange) reply(a *step.Answer) {
	x.count(false)
	x.answer.status = a.Status
	if a.Close {
		x.conclude(closedByRoute)
		x.release()
		x.down.cut(closedByRoute)
		return
	}
	x.conclude(nil)
	encode, marks := x.encoder(), x.marks()
	x.release()
	encode(a)
	a.Fields = append(a.Fields, marks...)
	x.down.reply(sized(a))
}

// cancel ends the exchange because the client has gone.
func (x *exchange) cancel() {
	if x.active() {
		x.conclude(clientGone)
		x.attempt.givenUp()
		x.release()
	}
}

// complete ends the exchange after all of the response was passed on. keep says that,
// judged by the response, the server's connection can carry another exchange.
func (x *exchange) complete(keep bool) {
	u := x.attempt.up
	x.attempt.up = nil
	if x.trial != nil || x.passing != nil && x.passing.apart != nil {
		u.finish(keep, x.request.done)
		return // steps have the rest of the body
	}
	x.succeed()
	u.finish(keep, x.request.done)
	x.down.done()
}

// succeed ends the exchange, of which the client gets all.
func (x *exchange) succeed() {
	x.count(false)
	x.conclude(nil)
	x.release()
}

// conclude tells the metrics, the access log and the steps how the exchange ends.
func (x *exchange) conclude(why reason) {
	if !x.isCopy {
		x.measure(why)
		x.blame(why)
		x.notePace()
	}
	if x.l.Tally.On() && !x.isCopy {
		x.tally(why)
	}
	if x.logs() {
		x.record(why)
	}
	if x.passing != nil {
		x.witnessed(why)
		x.passing.end(step.Outcome{Status: x.answer.status, Reason: why, BytesIn: x.request.bytes, BytesOut: x.answer.bytes, Now: x.w.loop.Now()})
	}
}

// blame counts the request as load of its client.
func (x *exchange) blame(why reason) {
	l := tally.Load{Requests: 1, Bytes: uint64(x.request.bytes + x.answer.bytes)}
	if why != nil && x.answer.status/100 == 4 {
		l.Refusals = 1
	}
	x.l.Clients.Note(x.w.number, x.request.client, x.w.loop.Now(), l)
}

// tally counts the request for a trial. A request without a route counts as an error, since a changed
// configuration may have lost the route. Other refusals with a status of 4xx may be what it is for.
func (x *exchange) tally(why reason) {
	first := x.answer.first
	if first == 0 {
		first = x.w.loop.Now()
	}
	failed := x.answer.status >= 500 || why == noRoute || why != nil && why != clientGone && x.headSent()
	x.l.Tally.Note(failed, max(first-x.began, 1))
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
	x.w.loop.Disarm(&x.timer)
	x.dropGathered()
	x.dropTrial()
	if !x.isCopy && !x.l.Probe {
		x.w.inFlight.Add(-1)
	}
	if x.held != nil {
		x.held.cancel()
		x.held = nil
	}
	x.admission.leaveQueue()
	x.attempt.leaveServer()
	x.admission.leave()
	if u := x.attempt.up; u != nil {
		x.attempt.up = nil
		u.abort()
	}
	if x.passing != nil {
		x.w.recyclePassing(x.passing)
		x.passing = nil
	}
}
