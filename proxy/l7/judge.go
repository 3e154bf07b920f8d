package l7

import (
	"bytes"
	"context"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
)

// trial is a response that the client does not get before a step has looked at its beginning.
type trial struct {
	x       *exchange
	look    step.Look
	most    int
	head    http1.Response
	body    []byte
	asked   bool // the step looks at it
	ended   bool // nothing comes after body but trailer
	trailer []http1.Field
	cancel  context.CancelFunc
}

// tried reports whether a response, whose head has come, has to wait for a step.
func (a *answer) tried(res *http1.Response) bool {
	x := a.x
	if x.passing == nil || x.passing.judge == nil {
		return false
	}
	look, most := x.passing.judge.Head(res)
	if look == nil {
		x.passing.judge = nil
		return false
	}
	t := &trial{x: x, look: look, most: most, head: *res, cancel: func() {}}
	t.head.Fields, t.head.Reason = cloneFields(nil, res.Fields), bytes.Clone(res.Reason)
	x.trial = t
	a.first = x.w.loop.Now()
	x.attempt.outcome, x.attempt.said, x.attempt.saidAt = pool.OK, res.Status, a.first
	a.timed(res.Status)
	return true
}

// dropTrial forgets the response that a step looks at, since the client gets another one.
func (x *exchange) dropTrial() {
	if x.trial != nil {
		x.trial.cancel()
		x.trial = nil
	}
}

// take takes a piece of the body.
func (t *trial) take(b []byte) {
	t.body = append(t.body, b...)
	if len(t.body) >= t.most {
		t.ask()
	}
}

// end takes the end of the body.
func (t *trial) end(trailer []http1.Field) {
	t.ended, t.trailer = true, cloneFields(nil, trailer)
	t.ask()
}

// pending makes the server wait while the step looks at the response.
func (t *trial) pending() int {
	if t.asked {
		return max(len(t.body), 1)
	}
	return 0
}

// ask has the step look at what has come.
func (t *trial) ask() {
	if t.asked {
		return
	}
	t.asked = true
	var ctx context.Context
	ctx, t.cancel = context.WithCancel(context.Background())
	seen, loop := t.body[:min(len(t.body), t.most)], t.x.w.loop
	go func() {
		verdict := t.look(ctx, seen)
		loop.Post(func() { t.judged(verdict) })
	}()
}

// judged goes on with the response, or with the answer in its place.
func (t *trial) judged(verdict step.Result) {
	x := t.x
	if x.trial != t {
		return // the exchange has ended meanwhile
	}
	t.cancel()
	x.trial = nil
	x.touch()
	if !x.heed(&verdict, nil) {
		return
	}
	p := x.passing
	p.judge = nil // until here, the client could still have got another response, which has to be looked at as well
	x.answer.head(&t.head)
	if len(t.body) > 0 && !x.answer.data(t.body) {
		return
	}
	if !t.ended {
		x.down.flush()
		if x.passing == p && x.answer.pending() == 0 {
			x.drained()
		}
		return
	}
	if x.answer.end(t.trailer) && x.passing == p && p.apart == nil {
		x.succeed()
		x.down.done()
	}
}
