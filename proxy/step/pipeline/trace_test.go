package pipeline

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/policy/tracecontext"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/trace"
)

// tracedDocument has a listener with routes that say something of traces, and one that says nothing.
const tracedDocument = `
vips: [{name: web, addresses: [198.51.100.1]}]
pools: [{name: app}]
listeners:
  - name: a
    vip: web
    port: 80
    protocol: http
    pool: app
    request_id: keep
    tracing: {sample: 0.5}
    routes:
      - {name: as-listener, path: /a, pool: app, auth: {forward: {url: "http://10.0.0.5/"}}}
      - {name: own, path_exact: /b, pool: app, tracing: {sample: 1}}
      - {name: none, path: /c, pool: app, tracing: {enabled: false}}
  - {name: b, vip: web, port: 81, protocol: http, pool: app}
`

// shares returns the share of the step that traces requests, for each route and for the rest; -1: there is none.
func shares(l Listener) (all []float64) {
	for _, steps := range append([][]step.Step{l.Unrouted}, l.Routes...) {
		share := -1.0
		for i, s := range steps {
			if traces, is := s.(*trace.Step); is && i == 0 {
				share = float64(traces.Sample) / float64(tracecontext.ShareOf(1))
			}
		}
		all = append(all, share)
	}
	return all
}

func TestWhatARouteSaysOfTracesCounts(t *testing.T) {
	for document, want := range map[string][][]float64{
		tracedDocument + "tracing: {otlp: 'http://collector', sample: 0.25, callers: all}": {{0.5, 0.5, 1, -1}, {0.25}},
		"vips: [{name: web, addresses: [198.51.100.1]}]\npools: [{name: app}]\n" +
			"listeners: [{name: a, vip: web, port: 80, protocol: http, pool: app}]": {{-1}},
	} {
		c, err := config.Parse("f", []byte(document))
		if err != nil {
			t.Fatal(err)
		}
		var got [][]float64
		var all []Listener
		c = c.Effective()
		for i := range c.Listeners {
			all = append(all, New(&c.Listeners[i], Cluster{Tracing: c.Tracing}))
			got = append(got, shares(all[i]))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("shares (-want +got):\n%s", diff)
		}
		if len(all) == 1 {
			continue
		}
		own := all[0].Routes[1][0].(*trace.Step)
		if own.Route != "/b" || !own.Named || own.Callers != config.TraceCallersAll || len(all[0].Steps) != 1 || len(all[1].Steps) != 0 {
			t.Errorf("the step is %+v, and the listeners have the steps %v and %v", own, all[0].Steps, all[1].Steps)
		}
	}
}
