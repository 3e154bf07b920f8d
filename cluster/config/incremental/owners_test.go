package incremental

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
)

// teams returns a configuration in which each owner has a certificate and a route on a shared listener, a listener of its
// own, and a pool.
func teams(owners, servers int) config.Config {
	var grants, certificates, served, routes, listeners, pools strings.Builder
	for i := range owners {
		fmt.Fprintf(&grants, "  - {name: t%d, listeners: [https], hosts: [t%[1]d.example, '*.t%[1]d.example'], ports: [{vip: web, port: %d}], networks: [10.%[1]d.0.0/16]}\n", i, 8000+i)
		fmt.Fprintf(&certificates, "  - {name: t%d, owner: t%[1]d, acme: {domains: [t%[1]d.example], terms_agreed: true}}\n", i)
		fmt.Fprintf(&served, ", t%d", i)
		fmt.Fprintf(&routes, "      - {name: t%d, owner: t%[1]d, host: t%[1]d.example, pool: t%[1]d}\n", i)
		fmt.Fprintf(&listeners, "  - {name: t%d, owner: t%[1]d, vip: web, port: %d, protocol: tcp, pool: t%[1]d}\n", i, 8000+i)
		fmt.Fprintf(&pools, "  - name: t%d\n    owner: t%[1]d\n    servers:\n", i)
		for k := range servers {
			fmt.Fprintf(&pools, "      - {name: s%d, address: '10.%d.%d.%d:80'}\n", k, i, k/250, k%250+1)
		}
	}
	return configtest.Must(config.Parse("f", fmt.Appendf(nil, `vips: [{name: web, addresses: [192.0.2.1]}]
owners:
%scertificates:
  - {name: base, acme: {domains: [example.com], terms_agreed: true}}
%slisteners:
  - name: https
    vip: web
    port: 443
    protocol: https
    tls: {certificates: [base%s]}
    routes:
      - {name: base, host: example.com, pool: base, auth: {forward: {url: "http://sso.internal/"}}}
%s%spools:
  - {name: base}
%s`, &grants, &certificates, &served, &routes, &listeners, &pools)))
}

// changeOwned changes one thing on which the rules for owners depend. Many changes are invalid only after others.
func changeOwned(rt *rapid.T, c *config.Config) {
	n := rapid.IntRange(0, 1).Draw(rt, "team")
	team, grant, shared, own := fmt.Sprint("t", n), &c.Owners[n], &c.Listeners[0], &c.Listeners[n+1]
	route, pool, cert := &shared.Routes[n+1], &c.Pools[n+1], &c.Certificates[n+1]
	anybody := rapid.SampledFrom([]string{"", "t0", "t1"}).Draw(rt, "owner")
	sso := &config.Auth{Forward: &config.ForwardAuth{URL: "http://sso.internal/"}}
	chain := configtest.Certificates()[0]
	rapid.SampledFrom([]func(){
		func() { pool.Owner = anybody },
		func() { route.Owner = anybody },
		func() { own.Owner = anybody },
		func() { cert.Owner = anybody },
		func() { c.Pools[0].Owner = anybody },
		func() { route.Pool = rapid.SampledFrom(c.Pools).Draw(rt, "pool").Name },
		func() { route.Hosts = []string{"more.example"} },
		func() { route.Auth = sso },
		func() { route.MaxBody = new(int64(2000)) },
		func() { route.Limits = []config.RouteLimit{{Zone: "z", Rate: 1}} },
		func() { shared.Routes[0].Auth = nil },
		func() { shared.Routes[0].Pool = team },
		func() { shared.Auth = sso },
		func() { shared.Limits.Body = 1000 },
		func() { shared.TLS.Certificates = []string{"base"} },
		func() { shared.TLS.Certificates = []string{"base", "t0", "t1"} },
		func() { slices.Reverse(shared.TLS.Certificates) },
		func() { cert.ACME, cert.Chain, cert.Key = nil, chain.Chain, chain.Key },
		func() { own.Port += 10 },
		func() { pool.Servers[0].Address = config.Endpoint(fmt.Sprintf("10.%d.9.9:80", n)) },
		func() { pool.Servers[0].Address = "10.9.0.1:80" },
		func() { c.VIPs[0].Addresses[0] = netip.MustParseAddr(fmt.Sprintf("10.%d.9.9", n)) },
		func() { grant.Networks = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")} },
		func() { grant.Networks = []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("10.%d.0.0/24", n))} },
		func() { grant.Hosts = []string{team + ".example", "more.example", "*.com", "*.test"} },
		func() { grant.Hosts = []string{team + ".example"} },
		func() { grant.Listeners = nil },
		func() { grant.Ports[0].Port, grant.Ports[0].To = own.Port, own.Port+10 },
	}).Draw(rt, "change")()
}

func TestAValidatorFindsWhatExceedsAGrant(t *testing.T) {
	first := teams(2, 2)
	rapid.Check(t, func(rt *rapid.T) {
		var v Validator
		var p Parser
		c := first
		for range 40 {
			next := c.Clone()
			for range rapid.IntRange(1, 2).Draw(rt, "changes") {
				changeOwned(rt, &next)
			}
			next = next.Sharing(c)
			want := next.Validate()
			if got := v.Validate(next, nil); !reflect.DeepEqual(got, want) {
				rt.Fatalf("the errors are %v, want %v", got, want)
			}
			if _, err := p.Parse(nil, "f", next.Excerpt()); (err == nil) != (want == nil) {
				rt.Fatalf("the parser's errors are %v, want %v", err, want)
			}
			if want == nil {
				c = next
			}
		}
	})
}

func TestTheRefusalsGetNoServersOfOtherOwners(t *testing.T) {
	c := teams(3, 5)
	next := c.Clone()
	next.Listeners[0].Routes[1].Path, next.Pools[1].Servers[0].Weight = "/new", new(2)
	var v Validator
	servers := 0
	for _, one := range []config.Config{c, next} {
		errs := v.Validate(one, nil, func(part config.Config) diag.FieldErrors {
			servers = 0
			for _, p := range part.Pools {
				servers += len(p.Servers)
			}
			return nil
		})
		if errs != nil {
			t.Fatal(errs)
		}
	}
	if servers != 1 {
		t.Errorf("the refusals got %d servers", servers)
	}
}
