package canary

import (
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

// shared returns a configuration in which two owners share a listener.
func shared() config.Config {
	pool := func(name, owner string) config.Pool {
		return config.Pool{Name: name, Owner: owner, Servers: []config.Server{{Name: "a"}}}
	}
	return config.Config{
		Certificates: []config.Certificate{{Name: "shop", Owner: "shop"}, {Name: "blog", Owner: "blog"}},
		Listeners: []config.Listener{
			{Name: "web", VIP: "v", Port: 443, TLS: &config.ListenerTLS{Certificates: []string{"blog"}}, Routes: []config.Route{
				{Name: "blog", Owner: "blog", Pool: "blog"}, {Name: "shop", Owner: "shop", Pool: "blue"}, {Name: "cart", Owner: "shop", Path: "/cart", Pool: "blue"},
			}},
			{Name: "db", VIP: "v", Port: 5432, Pool: "db"},
		},
		Pools: []config.Pool{pool("blog", "blog"), pool("blue", "shop"), pool("green", "shop"), pool("db", "")},
	}
}

// traffic has requests and errors by subject, such as "pool blue".
type traffic map[string][2]uint64

// node adds a busy owner whom no change touches, and sums up the listener.
func (tr traffic) node(name string) Node {
	n := Node{Name: name, Counts: map[Subject]Counts{{Route, "web/blog"}: {Requests: 10_000}}}
	for subject, c := range tr {
		kind, name, _ := strings.Cut(subject, " ")
		n.Counts[Subject{kind, name}] = Counts{Requests: c[0], Errors: c[1]}
	}
	var sum Counts
	for s, c := range n.Counts {
		if s.Kind == Route {
			sum = sum.plus(c)
		}
	}
	n.Counts[web] = sum
	return n
}

func TestEvidenceComesFromWhatTheChangeTouches(t *testing.T) {
	split := func(c *config.Config) {
		r := &c.Listeners[0].Routes[1]
		r.Pool, r.Split = "", []config.Share{{Pool: "blue", Weight: 99}, {Pool: "green", Weight: 1}}
	}
	newRoute := func(c *config.Config) {
		c.Listeners[0].Routes = append(c.Listeners[0].Routes, config.Route{Name: "new", Owner: "shop", Path: "/new", Pool: "blue"})
	}
	noCart := func(c *config.Config) { c.Listeners[0].Routes = c.Listeners[0].Routes[:2] }
	noDB := func(c *config.Config) { c.Listeners = c.Listeners[:1] }
	server := func(c *config.Config) { c.Pools[1].Servers[0].Name = "b" }
	certificate := func(c *config.Config) { c.Listeners[0].TLS.Certificates = []string{"blog", "shop"} }
	busy := traffic{"route web/shop": {5000, 0}, "pool blue": {5000, 0}}
	const kept, idle = "did no worse", "sends no requests to anything new"
	for _, test := range []struct {
		name           string
		change         func(*config.Config)
		canary, others traffic
		want           string
	}{
		{"a small share that fails 3 of 3", split, traffic{"route web/shop": {5000, 3}, "pool green": {3, 3}}, busy, "undecided: n2 had too few requests in 1s: pool green got 3 of the 20 needed, and 3 failed. Use a longer --canary"},
		{"a small share that always fails", split, traffic{"route web/shop": {5000, 50}, "pool green": {50, 50}}, busy, "does worse than the others: pool green: 50 of 50 requests failed, and 0 of 5000"},
		{"a small share that may fail", split, traffic{"route web/shop": {5000, 2}, "pool green": {25, 2}}, busy, "undecided: n2 had too few requests in 1s: pool green: 2 of 25"},
		{"a small share that works", split, traffic{"route web/shop": {5000, 0}, "pool green": {50, 0}}, busy, kept},
		{"a new pool with the usual errors", split, traffic{"route web/shop": {5000, 500}, "pool green": {50, 6}}, traffic{"route web/shop": {5000, 500}}, kept},
		{"only the canary gets requests", split, traffic{"route web/shop": {5000, 0}, "pool green": {50, 0}}, nil, kept},
		{"only another owner gets requests", split, nil, nil, "pool green got 0 of the 20 needed; route web/shop got 0"},
		{"another owner fails on the canary", newRoute, traffic{"route web/new": {50, 0}, "pool blue": {50, 0}, "route web/blog": {900, 900}, "route web/": {900, 900}}, busy, kept},
		{"another owner fails everywhere", newRoute, traffic{"route web/new": {50, 50}, "pool blue": {50, 0}, "route web/blog": {90_000, 90_000}}, traffic{"route web/shop": {50, 0}, "route web/blog": {90_000, 90_000}}, "route web/new: 50 of 50"},
		{"an idle pool changes", server, nil, nil, "pool blue got 0 of the 20"},
		{"a pool changes, and one of its routes is idle", server, busy, busy, kept},
		{"a pool that nothing uses changes", func(c *config.Config) { c.Pools[2].Servers[0].Name = "b" }, nil, nil, idle},
		{"an idle listener changes", func(c *config.Config) { c.Listeners[1].Port++ }, busy, busy, "listener db got 0 of the 20"},
		{"a certificate without requests", certificate, nil, busy, "listener web got 0 of the 20"},
		{"a certificate with requests", certificate, busy, busy, kept},
		{"routes change places", func(c *config.Config) { r := c.Listeners[0].Routes; r[1], r[2] = r[2], r[1] }, nil, nil, "listener web got 0 of the 20"},
		{"an idle route is removed", noCart, traffic{"route web/shop": {5000, 0}, "route web/": {1, 1}}, busy, idle},
		{"a route in use is removed", noCart, traffic{"route web/shop": {5000, 0}, "route web/": {1, 1}}, traffic{"route web/shop": {5000, 0}, "route web/cart": {3, 0}}, "undecided: n2 had too few requests in 1s: route web/cart: 1 of 1"},
		{"another route replaces it", noCart, busy, traffic{"route web/cart": {5000, 0}}, idle},
		{"an idle listener is removed", noDB, nil, nil, idle},
		{"a listener in use is removed", noDB, nil, traffic{"listener db": {2, 0}}, "listener db is removed, but still had 2 requests"},
		{"all traffic is touched", func(c *config.Config) { c.Neighbors = []config.Neighbor{{Name: "tor"}} }, nil, nil, kept},
	} {
		t.Run(test.name, func(t *testing.T) {
			to := shared()
			test.change(&to)
			keep, reason := NewJudge(1).Decide(time.Second, time.Second, ScopeOf(shared(), to), test.canary.node("n2"), []Node{test.others.node("n1")})
			if !strings.Contains(reason, test.want) || keep != (test.want == kept || test.want == idle) {
				t.Errorf("keep is %v: %s\nwant %q", keep, reason, test.want)
			}
		})
	}
}

func TestAnotherOwnersServersAreNeitherJudgedNorShown(t *testing.T) {
	to := shared()
	to.Pools[1].Servers[0].Name = "b"
	scope, others := ScopeOf(shared(), to), []Node{traffic{}.node("n1")}
	for pool, want := range map[string]bool{"blog": true, "blue": false} {
		n := traffic{"pool blue": {50, 0}, "pool blog": {50, 0}}.node("n2")
		n.Troubles = map[string]Trouble{ServerTrouble + pool + "/a": {Reason: "connection refused"}}
		if keep, reason := NewJudge(1).Decide(time.Second, time.Second, scope, n, others); keep != want {
			t.Errorf("a server of %s fails: %s", pool, reason)
		}
		if got := scope.Figures(n, others); len(got) != 1 || got[0].Name != "blue" {
			t.Errorf("the figures are %+v", got)
		}
	}
}
