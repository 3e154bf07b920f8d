//test:norace
package advice

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

func TestAdviceAboutOrderedCertificates(t *testing.T) {
	const rest = `vips: [{name: web, addresses: [192.0.2.1], mode: arp}]
pools: [{name: app, servers: [{name: b1, address: "192.0.2.9:80"}]}]
certificates: [{name: shop, acme: {domains: [shop.example.com, "*.shop.example.com"], terms_agreed: true, challenge: dns-01}}]
`
	const listener = "{name: https, vip: web, port: 443, protocol: https, tls: {certificates: [shop]}, "
	for _, tt := range []struct{ name, listeners, want string }{
		{"no listener", "", "no listener has certificate shop"},
		{"a pool takes all", listener + "pool: app}", ""},
		{"a route for any host", listener + "routes: [{name: a, path: /, pool: app}]}", ""},
		{"routes for both", listener + "routes: [{name: a, hosts: [shop.example.com, api.shop.example.com], pool: app}]}", ""},
		{"a wildcard", listener + "routes: [{name: a, host: '*.example.com', pool: app}]}", ""},
		{"another host", listener + "routes: [{name: a, host: api.shop.example.com, pool: app}]}", "certificate shop is for shop.example.com, but no listener"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := config.Parse("x.yaml", []byte(rest+"listeners: ["+tt.listeners+"]\n"))
			if err != nil {
				t.Fatal(err)
			}
			got := strings.Join(For(c), "\n")
			if !strings.HasPrefix(got, tt.want) || (got == "") != (tt.want == "") || strings.Contains(got, "\n") {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestAdviceAboutAWriterWhoseRoleIsUnknown(t *testing.T) {
	for check, want := range map[string]int{"{}": 1, "{role: primary}": 0} {
		c, err := config.Parse("f", []byte(`pools: [{name: db, balance: active_passive, health_check: {postgres: `+check+`}, servers: [{name: a, address: "10.0.0.1:5432"}]}]`))
		if err != nil {
			t.Fatal(err)
		}
		if got := For(c); len(got) != want {
			t.Errorf("postgres: %s: %q", check, got)
		}
	}
}
