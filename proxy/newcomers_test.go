package proxy

import (
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/check"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// A pool without fail-open gets another server, which answers its first check late.
// Until then, the server before it serves.
func TestTheServersBeforeServeUntilTheNewOnesAreChecked(t *testing.T) {
	west := webServer(t, named("west"))
	for what, move := range map[string]func(*Config){
		"the pool gets another server":   func(*Config) {},
		"the listener gets another pool": func(c *Config) { c.Pools[0].Name, c.Listeners[0].Pool = "green", "green" },
		"only another zone has a usable server": func(c *Config) {
			p := &c.Pools[0]
			p.Zone, p.Servers[0].Zone = "east", "east"
			p.Servers = append(p.Servers, backend.Server{Name: "w", Address: west, Weight: 1, Zone: "west", Unchecked: true})
		},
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
			config := oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, named("blue").ServeHTTP), Weight: 1})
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

			next := oneListener(HTTP, backend.Server{Name: "b", Address: green, Weight: 1})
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

// Each change leaves a pool with too few servers that have passed a check. The next request must not notice that.
func TestClientsDoNotWaitForTheFirstChecksAfterAChange(t *testing.T) {
	server := func(name string) backend.Server {
		return backend.Server{Name: name, Address: webServer(t, named(name)), Weight: 1}
	}
	blue, green, sorry := server("blue"), server("green"), server("sorry")
	sorry.Backup = true
	with := func(s backend.Server, change func(*backend.Server)) backend.Server { change(&s); return s }
	resting := func(s *backend.Server) { s.State = health.Maintenance }
	renamed := func(s *backend.Server) { s.Name += "2" }
	leaving := backend.Server{Name: "leaving", Address: webServer(t, http.NotFound), Weight: 100}
	for _, tt := range []struct {
		name     string
		from, to []backend.Server
		failOpen bool
		needs    int
		before   func(*Config)
	}{
		{name: "the pool gets a check", from: []backend.Server{green}, to: []backend.Server{green}, before: func(c *Config) { c.Pools[0].Check = nil }},
		{name: "a pool that fails open gets a check", from: []backend.Server{green}, to: []backend.Server{green}, failOpen: true, before: func(c *Config) { c.Pools[0].Check = nil }},
		{name: "the server gets a check", from: []backend.Server{with(green, func(s *backend.Server) { s.Unchecked = true })}, to: []backend.Server{green}},
		{name: "maintenance ends", from: []backend.Server{blue, with(green, resting)}, to: []backend.Server{with(blue, resting), green}},
		{name: "the old server stays with weight 0", from: []backend.Server{blue}, to: []backend.Server{with(blue, func(s *backend.Server) { s.Weight = 0 }), green}},
		{name: "a backup stays", from: []backend.Server{blue, sorry}, to: []backend.Server{green, sorry}, failOpen: true},
		{name: "a route needs two servers", from: []backend.Server{green, blue}, to: []backend.Server{green, with(server("green"), renamed)}, failOpen: true, needs: 2},
		{name: "the kernel has the listeners", from: []backend.Server{blue}, to: []backend.Server{green}, before: func(c *Config) { c.Listeners = nil }},
		{name: "a draining server is renamed", from: []backend.Server{leaving, blue}, to: []backend.Server{with(leaving, renamed), green}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			config := func(servers []backend.Server) Config {
				c := pooled(func(p *backend.Config) {
					p.Check = &check.Spec{Kind: check.KindHTTP, Drain: []check.StatusRange{{From: 404, To: 404}}}
					p.FailClosed, p.Health = !tt.failOpen, health.Config{Interval: time.Hour, Timeout: patience}
				}, servers...)
				if name := c.Pools[0].Name; tt.needs > 0 {
					c.Listeners[0].Routes = []Route{{Name: "all", Targets: []Target{{Pool: name, Weight: 1}}, Needs: []Need{{Pool: name, Servers: tt.needs}}}}
				}
				return c
			}
			from := config(tt.from)
			if tt.before != nil {
				tt.before(&from)
			}
			p := start(t, from)
			proxytest.Eventually(t, "the first servers are checked", func() bool { return p.Status().Pools[0].Checked })
			apply(t, p, config(tt.to))
			if p.Status().Pools[0].Healthy == 0 {
				t.Error("no server is healthy")
			}
			if status, body := get(t, client(t), "http://"+listening(p)); body != "green" {
				t.Errorf("the client got %v, %q", status, body)
			}
		})
	}
}
