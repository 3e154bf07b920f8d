package l7

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/pharos-lb/pharos/proxy/loop/walk"
	"github.com/pharos-lb/pharos/proxy/observe/census"
)

// counting is a census whose walk pauses after each slice.
type counting struct {
	discard
	*census.Census
	rest func()
}

func (c *counting) Post(f func()) bool { c.rest = f; return true }

func (r *rig) beginCensus(q census.Query, mark census.Mark) *counting {
	c := &counting{Census: census.New(q, mark)}
	c.rest = func() { walk.Look(c, &r.w.sessions, func(s *session) { countSession(c.Census, s) }, nil) }
	return c
}

// slice continues the walk, and reports whether there was something left to do.
func (c *counting) slice() bool {
	f := c.rest
	if c.rest = nil; f != nil {
		f()
	}
	return f != nil
}

func (c *counting) finish() (r census.Result) {
	for c.slice() {
	}
	c.AddTo(&r)
	return r
}

func TestTheCensusFollowsAConnection(t *testing.T) {
	r := newRig()
	r.loop.Advance(time.Hour)
	c := r.client()
	want := census.Connection{Client: netip.MustParseAddrPort("192.0.2.1:4000"), Protocol: "HTTP/1.1", Listener: "front"}
	var mark census.Mark
	is := func(state census.State) {
		t.Helper()
		r.loop.Run()
		want.State, mark = state, mark.Next()
		got := r.beginCensus(census.Query{Limit: 9}, mark).finish()
		if diff := cmp.Diff(census.Result{Connections: []*census.Connection{&want}, Total: 1}, got, cmpopts.EquateComparable(netip.Addr{}, netip.AddrPort{})); diff != "" {
			t.Fatal(diff)
		}
	}
	is(census.Idle)
	r.loop.Advance(time.Second)
	want.Age = time.Second
	c.Write(get[:5])
	is(census.Opening)
	c.Write(get[5:])
	want.Pool, want.Server, want.Requests = "web", "a", 1
	is(census.Waiting)
	r.server(t, 0).Write("HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nab")
	want.BytesOut = 2
	is(census.Responding)
	r.server(t, 0).Write("cd")
	want.Pool, want.Server, want.Requests, want.BytesOut = "", "", 0, 0
	is(census.Idle)

	c.Write("GET / HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: WebSocket\r\n\r\n")
	r.loop.Run()
	r.server(t, 0).Write("HTTP/1.1 101 S\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\nhello")
	r.loop.Run()
	c.Write("hi")
	want.Protocol, want.Pool, want.Server, want.Requests, want.BytesIn, want.BytesOut = "websocket", "web", "a", 1, 2, 5
	is(census.Open)
}

// idleSessions returns a rig with many sessions, each a little younger than the one before.
func idleSessions(n int) *rig {
	r := newRig()
	r.useLoop(discard{})
	for i := range n {
		r.w.gate.Accept(r.l, nil, discard{}).(*session).opened = uint32(i - n)
	}
	return r
}

// A session that was counted takes the place of one that closes, so the walk comes to it again.
func TestTheCensusCountsNoSessionTwice(t *testing.T) {
	r := idleSessions(5000)
	c := r.beginCensus(census.Query{Limit: 5000}, 1)
	c.slice()
	for _, s := range slices.Clone(r.w.sessions[:100]) {
		s.dismiss()
	}
	if got := c.finish(); got.Total != 4900 || len(got.Connections) != 4900 {
		t.Errorf("%d are counted and %d listed, want 4900", got.Total, len(got.Connections))
	}
}

// The walk finds ever older sessions, which is the worst case. A slice is how long the loop serves nobody.
func BenchmarkCensusOfAMillion(b *testing.B) {
	r := idleSessions(1_000_000)
	var mark census.Mark
	for _, q := range []census.Query{{Limit: 100}, {Limit: 10000}, {Limit: 100, Pool: "other"}} {
		b.Run(fmt.Sprintf("limit=%d,pool=%s", q.Limit, q.Pool), func(b *testing.B) {
			b.ReportAllocs()
			took := make([]time.Duration, 0, 4096)
			for b.Loop() {
				mark, took = mark.Next(), took[:0]
				c := r.beginCensus(q, mark)
				for began := time.Now(); c.slice(); began = time.Now() {
					took = append(took, time.Since(began))
				}
				if total := c.finish().Total; (total == 1_000_000) != (q.Pool == "") {
					b.Fatalf("%d connections", total)
				}
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Microseconds()), "µs/slice")
		})
	}
}
