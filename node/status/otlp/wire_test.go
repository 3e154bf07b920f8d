package otlp

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	slimpb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pharos-lb/pharos/proxy/policy/tracecontext"
	"github.com/pharos-lb/pharos/proxy/step/trace"
)

// The lengths make each of the nested sizes pass the limits of one and of two bytes.
func TestASpanEqualsTheGeneratedType(t *testing.T) {
	for _, around := range []int{1 << 7, 1 << 14} {
		for length := around - 127; length <= around; length++ {
			text, number := strings.Repeat("x", length), int64(length-100)<<(length%56)|1
			r := &trace.Request{Trace: tracecontext.TraceID{1}, State: "rojo=1"}
			o := outline{id: tracecontext.SpanID{2}, parent: tracecontext.SpanID{3}, kind: slimpb.Span_SPAN_KIND_CLIENT, name: "GET \xff", from: 1, until: 3}
			e := encoder{zero: time.Hour}
			e.finish(e.start(r, o).text("text", text).event("sent", 2).number("number", number).text("empty", "").number("zero", 0).fail("503"))
			want := &tracepb.ScopeSpans{Spans: []*tracepb.Span{{
				TraceId: r.Trace[:], SpanId: o.id[:], ParentSpanId: o.parent[:], TraceState: "rojo=1", Flags: 1, Name: "GET \uFFFD", Kind: tracepb.Span_SPAN_KIND_CLIENT,
				StartTimeUnixNano: uint64(time.Hour + 1), EndTimeUnixNano: uint64(time.Hour + 3),
				Attributes: []*commonpb.KeyValue{
					{Key: "text", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: text}}},
					{Key: "number", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_IntValue{IntValue: number}}},
					{Key: "error.type", Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: "503"}}},
				},
				Events: []*tracepb.Span_Event{{Name: "sent", TimeUnixNano: 2}},
				Status: &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR},
			}}}
			got := &tracepb.ScopeSpans{}
			if err := proto.Unmarshal(e.spans.wire, got); err != nil || !proto.Equal(got, want) {
				t.Fatalf("with a text of %d bytes: %v, %v\nwant %v", length, got, err, want)
			}
		}
	}
}

func TestALargeBatchIsDivided(t *testing.T) {
	c := newCollector()
	to, err := (&Config{Collector: serveGRPC(t, c)}).sender()
	if err != nil {
		t.Fatal(err)
	}
	defer to.close()
	e := New(trace.NewQueue(), slog.New(slog.DiscardHandler))
	var want, got []string
	for i := range 11 {
		e.from.Add(&trace.Request{Method: "GET", Route: strconv.Itoa(i), Path: strings.Repeat("x", largest/5)})
		want = append(want, "GET "+strconv.Itoa(i))
	}
	(&run{Exporter: e, life: t.Context(), to: to}).empty(t.Context())
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.spans {
		got = append(got, s.GetName())
	}
	if diff := cmp.Diff(want, got); diff != "" || e.Status() != (Status{Sent: 11}) {
		t.Errorf("the status is %+v, and the spans (-want +got):\n%s", e.Status(), diff)
	}
}
