// Package waf is the step that looks for attacks in requests and responses: a web application firewall. The
// rules are those of the OWASP core rule set and of the operator, and package coraza carries them out.
//
// The rules need about a millisecond for a request, and much more for a long form. So they run outside
// the event loops, and the number of concurrent inspections is limited to leave the loops a processor.
// With [Config.Block], the request waits for the verdict. Otherwise, it goes on at once, and a copy is
// inspected later.
package waf

import (
	"context"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/step"
)

// Config says what a [Step] does.
type Config struct {
	Terms
	// Block refuses the requests that the rules classify as attacks. Otherwise, these are only reported.
	Block bool
	// MaxTime limits how long a request may wait for the rules and be looked at. At this limit, and for a body
	// that is longer than Terms.MaxBody, BlockBeyond says whether the request is refused.
	MaxTime     time.Duration
	BlockBeyond bool
}

// The reasons for which requests are refused.
var (
	refusedByRules = &step.Reason{Word: "waf-blocked", Kind: "http_request_denied"}
	refusedByLimit = &step.Reason{Word: "waf-limit", Kind: "http_request_denied"}
)

// Step looks for attacks in the requests of a listener or of a route.
type Step struct {
	Config
	Field    string // where the configuration has it
	Rules    *Rules // These rules were loaded for Terms.
	firewall *Firewall
}

// Use makes the step apply these loaded rules.
func (s *Step) Use(r *Rules) { s.Rules, s.firewall = r, Shared() }

// Request implements [step.Step].
func (s *Step) Request(r step.Request) step.Result {
	q := ask(r)
	if !s.Block {
		w := &watch{step: s, q: q}
		out := step.Result{Ender: w}
		if q.inspectable() {
			out.Reader = w
		}
		if s.Terms.Responses {
			out.Responder, out.RequestEdits = w, uncompressed
		}
		return out
	}
	most := 0
	if q.inspectable() {
		most = s.Terms.MaxBody
	}
	return step.Result{Gather: &step.Gather{Most: most, Wait: func(ctx context.Context, body []byte, whole bool) func(step.Request) step.Result {
		if most > 0 {
			q.body, q.whole = body, whole
		}
		ctx, cancel := context.WithTimeout(ctx, s.MaxTime)
		defer cancel()
		v := s.firewall.judge(ctx, s, q)
		return func(r step.Request) step.Result { return s.act(r, q, v) }
	}}}
}

// uncompressed asks servers for responses that the rules can read.
var uncompressed = &step.Edits{Remove: []string{"Accept-Encoding"}}

// named returns the access log's fields for a refused request.
func named(q *request) *step.Made {
	return &step.Made{Edits: step.Edits{Set: []http1.Field{step.Field("waf_id", q.id)}}}
}

// act turns the verdict on a request into the step's result.
func (s *Step) act(r step.Request, q *request, v verdict) step.Result {
	if !v.refuses() {
		out := step.Result{}
		if s.Terms.Responses {
			q.body = nil
			out.Judge, out.RequestEdits = &responseJudge{s, q}, uncompressed
		}
		return out
	}
	log := named(q)
	if strings.HasPrefix(v.location, "http") || strings.HasPrefix(v.location, "/") {
		answer := r.Answer(v.status)
		answer.Add("Location", v.location)
		return step.Result{Answer: answer, Log: log}
	}
	return step.Result{Log: log, Refusal: step.Refusal{Status: v.status, Reason: v.reason, ID: q.id}}
}
