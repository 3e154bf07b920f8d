package recent

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/pharos-lb/pharos/proxy/budget"
)

// start is later than the creation of any store.
var start = time.Unix(time.Now().Unix()+86400, 0)

func second(n int) time.Time { return start.Add(time.Duration(n) * time.Second) }

// request returns an entry that ended in second n, and has n as its BytesIn.
func request(n int, owner, route string, status int) *Entry {
	return &Entry{
		At: second(n), Owner: owner, Listener: "web", Route: route, Pool: "app", Server: "app1", Status: status, BytesIn: int64(n),
		Client: netip.MustParseAddrPort("192.0.2.7:4000"), Target: []byte("/cart"),
	}
}

func numbers(r Result) (all []int) {
	for _, e := range r.Entries {
		all = append(all, int(e.BytesIn))
	}
	return all
}

func TestAnEntryIsFoundAtOnceAndUnchanged(t *testing.T) {
	s := New(1 << 20)
	want := Entry{
		At: second(1), Owner: "shop", Failed: true, Listener: "web", Route: "cart", Pool: "app", Server: "app1", Protocol: "HTTP/2.0", Why: "server-broke", Detail: "reset", User: "ann",
		Client: netip.MustParseAddrPort("[2001:db8::7]:4000"), Secure: true, Method: []byte("GET"), Host: []byte("shop.example"), Target: []byte("/a?b"), Agent: []byte("curl"),
		ID: []byte("9f"), Status: 200, Tries: 2, BytesIn: 3, BytesOut: 1 << 40, Total: 1234 * time.Microsecond,
	}
	s.Writer().Add(&want)
	if got := s.Search(Query{Limit: 1}); len(got.Entries) != 1 || !reflect.DeepEqual(got.Entries[0], want) || got.More {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestLongTextsAreCut(t *testing.T) {
	s, long := New(1<<20), strings.Repeat("x", 70000)
	w, b := s.Writer(), []byte(long)
	for n := range 20 {
		w.Add(&Entry{
			At: second(n), Failed: true, Owner: long, Listener: long, Route: long, Pool: long, Server: long, Protocol: long, Why: long, Detail: long, User: long,
			Method: b, Host: b, Target: b, Agent: b, ID: b,
		})
	}
	if got := s.Search(Query{Limit: 100}).Entries; len(got) != 20 || len(got[19].Target) != MaxTarget || len(got[19].Agent) != MaxText {
		t.Errorf("got %d entries", len(got))
	}
}

func TestFilters(t *testing.T) {
	s := New(1 << 20)
	w := s.Writer()
	all := []*Entry{
		request(0, "", "", 404), request(1, "shop", "cart", 200), request(2, "shop", "cart", 502), request(3, "blog", "cart", 500), request(4, "blog", "post", 200),
	}
	all[1].Client, all[1].ID = netip.MustParseAddrPort("[::ffff:192.0.2.200]:1"), []byte("9f")
	all[3].Listener, all[3].Pool, all[3].Client = "other", "blog", netip.AddrPort{}
	all[4].Server, all[4].Failed = "app2", true
	for _, e := range all {
		w.Add(e)
	}
	for _, tt := range []struct {
		q    Query
		want []int
	}{
		{Query{}, []int{0, 1, 2, 3, 4}},
		{Query{Owner: "shop"}, []int{1, 2}},
		{Query{Route: "cart"}, []int{1, 2, 3}},
		{Query{Route: NoRoute}, []int{0}},
		{Query{Listener: "web", Route: "cart"}, []int{1, 2}},
		{Query{Pool: "blog"}, []int{3}},
		{Query{Server: "app2"}, []int{4}},
		{Query{ID: "9f"}, []int{1}},
		{Query{Client: netip.MustParsePrefix("192.0.2.128/25")}, []int{1}},
		{Query{MinStatus: 500, MaxStatus: 599}, []int{2, 3}},
		{Query{MinStatus: 404, MaxStatus: 404}, []int{0}},
		{Query{MinStatus: 200, MaxStatus: 299}, []int{1, 4}},
		{Query{Failed: true}, []int{2, 3, 4}},
		{Query{Since: second(1), Until: second(3)}, []int{1, 2}},
		{Query{Since: time.Date(1000, 1, 1, 0, 0, 0, 0, time.UTC), Until: time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)}, []int{0, 1, 2, 3, 4}},
	} {
		tt.q.Limit = 5
		if got := s.Search(tt.q); !slices.Equal(numbers(got), tt.want) || got.More {
			t.Errorf("%+v: got %v, more %v, want %v", tt.q, numbers(got), got.More, tt.want)
		}
	}
}

func TestPagesHaveEachEntryOnceEvenIfTimesAreEqual(t *testing.T) {
	s := New(8 << 20)
	w := s.Writer()
	var want, got []int
	for n := range 5000 {
		e := request(n, []string{"shop", "blog", ""}[n%3], "r", 200+n%4*100)
		e.At = second(n / 50)
		w.Add(e)
		want = append(want, n)
	}
	for q := (Query{Limit: 77}); ; {
		page := s.Search(q)
		if got = append(numbers(page), got...); !page.More {
			break
		}
		q.Until = page.Entries[0].At
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pages have %d entries, want %d in order", len(got), len(want))
	}
}

func TestAFloodDisplacesOnlyItsOwnKind(t *testing.T) {
	const size, flood = 1 << 20, 100000
	for name, tt := range map[string]struct {
		entry  *Entry
		errors bool
	}{
		"successes":                 {request(0, "shop", "cart", 200), false},
		"404s":                      {request(0, "shop", "cart", 404), false},
		"errors of another route":   {request(0, "shop", "search", 503), true},
		"errors of another owner":   {request(0, "blog", "cart", 503), true},
		"successes of the platform": {request(0, "", "", 200), false},
	} {
		s := New(size)
		w := s.Writer()
		w.Add(request(1, "shop", "cart", 500))
		w.Add(request(2, "quiet", "home", 200))
		for n := range flood {
			tt.entry.At = second(10 + n)
			w.Add(tt.entry)
		}
		if r := s.Search(Query{Owner: "shop", Route: "cart", Failed: true, Limit: 9}); len(r.Entries) != 1 || !r.EvictedFailures.IsZero() || !r.EvictedOthers.IsZero() {
			t.Errorf("%s: of the one error, the store has %+v", name, r)
		}
		if r := s.Search(Query{Owner: "quiet", Limit: 9}); len(r.Entries) != 1 || !r.EvictedFailures.IsZero() || !r.EvictedOthers.IsZero() {
			t.Errorf("%s: of the quiet owner, the store has %+v", name, r)
		}
		r := s.Search(Query{Since: second(10), Limit: flood})
		gone, kept := r.EvictedOthers, r.EvictedFailures
		if tt.errors {
			gone, kept = kept, gone
		}
		if oldest := r.Entries[0].At; !gone.Equal(oldest.Add(-time.Second)) || !kept.IsZero() {
			t.Errorf("%s: the oldest entry is of %v, and the gaps end at %v and %v", name, oldest, gone, kept)
		}
		if r := s.Search(Query{Since: r.Entries[0].At, Limit: 1}); !r.EvictedOthers.IsZero() || !r.EvictedFailures.IsZero() || !r.Restarted.IsZero() {
			t.Errorf("%s: a complete range has gaps: %+v", name, r)
		}
		if used := (s.failures.chunks + s.others.chunks) * int(unsafe.Sizeof(chunk{})); used > size {
			t.Errorf("%s: the store takes %d bytes", name, used)
		}
	}
}

func TestErrorsOutlastAsManyOtherEntries(t *testing.T) {
	s := New(1 << 20)
	w := s.Writer()
	for n := range 100000 {
		w.Add(request(n, "", "r", 200+n%2*300))
	}
	if r := s.Search(Query{Limit: 1}); r.EvictedFailures.IsZero() || !r.EvictedFailures.Before(r.EvictedOthers) {
		t.Errorf("errors are gone until %v, and others until %v", r.EvictedFailures, r.EvictedOthers)
	}
}

func TestARouteThatIsEvictedEntirelyLeavesAGap(t *testing.T) {
	s := New(1 << 20)
	w := s.Writer()
	for n := range 1000 {
		w.Add(request(n, "", fmt.Sprint("r", n), 500))
	}
	if r := s.Search(Query{Route: "r0", Limit: 1}); len(r.Entries) != 0 || r.EvictedFailures.IsZero() || len(s.queues) > 64 {
		t.Errorf("got %+v from %d queues", r, len(s.queues))
	}
}

func TestTheStoreShrinksWhileMemoryIsShort(t *testing.T) {
	s := New(4 << 20)
	w := s.Writer()
	for n := range 100000 {
		if n == 95000 {
			budget.Memory.SetLevel(budget.Tight)
			defer budget.Memory.SetLevel(budget.Normal)
		}
		w.Add(request(n, "", "r", 200))
	}
	if s.others.chunks != s.capacity/8 {
		t.Errorf("it has %d of %d chunks", s.others.chunks, s.capacity)
	}
}

func TestFollowingNeitherRepeatsNorSkips(t *testing.T) {
	const writers, each = 4, 5000
	s := New(16 << 20)
	q := Query{Limit: 300, After: new(s.Search(Query{Limit: 1}).Next)}
	var group sync.WaitGroup
	for i := range writers {
		group.Go(func() {
			w := s.Writer()
			for n := range each {
				if w.Add(request(i*each+n, "", "r", 200+n%4*100)); n%999 == 0 {
					w.Flush()
				}
			}
		})
	}
	done := make(chan struct{})
	go func() { group.Wait(); close(done) }()
	var got []int
	for ended, more := false, true; !ended || more; {
		select {
		case <-done:
			ended = true
		default:
		}
		r := s.Search(q)
		if !r.Restarted.IsZero() || !r.EvictedOthers.IsZero() {
			t.Fatalf("there is a gap: %+v", r)
		}
		got, more, q.After = append(got, numbers(r)...), r.More, &r.Next
	}
	slices.Sort(got)
	if all := len(got); all != writers*each || len(slices.Compact(got)) != all {
		t.Errorf("got %d entries, want %d different ones", all, writers*each)
	}
}

func TestAFollowerLearnsOfEachGapOnce(t *testing.T) {
	s := New(1 << 20)
	w := s.Writer()
	w.Add(request(0, "", "r", 200))
	r := s.Search(Query{Limit: 9, After: &Position{Epoch: s.epoch - 1, Seq: 1 << 63}})
	if len(r.Entries) != 1 || r.Restarted.IsZero() {
		t.Errorf("after a restart: %+v", r)
	}
	for n := range 100000 {
		w.Add(request(n, "", "r", 200))
	}
	if r = s.Search(Query{Limit: 100000, After: new(r.Next)}); r.EvictedOthers.IsZero() || !r.Restarted.IsZero() {
		t.Errorf("after a flood, the gaps end at %v and %v", r.EvictedOthers, r.Restarted)
	}
	if r = s.Search(Query{Limit: 9, After: new(r.Next)}); len(r.Entries) > 0 || !r.EvictedOthers.IsZero() {
		t.Errorf("without new entries: %+v", r)
	}
}

// traffic returns requests of browsers: 40 agents, 10 routes with 3 servers each, request IDs, and 1 % errors.
func traffic() []Entry {
	random, all := rand.New(rand.NewPCG(1, 2)), make([]Entry, 4096)
	for i := range all {
		route := random.IntN(10)
		all[i] = Entry{
			Listener: "web", Route: fmt.Sprint("route", route), Pool: fmt.Sprint("pool", route), Server: fmt.Sprint("app", random.IntN(3)), Protocol: "HTTP/2.0", Secure: true,
			Client: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 50000), Method: []byte("GET"), Host: []byte("shop.example.com"),
			Target: fmt.Appendf(nil, "/products/%d?page=2", random.IntN(1e6)), ID: fmt.Appendf(nil, "%032x", random.Uint64()),
			Agent:  fmt.Appendf(nil, "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/%d.0.0.0 Safari/537.36", 140-min(int(random.ExpFloat64()*5), 39)),
			Status: 200, Tries: 1, BytesOut: 4000, Total: 12 * time.Millisecond,
		}
		if i%100 == 0 {
			all[i].Status = 502
		}
	}
	return all
}

// filled returns a full store of the largest size, and a function that adds an entry.
func filled() (*Store, func()) {
	s, all, n := New(SizeFor(0)), traffic(), 0
	w := s.Writer()
	add := func() {
		e := &all[n%len(all)]
		e.At = start.Add(time.Duration(n) * time.Millisecond)
		w.Add(e)
		n++
	}
	for s.failures.chunks+s.others.chunks < s.capacity {
		add()
	}
	return s, add
}

func BenchmarkAdd(b *testing.B) {
	_, add := filled()
	b.ReportAllocs()
	for b.Loop() {
		add()
	}
}

func BenchmarkSearch(b *testing.B) {
	s, _ := filled()
	entries := 0
	for _, q := range s.queues {
		for _, c := range q.chunks {
			for range c.entries {
				entries++
			}
		}
	}
	for name, q := range map[string]Query{
		"request-id":   {ID: "unknown", Limit: 100},
		"server":       {Server: "unknown", Limit: 100},
		"client":       {Client: netip.MustParsePrefix("10.0.0.7/32"), Limit: 10000},
		"client-5xx":   {Client: netip.MustParsePrefix("10.0.0.100/32"), MinStatus: 500, MaxStatus: 599, Limit: 100},
		"latest-10000": {Limit: 10000},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				s.Search(q)
			}
			b.ReportMetric(float64(entries), "entries")
		})
	}
}
