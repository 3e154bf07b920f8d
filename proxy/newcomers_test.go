package proxy

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/check"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// A pool without fail-open gets another server, which answers its first check late.
// Until then, the server before it serves.
func TestTheServersBeforeServeUntilTheNewOnesAreChecked(t *testing.T) {
	for what, move := range map[string]func(*Config){
		"the pool gets another server":   func(*Config) {},
		"the listener gets another pool": func(c *Config) { c.Pools[0].Name, c.Listeners[0].Pool = "green", "green" },
	} {
		t.Run(what, func(t *testing.T) {
			asked, answer := make(chan struct{}, 10), make(chan struct{})
			green := webServer(t, func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/healthz" {
					asked <- struct{}{}
					<-answer
				}
				_, _ = io.WriteString(w, "green")
			})
			config := oneListener(HTTP, Server{Name: "a", Address: webServer(t, named("blue").ServeHTTP), Weight: 1})
			config.Pools[0].FailClosed = true
			config.Pools[0].Check = &check.Spec{Kind: check.KindHTTP, Path: "/healthz"}
			config.Pools[0].Health = health.Config{Interval: time.Second}
			p := start(t, config)
			says := func(want string) bool {
				res, err := http.Get("http://" + listening(p))
				if err != nil {
					t.Fatal(err)
				}
				defer func() { _ = res.Body.Close() }()
				body, _ := io.ReadAll(res.Body)
				return res.StatusCode == 200 && string(body) == want
			}
			proxytest.Eventually(t, "the first server is checked", func() bool { return says("blue") })

			next := oneListener(HTTP, Server{Name: "b", Address: green, Weight: 1})
			next.Pools[0].FailClosed, next.Pools[0].Check, next.Pools[0].Health = true, config.Pools[0].Check, config.Pools[0].Health
			next.Listeners[0].Addresses = config.Listeners[0].Addresses
			move(&next)
			applied := make(chan error, 1)
			go func() { applied <- p.Apply(t.Context(), filled(next)) }()
			<-asked
			if !says("blue") {
				t.Error("while the new server is checked, the one before does not serve")
			}
			close(answer)
			if err := <-applied; err != nil {
				t.Fatal(err)
			}
			if !says("green") {
				t.Error("the new server does not serve at once")
			}
		})
	}
}

// One server in many pools gets one check for all of them, as long as the pools' checks
// are equal.
func TestEqualChecksOfAServerAreMadeOnce(t *testing.T) {
	var server asked
	address := webServer(t, server.ServeHTTP)
	config := oneListener(HTTP, Server{Name: "a", Address: address, Weight: 1})
	config.Pools[0].Check = &check.Spec{Kind: check.KindHTTP}
	config.Pools[0].Health = health.Config{Interval: 5 * time.Millisecond, Timeout: patience}
	for _, name := range []string{"b", "c", "d"} {
		other := config.Pools[0]
		other.Name = name
		config.Pools = append(config.Pools, other)
	}
	p := start(t, config)
	made := func() int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(p.shared)
	}
	healthy := func() bool {
		for _, pool := range p.Status().Pools {
			if pool.Healthy != 1 {
				return false
			}
		}
		return true
	}
	proxytest.Eventually(t, "all pools know of the server", healthy)
	if n := made(); n != 1 {
		t.Errorf("%d checks, want one for four pools", n)
	}
	config.Pools[1].Check = &check.Spec{Kind: check.KindHTTP, Path: "/other"}
	config.Pools = config.Pools[:3]
	if err := p.Apply(t.Context(), filled(config)); err != nil {
		t.Fatal(err)
	}
	proxytest.Eventually(t, "the other question is asked", func() bool { return server.count("/other") > 0 })
	if n := made(); n != 2 || !healthy() {
		t.Errorf("%d checks, want one for two pools, and one for the pool that asks something else", n)
	}
	config.Pools = config.Pools[1:2]
	config.Listeners[0].Pool = "b"
	if err := p.Apply(t.Context(), filled(config)); err != nil {
		t.Fatal(err)
	}
	if n := made(); n != 1 {
		t.Errorf("%d checks are left for one pool", n)
	}
}
