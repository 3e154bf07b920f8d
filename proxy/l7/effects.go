package l7

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/pharos-lb/pharos/proxy/l7/transform"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// effects records the changes and callbacks that the steps of one request have asked for.
type effects struct {
	checks   []route.Check   // The request passes these checks of other routes too.
	sent     []byte          // the client's target; nil: the request still has it
	withheld []http1.Field   // the client's fields; nil: the request still has them all
	receipts step.Withholder // It adds its receipts to the response; nil: none.

	target        []byte // the request target for the server; empty: the client's
	host          string
	user          string // the authenticated user; empty: unknown
	challenge     string // WWW-Authenticate of a refusal; empty: none
	refusal       string // the ID that a refusal shows to the client; empty: none
	encode        func(*step.Answer)
	requestEdits  transform.Edits
	responseEdits transform.Edits

	request, response transform.Chain
	recoded           bool     // a step changes the response's body, so its length is not known
	offload           *offload // It holds the response's body for slow steps or a throttle; nil: each piece is sent at once.
	responders        []step.Responder
	enders            []step.Ender
	fields            []step.Fields
	readers           []step.Reader // read the response's body
	senders           []step.Reader // read the request's body
	substitute        step.Substitute
	substituteAsked   bool       // the substitute is asked only once
	judge             step.Judge // nil: no step wants to see the response before the client does
	witness           step.Witness
	mark              *step.Edits // fields that each final response gets; nil: none

	gateway   *step.Gateway    // nil: the servers speak HTTP
	variables *step.EditBuffer // the variables for a gateway

	titleCase bool             // see step.Result
	log       *step.EditBuffer // fields for the access log; nil: none

	id   []byte             // the request's ID; empty: no step has asked for it
	made []*step.EditBuffer // edits that steps have made for this request; the field lent says how many are in use
	lent int
	// shared says that a detached request uses the edits too. They are then left to the garbage collector.
	shared bool
}

// maxSpareEffects limits the unused effects that a loop keeps for later requests.
const maxSpareEffects = 256

func (w *worker) recycleEffects(p *effects) {
	if p.throttled() {
		w.loop.Disarm(&p.offload.throttle.timer)
	}
	if len(w.spareEffects) >= maxSpareEffects || p.shared || p.offload != nil && p.offload.busy {
		return
	}
	clear(p.requestEdits)
	clear(p.responseEdits)
	clear(p.responders)
	clear(p.enders)
	clear(p.fields)
	clear(p.readers)
	clear(p.senders)
	p.request.Reset()
	p.response.Reset()
	for _, e := range p.made[:p.lent] {
		e.Reset()
	}
	*p = effects{
		id: p.id[:0], made: p.made,
		requestEdits: p.requestEdits[:0], responseEdits: p.responseEdits[:0],
		request: p.request, response: p.response, responders: p.responders[:0], enders: p.enders[:0], fields: p.fields[:0],
		readers: p.readers[:0], senders: p.senders[:0],
	}
	w.spareEffects = append(w.spareEffects, p)
}

// forDetached returns the effects for a detached copy of the request: only those that change what a server gets.
func (p *effects) forDetached() *effects {
	p.shared = true
	p.target = bytes.Clone(p.target) // The copy overwrites the scratch that it is in.
	return &effects{
		checks: slices.Clone(p.checks), sent: p.sent, target: p.target, host: p.host, user: p.user,
		requestEdits: slices.Clone(p.requestEdits), gateway: p.gateway, variables: p.variables, titleCase: p.titleCase,
		id: slices.Clone(p.id), made: slices.Clone(p.made[:p.lent]), lent: p.lent, shared: true,
	}
}

// respond shows the head of x's response to the steps that asked for it. It returns their status for the client, or 0.
func (p *effects) respond(x *exchange, res *http1.Response) (status int) {
	slow, always := false, false
	var bandwidth *step.Bandwidth
	for _, r := range p.responders {
		wanted := r.Response(res)
		status, bandwidth = cmp.Or(status, wanted.Status), cmp.Or(bandwidth, wanted.Bandwidth)
		if wanted.Edits != nil {
			p.responseEdits = append(p.responseEdits, wanted.Edits)
		}
		if wanted.Body != nil {
			p.response.Add(wanted.Body)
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
	if len(p.response) > 0 {
		p.recode(x, res, always)
	}
	limited := bandwidth != nil && (res.Body != http1.Length || res.ContentLength > bandwidth.Rate+bandwidth.After)
	if res.Body != http1.NoBody && (slow || limited) {
		p.offload = &offload{x: x, p: p, loop: x.w.loop, slow: slow}
		if limited {
			p.offload.limit(bandwidth)
		}
	}
	return status
}

// recode prepares a response whose body steps want to change. always is as in [step.Response].
func (p *effects) recode(x *exchange, res *http1.Response, always bool) {
	p.recoded = true
	if res.Body == http1.NoBody && (!always || x.request.isHead || res.Status == 204 || res.Status == 304) {
		// Content-Length stays, unless it describes the body that a GET would return.
		p.recoded = x.request.isHead || res.Status == 304
		p.response.Reset()
		return
	}
	res.Body = http1.Chunked
}

// needsBody reports whether steps take part in the response's body, so that it has to pass
// through the process.
func (p *effects) needsBody() bool {
	return p != nil && (len(p.response)+len(p.readers) > 0 || p.judge != nil || p.offload != nil)
}

// read shows a piece of the body to the steps that read it as the server sends it.
func (p *effects) read(b []byte, last bool) {
	for _, r := range p.readers {
		r.Read(b, last)
	}
}

// change lets the steps change a header field of the response.
func (p *effects) change(f *http1.Field) {
	for _, one := range p.fields {
		one.Change(f)
	}
}

// end tells the steps that asked for it how the request ended.
func (p *effects) end(o step.Outcome) {
	for _, e := range p.enders {
		e.End(o)
	}
}

// complete fills in the variables that steps did not know. Variables about the response are filled in only for the final
// response.
func (p *effects) complete(x *exchange, res *http1.Response) {
	if p.lent == 0 {
		return
	}
	l := x.later()
	l.Final, l.Fields = res.Status >= 200 || res.Status == 101, res.Fields
	p.fillIn(&l)
}

func (p *effects) fillIn(l *step.Later) {
	for _, e := range p.made[:p.lent] {
		e.Complete(l)
	}
}

// later returns the values of the variables about the server and its response.
func (x *exchange) later() step.Later {
	a := &x.attempt
	l := step.Later{Server: "-", Final: true, Total: x.w.loop.Now() - x.began}
	if x.admission.pool != nil {
		l.Pool = x.admission.pool.Name()
	}
	if a.server == nil {
		return l
	}
	l.Server, l.Address = a.server.Name, a.server.Address
	if answered := cmp.Or(a.saidAt, x.answer.first); a.outcome == pool.OK {
		l.Status, l.Connect, l.Wait = cmp.Or(a.said, x.answer.status), a.sent-a.began, answered-a.sent
	}
	return l
}
