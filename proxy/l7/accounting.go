package l7

import (
	"cmp"
	"net/netip"

	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
)

// accounting reports an exchange to the metrics and the access log. Its buffers are reused.
type accounting struct {
	x     *exchange
	asked asked
	notes accesslog.Notes
	rest  *tally.Tally // from the listener's OwnersRest, if the request matches no route; may be nil
}

// count counts a request that was answered.
func (ac *accounting) count(failed bool) {
	x := ac.x
	if x.isCopy {
		return
	}
	x.l.Requests.Inc(x.w.number)
	if failed {
		x.l.Failed.Add(1)
	}
}

// conclude tells the metrics, the access log and the steps how the exchange ends.
func (ac *accounting) conclude(why *step.Reason) {
	x := ac.x
	if !x.isCopy {
		ac.measure(why)
		ac.countClient(why)
		ac.notePace()
	}
	if x.l.Tally.On() && !x.isCopy {
		ac.countForTrial(why)
	}
	ac.rest = nil
	if ac.logs() {
		ac.record(why)
	}
	if x.steps.effects != nil {
		x.steps.endWitness(why)
		x.steps.effects.end(step.Outcome{Status: x.answer.status, Reason: why, BytesIn: x.request.bytes, BytesOut: x.answer.bytes, Now: x.w.loop.Now()})
	}
}

// countClient counts the request as load of its client.
func (ac *accounting) countClient(why *step.Reason) {
	x := ac.x
	l := tally.Load{Requests: 1, Bytes: uint64(x.request.bytes + x.answer.bytes)}
	if why != nil && x.answer.status/100 == 4 {
		l.Refusals = 1
	}
	x.l.Clients.Note(x.w.number, ownerOf(x), x.request.client, x.w.loop.Now(), l)
}

// countForTrial counts the request for a configuration on trial. A request without a route counts as an error, since
// the change may have lost the route. Other refusals with a 4xx status may be the purpose of the change.
func (ac *accounting) countForTrial(why *step.Reason) {
	x := ac.x
	first := x.answer.first
	if first == 0 {
		first = x.w.loop.Now()
	}
	failed := x.answer.status >= 500 || why == reason.NoRoute || why != nil && !reason.Blameless(why) && x.headSent()
	latency, ofRoute := max(first-x.began, 1), cmp.Or(ac.rest, &x.l.RestTally)
	if x.rule != nil && x.rule.Tally != nil {
		ofRoute = x.rule.Tally
	}
	x.l.Tally.Note(failed, latency)
	ofRoute.Note(failed, latency)
}

// measure counts the exchange for the metrics of its listener and its route.
func (ac *accounting) measure(why *step.Reason) {
	x := ac.x
	now := x.w.loop.Now()
	r := meter.Request{
		Method: x.request.method, Status: x.answer.status, First: meter.Unknown, Total: now - x.began,
		In: x.request.bytes, Out: x.answer.bytes, Refused: why != nil && x.answer.status/100 == 4,
	}
	if r.Status > 0 {
		r.First = cmp.Or(x.answer.first, now) - x.began
	}
	if r.Status == 101 {
		r.Total = meter.Unknown // the client decides how long a tunnel lasts, so its duration is no measure of latency
	}
	if x.rule == nil {
		x.l.Unrouted.Request(x.w.number, &r)
	} else {
		x.l.Traffic.Request(x.w.number, &r)
		if x.rule.Traffic != nil {
			x.rule.Traffic.Request(x.w.number, &r)
		}
	}
	if why != nil {
		x.l.Ended.Add(why.Word)
	}
}

// measure counts the attempt for the metrics of the pool and the server.
func (a *attempt) measure(o *pool.Outcome) {
	x := a.x
	r := meter.Request{Method: x.request.method, Status: o.Status, First: meter.Unknown, Total: meter.Unknown}
	if a.sent > 0 && o.Status != 101 {
		r.Total = o.Now - a.sent
	}
	if o.Kind == pool.OK {
		r.First, r.In, r.Out = o.Latency, x.request.bytes, x.answer.bytes
	}
	x.admission.pool.Traffic.Request(x.w.number, &r)
	a.server.Traffic.Request(x.w.number, &r)
}

// refused counts and logs a request that could not be read, or that was refused before its head was
// parsed.
func (w *worker) refused(l *listener.Listener, peer netip.AddrPort, status int, detail, protocol string) {
	l.Requests.Inc(w.number)
	l.Failed.Add(1)
	l.Ended.Add(reason.OfStatus(status).Word)
	l.Unrouted.Request(w.number, &meter.Request{Status: status, First: meter.Unknown, Total: meter.Unknown})
	l.Clients.Note(w.number, l.Frontend().Owner, peer.Addr(), w.loop.Now(), tally.Load{Requests: 1, Refusals: 1})
	w.recordRefused(l, peer, status, detail, protocol)
}

// notePace tells the listener's pacer of a request that has ended.
func (ac *accounting) notePace() {
	x := ac.x
	if x.frontend.Pacer == nil || x.l.Probe {
		return
	}
	answer := x.answer.first - x.began
	if x.answer.first == 0 || x.attempt.sent == 0 {
		answer = 0
	}
	x.frontend.Pacer.Note(x.w.number, x.request.client, answer, x.w.loop.Now())
}

// remember adds the request in view and its route to the sample of recent requests.
func (ac *accounting) remember() {
	x := ac.x
	s := x.w.sample
	if s == nil || x.l.Probe {
		return
	}
	name := ""
	if x.rule != nil {
		name = x.rule.Name
	}
	v := &x.w.view
	if x.frontend.Facts != nil { // An owner can ask which of its conditions the recorded requests have met.
		v.Veil()
		defer v.Unveil()
	}
	s.Note(x.l.Name, name, v, v.req.Host, v.req.Target, x.frontend.Facts, x.w.loop.Now())
}

// The rest of this file tells a step that traces requests about their time in the queue and about each attempt.

// witnessed reports the outcome at the present server to the witness, at most once. why is the reason if it
// failed there.
func (a *attempt) witnessed(why *step.Reason) {
	x := a.x
	if x.steps.effects == nil || x.steps.effects.witness == nil || a.server == nil || a.began < 0 {
		return
	}
	t := step.Try{
		Pool: x.admission.pool.Name(), Server: a.server.Name, Address: a.server.Address,
		Secure: a.options.TLS != nil, HTTP2: a.streamed, Began: a.began, Ended: x.w.loop.Now(),
		Again: max(a.sends-1, 0),
	}
	if a.sent >= a.began { // and not to an earlier server
		t.Sent = a.sent
	}
	if a.outcome == pool.OK {
		t.Status, t.First = cmp.Or(a.said, x.answer.status), cmp.Or(a.saidAt, x.answer.first)
	}
	if !reason.Blameless(why) && (a.outcome != pool.OK || x.headSent()) {
		t.Reason = why
	}
	a.began, a.streamed, a.sends = -1, false, 0
	x.steps.effects.witness.Tried(&t, x.request.head)
}

// endWitness reports the wait or the attempt that is still open when the exchange ends.
func (pl *pipeline) endWitness(why *step.Reason) {
	x := pl.x
	w := pl.effects.witness
	if w == nil {
		return
	}
	if a := &x.admission; a.inQueue {
		w.Queued(a.pool.Name(), a.queuedAt, x.w.loop.Now())
	}
	x.attempt.witnessed(why)
	pl.effects.witness = nil
}
