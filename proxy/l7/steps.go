package l7

import (
	"bytes"
	"context"
	"net/netip"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/step"
)

// This file carries out what the steps of package step want of a request.

// passing is what the steps of one request have asked for. An exchange has one only if
// a step wants anything.
type passing struct {
	target        []byte // the request target for the server; empty: the client's
	host          string
	user          string // who sent the request; empty: unknown
	challenge     string // WWW-Authenticate of a refusal; empty: none
	refusal       string // the id that the client is told of a refusal; empty: none
	encode        func(*step.Answer)
	requestEdits  edits
	responseEdits edits

	request, response bodies
	recoded           bool   // a step changes the response's body, so its length is not known
	apart             *apart // the response's body is changed beside the loop; nil: on it
	responders        []step.Responder
	enders            []step.Ender
	fields            []step.Fields
	readers           []step.Reader // of the response's body
	senders           []step.Reader // of the request's
	substitute        step.Substitute
	judge             step.Judge // nil: no step wants to see the response before the client does
	witness           step.Witness
	mark              *step.Edits // for each final response; nil: none

	titleCase bool       // see step.Result
	log       *step.Made // fields for the access log; nil: none

	id   []byte       // that names the request; empty: nobody has asked for it
	made []*step.Made // by steps for this request, and lent tells how many are in use
	lent int
}

// pass shows the request in view to steps, and reports whether all let it pass at once.
// Otherwise the exchange has ended, or goes on later.
func (x *exchange) pass(steps []step.Step) bool {
	for i, s := range steps {
		if r := s.Request(&x.w.view); !x.heed(&r, steps[i+1:]) {
			return false
		}
	}
	return true
}

// heed does what a step wants, whose successors are rest, and reports as pass does.
func (x *exchange) heed(r *step.Result, rest []step.Step) bool {
	if r.Wait != nil {
		x.hold(r.Wait, rest)
		return false
	}
	if r.Gather != nil {
		x.gather(r.Gather, rest)
		return false
	}
	if r.Ender != nil {
		x.wants().enders = append(x.wants().enders, r.Ender)
	}
	if r.Witness != nil {
		x.wants().witness = r.Witness
	}
	if r.Mark != nil {
		x.wants().mark = r.Mark
	}
	if r.Log != nil {
		if log := x.wants().log; log != nil {
			log.Join(r.Log)
		} else {
			x.passing.log = r.Log
		}
	}
	if r.Encode != nil {
		x.wants().encode = r.Encode
	}
	switch {
	case r.Answer != nil:
		x.reply(r.Answer)
		return false
	case r.Content != nil:
		x.serve(r.Content)
		return false
	case r.Refusal.Status != 0:
		if r.Refusal.Challenge != "" {
			x.wants().challenge = r.Refusal.Challenge
		}
		if r.Refusal.ID != "" {
			x.wants().refusal = r.Refusal.ID
		}
		x.shed(r.Refusal.Status, r.Refusal.Reason, r.Refusal.RetryAfter)
		return false
	}
	if len(r.Add.Name) > 0 {
		x.request.add(&r.Add)
	}
	if r.User != "" {
		x.wants().user = r.User
	}
	if len(r.Target) > 0 {
		x.wants().target = r.Target
	}
	if r.Host != "" {
		x.wants().host = r.Host
	}
	if r.RequestEdits != nil {
		x.wants().requestEdits = append(x.wants().requestEdits, r.RequestEdits)
	}
	if r.ResponseEdits != nil {
		x.wants().responseEdits = append(x.wants().responseEdits, r.ResponseEdits)
	}
	if r.TitleCase {
		x.wants().titleCase = true
	}
	if r.Body != nil && x.request.withBody {
		x.wants().request.add(r.Body)
		x.request.chunked = true // the step may change the length
	}
	if r.Reader != nil && x.request.withBody {
		x.wants().senders = append(x.wants().senders, r.Reader)
	}
	if r.Substitute != nil {
		x.wants().substitute = r.Substitute
	}
	if r.Judge != nil {
		x.wants().judge = r.Judge
	}
	if r.Responder != nil {
		x.wants().responders = append(x.wants().responders, r.Responder)
	}
	return true
}

// wants is where it is kept what steps want.
func (x *exchange) wants() *passing {
	if x.passing == nil {
		w := x.w
		if n := len(w.passings); n > 0 {
			x.passing = w.passings[n-1]
			w.passings = w.passings[:n-1]
		} else {
			x.passing = &passing{}
		}
	}
	return x.passing
}

// maxSparePassings bounds what a loop keeps of them.
const maxSparePassings = 256

func (w *worker) recyclePassing(p *passing) {
	if len(w.passings) >= maxSparePassings || p.apart != nil && p.apart.busy {
		return
	}
	clear(p.requestEdits)
	clear(p.responseEdits)
	clear(p.responders)
	clear(p.enders)
	clear(p.fields)
	clear(p.readers)
	clear(p.senders)
	p.request.clear()
	p.response.clear()
	for _, e := range p.made[:p.lent] {
		e.Reset()
	}
	*p = passing{
		id: p.id[:0], made: p.made,
		requestEdits: p.requestEdits[:0], responseEdits: p.responseEdits[:0],
		request: p.request[:0], response: p.response[:0], responders: p.responders[:0], enders: p.enders[:0], fields: p.fields[:0],
		readers: p.readers[:0], senders: p.senders[:0],
	}
	w.passings = append(w.passings, p)
}

// respond shows the head of x's response to the steps that asked for it.
func (p *passing) respond(x *exchange, res *http1.Response) {
	slow, always := false, false
	for _, r := range p.responders {
		wanted := r.Response(res)
		if wanted.Edits != nil {
			p.responseEdits = append(p.responseEdits, wanted.Edits)
		}
		if wanted.Body != nil {
			p.response.add(wanted.Body)
			slow = slow || wanted.Slow
			always = always || wanted.Always
		}
		if wanted.Fields != nil {
			p.fields = append(p.fields, wanted.Fields)
		}
		if wanted.Reader != nil {
			p.readers = append(p.readers, wanted.Reader)
		}
	}
	if len(p.response) == 0 {
		return
	}
	p.recoded = true
	if res.Body == http1.NoBody && (!always || x.request.isHead || res.Status == 204 || res.Status == 304) {
		// The length stays if it is that of this response, and not of the one to GET.
		p.recoded = x.request.isHead || res.Status == 304
		p.response.clear()
		p.response = p.response[:0]
		return
	}
	res.Body = http1.Chunked
	if slow {
		p.apart = &apart{x: x, p: p}
	}
}

// needsBody reports whether steps take part in the response's body, so that it has to pass
// through the process.
func (p *passing) needsBody() bool {
	return p != nil && (len(p.response)+len(p.readers) > 0 || p.judge != nil)
}

// read shows a piece of the body to the steps that read it as the server sends it.
func (p *passing) read(b []byte, last bool) {
	for _, r := range p.readers {
		r.Read(b, last)
	}
}

// change shows the steps that asked for it a field of the response.
func (p *passing) change(f *http1.Field) {
	for _, one := range p.fields {
		one.Change(f)
	}
}

// end tells the steps that asked for it how the request ended.
func (p *passing) end(o step.Outcome) {
	for _, e := range p.enders {
		e.End(o)
	}
}

// complete fills in the names that steps did not know; an empty server is not known yet.
func (p *passing) complete(pool, server string, at netip.AddrPort) {
	for _, e := range p.made[:p.lent] {
		e.Complete(pool, server, at)
	}
}

// held is a request that waits for a step.
type held struct {
	request http1.Request // a copy, since the client's bytes are gone by then
	rest    []step.Step   // the steps that have not seen the request yet
	cancel  context.CancelFunc
}

// hold has the request in view wait for what takes a step time.
func (x *exchange) hold(wait func(context.Context) func(step.Request) step.Result, rest []step.Step) {
	x.await(x.suspend(rest), wait)
}

// suspend keeps the request in view, whose next steps are rest.
func (x *exchange) suspend(rest []step.Step) *held {
	h := &held{request: x.w.view.req.Clone(), rest: rest, cancel: func() {}}
	if x.passing != nil {
		x.passing.target = bytes.Clone(x.passing.target) // other requests overwrite the scratch that it is in
	}
	x.held = h
	x.become(waiting)
	x.w.loop.Arm(&x.timer, x.site.HTTP.Exchange)
	return h
}

// await has a step do what takes time for a request that was suspended.
func (x *exchange) await(h *held, wait func(context.Context) func(step.Request) step.Result) {
	ctx, cancel := context.WithCancel(context.Background())
	h.cancel = cancel
	loop := x.w.loop
	loop.Arm(&x.timer, x.site.HTTP.Exchange)
	go func() {
		then := wait(ctx)
		loop.Post(func() { x.resume(h, then) })
	}()
}

// resume goes on with a request that has waited, unless it has ended meanwhile.
func (x *exchange) resume(h *held, then func(step.Request) step.Result) {
	if x.held != h {
		return
	}
	x.held = nil
	h.cancel()
	x.w.loop.Disarm(&x.timer)
	x.touch()
	x.become(routing)
	x.w.view.set(&h.request, x)
	if then != nil {
		if r := then(&x.w.view); !x.heed(&r, h.rest) {
			x.goOn()
			return
		}
	}
	if !x.pass(h.rest) {
		x.goOn() // the next step may wait for the body
		return
	}
	if x.routed {
		x.forward()
	} else {
		x.route()
	}
	x.goOn()
}

// edits are the changes of several steps to one head, in their order.
type edits []*step.Edits

// drop reports whether a field that came is taken out.
func (e edits) drop(name []byte) bool {
	for _, one := range e {
		if one.Drops(name) {
			return true
		}
	}
	return false
}

// appendAdded appends the fields that are put in, but for those that a later step takes
// out again.
func (e edits) appendAdded(out []http1.Field) []http1.Field {
	for i, one := range e {
		for _, fields := range [...][]http1.Field{one.Set, one.Add} {
			for _, f := range fields {
				if !e[i+1:].drop(f.Name) {
					out = append(out, f)
				}
			}
		}
	}
	return out
}

// bodies are the steps that one body goes through.
type bodies []through

// through is a step that a body goes through. Each piece gets another buffer than the
// one before, which the connection may still hold.
type through struct {
	body step.Body
	out  [2][]byte
	odd  bool
}

func (all *bodies) add(b step.Body) {
	if n := len(*all); n < cap(*all) { // its buffers can be used again
		*all = (*all)[:n+1]
		(*all)[n].body = b
		return
	}
	*all = append(*all, through{body: b})
}

func (all bodies) clear() {
	for i := range all {
		all[i] = through{out: [2][]byte{reclaim(all[i].out[0]), reclaim(all[i].out[1])}}
	}
}

// next gives a piece to each step, and returns what is left to be sent.
func (all bodies) next(b []byte, last bool) ([]byte, *step.Refusal) {
	for i := range all {
		t := &all[i]
		n := 0
		if t.odd = !t.odd; t.odd {
			n = 1
		}
		var refused *step.Refusal
		if t.out[n], refused = t.body.Next(t.out[n][:0], b, last); refused != nil {
			return nil, refused
		}
		b = t.out[n]
	}
	return b, nil
}
