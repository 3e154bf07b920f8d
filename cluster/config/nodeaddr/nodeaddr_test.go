package nodeaddr

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

func ruleFor(t *testing.T, platform string) Rule {
	c, err := config.Parse("f", []byte(`
vips: [{name: web, addresses: [10.0.0.100]}]
owners: [{name: shop, networks: [10.0.0.0/8, 10.0.0.3/32, 10.0.0.100/32, 127.0.0.0/8, "fd00::/16"]}]
`+platform))
	if err != nil {
		t.Fatal(err)
	}
	s := &Set{Networks: []netip.Prefix{netip.MustParsePrefix("10.9.0.0/24")}}
	s.Add(OfAddress(netip.MustParseAddr("fd00::2")))
	for _, port := range []string{"10.0.0.2:7443", "10.0.0.3:7443", "10.0.0.3:31000", "127.0.0.1:7946", ":9090", "off"} {
		s.Add(OfPort(port)...)
	}
	return s.For(c)
}

func TestWhereOwnersAndServicesMayConnect(t *testing.T) {
	rule := ruleFor(t, "")
	for at, want := range map[string]struct{ owner, service bool }{
		"10.0.0.9:9090":        {true, true},
		"10.0.0.2:22":          {},
		"[::ffff:10.0.0.2]:22": {},
		"[fd00::2]:22":         {},
		"[fd00::2%eth0]:22":    {},
		"0.0.0.0:22":           {},
		"[::]:22":              {},
		"10.9.0.77:22":         {},
		"10.0.0.2:30080":       {service: true},
		"10.0.0.3:8080":        {owner: true},
		"10.0.0.3:7443":        {},
		"10.0.0.3:9090":        {},
		"10.0.0.3:31000":       {},
		"127.0.0.1:7946":       {},
		"127.0.0.2:9090":       {},
		"10.0.0.100:9090":      {},
		"127.0.0.1:8080":       {true, true}, // Other rules decide about these two.
		"10.0.0.100:80":        {true, true},
	} {
		owner, service := rule.Owner("shop", netip.MustParseAddrPort(at)), rule.Service(netip.MustParseAddrPort(at))
		if (owner == nil) != want.owner || (service == nil) != want.service {
			t.Errorf("%s: for an owner: %v; for a Service: %v; want allowed: %+v", at, owner, service, want)
		}
	}
}

func TestEveryKeyWithAnAddressIsChecked(t *testing.T) {
	rule := ruleFor(t, `pools: [{name: app, servers: [{name: a, address: "app.internal:80"}], resolvers: {addresses: ["10.0.0.2:5353"]}}]`)
	pool := func(keys string) string {
		return `pools: [{name: p, servers: [{name: a, address: "p.internal:80"}], ` + keys + "}]"
	}
	login := func(auth string) string {
		return "listeners: [{name: web, routes: [{name: r, host: shop.example, respond: {status: 200}, auth: " + auth + "}]}]"
	}
	for _, row := range []struct {
		document, path string
		helper         bool
	}{
		{`pools: [{name: p, servers: [{name: a, address: "[fd00::2]:80"}]}]`, "servers[0].address", false},
		{
			`pools: [{name: p, health_check: {}, servers: [{name: a, address: "10.0.0.9:80", check_address: 10.0.0.2}]}]`, "check_address",
			false,
		},
		{pool("health_check: {address: 10.0.0.2}"), "health_check.address", false},
		{pool("resolvers: {addresses: [10.0.0.2]}"), "resolvers.addresses[0]", true},
		{pool(`resolvers: {addresses: ["10.0.0.2:5353"]}`), "", false},
		{login(`{forward: {url: "http://10.0.0.3:9090/metrics"}}`), "auth.forward.url", true},
		{login(`{jwt: {keys: "https://[fd00::2]/keys", issuer: i, audience: [a]}}`), "auth.jwt.keys", true},
		{
			`certificates: [{name: c, acme: {domains: [shop.example], terms_agreed: true, challenge: dns-01, dns: {server: 10.0.0.2}}}]`,
			"dns.server", false,
		},
	} {
		part, err := config.ParsePart(nil, "f", []byte(row.document), config.Config{})
		if err != nil {
			t.Errorf("%s: %v", row.document, err)
			continue
		}
		errs := rule.Part("shop", part)
		if (len(errs) == 0) != (row.path == "") || len(errs) > 0 && !strings.HasSuffix(errs[0].Path, row.path) {
			t.Errorf("%s: %v, want an error at %q", row.document, errs, row.path)
		}
		stored := rule.cfg
		stored.Listeners = []config.Listener{{Name: "web", VIP: "web", Port: 80}}
		refused, is := errors.AsType[*Error](rule.set.For(stored.With("shop", part)).Helpers())
		if is != row.helper || is && refused.Owner != "shop" {
			t.Errorf("%s: as a stored document: %v", row.document, refused)
		}
	}
}
