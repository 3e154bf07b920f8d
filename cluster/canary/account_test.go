package canary

import (
	"maps"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

var sharedCluster = config.Config{
	Listeners: []config.Listener{
		{Name: "web", Routes: []config.Route{{Name: "status"}, {Name: "blog", Owner: "blog"}, {Name: "shop", Owner: "shop"}}},
		{Name: "db", Owner: "shop"},
	},
	Pools: []config.Pool{{Name: "blog", Owner: "blog"}, {Name: "shop", Owner: "shop"}},
	Owners: []config.Owner{
		{Name: "blog", Listeners: []string{"web"}},
		{Name: "shop", Listeners: []string{"web"}},
	},
}

// countersAfter returns a node's counters after some rounds of traffic. The digits tell where a sum comes from.
func countersAfter(rounds uint64) map[Subject]Counts {
	all := map[Subject]Counts{}
	for s, n := range map[Subject]uint64{
		{Route, "web/status"}: 1, {Route, "web/blog"}: 10, {Route, "web/shop"}: 100,
		Unrouted("web", ""): 1000, Unrouted("web", "blog"): 10000, Unrouted("web", "shop"): 100000,
		{Listener, "web"}: 1111111, // with failed handshakes
		{Listener, "db"}:  2, {Pool, "blog"}: 3, {Pool, "shop"}: 4,
	} {
		all[s] = Counts{Requests: rounds * n}
	}
	return all
}

func TestAnAccountHasOnlyWhatConcernsItsTrial(t *testing.T) {
	ofShop := map[string]uint64{"listener web": 100100, "route web/shop": 100, "route web/": 100000, "listener db": 2, "pool shop": 4}
	for name, test := range map[string]struct {
		owner    string
		canaries map[string]string
		want     map[string]uint64
	}{
		"an owner":                  {"shop", map[string]string{"shop": "n1", "blog": "n1"}, ofShop},
		"an owner, on another node": {"shop", map[string]string{"shop": "n2", "": "n3"}, ofShop},
		"an owner, on the canary of the platform": {"shop", map[string]string{"shop": "n2", "": "n1"}, map[string]uint64{}},
		"the platform": {"", map[string]string{"": "n1"}, map[string]uint64{
			"listener web": 1111111, "route web/status": 1, "route web/blog": 10, "route web/shop": 100, "route web/": 111000, "listener db": 2, "pool blog": 3, "pool shop": 4,
		}},
		"the platform, while an owner has a canary": {"", map[string]string{"": "n1", "shop": "n2"}, map[string]uint64{
			"listener web": 11011, "route web/status": 1, "route web/blog": 10, "route web/": 11000, "pool blog": 3,
		}},
	} {
		a := Account{Owner: test.owner}
		a.Look("n1", sharedCluster, test.canaries, countersAfter(7)) // Another trial began earlier.
		a.Look("n1", sharedCluster, test.canaries, countersAfter(8))
		got := map[string]uint64{}
		for s, c := range a.Counts {
			got[s.Kind+" "+s.Name] = c.Requests
		}
		if !maps.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestTheErrorsOfAnEndedCanaryNeverCountForThePlatform(t *testing.T) {
	a := Account{}
	for round, shop := range []string{"n1", "n1", "", ""} {
		a.Look("n1", sharedCluster, map[string]string{"": "n1", "shop": shop}, countersAfter(uint64(round)))
	}
	if shop, blog := a.Counts[Subject{Route, "web/shop"}], a.Counts[Subject{Route, "web/blog"}]; shop.Requests != 100 || blog.Requests != 30 {
		t.Errorf("shop has %d requests, and blog %d", shop.Requests, blog.Requests)
	}
}
