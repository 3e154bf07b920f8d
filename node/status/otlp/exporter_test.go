package otlp

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	collectorpb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	slimpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/proxy/policy/tracecontext"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/trace"
)

// collector is a collector with the official service and messages.
type collector struct {
	collectorpb.UnimplementedTraceServiceServer
	mu      sync.Mutex
	answers []func() (*collectorpb.ExportTraceServiceResponse, error) // the next ones; none: it takes all
	key     string                                                    // that came as X-Key
	spans   []*tracepb.Span
	about   []*commonpb.KeyValue // the resource
	got     chan struct{}
}

func newCollector() *collector { return &collector{got: make(chan struct{}, 100)} }

func (c *collector) Export(ctx context.Context, r *collectorpb.ExportTraceServiceRequest) (*collectorpb.ExportTraceServiceResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer func() { c.got <- struct{}{} }()
	if m, ok := metadata.FromIncomingContext(ctx); ok {
		c.key = strings.Join(m.Get("x-key"), ",")
	}
	if len(c.answers) > 0 {
		next := c.answers[0]
		c.answers = c.answers[1:]
		if answer, err := next(); answer != nil || err != nil {
			return answer, err
		}
	}
	for _, of := range r.GetResourceSpans() {
		c.about = of.GetResource().GetAttributes()
		for _, scope := range of.GetScopeSpans() {
			c.spans = append(c.spans, scope.GetSpans()...)
		}
	}
	return &collectorpb.ExportTraceServiceResponse{}, nil
}

// ServeHTTP implements OTLP over HTTP.
func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	z, err := gzip.NewReader(r.Body)
	if err != nil || r.URL.Path != "/v1/traces" || r.Header.Get("Content-Type") != "application/x-protobuf" {
		http.Error(w, "no OTLP", http.StatusBadRequest)
		return
	}
	body, _ := io.ReadAll(z)
	m := &collectorpb.ExportTraceServiceRequest{}
	if err := proto.Unmarshal(body, m); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	answer, err := c.Export(metadata.NewIncomingContext(r.Context(), metadata.Pairs("x-key", r.Header.Get("X-Key"))), m)
	if code, is := errors.AsType[statusError](err); is {
		w.Header().Set("Retry-After", "7")
		w.WriteHeader(int(code))
		return
	}
	w.Header().Set("Content-Type", "application/x-protobuf")
	text, _ := proto.Marshal(answer)
	_, _ = w.Write(text)
}

// statusError is a status of HTTP with which the collector answers.
type statusError int

func (s statusError) Error() string { return http.StatusText(int(s)) }

// await waits until the collector has had so many messages.
func (c *collector) await(t *testing.T, messages int) {
	t.Helper()
	for range messages {
		select {
		case <-c.got:
		case <-time.After(time.Minute):
			t.Fatal("no spans came to the collector")
		}
	}
}

// request is one that waited, failed at one server, and was served by another.
func request() *trace.Request {
	second := time.Second
	return &trace.Request{
		Trace: tracecontext.TraceID{1}, ID: tracecontext.SpanID{2}, Parent: tracecontext.SpanID{3}, State: "rojo=1",
		Began: second, Ended: 9 * second, Method: "GET", Host: "www.example.com", Path: "/a\xff", Query: "id=1&sig=secret", Protocol: "HTTP/2.0", Secure: true,
		Client: netip.MustParseAddr("192.0.2.7"), ClientPort: 5000, Names: step.Names{Node: "n1", Listener: "https", Route: "shop"}, Route: "/a", Name: "id1",
		Outcome: step.Outcome{Status: 200, BytesOut: 5},
		Waits:   []trace.Wait{{ID: tracecontext.SpanID{4}, Pool: "app", From: 2 * second, Until: 3 * second}},
		Tries: []trace.Try{
			{ID: tracecontext.SpanID{5}, Method: "GET", Target: "/a", Try: step.Try{Pool: "app", Server: "s1", Address: netip.MustParseAddrPort("10.0.0.1:80"), Began: 3 * second, Ended: 4 * second, Reason: &step.Reason{Word: "connect-failed"}}},
			{ID: tracecontext.SpanID{6}, Method: "GET", Target: "/a?sig=x", Try: step.Try{Pool: "app", Server: "s2", Address: netip.MustParseAddrPort("10.0.0.2:80"), Began: 4 * second, Sent: 5 * second, First: 6 * second, Ended: 9 * second, Status: 200}},
		},
		Attempts: 2,
	}
}

// describeSpans writes spans as lines.
func describeSpans(spans []*tracepb.Span) (lines []string) {
	for _, s := range spans {
		line := strings.TrimPrefix(s.GetKind().String(), "SPAN_KIND_") + " " + s.GetName() + " " + string('0'+rune(s.GetSpanId()[0]))
		if p := s.GetParentSpanId(); len(p) > 0 {
			line += " in " + string('0'+rune(p[0]))
		}
		line += " " + time.Duration(s.GetEndTimeUnixNano()-s.GetStartTimeUnixNano()).String()
		if s.GetStatus().GetCode() == tracepb.Status_STATUS_CODE_ERROR {
			line += " ERROR"
		}
		lines = append(lines, line+" "+describeAll(s.GetAttributes()))
	}
	return lines
}

func describeAll(all []*commonpb.KeyValue) string {
	var out []string
	for _, a := range all {
		value := a.GetValue().GetStringValue()
		if n, is := a.GetValue().GetValue().(*commonpb.AnyValue_IntValue); is {
			value = time.Duration(n.IntValue).String()
			value = strings.TrimSuffix(value, "ns")
		}
		out = append(out, a.GetKey()+"="+value)
	}
	return strings.Join(out, " ")
}

// exported runs an exporter until the collector has had so many messages, and returns its counts.
func exported(t *testing.T, c *collector, address string, messages int) Status {
	t.Helper()
	q := trace.NewQueue()
	e := New(q, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		e.Run(ctx, Config{Collector: address, Headers: map[string]string{"X-Key": "k1"}, Resource: map[string]string{"service.name": "pharos"}})
	}()
	q.Add(request())
	c.await(t, messages)
	cancel()
	<-ended
	return e.Status()
}

func serveGRPC(t *testing.T, c *collector) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	collectorpb.RegisterTraceServiceServer(s, c)
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	return "grpc://" + l.Addr().String()
}

func TestCollectorsUnderstandTheSpans(t *testing.T) {
	const server = "http.response.status_code=200 "
	want := []string{
		"SERVER GET /a 2 in 3 8s http.request.method=GET url.scheme=https url.path=/a\uFFFD url.query=id=1&sig=REDACTED http.route=/a server.address=www.example.com " +
			"server.port=443 client.address=192.0.2.7 client.port=5µs network.protocol.version=2 " + server + "http.response.body.size=5 " +
			"pharos.listener=https pharos.route=shop pharos.request.id=id1 pharos.attempts=2",
		"INTERNAL queue 4 in 2 1s pharos.pool=app",
		"CLIENT GET 5 in 2 1s ERROR http.request.method=GET url.full=http://10.0.0.1:80/a server.address=10.0.0.1 server.port=80 network.protocol.version=1.1 " +
			"pharos.pool=app pharos.server=s1 error.type=connect-failed",
		"CLIENT GET 6 in 2 5s http.request.method=GET url.full=http://10.0.0.2:80/a?sig=REDACTED server.address=10.0.0.2 server.port=80 network.protocol.version=1.1 " +
			server + "http.request.resend_count=1 pharos.pool=app pharos.server=s2",
	}
	for _, by := range []string{"gRPC", "HTTP"} {
		t.Run(by, func(t *testing.T) {
			c := newCollector()
			address := ""
			if by == "gRPC" {
				address = serveGRPC(t, c)
			} else {
				s := httptest.NewServer(c)
				defer s.Close()
				address = s.URL
			}
			counts := exported(t, c, address, 1)
			if diff := cmp.Diff(want, describeSpans(c.spans)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if c.key != "k1" || describeAll(c.about) != "service.name=pharos" {
				t.Errorf("the key is %q, and the resource %s", c.key, describeAll(c.about))
			}
			if diff := cmp.Diff(Status{Sent: 4}, counts); diff != "" {
				t.Errorf("counts (-want +got):\n%s", diff)
			}
		})
	}
}

// OTLP specification, "Partial Success" and "Failures".
func TestWhatACollectorDoesNotTakeIsCounted(t *testing.T) {
	partly := func() (*collectorpb.ExportTraceServiceResponse, error) {
		return &collectorpb.ExportTraceServiceResponse{PartialSuccess: &collectorpb.ExportTracePartialSuccess{RejectedSpans: 3, ErrorMessage: "too old"}}, nil
	}
	never := func() (*collectorpb.ExportTraceServiceResponse, error) {
		return nil, status.Error(codes.InvalidArgument, "no")
	}
	soon := func() (*collectorpb.ExportTraceServiceResponse, error) {
		s, err := status.New(codes.ResourceExhausted, "later").WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(time.Millisecond)})
		return nil, errors.Join(err, s.Err())
	}
	full := func() (*collectorpb.ExportTraceServiceResponse, error) {
		return nil, status.Error(codes.ResourceExhausted, "too large")
	}
	for _, tt := range []struct {
		name     string
		answers  []func() (*collectorpb.ExportTraceServiceResponse, error)
		messages int
		want     Status
	}{
		{"some spans", []func() (*collectorpb.ExportTraceServiceResponse, error){partly}, 1, Status{Sent: 1, Refused: 3}},
		{"all, for good", []func() (*collectorpb.ExportTraceServiceResponse, error){never}, 1, Status{Refused: 4}},
		{"all, until later", []func() (*collectorpb.ExportTraceServiceResponse, error){soon, soon}, 3, Status{Sent: 4}},
		{"all, since the message is too large", []func() (*collectorpb.ExportTraceServiceResponse, error){full}, 1, Status{Refused: 4}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCollector()
			c.answers = tt.answers
			got := exported(t, c, serveGRPC(t, c), tt.messages)
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// pretended answers without a network, so that time can be virtual.
type pretended struct {
	answers []error
	times   []time.Duration
	began   time.Time
}

func (p *pretended) send(context.Context, *slimpb.ExportTraceServiceRequest) (*slimpb.ExportTraceServiceResponse, error) {
	p.times = append(p.times, time.Since(p.began))
	if len(p.answers) == 0 {
		return &slimpb.ExportTraceServiceResponse{}, nil
	}
	err := p.answers[0]
	if len(p.answers) > 1 {
		p.answers = p.answers[1:]
	}
	return nil, err
}
func (p *pretended) close() {}

// OTLP specification, "OTLP/HTTP Throttling": the collector says when, or the waits become longer.
func TestTheWaitsForABusyCollector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := New(trace.NewQueue(), slog.New(slog.DiscardHandler))
		to := &pretended{began: time.Now(), answers: []error{busy{error: errors.New("full"), after: 40 * time.Second}, busy{error: errors.New("gone")}}}
		e.from.Add(request())
		(&run{Exporter: e, life: t.Context(), to: to}).empty(t.Context())
		if to.times[1] != 40*time.Second {
			t.Errorf("the second try comes after %v, want 40s", to.times[1])
		}
		for i := 2; i < len(to.times); i++ {
			if wait := to.times[i] - to.times[i-1]; wait < firstWait/2 || wait > 3*longWait/2 {
				t.Errorf("wait %d lasts %v", i, wait)
			}
		}
		if n := len(to.times); n < 5 || n > 20 || to.times[n-1] > patience {
			t.Errorf("the tries come after %v", to.times)
		}
		if s := e.Status(); s.Lost != 4 || !strings.Contains(s.Trouble, "gone") {
			t.Errorf("the status is %+v", s)
		}
	})
}

// A pause that is longer than spans are kept holds for the next ones, too.
func TestACollectorGetsALongPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := New(trace.NewQueue(), slog.New(slog.DiscardHandler))
		to := &pretended{began: time.Now(), answers: []error{busy{error: errors.New("full"), after: time.Hour}}}
		for range 2 {
			e.from.Add(request())
			(&run{Exporter: e, life: t.Context(), to: to}).empty(t.Context())
		}
		if len(to.times) != 2 || to.times[1] != patience {
			t.Errorf("the tries come after %v, want 0s and %v", to.times, patience)
		}
	})
}

func TestACollectorThatHangsHoldsUpNobody(t *testing.T) {
	q := trace.NewQueue()
	for range 5000 { // nobody takes them
		q.Add(&trace.Request{})
	}
	if got := q.Dropped(); got != 5000-4096 {
		t.Errorf("%d spans are dropped, want %d", got, 5000-4096)
	}
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	for value, want := range map[string]time.Duration{"": 0, "7": 7 * time.Second, "Tue, 01 Dec 2026 00:01:00 GMT": time.Minute, "soon": 0, "Mon, 30 Nov 2026 00:00:00 GMT": 0} {
		if got := retryAfter(value, now); got != want {
			t.Errorf("%q is %v, want %v", value, got, want)
		}
	}
}

func TestTheTroubleOfACollectorEndsWithItsConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := New(trace.NewQueue(), slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		go e.Run(ctx, Config{Collector: "https://collector.test", CA: "no certificate"})
		synctest.Wait()
		if e.Status().Trouble == "" {
			t.Error("a collector without a CA is no trouble")
		}
		cancel()
		synctest.Wait()
		if trouble := e.Status().Trouble; trouble != "" {
			t.Errorf("after it was taken out of the configuration: %s", trouble)
		}
	})
}
