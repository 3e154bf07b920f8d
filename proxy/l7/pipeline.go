package l7

import (
	"bytes"
	"context"

	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// pipeline leads a request through the steps of its listener and its route, and carries out their results.
type pipeline struct {
	x       *exchange
	effects *effects    // nil: no step has asked for anything
	held    *held       // nil: the request does not wait for a step
	failure *step.Edits // Its Set has the fields for the proxy's own errors; nil: there are none.
}

// pass shows the request in view to steps, and reports whether all let it pass at once.
// Otherwise the exchange has ended, or continues later.
func (pl *pipeline) pass(steps []step.Step) bool {
	for i, s := range steps {
		if r := s.Request(&pl.x.w.view); !pl.apply(&r, steps[i+1:]) {
			return false
		}
	}
	return true
}

// apply carries out the result of a step, and reports whether the request continues at once. rest has the steps that
// follow.
func (pl *pipeline) apply(r *step.Result, rest []step.Step) bool {
	x := pl.x
	if r.Wait != nil {
		pl.hold(r.Wait, rest)
		return false
	}
	if r.Subrequest != nil {
		pl.ask(r.Subrequest, rest)
		return false
	}
	if r.Gather != nil {
		x.upload.gather(r.Gather, rest)
		return false
	}
	if r.Reached != nil && pl.guardReached(r, rest) {
		return false
	}
	if r.Ender != nil {
		pl.wants().enders = append(pl.wants().enders, r.Ender)
	}
	if r.Witness != nil {
		pl.wants().witness = r.Witness
	}
	if r.Mark != nil {
		pl.wants().mark = r.Mark
	}
	if r.Log != nil {
		if log := pl.wants().log; log != nil {
			log.Join(r.Log)
		} else {
			pl.effects.log = r.Log
		}
	}
	if r.Encode != nil {
		pl.wants().encode = r.Encode
	}
	if r.Detached != nil {
		pl.detach(r.Detached, rest)
	}
	if r.ResponseEdits != nil {
		pl.wants().responseEdits = append(pl.wants().responseEdits, r.ResponseEdits)
	}
	switch {
	case r.Answer != nil:
		x.reply(r.Answer)
		return false
	case r.Content != nil:
		x.answer.serve(r.Content)
		return false
	case r.Refusal.Status != 0:
		if r.Refusal.Challenge != "" {
			pl.wants().challenge = r.Refusal.Challenge
		}
		if r.Refusal.ID != "" {
			pl.wants().refusal = r.Refusal.ID
		}
		x.shed(r.Refusal.Status, r.Refusal.Reason, r.Refusal.RetryAfter)
		return false
	}
	if len(r.Add.Name) > 0 {
		x.request.add(&r.Add)
	}
	if r.User != "" {
		pl.wants().user = r.User
	}
	if len(r.Target) > 0 {
		pl.wants().target = r.Target
	}
	if r.Host != "" {
		pl.wants().host = r.Host
	}
	if r.RequestEdits != nil {
		pl.wants().requestEdits = append(pl.wants().requestEdits, r.RequestEdits)
	}
	if r.Withhold != nil {
		pl.withhold(r.Withhold)
	}
	if r.Gateway != nil {
		pl.wants().gateway, pl.wants().variables = r.Gateway, r.Variables
	}
	if r.TitleCase {
		pl.wants().titleCase = true
	}
	if r.Body != nil && x.request.withBody {
		pl.wants().request.Add(r.Body)
		x.request.chunked = true // the step may change the length
	}
	if r.Reader != nil && x.request.withBody {
		pl.wants().senders = append(pl.wants().senders, r.Reader)
	}
	if r.Screen != nil {
		x.upload.screening = &screening{x: x, screen: r.Screen}
	}
	if r.Substitute != nil {
		pl.wants().substitute = r.Substitute
	}
	if r.Judge != nil {
		pl.wants().judge = r.Judge
	}
	if r.Responder != nil {
		pl.wants().responders = append(pl.wants().responders, r.Responder)
	}
	return true
}

// wants returns the request's effects, and creates them on first use.
func (pl *pipeline) wants() *effects {
	if pl.effects == nil {
		w := pl.x.w
		if n := len(w.spareEffects); n > 0 {
			pl.effects = w.spareEffects[n-1]
			w.spareEffects = w.spareEffects[:n-1]
		} else {
			pl.effects = &effects{}
		}
	}
	return pl.effects
}

// held is a request that waits for a step.
type held struct {
	request http1.Request // a copy, since the client's bytes are gone by then
	rest    []step.Step   // the steps that have not seen the request yet
	cancel  context.CancelFunc
}

// hold makes the request in view wait for the slow work of a step.
func (pl *pipeline) hold(wait func(context.Context) func(step.Request) step.Result, rest []step.Step) {
	pl.await(pl.suspend(rest), wait)
}

// suspend keeps the request in view, whose next steps are rest.
func (pl *pipeline) suspend(rest []step.Step) *held {
	h := &held{request: pl.x.w.view.req.Clone(), rest: rest, cancel: func() {}}
	pl.park(h)
	return h
}

// park makes the request in view wait until resume is called for h.
func (pl *pipeline) park(h *held) {
	x := pl.x
	if pl.effects != nil {
		pl.effects.target = bytes.Clone(pl.effects.target) // other requests overwrite the scratch that it is in
	}
	pl.held = h
	x.become(waiting)
	x.watchdog.arm(x.frontend.HTTP.Exchange)
}

// await runs the slow work of a step on a goroutine, for a request that is suspended.
func (pl *pipeline) await(h *held, wait func(context.Context) func(step.Request) step.Result) {
	x := pl.x
	ctx, cancel := context.WithCancel(context.Background())
	h.cancel = cancel
	loop := x.w.loop
	x.watchdog.arm(x.frontend.HTTP.Exchange)
	go func() {
		then := wait(ctx)
		loop.Post(func() { pl.resume(h, then) })
	}()
}

// resume continues with a request that has waited, unless it has ended meanwhile.
func (pl *pipeline) resume(h *held, then func(step.Request) step.Result) {
	x := pl.x
	if pl.held != h {
		return
	}
	pl.held = nil
	defer h.cancel() // Until the step has had its turn, the end of the context means that the request has ended.
	x.watchdog.disarm()
	x.watchdog.touch()
	x.become(routing)
	x.w.view.set(&h.request, x)
	if then != nil {
		if r := then(&x.w.view); !pl.apply(&r, h.rest) {
			x.upload.resume()
			return
		}
	}
	if !pl.pass(h.rest) {
		x.upload.resume() // the next step may wait for the body
		return
	}
	if x.routed {
		x.forward()
	} else {
		x.route()
	}
	x.upload.resume()
}

// encoder returns the function that encodes the proxy's own responses for this client.
func (pl *pipeline) encoder() func(*step.Answer) {
	if pl.effects == nil || pl.effects.encode == nil {
		return func(*step.Answer) {}
	}
	return pl.effects.encode
}

// marks returns the fields that steps want in each response. They are valid until the worker's next request.
func (pl *pipeline) marks() []http1.Field {
	x := pl.x
	if pl.effects == nil || pl.effects.mark == nil {
		return nil
	}
	x.w.marked = append(x.w.marked[:0], pl.effects.mark.Set...)
	return x.w.marked
}

// failureFields returns the fields for an error of the proxy's own. They are valid until the worker's next request.
func (pl *pipeline) failureFields() []http1.Field {
	if pl.failure == nil {
		return nil
	}
	w := pl.x.w
	w.failed = append(w.failed[:0], pl.failure.Set...)
	return w.failed
}

// kept returns the fields that each final response gets. They stay valid after the exchange is released.
func (pl *pipeline) kept() []http1.Field {
	if pl.effects == nil {
		return nil
	}
	return pl.effects.responseEdits.AppendKept(nil)
}

// paced delays the request in view if its client slows other clients down. It reports whether the
// request waits.
func (pl *pipeline) paced() bool {
	x := pl.x
	if x.frontend.Pacer == nil {
		return false
	}
	client := x.frontend.Pacer.Paced(x.request.client)
	if client == nil || x.l.Probe {
		return false
	}
	x.l.Paced.Add(1)
	longest := x.frontend.HTTP.Exchange / 2 // pacing must never cause a timeout
	pl.hold(func(ctx context.Context) func(step.Request) step.Result {
		ctx, cancel := context.WithTimeout(ctx, longest)
		defer cancel()
		client.Wait(ctx)
		return nil
	}, x.frontend.Steps)
	return true
}
