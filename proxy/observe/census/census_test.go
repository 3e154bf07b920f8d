package census

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestAQueryMatches(t *testing.T) {
	c := Connection{Client: netip.MustParseAddrPort("[fe80::1%eth0]:80"), Behind: netip.MustParseAddr("192.0.2.7"), Owner: "shop", Listener: "web", Pool: "app", Server: "a"}
	for name, tt := range map[string]struct {
		Query
		want bool
	}{
		"no filter":             {Query{}, true},
		"all filters":           {Query{Owner: "shop", Listener: "web", Pool: "app", Server: "a"}, true},
		"a client with a zone":  {Query{Client: netip.MustParsePrefix("fe80::/64")}, true},
		"a client of the proxy": {Query{Client: netip.MustParsePrefix("192.0.2.0/24")}, true},
		"another client":        {Query{Client: netip.MustParsePrefix("192.0.3.0/24")}, false},
		"another owner":         {Query{Owner: "blog"}, false},
		"another listener":      {Query{Listener: "db"}, false},
		"another pool":          {Query{Pool: "db", Server: "a"}, false},
		"another server":        {Query{Pool: "app", Server: "b"}, false},
	} {
		if got := tt.Matches(&c); got != tt.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestTheOldestAreKeptAndAllAreCounted(t *testing.T) {
	var r Result
	for _, ages := range [][]time.Duration{{3, 9, 1, 7, 5}, {8, 2}, {}} {
		c := New(Query{Listener: "web", Limit: 3}, 1)
		for _, age := range ages {
			c.Add(&Connection{Listener: "web", Age: age})
			c.Add(&Connection{Listener: "db", Age: 100})
		}
		c.AddTo(&r)
	}
	var ages []time.Duration
	for _, c := range r.Connections {
		ages = append(ages, c.Age)
	}
	if r.Total != 7 || !slices.Equal(ages, []time.Duration{9, 8, 7}) {
		t.Errorf("%d in total, and the ages %d", r.Total, ages)
	}
}

func TestEachCensusSeesAConnectionOnce(t *testing.T) {
	var mark, old Mark
	for i := range 1000 {
		mark = mark.Next()
		var fresh Mark
		if c := New(Query{}, mark); !c.First(&old) || c.First(&old) || !c.First(&fresh) {
			t.Fatalf("census %d, with the mark %d", i, mark)
		}
	}
}
