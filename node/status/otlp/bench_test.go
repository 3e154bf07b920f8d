package otlp

import (
	"context"
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"

	"github.com/pharos-lb/pharos/proxy/step/trace"
)

// BenchmarkBatch describes and sends a batch of requests with one attempt each. Its CPU time includes the garbage collector's.
func BenchmarkBatch(b *testing.B) {
	var received atomic.Int64
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		received.Add(n)
	}))
	defer collector.Close()
	to, err := (&Config{Collector: collector.URL}).sender()
	if err != nil {
		b.Fatal(err)
	}
	defer to.close()
	batch := make([]*trace.Request, trace.Batch)
	for i := range batch {
		r := request()
		r.Path, r.Query, r.Waits, r.Tries, r.Attempts = "/items/"+rand.Text(), "", nil, r.Tries[1:], 1
		r.Tries[0].Target = r.Path
		for _, id := range [][]byte{r.Trace[:], r.ID[:], r.Tries[0].ID[:]} {
			_, _ = rand.Read(id)
		}
		batch[i] = r
	}
	cpu := func() int64 {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return u.Utime.Nano() + u.Stime.Nano()
	}
	var e encoder
	b.ReportAllocs()
	before := cpu()
	for b.Loop() {
		spans := e.encode(batch, time.Hour).into(&tracepb.ScopeSpans{})
		m := &collectorpb.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{ScopeSpans: []*tracepb.ScopeSpans{spans}}}}
		if _, err := to.send(context.Background(), m); err != nil {
			b.Fatal(err)
		}
	}
	requests := float64(b.N * len(batch))
	b.ReportMetric(float64(cpu()-before)/requests, "cpu-ns/request")
	b.ReportMetric(float64(received.Load())/requests, "sent-B/request")
}
