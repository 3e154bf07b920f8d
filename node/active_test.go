package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/mandate"
	"github.com/pharos-lb/pharos/node/plan"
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
	await := func(own string, healthy int, nodes ...string) {
		t.Helper()
		for _, name := range nodes {
			c.await(t, fmt.Sprintf("%s to use %q of %d healthy servers", name, own, healthy), func() bool {
				p := c.nodes[name].proxy
				active, ok := p.Active()["db"]
				return ok && active.Own == own && !active.Waits && p.Summary().Pools[0].Healthy == healthy
			})
		}
	}
	all := []string{"n1", "n2", "n3"}
	await("a", 2, all...)
	down[0].Store(true)
	await("b", 1, all...)
	down[0].Store(false)
	await("b", 2, all...)

	// The other members refuse connections, as a firewall may do for nodes that have failed over.
	c.stops["n1"]()
	c.stops["n3"]()
	await("", 2, "n2")
	if warning := c.nodes["n2"].proxy.Summary().Pools[0].Warning; !strings.Contains(warning, "no contact with a leader") {
		t.Errorf("the warning is %q", warning)
	}

	// Two nodes that cannot elect a leader, as with full disks, confirm the active server to each other.
	c.stops["n2"]()
	for _, name := range []string{"n1", "n2"} {
		c.start(t, name, "standing") // Until that task has run, a node does not vote.
	}
	await("b", 2, "n1", "n2")
	if leader, _ := c.nodes["n2"].store.Leader(); leader != "" {
		t.Errorf("%s leads", leader)
	}
	c.stops["n1"]()
	c.stops["n2"]()

	// A directory from before leases serves alone.
	if err := os.Remove(filepath.Join(c.nodes["n2"].opts.Dir, mandate.FileName)); err != nil {
		t.Fatal(err)
	}
	builds := fmt.Appendf(nil, `{"members": {"n1": %d, "n3": %[1]d}}`, uint64(compat.WithoutLeases))
	if err := os.WriteFile(filepath.Join(c.nodes["n2"].opts.Dir, "builds.json"), builds, 0o600); err != nil {
		t.Fatal(err)
	}
	c.start(t, "n2")
	await("b", 2, "n2")
	c.start(t, "n1")
	c.start(t, "n3")
	await("b", 2, "n1", "n2", "n3")
	c.await(t, "n2 to accept changes", func() bool {
		return c.nodes["n2"].api.CanRead(t.Context(), fsm.New(), fsm.Command{EndDrill: &fsm.EndDrill{}}) == nil
	})
	c.stops["n1"]()
	down[1].Store(true)
	await("a", 1, "n2", "n3")
}

func TestDefaultsForOneWriter(t *testing.T) {
	type pool struct{ closed, heeds, cutsOnDown, cutsOthers bool }
	for name, row := range map[string]struct {
		protocol, keys string
		want           pool
	}{
		"HTTP":               {"http", "health_check: {http: /}", pool{}},
		"TCP":                {"tcp", "health_check: {http: /}", pool{heeds: true}},
		"UDP":                {"udp", "health_check: {dns: {}}", pool{heeds: true}},
		"no possible answer": {"tcp", "health_check: {}", pool{}},
		"on request":         {"tcp", "health_check: {http: /}, fail_open: true", pool{}},
		"active_passive":     {"http", "health_check: {}, balance: active_passive", pool{closed: true, cutsOthers: true}},
		"that keeps":         {"http", "health_check: {on_failback: keep}, balance: active_passive", pool{closed: true}},
		"a primary":          {"tcp", "health_check: {postgres: {role: primary}}", pool{closed: true, heeds: true, cutsOnDown: true}},
		"replicas":           {"tcp", "health_check: {redis: {role: replica}}", pool{heeds: true}},
	} {
		c, err := config.Parse("f", fmt.Appendf(nil, `
vips: [{name: v, addresses: [192.0.2.1], mode: arp}]
listeners: [{name: l, vip: v, port: 80, protocol: %s, pool: p}]
pools: [{name: p, %s}]`, row.protocol, row.keys))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		p := plan.HeedRefusals(plan.ProxyConfig(c), c).Pools[0]
		if got := (pool{p.FailClosed, p.HeedsRefusals, p.Check.CutOnDown, p.Check.CutBackups}); got != row.want {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
