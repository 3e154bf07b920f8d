package l7

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/observe/recent"
	"github.com/pharos-lb/pharos/proxy/step"
)

// keeps makes a rig keep its requests, as a node without an access log file does.
func (r *rig) keeps(size int) *recent.Store {
	log, _ := accesslog.Open("", accesslog.Limits{})
	log.Recent = recent.New(size)
	r.w.accessed = log.Buffer()
	return log.Recent
}

func TestARecentRequestHasItsOwnerAndOutcome(t *testing.T) {
	for _, tt := range []struct {
		name, response string
		rule           frontend.Rule
		owner          string
		status         int
		failed         bool
	}{
		{"the route's owner", okResponse, frontend.Rule{Owner: "shop"}, "shop", 200, false},
		{"the listener's owner", okResponse, frontend.Rule{}, "edge", 200, false},
		{"a response that breaks off", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nab", frontend.Rule{}, "edge", 200, true},
		{"no response", "", frontend.Rule{}, "edge", 502, true},
	} {
		r := newRig()
		store := r.keeps(1 << 20)
		r.serve(func(s *frontend.Frontend) { s.HTTP.Log, s.Owner = true, "edge" })
		tt.rule.Name, tt.rule.Targets, tt.rule.Steps = "r", r.targets(), []step.Step{step.Identify{}}
		r.routes(t, tt.rule)
		r.client().Write("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n")
		r.loop.Run()
		r.server(t, 0).Write(tt.response)
		r.loop.Run()
		r.server(t, 0).CloseWrite()
		r.loop.Run()
		got := store.Search(recent.Query{Limit: 9}).Entries
		if len(got) != 1 || got[0].Owner != tt.owner || got[0].Status != tt.status || got[0].Failed != tt.failed || len(got[0].ID) != 32 {
			t.Errorf("%s: got %+v", tt.name, got)
		}
	}
}

func TestAListenerWithoutAccessLogKeepsNoRequests(t *testing.T) {
	r := newRig()
	store := r.keeps(1 << 20)
	r.keptRequest(false)()
	if got := store.Search(recent.Query{Limit: 9}).Entries; len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}

func TestKeepingARequestDoesNotAllocate(t *testing.T) {
	r := newRig()
	store := r.keeps(64 << 10)
	if n := testing.AllocsPerRun(5000, r.keptRequest(true)); n != 0 || !store.Search(recent.Query{Limit: 9}).More {
		t.Errorf("a request allocates %v times, or is not kept", n)
	}
}

// keptRequest returns a function that proxies a request on open connections, without any I/O.
func (r *rig) keptRequest(logged bool) func() {
	var nothing discard
	r.serve(func(s *frontend.Frontend) { s.HTTP.Log = logged })
	r.useLoop(nothing)
	r.w.watch = nil
	s := r.w.gate.Accept(r.l, nil, &nothing).(*session)
	request, response := []byte("GET /products/4711 HTTP/1.1\r\nHost: shop.example.com\r\nUser-Agent: curl/8.14.1\r\n\r\n"), []byte(okResponse)
	s.Data(request)
	up := s.x.attempt.up.(*serverConn)
	up.Opened()
	up.Data(response)
	return func() {
		s.Data(request)
		up.Data(response)
	}
}

// BenchmarkRecording reports what keeping a request adds to the proxy's own work, without and with an access log. The variants
// alternate about once a millisecond, and medians are compared, since the difference is smaller than the noise of a busy machine.
func BenchmarkRecording(b *testing.B) {
	store := recent.New(recent.SizeFor(0))
	for w := store.Writer(); store.Search(recent.Query{Limit: 1}).EvictedOthers.IsZero(); {
		for e, i := (&recent.Entry{At: time.Now(), Target: make([]byte, recent.MaxTarget)}), 0; i < 10000; i++ {
			w.Add(e)
		}
	}
	withoutFile, _ := accesslog.Open("", accesslog.Limits{})
	file, both := accesslog.New(io.Discard), accesslog.New(io.Discard)
	withoutFile.Recent, both.Recent = store, store
	var variants []func()
	for _, buffer := range []*accesslog.Buffer{nil, withoutFile.Buffer(), file.Buffer(), both.Buffer()} {
		r := newRig()
		r.w.accessed = buffer
		variants = append(variants, r.keptRequest(true))
	}
	const batch = 300
	took := make([][]time.Duration, len(variants))
	for b.Loop() {
		for i, once := range variants {
			began := time.Now()
			for range batch {
				once()
			}
			took[i] = append(took[i], time.Since(began))
		}
	}
	median := func(i int) float64 { return float64(slices.Sorted(slices.Values(took[i]))[len(took[i])/2]) / batch }
	b.ReportMetric(median(0), "ns/op")
	b.ReportMetric(median(1)-median(0), "added-ns")
	b.ReportMetric(median(3)-median(2), "added-to-file-ns")
}
