package l7

import (
	"cmp"

	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
)

// This file tells a step that traces requests about their time in the queue and about each attempt.

// witnessed reports the outcome at the present server to the witness, at most once. why is the reason if it
// failed there.
func (a *attempt) witnessed(why reason) {
	x := a.x
	if x.steps.effects == nil || x.steps.effects.witness == nil || a.server == nil || a.began < 0 {
		return
	}
	t := step.Try{
		Pool: x.admission.pool.Name(), Server: a.server.Name, Address: a.server.Address,
		Secure: a.terms.TLS != nil, HTTP2: a.streamed, Began: a.began, Ended: x.w.loop.Now(),
		Again: max(a.sends-1, 0),
	}
	if a.sent >= a.began { // and not to an earlier server
		t.Sent = a.sent
	}
	if a.outcome == pool.OK {
		t.Status, t.First = cmp.Or(a.said, x.answer.status), cmp.Or(a.saidAt, x.answer.first)
	}
	if !blameless(why) && (a.outcome != pool.OK || x.headSent()) {
		t.Reason = why
	}
	a.began, a.streamed, a.sends = -1, false, 0
	x.steps.effects.witness.Tried(&t, x.request.head)
}

// endWitness reports the wait or the attempt that is still open when the exchange ends.
func (pl *pipeline) endWitness(why reason) {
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
