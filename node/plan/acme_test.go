package plan

import (
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/proxy"
)

// CAs ask port 80 of each domain, whatever the configuration has there.
func TestWhoAnswersAnAuthority(t *testing.T) {
	const certificate = `vips: [{name: web, addresses: [192.0.2.1]}]
pools: [{name: app, servers: [{name: b1, address: "192.0.2.9:80"}]}]
certificates: [{name: shop, acme: {domains: [shop.example.com], terms_agreed: true, challenge: http-01}}]
`
	const https = "{name: https, vip: web, port: 443, protocol: https, pool: app, tls: {certificates: [shop]}}"
	order := map[string]fsm.ACMECertificate{"shop": {Order: &fsm.ACMEOrder{Challenges: []fsm.ACMEChallenge{{Type: "http-01", Domain: "shop.example.com", Token: "t", Answer: "t.k"}}}}}
	for _, tt := range []struct {
		name, listeners string
		have            map[string]fsm.ACMECertificate
		want            []string // the listeners that answer
	}{
		{"a listener that redirects all", https + ", {name: http, vip: web, port: 80, protocol: http, redirect_https: {}}", order, []string{"http"}},
		{"another port", https + ", {name: http, vip: web, port: 8080, protocol: http, pool: app}", order, []string{"acme!web"}},
		{"no listener", https, order, []string{"acme!web"}},
		{"no listener and no order", https, nil, nil},
		{"another protocol", https + ", {name: raw, vip: web, port: 80, protocol: tcp, pool: app}", order, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := config.Parse("x.yaml", []byte(certificate+"listeners: ["+tt.listeners+"]\n"))
			if err != nil {
				t.Fatal(err)
			}
			pc := ProxyConfig(c)
			AddChallenges(&pc, c, tt.have)
			var got []string
			for _, l := range pc.Listeners {
				if l.Challenged {
					got = append(got, l.Name)
				}
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("%q answer, want %q", got, tt.want)
			}
			if tt.have != nil && pc.Challenges.HTTP["t"] != "t.k" {
				t.Errorf("the answers are %v", pc.Challenges.HTTP)
			}
			if faults := pc.FieldErrors(); len(faults) > 0 {
				t.Error(faults)
			}
			AddChallenges(&pc, c, nil)
			if pc.Challenges.HTTP != nil || slices.ContainsFunc(pc.Listeners[:len(c.Listeners)], func(l proxy.Listener) bool { return l.Name == "acme!web" }) {
				t.Error("the answers stay after the order")
			}
		})
	}
}

func TestAnOwnerInheritsNoCertificateForOtherHosts(t *testing.T) {
	chain, key := nodetest.Certificate(t) // for web.example
	d := fsm.FromSnapshot(config.Snapshot{Config: nodetest.Parse(t, "owners: [{name: shop, hosts: [shop.example]}]\n"+
		"certificates: [{name: web, owner: shop, acme: {domains: [shop.example], terms_agreed: true}}]")})
	d.ACME = map[string]fsm.ACMECertificate{"web": {Chain: string(chain), Key: string(key)}}
	var following Translation
	for _, hosts := range [][]string{{"shop.example"}, {"shop.example", "web.example"}, {"shop.example"}} {
		d.Snapshot.Config.Owners = []config.Owner{{Name: "shop", Hosts: hosts}}
		pc, err := following.Follow(d, nodetest.PlainSecrets{})
		if err != nil {
			t.Fatal(err)
		}
		if served := len(pc.Certificates[0].Chain) > 0; served != slices.Contains(hosts, "web.example") {
			t.Errorf("with the hosts %v, the issued certificate is served: %v", hosts, served)
		}
	}
}
