//test:norace
package diff

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
)

func TestDiff(t *testing.T) {
	for _, test := range []struct {
		name  string
		alter func(*config.Config)
		want  []Change
	}{
		{name: "nothing", alter: func(*config.Config) {}},
		{name: "the order of things", alter: func(c *config.Config) {
			slices.Reverse(c.Pools)
			slices.Reverse(c.Pools[1].Servers)
		}},
		{
			name: "one server's weight", alter: func(c *config.Config) { c.Pools[0].Servers[1].Weight = new(7) },
			want: []Change{{"server", "payment_backend_pool/node_02", "change", []string{"weight: 0 -> 7"}}},
		},
		{
			name: "several fields", alter: func(c *config.Config) {
				c.Pools[0].HealthCheck.Interval = 1500 * time.Millisecond
				c.Pools[0].HealthCheck.ExpectStatus = []int{200}
				c.Neighbors[0].MED = nil
				c.Neighbors[0].NextHops["n3"] = []netip.Addr{netip.MustParseAddr("10.0.0.13")}
				c.VIPs[0].MinHealthy = 1
			},
			want: []Change{
				{"vip", "web", "change", []string{"min_healthy: none -> 1"}},
				{"neighbor", "tor1", "change", []string{"next_hops.n3: none -> [10.0.0.13]", "med: 0 -> none"}},
				{"pool", "payment_backend_pool", "change", []string{"health_check.expect_status: [200, 204] -> [200]", "health_check.interval: 1m -> 1.5s"}},
			},
		},
		{
			name: "additions and removals", alter: func(c *config.Config) {
				c.Listeners[0].Name = "https"
				c.Pools[0].Servers = append(c.Pools[0].Servers[1:], config.Server{Name: "a", Address: "10.0.0.1:80", Weight: new(1), Backup: true})
			},
			want: []Change{
				{"listener", "http", "remove", nil},
				{"listener", "https", "add", []string{"vip: web", "port: 80", "protocol: http", "pool: payment_backend_pool"}},
				{"server", "payment_backend_pool/a", "add", []string{`address: "10.0.0.1:80"`, "weight: 1", "backup: true"}},
				{"server", "payment_backend_pool/node_01", "remove", nil},
			},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			from, to := configtest.Example(), configtest.Example().Clone()
			test.alter(&to)
			if d := cmp.Diff(test.want, Changes(from, to)); d != "" {
				t.Errorf("unexpected changes (-want +got):\n%s", d)
			}
			if got := Equal(from, to); got != (len(test.want) == 0) {
				t.Errorf("Equal is %t beside %d changes", got, len(test.want))
			}
			configtest.SameValues(t, "the configuration that was cloned", configtest.Example(), from)
		})
	}
}

func TestTheOrderOfServersIsAChangeWhereItDecides(t *testing.T) {
	// Each letter is a server, and those from x on are backups.
	ordered := func(p config.Pool, names string, more int) config.Config {
		p.Name = "app"
		for _, name := range names {
			p.Servers = append(p.Servers, config.Server{Name: string(name), Address: "10.0.0.1:80", Backup: name >= 'x'})
		}
		for i := range more {
			p.Servers = append(p.Servers, config.Server{Name: fmt.Sprint("s", i), Address: "10.0.0.2:80"})
		}
		return config.Config{Pools: []config.Pool{p}}
	}
	first := config.Pool{Balance: config.BalanceFirst}
	for _, test := range []struct {
		name  string
		pool  config.Pool
		order string
		later string // This server comes later. It is empty if nothing changes.
	}{
		{"primaries with balance first", first, "baxy", "a"},
		{"primaries that share the work", config.Pool{}, "baxy", ""},
		{"primaries with a hash by machine", config.Pool{Balance: config.BalanceSourceHash, Hash: config.Hash{ByMachine: true}}, "baxy", "a"},
		{"backups", config.Pool{}, "abyx", "x"},
		{"backups that share the work", config.Pool{AllBackups: true}, "abyx", ""},
		{"all backups with balance first", config.Pool{Balance: config.BalanceFirst, AllBackups: true}, "abyx", "x"},
		{"backups before primaries", first, "xayb", ""},
	} {
		for _, more := range []int{0, objects.ManyChildren} {
			t.Run(fmt.Sprintf("%s, and %d more servers", test.name, more), func(t *testing.T) {
				from, to := ordered(test.pool, "abxy", more), ordered(test.pool, test.order, more)
				var want []Change
				if test.later != "" {
					want = []Change{{"pool", "app", "change", []string{"order of servers: " + test.later + " comes later"}}}
				}
				if d := cmp.Diff(want, Changes(from, to)); d != "" {
					t.Errorf("unexpected changes (-want +got):\n%s", d)
				}
				if Equal(from, to) != (want == nil) || Equal(to, from) != (want == nil) {
					t.Errorf("Equal is %t, and %t on the way back", Equal(from, to), Equal(to, from))
				}
			})
		}
	}
}

func TestDiffOfCertificatesAndRoutes(t *testing.T) {
	for _, test := range []struct {
		name  string
		alter func(*config.Config)
		want  []Change
	}{
		{
			name: "a key", alter: func(c *config.Config) { c.Certificates[0].Key = "sealed:v1:b3RoZXI=" },
			want: []Change{{"certificate", "api", "change", []string{"key: (changed)"}}},
		},
		{
			name: "a staple and a removal", alter: func(c *config.Config) { c.Certificates[0].OCSP, c.Certificates = nil, c.Certificates[:1] },
			want: []Change{{"certificate", "api", "change", []string{`ocsp: "MAkKAQCgBDACBQA=" -> none`}}, {"certificate", "checkout", "remove", nil}, {"certificate", "mail", "remove", nil}, {"certificate", "others", "remove", nil}, {"certificate", "shop", "remove", nil}, {"certificate", "www", "remove", nil}},
		},
		{
			name: "a new certificate", alter: func(c *config.Config) {
				c.Certificates = append(c.Certificates, config.Certificate{Name: "new", Chain: "PEM", Key: "key"})
			},
			want: []Change{{"certificate", "new", "add", []string{"chain: PEM", "key: (secret)"}}},
		},
		{
			name: "routes", alter: func(c *config.Config) {
				r := c.Listeners[0].Routes
				r[0].Rewrite.RequestHeaders.Set["X-A"], r[0].Mirror.Percent = "z", 50
				r[1].Name = "root"
				c.Listeners[1].RedirectHTTPS = nil
			},
			want: []Change{
				{"listener", "http", "change", []string{"redirect_https.port: 8443 -> none", "redirect_https.status: 307 -> none"}},
				{"route", "https/exact", "remove", nil},
				{"route", "https/payments", "change", []string{"mirror.percent: 12.5 -> 50", "rewrite.request_headers.set.X-A: b -> z"}},
				{"route", "https/root", "add", []string{"path_exact: /", "pool: app"}},
			},
		},
		{
			name: "the order of routes, which decides between those that match alike", alter: func(c *config.Config) { slices.Reverse(c.Listeners[0].Routes) },
			want: []Change{{"listener", "https", "change", []string{"order of routes: moved comes later"}}},
		},
		{
			name: "a long text", alter: func(c *config.Config) { c.Listeners[0].ErrorPages[0].Body = strings.Repeat("x", 500) },
			want: []Change{{"listener", "https", "change", []string{
				`error_pages: added {status: [502, 503], content_type: "text/html; charset=utf-8", body: ` + strings.Repeat("x", 51) + "...",
				`error_pages: removed {status: [502, 503], content_type: "text/html; charset=utf-8", body: "<h1>Sorry</h1>\n<p>We are back soon.</p>\n"}`,
			}}},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			from, to := configtest.Full(t), configtest.Full(t)
			test.alter(&to)
			if d := cmp.Diff(test.want, Changes(from, to)); d != "" {
				t.Errorf("unexpected changes (-want +got):\n%s", d)
			}
			if len(Changes(to, from)) != len(test.want) {
				t.Errorf("on the way back there are other changes: %v", Changes(to, from))
			}
		})
	}
}

func TestDiffIsEmptyOfEqualConfigsAlone(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		a, b := configtest.Generator().Draw(rt, "a"), configtest.Generator().Draw(rt, "b")
		if len(Changes(a, a)) > 0 {
			rt.Fatalf("a configuration differs from itself: %v", Changes(a, a))
		}
		forth, back := Changes(a, b), Changes(b, a)
		if len(forth) != len(back) {
			rt.Fatalf("%d changes there, %d back:\n%v\n%v", len(forth), len(back), forth, back)
		}
		order := []string{KindVIP, KindNeighbor, KindNode, KindCertificate, KindListener, KindRoute, KindPool, KindServer, KindOwner, KindKubernetes, KindSteering, KindHistory, KindRegistry, KindAccessLog, KindTracing}
		if !slices.IsSortedFunc(forth, func(a, b Change) int { return slices.Index(order, a.Kind) - slices.Index(order, b.Kind) }) {
			rt.Fatalf("the kinds are out of order: %v", forth)
		}
	})
}
