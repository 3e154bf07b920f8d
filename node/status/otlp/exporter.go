// Package otlp sends traces to a collector by OTLP, the protocol of OpenTelemetry
// (https://opentelemetry.io/docs/specs/otlp/), over HTTP or gRPC.
package otlp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/step/trace"
)

// Config is where the traces go, and what they say of the node.
type Config struct {
	// Collector is its address: http://, https://, grpc:// or grpcs://, with the port if it is not 4318 or 4317.
	Collector string
	Headers   map[string]string // sent with each request
	CA        string            // PEM; empty: the system's CAs
	// Resource is what all spans have in common, such as service.name.
	Resource map[string]string
	Version  string // This is the version of Pharos.
}

const (
	interval  = time.Second      // at most between the end of a request and its way to the collector
	timeout   = 10 * time.Second // for one answer of the collector
	firstWait = time.Second      // before a batch is sent again, if the collector does not say how long; it doubles
	longWait  = 30 * time.Second // the longest wait
	patience  = 2 * time.Minute  // after which a batch is given up
	lastWords = 2 * time.Second  // for what is left when Run has to end
	// largest is the size of a message in bytes up to which collectors accept it over gRPC.
	largest = 4 << 20
)

// Exporter sends what is in a queue. It counts the spans, whichever collectors they go to.
type Exporter struct {
	from    *trace.Queue
	logger  *slog.Logger
	sent    atomic.Uint64
	refused atomic.Uint64
	lost    atomic.Uint64
	trouble atomic.Pointer[string] // nil: none
}

// Status says what has happened to the spans since the start.
type Status struct {
	Sent    uint64 // the collector has taken them
	Refused uint64 // it did not want them
	Lost    uint64 // it could not be reached in time
	Dropped uint64 // the queue was full
	Trouble string // This says why no spans can be sent now. It is empty if there is no problem.
}

// New returns an Exporter for what is in a queue.
func New(from *trace.Queue, logger *slog.Logger) *Exporter {
	return &Exporter{from: from, logger: logger}
}

// Status returns the counts.
func (e *Exporter) Status() Status {
	s := Status{Sent: e.sent.Load(), Refused: e.refused.Load(), Lost: e.lost.Load(), Dropped: e.from.Dropped()}
	if t := e.trouble.Load(); t != nil {
		s.Trouble = *t
	}
	return s
}

// sender brings one message to a collector.
type sender interface {
	send(ctx context.Context, m *collectorpb.ExportTraceServiceRequest) (*collectorpb.ExportTraceServiceResponse, error)
	close()
}

// busy is an error after which the same message may be sent again.
type busy struct {
	error
	after time.Duration // when; 0: the collector has not said it
}

func (b busy) Unwrap() error { return b.error }

// Run sends traces until ctx ends, and then what is left, if that works at once.
func (e *Exporter) Run(ctx context.Context, c Config) {
	defer e.trouble.Store(nil)
	to, err := c.sender()
	if err != nil {
		e.fails(fmt.Sprintf("no traces are sent: %v", err))
		<-ctx.Done()
		return
	}
	defer to.close()
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastWords, end) })()
	run := &run{Exporter: e, life: life, to: to, collector: c.Collector, resource: c.resource(), scope: &commonpb.InstrumentationScope{Name: "pharos", Version: c.Version}}
	tick := time.Tick(interval)
	for {
		select {
		case <-e.from.Full():
		case <-tick:
		case <-ctx.Done():
			run.empty(ctx)
			return
		}
		run.empty(ctx)
	}
}

func (c *Config) resource() *resourcepb.Resource {
	resource := &resourcepb.Resource{}
	for name, value := range c.Resource {
		if value != "" {
			text := &commonpb.AnyValue_StringValue{StringValue: validUTF8(value)}
			resource.Attributes = append(resource.Attributes, &commonpb.KeyValue{Key: name, Value: &commonpb.AnyValue{Value: text}})
		}
	}
	return resource
}

// run is an Exporter with one collector.
type run struct {
	*Exporter
	life      context.Context // ends a little later than that of Run, so that what is under way can arrive
	to        sender
	collector string
	resource  *resourcepb.Resource
	scope     *commonpb.InstrumentationScope
	encoder   encoder
}

// empty sends what is in the queue. Once ctx has ended, it tries only once.
func (r *run) empty(ctx context.Context) {
	for {
		batch := r.from.Take()
		if len(batch) == 0 {
			r.encoder = encoder{} // An idle node keeps no buffer.
			return
		}
		zero := time.Duration(time.Now().UnixNano()) - clock.Now()
		r.deliver(ctx, r.encoder.encode(batch, zero))
		if len(batch) < trace.Batch || r.life.Err() != nil {
			return
		}
	}
}

// deliver sends spans, in several messages if they are too many for one.
func (r *run) deliver(ctx context.Context, spans spans) {
	m := &collectorpb.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource: r.resource, ScopeSpans: []*tracepb.ScopeSpans{spans.into(&tracepb.ScopeSpans{Scope: r.scope})},
	}}}
	if spans.count > 1 && proto.Size(m) > largest {
		first, second := spans.halves()
		r.deliver(ctx, first)
		r.deliver(ctx, second)
		return
	}
	count := uint64(spans.count)
	answer, err := r.persist(ctx, m)
	switch {
	case errors.As(err, new(busy)):
		r.lost.Add(count)
	case err != nil:
		r.refused.Add(count)
	default:
		partial := answer.GetPartialSuccess()
		refused := min(uint64(max(partial.GetRejectedSpans(), 0)), count)
		r.sent.Add(count - refused)
		r.refused.Add(refused)
		if text := partial.GetErrorMessage(); refused > 0 {
			r.fails(fmt.Sprintf("the collector %s rejected %d of %d spans: %s", r.collector, refused, count, shortened(text)))
			return
		}
		if r.trouble.Swap(nil) != nil {
			r.logger.Info("sending of traces has resumed", "collector", r.collector)
		}
	}
}

// persist sends a message until the collector has taken or refused it, for as long as it has patience.
func (r *run) persist(ctx context.Context, m *collectorpb.ExportTraceServiceRequest) (*collectorpb.ExportTraceServiceResponse, error) {
	until := time.Now().Add(patience)
	for wait := firstWait; ; wait = min(2*wait, longWait) {
		one, cancel := context.WithTimeout(r.life, timeout)
		answer, err := r.to.send(one, m)
		cancel()
		if err == nil {
			return answer, nil
		}
		r.fails(fmt.Sprintf("traces cannot be sent to %s: %s", r.collector, shortened(err.Error())))
		var again busy
		if !errors.As(err, &again) {
			return nil, err
		}
		pause := again.after
		if pause == 0 {
			pause = wait/2 + rand.N(wait)
		}
		// If the collector wants a longer pause, the spans are given up, but the next ones must not be sent at once.
		left := time.Until(until)
		if !tasks.Sleep(ctx, min(pause, left)) {
			return nil, err
		}
		if pause > left {
			return nil, err
		}
	}
}

// fails notes why something could not be sent, and logs that if it is news.
func (e *Exporter) fails(why string) {
	if before := e.trouble.Swap(&why); before == nil {
		e.logger.Warn("traces do not reach the collector", "reason", why)
	}
}

// shortened cuts what a collector says.
func shortened(text string) string {
	const most = 300
	if text = strings.Join(strings.Fields(strings.ToValidUTF8(text, "")), " "); len(text) > most {
		return strings.ToValidUTF8(text[:most], "") + "..."
	}
	return text
}
