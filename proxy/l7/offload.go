package l7

import (
	"github.com/pharos-lb/pharos/proxy/cores"
	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/step"
)

// offload lets slow steps change the body of a response on a goroutine, so that the loop does not wait. Bytes that
// arrive meanwhile form the next piece. The server is paused while bytes are pending, so this holds little more than
// one read. A response with a limited bandwidth uses offload too, since it also continues after the server has
// finished.
type offload struct {
	x       *exchange
	p       *effects
	slow    bool   // The steps need a goroutine.
	busy    bool   // a goroutine works, or its output waits for the throttle
	posted  bool   // begin will be called
	working int    // number of bytes that it works on
	in      []byte // the bytes that have arrived meanwhile
	spare   []byte // memory for in
	ended   bool   // the body is complete, and only the trailer follows
	trailer []http1.Field

	throttle *throttle // It is nil if the bandwidth has no limit.
}

// newEfforts returns the semaphore that limits the goroutines which work on bodies.
func newEfforts() chan struct{} { return make(chan struct{}, cores.BesideLoops()) }

func (a *offload) pending() int { return a.working + len(a.in) }

// changing reports whether steps have a part of the response's body that the client has not
// been sent yet.
func (a *answer) changing() bool {
	x := a.x
	return x.steps.effects != nil && x.steps.effects.offload != nil && x.steps.effects.offload.pending() > 0
}

// take buffers a piece of the server's body. The work begins after the loop's present round, since the end often
// follows at once, and one large piece costs much less than several small ones.
func (a *offload) take(b []byte) {
	a.in = append(a.in, b...)
	if !a.busy && !a.posted {
		a.posted = true
		a.x.w.loop.Post(a.begin)
	}
}

// begin begins to work, unless the exchange has ended meanwhile.
func (a *offload) begin() {
	a.posted = false
	if a.x.steps.effects == a.p && a.p.offload == a && len(a.in) > 0 {
		a.work()
	}
}

// end takes the end of the body.
func (a *offload) end(trailer []http1.Field) {
	a.ended, a.trailer = true, cloneFields(nil, trailer)
	a.work()
}

// work gives the buffered bytes to a goroutine, unless one is already working.
func (a *offload) work() {
	if a.busy || len(a.in) == 0 && !a.ended {
		return
	}
	b, last, loop, efforts := a.in, a.ended, a.x.w.loop, a.x.w.efforts
	a.busy, a.working, a.in = true, len(b), a.spare[:0]
	if !a.slow {
		out, refused := a.p.response.next(b, last)
		loop.Post(func() { a.worked(b, out, last, refused) }) // It can end the exchange, which the caller still uses.
		return
	}
	go func() {
		efforts <- struct{}{}
		out, refused := a.p.response.next(b, last)
		<-efforts
		loop.Post(func() { a.worked(b, out, last, refused) })
	}()
}

// worked sends the steps' output to the client. The parameter b is their input.
func (a *offload) worked(b, out []byte, last bool, refused *step.Refusal) {
	x := a.x
	a.busy, a.working, a.spare = false, 0, reclaimScratch(b)
	if x.steps.effects != a.p {
		return // the exchange has ended meanwhile
	}
	x.watchdog.touch()
	if refused != nil {
		x.down.flush()
		x.shed(refused.Status, refused.Reason, refused.RetryAfter)
		return
	}
	a.send(out, last)
}

// send sends as much of out as the bandwidth allows, and goes on with the next piece if that was all.
func (a *offload) send(out []byte, last bool) {
	x := a.x
	if a.throttle != nil {
		a.busy, a.working = false, 0
		if x.down.pending() == 0 {
			x.watchdog.touch() // Neither the client nor the server has caused the wait.
		}
		if n := a.throttle.take(len(out), x.w.loop.Now()); n < len(out) {
			a.postpone(out[n:], last)
			out, last = out[:n], false
		}
	}
	x.answer.bytes += int64(len(out))
	if len(out) > 0 {
		x.down.data(out)
	}
	if last {
		x.down.end(a.trailer)
		x.down.flush()
		x.succeed()
		x.down.done()
		return
	}
	x.down.flush()
	if x.steps.effects != a.p {
		return
	}
	a.work()
	if x.answer.pending() == 0 {
		x.answer.drained()
	} else {
		x.answer.tellHeld()
	}
}
