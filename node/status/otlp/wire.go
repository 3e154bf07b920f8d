package otlp

import (
	"strings"
	"time"
	"unicode/utf8"

	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/pharos-lb/pharos/proxy/policy/tracecontext"
	"github.com/pharos-lb/pharos/proxy/step/trace"
)

// This file encodes spans. The generated types need an allocation for each attribute, and reflection to encode it, which
// together cost about as much as forwarding the request.

// These are field numbers of trace.proto and common.proto, which OTLP guarantees to be stable.
const (
	scopeSpansSpans = 2

	spanTraceID    = 1
	spanID         = 2
	spanTraceState = 3
	spanParentID   = 4
	spanName       = 5
	spanKind       = 6
	spanStart      = 7
	spanEnd        = 8
	spanAttributes = 9
	spanEvents     = 11
	spanStatus     = 15
	spanFlags      = 16

	eventTime  = 1
	eventName  = 2
	statusCode = 3

	keyValueKey    = 1
	keyValueValue  = 2
	anyValueString = 1
	anyValueInt    = 3
)

// spans is a list of spans, encoded as the field ScopeSpans.spans.
type spans struct {
	wire  []byte
	count int
}

// halves divides the list.
func (s spans) halves() (first, second spans) {
	half, at := s.count/2, 0
	for range half {
		_, _, n := protowire.ConsumeField(s.wire[at:])
		at += n
	}
	return spans{s.wire[:at], half}, spans{s.wire[at:], s.count - half}
}

// into adds the spans to a message, which must not outlive their buffer. A message encodes its unknown fields unchanged.
func (s spans) into(m *tracepb.ScopeSpans) *tracepb.ScopeSpans {
	m.ProtoReflect().SetUnknown(s.wire)
	return m
}

// encoder turns requests into spans. It reuses its buffers.
type encoder struct {
	spans   spans
	scratch span
	zero    time.Duration // the Unix time at which the clock of the proxy was 0
}

// encode returns the spans of requests. They are valid until the next call.
func (e *encoder) encode(batch []*trace.Request, zero time.Duration) spans {
	e.spans, e.zero = spans{wire: e.spans.wire[:0]}, zero
	for _, r := range batch {
		e.request(r)
	}
	return e.spans
}

// outline is what each span has, apart from its trace.
type outline struct {
	id, parent  tracecontext.SpanID
	kind        tracepb.Span_SpanKind
	name        string
	from, until time.Duration
}

// start starts a span of a request. It must be passed to finish before the next one starts.
func (e *encoder) start(r *trace.Request, o outline) span {
	s := append(e.scratch[:0].sized(spanTraceID, len(r.Trace)), r.Trace[:]...)
	s = append(s.sized(spanID, len(o.id)), o.id[:]...)
	if r.State != "" {
		s = s.string(spanTraceState, validUTF8(r.State))
	}
	if o.parent != (tracecontext.SpanID{}) {
		s = append(s.sized(spanParentID, len(o.parent)), o.parent[:]...)
	}
	s = s.string(spanName, validUTF8(o.name)).varint(spanKind, uint64(o.kind)).time(spanStart, e.zero+o.from).time(spanEnd, e.zero+max(o.from, o.until))
	return protowire.AppendFixed32(protowire.AppendTag(s, spanFlags, protowire.Fixed32Type), uint32(tracecontext.Sampled))
}

func (e *encoder) finish(s span) {
	e.spans.wire = append(span(e.spans.wire).sized(scopeSpansSpans, len(s)), s...)
	e.spans.count++
	e.scratch = s
}

// span is an encoded Span. Its methods append fields, which may come in any order.
type span []byte

// text adds an attribute, unless its value is empty.
func (s span) text(key, value string) span {
	if value == "" {
		return s
	}
	value = validUTF8(value)
	return s.attribute(key, sizedField(len(value))).string(anyValueString, value)
}

// number adds an attribute, unless its value is 0.
func (s span) number(key string, value int64) span {
	if value == 0 {
		return s
	}
	return s.attribute(key, tagSize+protowire.SizeVarint(uint64(value))).varint(anyValueInt, uint64(value))
}

// attribute starts an attribute whose AnyValue has this size.
func (s span) attribute(key string, size int) span {
	return s.sized(spanAttributes, sizedField(len(key))+sizedField(size)).string(keyValueKey, key).sized(keyValueValue, size)
}

// event adds an event at a Unix time.
func (s span) event(name string, at time.Duration) span {
	return s.sized(spanEvents, tagSize+protowire.SizeFixed64()+sizedField(len(name))).time(eventTime, at).string(eventName, name)
}

// fail marks the span as failed, unless why is empty.
func (s span) fail(why string) span {
	if why == "" {
		return s
	}
	const code = uint64(tracepb.Status_STATUS_CODE_ERROR)
	return s.text("error.type", why).sized(spanStatus, tagSize+protowire.SizeVarint(code)).varint(statusCode, code)
}

// tagSize is the size of a tag with a field number below 16, as all fields in the nested messages of a span have.
const tagSize = 1

// sizedField returns the size of such a field with a string or a message of this size.
func sizedField(size int) int { return tagSize + protowire.SizeBytes(size) }

// sized starts a field. Exactly size bytes must follow.
func (s span) sized(field protowire.Number, size int) span {
	return protowire.AppendVarint(protowire.AppendTag(s, field, protowire.BytesType), uint64(size))
}

func (s span) string(field protowire.Number, value string) span {
	return append(s.sized(field, len(value)), value...)
}

func (s span) varint(field protowire.Number, value uint64) span {
	return protowire.AppendVarint(protowire.AppendTag(s, field, protowire.VarintType), value)
}

func (s span) time(field protowire.Number, at time.Duration) span {
	return protowire.AppendFixed64(protowire.AppendTag(s, field, protowire.Fixed64Type), uint64(at))
}

// validUTF8 repairs a text. Clients may send what is not UTF-8, and a collector would reject the whole message for it.
func validUTF8(s string) string {
	if utf8.ValidString(s) { // This is several times faster than ToValidUTF8.
		return s
	}
	return strings.ToValidUTF8(s, "\uFFFD")
}
