package trace

import (
	"testing"

	"github.com/pharos-lb/pharos/proxy/policy/tracecontext"
	"github.com/pharos-lb/pharos/proxy/step"
)

func BenchmarkTried(b *testing.B) {
	parent := tracecontext.Begin()
	head := append(parent.Append([]byte("GET /items/1 HTTP/1.1\r\nHost: shop.example\r\ntraceparent: ")), "\r\n\r\n"...)
	q := &recording{Request: Request{Trace: parent.Trace}, next: parent.Span}
	b.ReportAllocs()
	for b.Loop() {
		q.Tries = nil
		q.Tried(&step.Try{}, head)
	}
}
