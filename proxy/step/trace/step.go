// Package trace is the step that traces requests. For each request that is sampled it makes a [Request], which
// has all that the spans of the request need, and puts it into a [Queue]. Another package exports them from
// there.
package trace

import (
	"bytes"
	"cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/policy/tracecontext"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Step traces the requests of one route.
//
// A request always stays in the trace that its caller began. The caller decides about sampling if Callers allows
// it; otherwise, the route's share decides. A request that is not sampled keeps its trace context unchanged, so
// that the spans of the caller and of the server stay connected.
type Step struct {
	Sample  tracecontext.Share
	Callers config.TraceCallers
	Route   string // the path that the route is for, for http.route; empty: it has none
	Named   bool   // the listener sends the request's ID to the server and the client
	Into    *Queue
}

// New returns the step for a route of a listener, or nil if its requests are not traced. A route's settings override
// those of its listener, and these override t.
func New(t *config.Tracing, l *config.Listener, r *config.Route) *Step {
	if own := cmp.Or(r.Tracing, l.Tracing); t == nil || own != nil && !*own.Enabled {
		return nil
	}
	sample := t.Sample
	for _, own := range []*config.Traced{l.Tracing, r.Tracing} {
		if own != nil && own.Sample != nil {
			sample = own.Sample
		}
	}
	return &Step{
		Sample: tracecontext.ShareOf(*sample), Callers: t.Callers, Route: cmp.Or(r.PathExact, r.Path, r.PathRegex),
		Named: l.RequestID != "", Into: Shared(),
	}
}

var (
	nameParent = []byte("traceparent")
	nameState  = []byte("tracestate")
	loggedID   = []byte("trace_id")
)

// Request implements [step.Step].
func (s *Step) Request(r step.Request) step.Result {
	fields := r.Fields()
	parent, found, stated, continues := received(fields)
	if !continues {
		parent = tracecontext.Begin()
	}
	sampled := s.Sample.Has(parent.Trace)
	if continues && s.Callers != config.TraceCallersNone && (s.Callers == config.TraceCallersAll || r.Trusted()) {
		sampled = parent.Flags&tracecontext.Sampled != 0
	}
	if sampled {
		return s.record(r, parent, continues, stated)
	}
	if continues {
		return step.Result{}
	}
	if !found && !stated { // most requests have no trace context
		return step.Result{Add: http1.Field{Name: nameParent, Value: parent.Append(r.Scratch())}}
	}
	edits := r.Edits()
	put(edits, parent)
	edits.Remove = append(edits.Remove, string(nameState)) // tracestate belongs to the invalid traceparent
	return step.Result{RequestEdits: &edits.Edits}
}

func put(edits *step.EditBuffer, parent tracecontext.Parent) {
	var text [tracecontext.Length]byte
	edits.Put(nameParent, parent.Append(text[:0]))
}

// received returns the context that a request came with. continues is false if there is none that can be used.
// found and stated report whether there is a traceparent and a tracestate.
func received(fields []http1.Field) (parent tracecontext.Parent, found, stated, continues bool) {
	parents := 0
	for i := range fields {
		switch name := fields[i].Name; {
		case len(name) == len(nameParent) && http1.EqualNames(name, nameParent):
			parents++
			parent, continues = tracecontext.Parse(fields[i].Value)
		case len(name) == len(nameState) && http1.EqualNames(name, nameState):
			stated = true
		}
	}
	return parent, parents > 0, stated, continues && parents == 1
}

// state returns the tracestate that a request came with.
func state(fields []http1.Field) []byte {
	var values [][]byte
	for i := range fields {
		if http1.EqualNames(fields[i].Name, nameState) {
			values = append(values, fields[i].Value)
		}
	}
	return tracecontext.State(values...)
}

// record begins to record a request. continues is true if parent came with the request, and false if the trace is new.
func (s *Step) record(r step.Request, parent tracecontext.Parent, continues, stated bool) step.Result {
	q := &recording{into: s.Into, Request: s.describe(r)}
	q.Trace, q.ID, q.next = parent.Trace, parent.Span, tracecontext.NewSpan()
	if continues {
		q.ID, q.Parent = tracecontext.NewSpan(), parent.Span
	}
	edits, log := r.Edits(), r.Edits()
	parent.Span, parent.Flags = q.next, parent.Flags|tracecontext.Sampled
	put(edits, parent)
	switch {
	case stated && continues:
		if passed := state(r.Fields()); len(passed) > 0 {
			edits.Put(nameState, passed)
			q.State = string(passed)
			break
		}
		fallthrough
	case stated:
		edits.Remove = append(edits.Remove, string(nameState))
	}
	var text [tracecontext.Length]byte
	log.Put(loggedID, parent.Append(text[:0])[3:35])
	out := step.Result{RequestEdits: &edits.Edits, Log: log, Ender: q, Witness: q}
	if kind, _ := r.Header("content-type"); bytes.HasPrefix(kind, []byte("application/grpc")) {
		q.Calls = true
		out.Responder = q
	}
	return out
}

// Rehearse implements [step.Rehearser]. Nobody has sent the request, so there is nothing to trace.
func (s *Step) Rehearse(step.Request) (step.Result, string) { return step.Result{}, "" }
