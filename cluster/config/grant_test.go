package config_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
)

// granting is a valid configuration with two owners. Each word in capitals is a place for more.
const granting = `
vips: [{name: web, addresses: [10.1.9.9] VIP}]
tracing: {otlp: "http://192.0.2.9:4318"}
registry: {mode: source}
owners:
  - {name: blog, listeners: [open], hosts: ["*.blog.example"], ports: [{vip: web, port: 9000}], networks: [10.2.0.0/16]}
  - name: shop
    listeners: [open, guarded LISTENERS]
    hosts: [shop.example, "*.shop.example", "[2001:db8::1]" HOSTS]
    ports: [{vip: web, port: 8000, to: 8099} PORTS]
    networks: [10.1.0.0/16 NETWORKS]
certificates:
  - {name: base, acme: {domains: [example.com], terms_agreed: true, email: ops@example.com, directory: "https://ca.internal/acme"}}
  - {name: blog, owner: blog, acme: {domains: [www.blog.example], terms_agreed: true}}
  - {name: shop, owner: shop, acme: {domains: [shop.example], terms_agreed: true}}
  - {name: more, owner: shop, acme: {domains: [a.shop.example DOMAINS], terms_agreed: true ACME}}
  CERTIFICATE
listeners:
  - name: open
    vip: web
    port: 80
    protocol: http
    accept_rates: [{zone: front, rate: 100}]
    routes:
      - {name: base, path: /base, pool: base, auth: {forward: {url: "http://sso.internal/verify"}} BASE}
      - {name: blog, owner: blog, hosts: [www.blog.example], pool: blog, limits: [{zone: login, rate: 1}]}
      - {name: shop, owner: shop, hosts: [shop.example], pool: shop OPEN}
      ROUTE
  - name: guarded
    vip: web
    port: 443
    protocol: https
    tls: {certificates: [base, shop SERVED]}
    hsts: {}
    auth: {jwt: {keys: "https://sso.internal/keys"}}
    waf: {}
    limits: {body: 1000}
    routes: [{name: shop, owner: shop, hosts: [shop.example], pool: shop GUARDED}]
  - {name: own, owner: shop, vip: web, port: 8000, protocol: http, pool: shop OWN}
  - {name: raw, vip: web, port: 8050, protocol: tcp, pool: base RAW}
  LISTENER
pools:
  - {name: base, servers: [{name: a, address: base.internal:80}], resolvers: {addresses: [192.0.2.53], names: ["consul.internal:8600"]}}
  - {name: blog, owner: blog, servers: [{name: a, address: 10.2.0.1:80}]}
  - {name: shop, owner: shop, servers: [{name: a, address: app.internal:80} SERVERS] POOL}
  - {name: php, owner: shop}
`

// granted returns the errors of granting with more text in some places, which are given in pairs.
func granted(more ...string) error {
	var pairs []string
	for i := 0; i < len(more); i += 2 {
		if place := more[i]; place == "CERTIFICATE" || place == "ROUTE" || place == "LISTENER" {
			pairs = append(pairs, " "+place+"\n", " - "+more[i+1]+"\n")
		} else {
			pairs = append(pairs, " "+place, ", "+more[i+1])
		}
	}
	for place := range strings.FieldsSeq("VIP LISTENERS HOSTS PORTS NETWORKS DOMAINS ACME CERTIFICATE BASE OPEN ROUTE SERVED GUARDED OWN RAW LISTENER SERVERS POOL") {
		pairs = append(pairs, " "+place, "")
	}
	_, err := config.Parse("", []byte(strings.NewReplacer(pairs...).Replace(granting)))
	return err
}

func TestWhatAnOwnerMayUse(t *testing.T) {
	for _, more := range [][]string{
		nil,
		{"ROUTE", `{name: r, owner: shop, hosts: [a.b.shop.example, "*.shop.example", "*.b.shop.example", "[2001:db8::1]"], files: {content: [{path: /a}]}}`},
		{"OPEN", `waf: {paranoia: 2}, max_body: 0, auth: {forward: {url: "http://10.1.0.5:9091/verify", headers: [X-Team]}}, cache: {}, limits: [{zone: cart, rate: 1, ban: 1m}]`},
		{"OPEN", `auth: {forward: {url: "http://sso.internal/verify"}}, rewrite: {response_headers: {set: {Strict-Transport-Security: max-age=1}}}`},
		{"OPEN", `auth: {jwt: {keys: "https://sso.internal/keys"}}, needs: [{pool: shop, respond: {status: 200}}]`},
		{"GUARDED", "max_body: 1000"},
		{"OWN", "waf: {}, routes: [{name: r, owner: shop, host_regex: a.*, ban: 1m, respond: {status: 403}}]"},
		{"LISTENER", "{name: l, owner: shop, vip: web, port: 8099, protocol: tcp, pool: shop, dataplane: user, others: {http: own}}"},
		{"ACME", `email: ops@example.com, directory: "https://ca.internal/acme"`},
		{"DOMAINS", `"*.b.shop.example"`, "ACME", "challenge: dns-01, dns: {server: 10.1.0.53}"},
		{"POOL", `resolvers: {addresses: [10.1.0.53, 192.0.2.53], names: ["consul.internal:8600"]}, servers_from: {dns: _http._tcp.app.internal}, tls: {certificate: shop}`},
		{"NETWORKS", "127.0.0.0/8, 10.1.9.9/32", "SERVERS", "{name: b, address: 127.0.0.1:80}, {name: c, address: 10.1.9.9:80}"},
		{"HOSTS", "blog.example, a.shop.example"},
		{"PORTS", "{vip: web, port: 8010}, {vip: web, port: 9001}"},
	} {
		if err := granted(more...); err != nil {
			t.Errorf("%q: %v", more, err)
		}
	}
}

// The golden file has each message. A case must have exactly one error.
func TestWhatAnOwnerMayNotUse(t *testing.T) {
	var messages strings.Builder
	for _, more := range [][]string{
		{"LISTENERS", "raw"},
		{"LISTENERS", "own"},
		{"HOSTS", `"*.blog.example"`},
		{"HOSTS", "a.b.blog.example"},
		{"HOSTS", `"*.example"`},
		{"PORTS", "{vip: web, port: 8500, to: 9500}"},
		{"PORTS", "{vip: web, port: 7000, to: 6000}"},
		{"PORTS", "{vip: web, port: 7000, to: }", "LISTENER", "{name: l, owner: shop, vip: web, port: 7001, protocol: tcp, pool: shop}"},

		{"LISTENER", "{name: l, owner: shop, vip: web, port: 9000, protocol: tcp, pool: shop}"},
		{"LISTENER", "{name: l, owner: shop, vip: web, port: 8050, protocol: tcp, pool: shop}"},
		{"LISTENER", "{name: l, owner: shop, vip: web, port: 8001, protocol: tcp, pool: blog}"},
		{"LISTENER", "{name: l, owner: shop, vip: web, port: 8001, protocol: tcp, pool: shop, others: {http: open}}"},
		{"LISTENER", "{name: l, owner: shop, vip: web, port: 8001, protocol: tcp, pool: shop, dataplane: auto}"},
		{"LISTENER", "{name: l, owner: shop, vip: web, port: 8001, protocol: https, pool: shop, tls: {certificates: [base]}}"},
		{"LISTENER", "{name: l, vip: web, port: 8001, protocol: https, pool: base, tls: {certificates: [base, shop]}}"},
		{"LISTENER", "{name: l, vip: web, port: 8001, protocol: https, pool: base, tls: {certificates: [shop]}}", "LISTENERS", "l"},
		{"LISTENER", "{name: l, vip: web, port: 8001, protocol: http, routes: [{name: r, owner: shop, host: shop.example, pool: shop}]}"},
		{"RAW", "others: {http: own}"},
		{"RAW", "connection_routes: [{when: [{pool: shop}], close: true}]"},
		{"BASE", "mirror: {pool: shop}"},
		{"OWN", "routes: [{name: r, owner: blog, pool: blog}]"},
		{"OWN", "routes: [{name: r, pool: base}]"},
		{"OWN", "allow_files: [/etc/a]"},
		{"OWN", "deny_files: [/etc/a]"},
		{"OWN", "tracing: {sample: 1}"},
		{"OWN", "waf: {rules: SecMarker a}"},
		{"OWN", "waf: {rules_files: [/etc/a]}"},
		{"OWN", "accept_rates: [{zone: front, rate: 100}]"},

		{"ROUTE", "{name: r, owner: shop, path: /a, pool: shop}"},
		{"ROUTE", "{name: r, owner: shop, host_regex: .*, pool: shop}"},
		{"ROUTE", "{name: r, owner: shop, host: www.blog.example, pool: shop}"},
		{"ROUTE", "{name: r, owner: shop, host: myshop.example, pool: shop}"},
		{"ROUTE", `{name: r, owner: shop, host: "*.example", pool: shop}`},
		{"ROUTE", "{name: r, owner: blog, host: blog.example, pool: blog}"},
		{"ROUTE", "{name: r, owner: shop, host: shop.example, split: [{pool: shop, weight: 1}, {pool: blog, weight: 0}]}"},
		{"OPEN", "when: [{pool: blog}]"},
		{"OPEN", "needs: [{pool: shop, spare_pool: base}]"},
		{"OPEN", "error_pools: [{status: [404], pool: blog}]"},
		{"OPEN", "limits: [{zone: login, rate: 1}]"},
		{"OPEN", "ban: 1m"},
		{"OPEN", "tracing: {enabled: false}"},
		{"OPEN", "files: {root: /srv}"},
		{"ROUTE", "{name: r, owner: shop, host: shop.example, pool: php, fastcgi: {root: /srv, local_root: /srv}}"},
		{"ROUTE", "{name: r, owner: shop, host: shop.example, pool: php, fastcgi: {root: /srv, real_path: true}}"},
		{"OPEN", `auth: {forward: {url: "http://sso.internal/other"}}`},
		{"OPEN", `auth: {forward: {url: "https://sso.internal/keys"}}`},
		{"OPEN", `auth: {forward: {url: "http://10.2.0.1/"}}`},
		{"OPEN", `auth: {jwt: {keys: "https://localhost/keys"}}`},
		{"OPEN", `auth: {forward: {url: "http://0.0.0.0/"}}`, "NETWORKS", "0.0.0.0/0"},
		{"OPEN", `auth: {forward: {url: "http://[::ffff:127.0.0.1]/"}}`, "NETWORKS", `"::/0"`},
		{"OPEN", `auth: {forward: {url: "http://[fd00::1%25lo]/"}}`, "NETWORKS", `"::/0"`},
		{"GUARDED", "auth: {enabled: false}"},
		{"GUARDED", "waf: {enabled: false}"},
		{"GUARDED", "max_body: 0"},
		{"GUARDED", "max_body: 1001"},
		{"GUARDED", "needs: [{pool: shop, respond: {status: 200}}]"},
		{"GUARDED", "rewrite: {response_headers: {remove: [strict-transport-security]}}"},
		{"GUARDED", "rewrite: {response_rules: [{set: {Strict-Transport-Security: max-age=0}}]}"},

		{"SERVED", "blog"},
		{"CERTIFICATE", "{name: c, owner: shop, files: {directory: /etc/ssl}}"},
		{"DOMAINS", "www.blog.example"},
		{"ACME", "email: shop@example.com"},
		{"ACME", `directory: "https://10.1.0.1/acme"`},
		{"ACME", "account: {id: a, hmac: YWJj}"},
		{"ACME", "challenge: dns-01"},
		{"ACME", "challenge: dns-01, dns: {server: 192.0.2.53}"},

		{"SERVERS", "{name: b, address: 10.2.0.1:80}"},
		{"SERVERS", "{name: b, address: 10.1.9.9:443}"},
		{"SERVERS", "{name: b, address: 127.0.0.1:80}", "NETWORKS", "0.0.0.0/0"},
		{"SERVERS", "{name: b, address: 169.254.0.1:80}", "NETWORKS", "0.0.0.0/0"},
		{"SERVERS", `{name: b, address: "[::1]:80"}`, "NETWORKS", `"::/0"`},
		{"SERVERS", "{name: b, address: /run/app.sock}"},
		{"SERVERS", "{name: b, address: 10.1.0.1:80, check_address: 10.2.0.1}", "POOL", "health_check: {}"},
		{"SERVERS", "{name: b, address: 10.1.0.1:80, connection: {tls: {certificate: blog}}}"},
		{"POOL", "health_check: {address: 10.2.0.1}"},
		{"POOL", "health_check: {command: [check]}"},
		{"POOL", "servers_from: {file: /etc/servers}"},
		{"POOL", "servers_from: {rows: blog}"},
		{"POOL", "resolvers: {addresses: [192.0.2.54]}"},
		{"POOL", `resolvers: {names: ["other.internal:53"]}`},
	} {
		err := granted(more...)
		if err == nil || strings.Contains(err.Error(), "\n") {
			t.Errorf("%q must have one error, but has: %v", more, err)
			continue
		}
		_, message, _ := strings.Cut(err.Error(), " ")
		fmt.Fprintf(&messages, "%s\n\t%s\n", strings.Join(more, " "), message)
	}
	configtest.Golden(t, "grant.errors", []byte(messages.String()))
}

func TestAGrantWithoutHostsGrantsNone(t *testing.T) {
	_, err := config.Parse("", []byte(`vips: [{name: web, addresses: [192.0.2.1]}]
listeners: [{name: l, vip: web, port: 80, protocol: http, redirect_https: {}}]
pools: [{name: p, owner: shop, servers: [{name: a, address: 10.0.0.1:80}]}]
owners: [{name: shop, listeners: [l], hosts: , networks: }]`))
	for _, want := range []string{"owners[0].hosts: is required with listeners", "has the address 10.0.0.1, which is not granted"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestACertificateOnASharedListenerHasOnlyGrantedNames(t *testing.T) {
	key := configtest.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	shop := &config.Owner{Name: "shop", Hosts: []string{"shop.example", "*.shop.example", "[2001:db8::1]"}}
	for _, x := range []struct {
		refused string
		leaf    x509.Certificate
	}{
		{"", x509.Certificate{DNSNames: []string{"Shop.Example", "*.shop.example"}, IPAddresses: []net.IP{net.ParseIP("2001:db8::1")}, Subject: pkix.Name{CommonName: "Shop Inc. origin"}}},
		{"www.blog.example", x509.Certificate{DNSNames: []string{"shop.example", "WWW.blog.example"}}},
		{"*.example", x509.Certificate{DNSNames: []string{"*.example"}}},
		{"example.com", x509.Certificate{DNSNames: []string{"shop.example"}, Subject: pkix.Name{CommonName: "example.com"}}},
		{"10.1.9.9", x509.Certificate{IPAddresses: []net.IP{net.ParseIP("10.1.9.9")}}},
	} {
		chain := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: configtest.Must(x509.CreateCertificate(rand.Reader, &x.leaf, &x.leaf, key.Public(), key))}))
		cert := fmt.Sprintf(`{name: c, owner: shop, chain: %q, key: "sealed:v1:c2VhbGVk"}`, chain)
		if err := granted("CERTIFICATE", cert, "POOL", "tls: {certificate: c}"); err != nil {
			t.Errorf("a client certificate for %q is refused: %v", x.refused, err)
		}
		err := granted("CERTIFICATE", cert, "SERVED", "c")
		if (err == nil) != (x.refused == "") || err != nil && !strings.Contains(err.Error(), fmt.Sprintf("certificates[4].chain: is on the shared listener \"guarded\" and has the name %q", x.refused)) {
			t.Errorf("%q gives %v", x.refused, err)
		}
		if shop.Certifies(chain) != (x.refused == "") {
			t.Errorf("Certifies is wrong for %q", x.refused)
		}
	}
}

func TestAnOwnersSmallPoolIsNoErrorOfMinHealthy(t *testing.T) {
	if err := granted("VIP", "min_healthy: 2"); err != nil {
		t.Error(err)
	}
}

func TestAnOwnerWithoutAGrantReachesNothing(t *testing.T) {
	a := netip.MustParseAddr("10.0.0.1")
	c := config.Config{Owners: []config.Owner{{Name: "shop", Networks: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}}}}
	if !c.Reaches("shop")(a) || c.Reaches("blog")(a) {
		t.Error("only shop may reach the address")
	}
}
