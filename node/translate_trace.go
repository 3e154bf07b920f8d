package node

import (
	"cmp"
	"slices"

	"github.com/pharos-lb/pharos/cluster/registry"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/policy/tracecontext"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/trace"
)

// addNaming gives out, which was made of l, the step that names requests. It comes before all others of the
// listener, so that whatever answers says the name.
func addNaming(out *proxy.Listener, l registry.Listener) {
	if l.RequestID == "" {
		return
	}
	out.HTTP.KeepID = l.RequestID == registry.RequestIDKeep
	out.Steps = slices.Concat([]step.Step{step.Identify{}}, out.Steps)
}

// addTracing gives out, which was made of l, the steps that trace requests. They come before all others of a
// route, so that the spans have what those do. What a route says of traces replaces what its listener says.
func addTracing(out *proxy.Listener, l registry.Listener, t *registry.Tracing) {
	if t == nil || !l.Protocol.HTTP() {
		return
	}
	of := func(own *registry.Traced, route string) []step.Step {
		share := *t.Sample
		for _, said := range []*registry.Traced{l.Tracing, own} {
			if said != nil && said.Sample != nil {
				share = *said.Sample
			}
		}
		if said := cmp.Or(own, l.Tracing); said != nil && !*said.Enabled {
			return nil
		}
		s := &trace.Step{Sample: tracecontext.ShareOf(share), Route: route, Named: l.RequestID != "", Into: trace.Shared()}
		switch t.Callers {
		case registry.TraceCallersAll:
			s.Callers = trace.All
		case registry.TraceCallersNone:
			s.Callers = trace.None
		}
		return []step.Step{s}
	}
	out.Unrouted = slices.Concat(of(nil, ""), out.Unrouted)
	for i, r := range l.Routes {
		out.Routes[i].Steps = slices.Concat(of(r.Tracing, cmp.Or(r.PathExact, r.Path, r.PathRegex)), out.Routes[i].Steps)
	}
}
