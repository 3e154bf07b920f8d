package proxy

import (
	"net/http"
	"testing"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

func TestTalliesSayWhatBecameOfRequests(t *testing.T) {
	server := webServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/known/broken" {
			w.WriteHeader(503)
		}
	})
	config := oneListener(HTTP, backend.Server{Name: "a", Address: server, Weight: 1})
	listener, pool := config.Listeners[0].Name, config.Pools[0].Name
	config.Listeners[0].Pool = ""
	config.Listeners[0].Routes = []Route{{Name: "r", Targets: []Target{{Pool: pool}}}}
	config.Listeners[0].Routes[0].Match.Path = "/known"
	p := start(t, config)
	ask := func(path string) int {
		request, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+listening(p)+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := client(t).Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		// The client may have the answer before the proxy has counted it. A request leaves its pool after that.
		proxytest.Eventually(t, "the request has left the pool", func() bool { return p.Traffic().Pools[0].InFlight == 0 })
		return response.StatusCode
	}
	ask("/known")
	owner := ""
	owners := func(string) func(string) string {
		now := owner
		return func(host string) string { return map[string]string{"127.0.0.1": now}[host] }
	}
	p.BeginTallies(owners)
	if ok, broken, lost := ask("/known"), ask("/known/broken"), ask("/lost"); ok != 200 || broken != 503 || lost != 404 {
		t.Fatalf("the answers are %d, %d and %d", ok, broken, lost)
	}
	answers := func(c tally.Counts) (n uint64) {
		for _, b := range c.Latency {
			n += b.Count
		}
		return n
	}
	got := p.Tallies()
	if c := got.Listeners[listener]; c.Requests != 3 || c.Errors != 2 || answers(c) != 3 {
		t.Errorf("the listener has %+v", c)
	}
	if c := got.Pools[pool]; c.Requests != 2 || c.Errors != 1 || answers(c) != 2 {
		t.Errorf("the pool has %+v", c)
	}
	if r, rest := got.Routes[listener+"/r"], got.Routes[listener+"/"]; r.Requests != 2 || r.Errors != 1 || rest.Requests != 1 || rest.Errors != 1 {
		t.Errorf("the routes have %+v", got.Routes)
	}
	// A second trial leaves the counts of the first one alone.
	owner = "shop"
	p.BeginTallies(owners)
	ask("/lost")
	proxytest.Eventually(t, "the request counts for the owner of its host", func() bool { return p.Tallies().Unrouted[[2]string{listener, "shop"}].Errors == 1 })
	if got := p.Tallies(); got.Listeners[listener].Requests != 4 || got.Routes[listener+"/"].Requests != 1 {
		t.Errorf("the tallies are %+v", got)
	}
	p.EndTallies()
	if ask("/known"); len(p.Tallies().Listeners)+len(p.Tallies().Routes)+len(p.Tallies().Unrouted)+len(p.Tallies().Pools) > 0 {
		t.Errorf("it still counts: %+v", p.Tallies())
	}
}
