package bgp

import (
	"fmt"
	"net/netip"
	"reflect"
	"runtime"
	"testing"
)

// idleSessions returns sessions that were made with the same routes, and are not started.
func idleSessions(tb testing.TB, count int, routes []Route) (all []*session) {
	tb.Helper()
	s, sets := New(Config{}), routeSets{}
	for i := range count {
		n := Neighbor{Name: fmt.Sprint("router", i), Address: netip.MustParseAddr("127.0.0.1"), Port: bgpPort, ASN: 65000, LocalASN: 65010, Routes: routes}
		session, err := s.create(paramsOf(state(), n), n, nil, nil, sets)
		if err != nil {
			stopAll(all)
			tb.Fatal(err)
		}
		all = append(all, session)
	}
	return all
}

func manyRoutes(count int) (routes []Route) {
	for i := range count {
		routes = append(routes, route(fmt.Sprintf("198.18.0.%d/32", i+1), "10.0.1.2"))
	}
	return routes
}

func TestSessionsWithoutAConnectionTakeLittleMemory(t *testing.T) {
	const count, most = 20, 40 << 10 // each took 260 KB
	routes := manyRoutes(200)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	all := idleSessions(t, count, routes)
	defer stopAll(all)
	runtime.GC()
	runtime.ReadMemStats(&after)
	if each := (int64(after.HeapAlloc) - int64(before.HeapAlloc)) / count; each > most {
		t.Errorf("a session takes %d bytes, want at most %d", each, most)
	}
	if reflect.ValueOf(all[0].routes).Pointer() != reflect.ValueOf(all[1].routes).Pointer() {
		t.Error("sessions with the same list of routes do not share their set")
	}
}

func TestASessionThatChangesItsRoutesLeavesThoseOfOthersAlone(t *testing.T) {
	routes := manyRoutes(3)
	all := idleSessions(t, 2, routes)
	defer stopAll(all)
	if err := all[0].load(netip.Addr{}); err != nil {
		t.Fatal(err)
	}
	// The withdrawal of the third route comes first, and stays in effect when the announcement fails.
	invalid := Route{Prefix: netip.MustParsePrefix("198.18.1.1/32")}
	if _, err := all[0].follow([]Route{routes[0], routes[1], invalid}, routeSets{}); err == nil {
		t.Fatal("a route without a next hop was announced")
	}
	if own, other := len(all[0].routes), len(all[1].routes); own != 2 || other != 3 {
		t.Errorf("the sessions have %d and %d routes, want 2 and 3", own, other)
	}
}

func TestTheFirstConnectionGetsTheRoutesOfTheLatestState(t *testing.T) {
	r := newFakeRouter(t, bothFamilies())
	s := New(Config{Logger: testLogger(t)})
	n := r.neighbor("one", route(vip4, "10.0.1.2"))
	session, err := s.create(paramsOf(state(), n), n, nil, nil, routeSets{})
	if err != nil {
		t.Fatal(err)
	}
	defer session.stop()
	if _, err := session.follow([]Route{route(vip6, "fd00:1::2")}, routeSets{}); err != nil {
		t.Fatal(err)
	}
	session.start()
	p := r.accept()
	_, announced, err := parseUpdate(p.await(typeUpdate))
	if err != nil || len(announced) != 1 || announced[0].String() != vip6 {
		t.Errorf("the router has got %v, %v, want %s", announced, err, vip6)
	}
	_ = p.conn.Close()
}

// BenchmarkManyNeighbors measures what 200 neighbors with 200 routes cost until their sessions start.
func BenchmarkManyNeighbors(b *testing.B) {
	routes := manyRoutes(200)
	b.ReportAllocs()
	for b.Loop() {
		all := idleSessions(b, 200, routes)
		b.StopTimer()
		stopAll(all)
		b.StartTimer()
	}
}
