package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestAllNodesKeepTheActiveServer(t *testing.T) {
	t.Parallel()
	var down [2]atomic.Bool
	var addresses [2]any
	for i := range down {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if down[i].Load() {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		t.Cleanup(server.Close)
		addresses[i] = server.Listener.Addr()
	}
	c := newTrio(t)
	c.apply(t, "n1", fmt.Sprintf(`pools:
  - name: db
    balance: active_passive
    health_check: {http: /, interval: 50ms, timeout: 10s, fall: 2, rise: 1}
    servers: [{name: a, address: "%s"}, {name: b, address: "%s"}]
`, addresses[:]...))
	await := func(own, agreed string, healthy int, nodes ...string) {
		t.Helper()
		for _, name := range nodes {
			c.await(t, fmt.Sprintf("%s to use %s of %d healthy servers, while %s is agreed on", name, own, healthy, agreed), func() bool {
				p := c.nodes[name].proxy
				active := p.Active()["db"]
				return active.Own == own && active.Agreed == agreed && p.Summary().Pools[0].Healthy == healthy
			})
		}
	}
	all := []string{"n1", "n2", "n3"}
	await("a", "a", 2, all...)
	down[0].Store(true)
	await("b", "b", 1, all...)
	down[0].Store(false)
	await("b", "b", 2, all...)

	// A node that starts alone has only its disk, and fails over without a leader.
	for _, name := range all {
		c.stops[name]()
	}
	c.start(t, "n2")
	await("b", "b", 2, "n2")
	down[1].Store(true)
	await("a", "b", 1, "n2")
	down[1].Store(false)
	await("a", "b", 2, "n2")

	// The nodes now differ. Whichever becomes the leader, its server gets the clients of both.
	c.start(t, "n3")
	c.await(t, "both nodes to use the agreed server", func() bool {
		two, three := c.nodes["n2"].proxy.Active()["db"], c.nodes["n3"].proxy.Active()["db"]
		return two == three && two.Own == two.Agreed
	})
}
