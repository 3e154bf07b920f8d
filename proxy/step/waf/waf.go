// Package waf is the step that looks for attacks in requests and responses: a web application firewall. The
// rules are those of the OWASP core rule set and of the operator, and package coraza carries them out.
//
// The rules need about half a millisecond for a request, and much more for a long form. So they run outside
// the event loops, and the number of concurrent inspections is limited to leave the loops a CPU.
// In block mode, the request waits for the verdict. Otherwise, it continues at once, and a copy is
// inspected later.
package waf

import (
	"context"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// The reasons for which requests are refused.
var (
	refusedByRules = &step.Reason{Word: "waf-blocked", Kind: "http_request_denied"}
	refusedByLimit = &step.Reason{Word: "waf-limit", Kind: "http_request_denied"}
)

// Step looks for attacks in the requests of a listener or of a route.
type Step struct {
	config.WAF
	Field    string // This is the path of the settings within the listener, for errors.
	rules    *Rules
	firewall *Firewall
}

// New returns the step for the settings at a path within a listener. It needs [Step.Load] before its first request.
func New(c config.WAF, field string) *Step { return &Step{WAF: c, Field: field} }

// Loaded returns the step's rules, or nil before [Step.Load].
func (s *Step) Loaded() *Rules { return s.rules }

// blocks reports whether the step refuses attacks. Otherwise, it only reports them.
func (s *Step) blocks() bool { return s.Mode == config.WAFBlock }

// Describe implements [step.Describer].
func (*Step) Describe() (name, effect string) { return "waf", "" }

// Request implements [step.Step].
func (s *Step) Request(r step.Request) step.Result {
	q := ask(r)
	if !s.blocks() {
		w := &watch{step: s, q: q}
		out := step.Result{Ender: w}
		if q.inspectable() {
			out.Reader, w.form = w, newOutline(q.header("Content-Type"), s.MaxBody)
		}
		if s.InspectsResponses() {
			out.Responder, out.RequestEdits = w, uncompressed
		}
		return out
	}
	most := 0
	if q.inspectable() {
		most = s.MaxBody + 1 // One byte more shows that the body is too long.
	}
	return step.Result{Gather: &step.Gather{Most: most, Wait: func(ctx context.Context, body []byte, whole bool) func(step.Request) step.Result {
		var rest step.Screen
		if most > 0 {
			rest = s.read(q, body, whole)
		}
		v := s.decide(ctx, q)
		return func(r step.Request) step.Result {
			out := s.act(r, q, v)
			out.Screen = rest
			return out
		}
	}}}
}

// read gives q the part of a gathered body that the rules see. If they can see the rest later, it returns the screen for that.
func (s *Step) read(q *request, body []byte, whole bool) step.Screen {
	form := newOutline(q.header("Content-Type"), s.MaxBody)
	switch {
	case form != nil:
		form.write(body)
		var rest step.Screen
		if !whole && !form.long() {
			rest = &uploadScreen{step: s, q: *q, form: form}
		}
		q.body, q.whole = form.body(whole), !form.long()
		return rest
	case len(body) > s.MaxBody:
		q.body, q.whole = body[:s.MaxBody], false
	case whole:
		q.body = body
	default:
		q.lost = true
	}
	return nil
}

// decide returns the verdict for a client that waits.
func (s *Step) decide(ctx context.Context, q *request) verdict {
	_, _ = s.rules.engineFor(q) // The time to compile released rules must not count. judge handles an error.
	ctx, cancel := context.WithTimeout(ctx, s.MaxTime)
	defer cancel()
	return s.firewall.judge(ctx, s, q)
}

// uncompressed asks servers for responses that the rules can read.
var uncompressed = &step.Edits{Remove: []string{"Accept-Encoding"}}

// named returns the access log's fields for a refused request.
func named(q *request) *step.EditBuffer {
	return &step.EditBuffer{Edits: step.Edits{Set: []http1.Field{step.Field("waf_id", q.id)}}}
}

// act turns the verdict on a request into the step's result.
func (s *Step) act(r step.Request, q *request, v verdict) step.Result {
	if !v.refuses() {
		out := step.Result{}
		if s.InspectsResponses() {
			q.body = nil
			out.Judge, out.RequestEdits = &responseJudge{s, q}, uncompressed
		}
		return out
	}
	if strings.HasPrefix(v.location, "http") || strings.HasPrefix(v.location, "/") {
		answer := r.Answer(v.status)
		answer.Add("Location", v.location)
		return step.Result{Answer: answer, Log: named(q)}
	}
	return v.refusal(q)
}
