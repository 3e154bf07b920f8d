package otlp

import (
	"slices"
	"strconv"
	"strings"

	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"

	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/step/trace"
)

// This file describes requests by the semantic conventions of OpenTelemetry for HTTP spans
// (https://opentelemetry.io/docs/specs/semconv/http/http-spans/). What these lack begins with "pharos.".

// request adds the spans of a request: its own one, and below it one for each wait in a queue and for each
// attempt at a server.
func (e *encoder) request(r *trace.Request) {
	known, name := methodOf(r.Method)
	if r.Route != "" {
		name += " " + r.Route
	}
	own := e.start(r, outline{id: r.ID, parent: r.Parent, kind: tracepb.Span_SPAN_KIND_SERVER, name: name, from: r.Began, until: r.Ended})
	e.finish(describe(own, r, known))
	for _, w := range r.Waits {
		s := e.start(r, outline{id: w.ID, parent: r.ID, kind: tracepb.Span_SPAN_KIND_INTERNAL, name: "queue", from: w.From, until: w.Until})
		e.finish(s.text("pharos.pool", w.Pool))
	}
	for i := range r.Tries {
		t := &r.Tries[i]
		known, name := methodOf(t.Method)
		s := e.start(r, outline{id: t.ID, parent: r.ID, kind: tracepb.Span_SPAN_KIND_CLIENT, name: name, from: t.Began, until: t.Ended})
		if t.Sent > 0 {
			s = s.event("sent", e.zero+t.Sent)
		}
		if t.First > 0 {
			s = s.event("response", e.zero+t.First)
		}
		e.finish(describeTry(s, t, known, i))
	}
}

func describe(s span, r *trace.Request, method string) span {
	s = s.text("http.request.method", method).text("url.scheme", scheme(r.Secure)).text("url.path", r.Path).
		text("url.query", scrubbed(r.Query)).text("http.route", r.Route).
		text("server.address", strings.Trim(r.Host, "[]")).number("server.port", portOf(r.Port, r.Secure)).
		text("client.address", r.Client.String()).number("client.port", int64(r.ClientPort)).
		text("user_agent.original", r.Agent).text("network.protocol.version", version(r.Protocol)).
		number("http.response.status_code", int64(r.Status)).
		number("http.request.body.size", r.BytesIn).number("http.response.body.size", r.BytesOut).
		text("pharos.listener", r.Names.Listener).text("pharos.route", r.Names.Route).text("pharos.request.id", r.Name)
	if method == otherMethod {
		s = s.text("http.request.method_original", r.Method)
	}
	if r.Attempts > 1 {
		s = s.number("pharos.attempts", int64(r.Attempts))
	}
	why := ""
	if r.Reason != nil {
		why = r.Reason.Word
		s = s.text("pharos.reason", why)
	}
	if r.Calls {
		status, failed := callStatus(r.CallStatus)
		s = s.text("rpc.system.name", "grpc").text("rpc.method", strings.TrimPrefix(r.Path, "/")).text("rpc.status_code", status)
		if failed && why == "" {
			why = status
		}
	}
	cut := r.Reason != nil && r.Status < 400 && !r.Calls // the client has not got all of the response
	switch {
	case why != "" && (r.Status == 0 || r.Status >= 500 || r.Calls || cut):
	case r.Status >= 500:
		why = strconv.Itoa(r.Status)
	default:
		why = ""
	}
	return s.fail(why)
}

func describeTry(s span, t *trace.Try, method string, before int) span {
	protocol := "1.1"
	if t.HTTP2 {
		protocol = "2"
	}
	path, query, found := strings.Cut(t.Target, "?")
	if found {
		path += "?" + scrubbed(query)
	}
	address, port := t.Address.Addr().String(), int64(t.Address.Port())
	host := t.Address.String()
	if socket := endpoint.Socket(t.Address); socket != "" {
		address, port, host = socket, 0, "localhost"
	}
	s = s.text("http.request.method", method).text("url.full", scheme(t.Secure)+"://"+host+path).
		text("server.address", address).number("server.port", port).text("network.protocol.version", protocol).
		number("http.response.status_code", int64(t.Status)).number("http.request.resend_count", int64(before+t.Again)).
		text("pharos.pool", t.Pool).text("pharos.server", t.Server)
	if method == otherMethod {
		s = s.text("http.request.method_original", t.Method)
	}
	why := ""
	switch {
	case t.Reason != nil:
		why = t.Reason.Word
	case t.Status >= 400:
		why = strconv.Itoa(t.Status)
	}
	return s.fail(why)
}

const otherMethod = "_OTHER"

// methodOf returns a method as an attribute has it, and as the name of a span has it.
func methodOf(method string) (attribute, name string) {
	switch method {
	case "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE", "QUERY":
		return method, method
	}
	return otherMethod, "HTTP"
}

func scheme(secure bool) string {
	if secure {
		return "https"
	}
	return "http"
}

// version returns the version of a protocol such as HTTP/2.0 as the conventions write it.
func version(protocol string) string {
	v := strings.TrimPrefix(protocol, "HTTP/")
	if v == "2.0" || v == "3.0" {
		return v[:1]
	}
	return v
}

// portOf returns the port that a client has asked for.
func portOf(port string, secure bool) int64 {
	if n, err := strconv.ParseUint(port, 10, 16); err == nil {
		return int64(n)
	}
	if secure {
		return 443
	}
	return 80
}

// signatures are the parameters that let whoever knows them act for somebody else.
var signatures = []string{"X-Amz-Signature", "X-Amz-Credential", "X-Amz-Security-Token", "AWSAccessKeyId", "Signature", "sig", "X-Goog-Signature"}

// scrubbed returns a query without the values of signatures.
func scrubbed(query string) string {
	if !slices.ContainsFunc(signatures, func(name string) bool { return strings.Contains(query, name+"=") }) {
		return query
	}
	parts := strings.Split(query, "&")
	for i, part := range parts {
		if name, _, _ := strings.Cut(part, "="); slices.Contains(signatures, name) {
			parts[i] = name + "=REDACTED"
		}
	}
	return strings.Join(parts, "&")
}

// callStatuses are the names of gRPC's status codes, by their numbers.
var callStatuses = []string{
	"OK", "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED",
	"RESOURCE_EXHAUSTED", "FAILED_PRECONDITION", "ABORTED", "OUT_OF_RANGE", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS", "UNAUTHENTICATED",
}

// callStatus returns the name of a grpc-status, and whether it is an error of the server.
func callStatus(number string) (name string, failed bool) {
	n, err := strconv.Atoi(number)
	if err != nil {
		return "", false
	}
	if n >= len(callStatuses) {
		return number, true
	}
	name = callStatuses[n]
	return name, slices.Contains([]string{"UNKNOWN", "DEADLINE_EXCEEDED", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS"}, name)
}
