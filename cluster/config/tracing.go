package config

import (
	"fmt"
	"maps"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
)

// Tracing is distributed tracing: the nodes send traces of requests to an OpenTelemetry collector by OTLP. Each request
// to an HTTP or HTTPS listener continues the trace in its traceparent header, or starts one (W3C Trace Context). Servers
// get traceparent too. For each sampled request, the collector gets a span for the request, one for each attempt at a
// server, and one for each wait in a queue.
type Tracing struct {
	// OTLP is the collector's endpoint: http://collector:4318 or https:// for OTLP over HTTP, and grpc://collector:4317 or
	// grpcs:// for gRPC. With HTTP, /v1/traces is added to the path.
	OTLP string `json:"otlp" required:"true" format:"otlp" max:"2048"`
	// Sample is the sampling rate, as a fraction of the requests: 0.01 is one in a hundred, and 1 is all.
	Sample *float64 `json:"sample" default:"0.01" range:"0..1"`
	// Callers selects the clients whose sampling decision in traceparent overrides `sample`. With all, any client can cause
	// any number of spans.
	Callers TraceCallers `json:"callers" default:"trusted" words:"trusted all none"`
	Service string       `json:"service" default:"pharos" format:"header_value" max:"255"` // the service.name attribute of the spans
	// Attributes are resource attributes to add to those that describe the node, such as deployment.environment.name:
	// production.
	Attributes map[string]string `json:"attributes" keys:"name" max:"32"`
	// Headers are headers to send to the collector, such as Authorization or the API key of a hosted collector. Their values
	// are stored encrypted.
	Headers map[string]Secret `json:"headers" keys:"header" max:"16"`
	// CA has the CA certificates, in PEM, that verify the collector, with https:// and grpcs://. Default: the system's trust
	// store.
	CA string `json:"ca" format:"certificates" max:"1048576"`
}

// TraceCallers selects the callers whose sampling decision is followed.
type TraceCallers string

// The values of TraceCallers.
const (
	TraceCallersTrusted TraceCallers = "trusted" // the trusted_sources of the listener
	TraceCallersAll     TraceCallers = "all"
	TraceCallersNone    TraceCallers = "none"
)

// Traced sets which requests of a listener or route are traced.
type Traced struct {
	Enabled *bool    `json:"enabled" default:"true"` // with false, no request is traced, and traceparent is forwarded unchanged
	Sample  *float64 `json:"sample" range:"0..1"`    // the sampling rate, which overrides the cluster's tracing.sample
}

// TracingName is the name of the settings for traces in a Change.
const TracingName = "cluster"

// TracingPurpose returns the purpose for which a header for the collector is sealed.
func TracingPurpose(header string) string { return "tracing header " + strings.ToLower(header) }

// EffectiveTracing returns the configuration's Tracing with all defaults. It is nil if there is none.
func (c Config) EffectiveTracing() *Tracing {
	if c.Tracing == nil {
		return nil
	}
	return new(effective(c.Tracing))
}

// mapSecrets returns a copy in which the value of each header is replaced by the result of change.
func (t Tracing) mapSecrets(change func(purpose, secret string) (string, error)) (Tracing, error) {
	t.Headers = maps.Clone(t.Headers)
	for name, value := range t.Headers {
		changed, err := change(TracingPurpose(name), string(value))
		if err != nil {
			return Tracing{}, fmt.Errorf("header %s for the collector of traces: %w", name, err)
		}
		t.Headers[name] = Secret(changed)
	}
	return t, nil
}

// tracing checks the rules for several fields of the traces together.
func (c relations) tracing() {
	const at = "tracing"
	t := c.cfg.Tracing
	if t == nil {
		if c.Sure(at) {
			c.untraced()
		}
		return
	}
	if scheme, _, _ := strings.Cut(t.OTLP, "://"); scheme == "http" || scheme == "grpc" {
		c.Useless(at, *t, "https:// and grpcs:// only", "ca")
	}
	for name, value := range t.Headers {
		path := diag.Join(at+".headers", name)
		value, known := c.opened(path, "value", TracingPurpose(name), value)
		if known && (formats.NotHeaderValue(string(value)) != "" || value == "") {
			c.Add(path, "is not a value that a header field can have")
		}
	}
}

// untraced refuses settings for the traces of listeners and routes where there is no collector.
func (c relations) untraced() {
	const why = "needs the collector that gets the traces: write tracing: {otlp: \"http://COLLECTOR:4318\"} at the top"
	for i, l := range c.cfg.Listeners {
		if l.Tracing != nil {
			c.Add(diag.Element("listeners", i)+".tracing", why)
		}
		for j := range l.Routes {
			if l.Routes[j].Tracing != nil {
				c.Add(diag.Element(diag.Element("listeners", i)+".routes", j)+".tracing", why)
			}
		}
	}
}
