package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/proxy"
)

// Whatever no node could run is refused before the cluster agrees on it, with the place in the
// document, the cause and the remedy.
func TestWhatNoNodeRunsIsRefused(t *testing.T) {
	leaf, key := standIn()
	listeners := nodetest.EveryKey(t).Listeners
	clientCA := listeners[slices.IndexFunc(listeners, func(l config.Listener) bool { return l.TLS != nil && l.TLS.ClientCA != "" })].TLS.ClientCA
	// document has a listener and a pool with these fields more.
	document := func(listener, pool string) string {
		return fmt.Sprintf(`vips: [{name: web, addresses: [198.51.100.1]}]
certificates: [{name: c, chain: %q, key: %q}]
listeners:
  - {name: a, vip: web, port: 80, pool: app, %s}
pools:
  - {name: app, %s}
`, leaf, key, listener, pool)
	}
	pool := func(fields string) string { return document("protocol: http", fields) }
	routes := func(list string) string { return document("protocol: http, routes: ["+list+"]", "") }
	tls := func(terms string) string { return document("protocol: https, tls: {certificates: [c], "+terms+"}", "") }
	neighbors := func(hops string) string {
		return "vips: [{name: web, addresses: [198.51.100.1]}]\nneighbors: [{name: tor, address: 10.0.0.1, asn: 65000, local_asn: 65010, nodes: [n1, n2], next_hops: {" + hops + "}}]\n"
	}
	router := func(fields, listener string) string {
		return `vips: [{name: web, addresses: [198.51.100.1]}]
neighbors: [{name: tor, address: 10.0.0.1, asn: 65000, local_asn: 65010, nodes: [n1], ` + fields + `}]
listeners: [{name: a, vip: web, pool: app, ` + listener + `}]
pools: [{name: app, servers: [{name: s, address: "10.0.0.9:80"}]}]
`
	}
	// kernel has listeners that the kernel has to forward, each at one address.
	kernel := func(listeners, servers int) string {
		var b strings.Builder
		b.WriteString("vips: [{name: web, addresses: [198.51.100.1]}]\npools:\n- name: app\n  servers:\n")
		for i := range servers {
			fmt.Fprintf(&b, "  - {name: s%d, address: '10.0.%d.%d:80'}\n", i, i/200, i%200+1)
		}
		b.WriteString("listeners:\n")
		for i := range listeners {
			fmt.Fprintf(&b, "- {name: l%d, vip: web, port: %d, pool: app, protocol: tcp, dataplane: kernel}\n", i, 1000+i)
		}
		return b.String()
	}
	var manyVIPs strings.Builder
	manyVIPs.WriteString("vips:\n")
	for i := range 4097 {
		fmt.Fprintf(&manyVIPs, "- {name: v%d, addresses: ['2001:db8::%x']}\n", i, i+1)
	}
	for _, tt := range []struct{ name, document, want string }{
		{"a long cookie name", pool("persistence: {cookie: " + strings.Repeat("c", 100) + "}"), "6:39: pools[0].persistence.cookie: has 100 bytes, at most 64 are allowed"},
		{"a short idle time", pool("persistence: {cookie: c, max_idle: 500ms}"), "6:52: pools[0].persistence.max_idle: is 500ms, must be 1s to 87600h, or 0s to turn it off"},
		{"a long cookie path", pool("persistence: {cookie: c, path: /" + strings.Repeat("p", 300) + "}"), "6:48: pools[0].persistence.path: has 301 bytes, at most 255 are allowed"},
		{"a server's certificate as a CA", pool(fmt.Sprintf("tls: {ca: %q}", leaf)), "6:27: pools[0].tls.ca: certificate 1 (sealed.invalid) is not a CA certificate: write the certificate of the CA that issued it"},
		{"the same for one server", pool(fmt.Sprintf("servers: [{name: a, address: 'a.example:1', connection: {tls: {ca: %q}}}]", leaf)), "6:84: pools[0].servers[0].connection.tls.ca: certificate 1"},
		{"the same for servers by DNS", pool(fmt.Sprintf("servers_by_dns: [{name: a, dns: 'a.example:1', connection: {tls: {ca: %q}}}]", leaf)), "6:87: pools[0].servers_by_dns[0].connection.tls.ca: certificate 1"},
		{"a CA for nothing", pool(fmt.Sprintf("tls: {insecure_skip_verify: true, ca: %q}", leaf)), "6:55: pools[0].tls.ca: has no effect with insecure_skip_verify"},

		{"two values for a header", routes(`{name: r, headers: [{name: X-A, value: "1"}, {name: x-a, value: "2"}], pool: app}`), "4:116: listeners[0].routes[0].headers[1]: contradicts [0], and both must match: write alternatives as a regex, or as another rule"},
		{"two values for a parameter", routes(`{name: r, query: [{name: a, value: "1"}, {name: a, value: "2"}], pool: app}`), "4:112: listeners[0].routes[0].query[1]: contradicts [0]"},
		{"a value beside a regex", routes(`{name: r, headers: [{name: a, value: "1", regex: "2"}], pool: app}`), "4:120: listeners[0].routes[0].headers[0].regex: cannot be used with a value: write one of them"},
		{"a value of what is absent", routes(`{name: r, cookies: [{name: a, value: "1", absent: true}], pool: app}`), "4:121: listeners[0].routes[0].cookies[0].absent: cannot be used with a value or a regex"},
		{"a name with a blank", routes(`{name: r, cookies: [{name: a b}], pool: app}`), `4:98: listeners[0].routes[0].cookies[0].name: "a b" is not a name`},
		{"two routes for the same requests", routes(`{name: r, host: a.example, pool: app}, {name: s, hosts: [b.example, a.example], pool: app}`), "4:139: listeners[0].routes[1].hosts[1]: can never match: routes[0] has the same conditions at a.example, and comes first"},
		{"a route behind one for everything, in the listed order", document("protocol: http, route_order: listed, routes: [{name: r, pool: app}, {name: s, path: /a, pool: app}]", ""), "4:114: listeners[0].routes[1]: can never match: routes[0] matches all its requests, and comes first"},

		{"HTTP/2 with ciphers that it forbids", tls("ciphers: [TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA]"), "4:97: listeners[0].tls.ciphers: has no cipher suite that HTTP/2 may use (RFC 9113, appendix A): add one such as TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, or write http2: false"},
		{"ciphers without TLS 1.2", tls(`min_version: "1.3", ciphers: [TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256]`), "4:117: listeners[0].tls.ciphers: apply to TLS 1.2"},
		{"nobody to verify clients by", tls("client_auth: require"), "4:68: listeners[0].tls: client_ca: is required with client_auth"},
		{"a revocation list that is none", tls(fmt.Sprintf("client_auth: require, client_crl: x, client_ca: %q", clientCA)), "4:122: listeners[0].tls.client_crl: has no revocation list in PEM"},
		{"authorities for nothing", tls(fmt.Sprintf("client_ca: %q", leaf)), "4:99: listeners[0].tls.client_ca: is used with client_auth"},

		{"a next hop of another node that no router can send to", neighbors("n2: [127.0.0.1]"), "2:107: neighbors[0].next_hops.n2: the next hop 127.0.0.1 is not an address that a router can send to: give the node another one"},
		{"a next hop that is the VIP", neighbors("n1: [10.0.0.2], n2: [198.51.100.1]"), "2:123: neighbors[0].next_hops.n2: the next hop 198.51.100.1 is the address that is announced: give the node, or the VIP, another one"},

		{"more listeners than the kernel has room for", kernel(257, 1), "263:75: listeners[256].dataplane: is kernel, but the kernel has no room for it after the earlier listeners: addresses of listeners that the kernel forwards: there are 257, and the kernel program has room for 256. Use"},
		{"more servers than the kernel has room for", kernel(9, 500), "514:73: listeners[8].dataplane: is kernel, but the kernel has no room for it after the earlier listeners: servers of all these addresses together: there are 4500, and the kernel program has room for 4096. Use"},
		{"more VIPs than can be steered", manyVIPs.String(), "4098:28: vips[4096].addresses: the VIPs have more than 4096 addresses, for which steering has no room: use fewer, or turn steering off"},
		{"a time that BFD would round", router("bfd: {interval: 50.0005ms}", "port: 80, protocol: tcp"), "2:103: neighbors[0].bfd.interval: 50.0005ms is not a whole number of microseconds"},
		{"HTTP/3 on a port for BFD", router("bfd: {}", "port: 3784, protocol: https, tls: {certificates: [c]}, http3: true") + fmt.Sprintf("certificates: [{name: c, chain: %q, key: %q}]", leaf, key), "3:50: listeners[0].port: is 3784, which the nodes use to receive BFD packets"},
		{"a port for BFD", router("bfd: {}", "port: 3784, protocol: udp"), `3:50: listeners[0].port: is 3784, which the nodes use to receive BFD packets from neighbor "tor": use another port`},
		{"a port for routers that connect", router("passive: true", "port: 179, protocol: tcp"), `3:50: listeners[0].port: is 179, on which the nodes listen at all addresses for the passive neighbor "tor": use another port`},

		{"a database that psql would refuse", "registry: {mode: mirror, postgres: \"postgres://ann:geheim@db:port/a\"}", "1:36: registry.postgres: is not a valid PostgreSQL connection string: invalid port"},
		{"a keyword of libpq that cannot work", "registry: {mode: mirror, postgres: \"host=db sslcrl=/crl\"}", "1:36: registry.postgres: is not a valid PostgreSQL connection string: sslcrl is not supported"},
		{"a file of the database without its path", "registry: {mode: mirror, postgres: \"file:database\"}", "1:36: registry.postgres: must be file: followed by an absolute path, such as file:/etc/pharos/database"},

		{"a path that cannot be decoded", pool("health_check: {http: /a%zz}"), `6:38: pools[0].health_check.http: is "/a%zz", has a % without two hexadecimal digits: write %25 for the character`},
		{"HTTP/2 for connections", document("protocol: http}\n  - {name: b, vip: web, port: 81, pool: app, protocol: tcp", "http2: true"), `7:24: pools[0].http2: cannot be used by listener "b", which is tcp: give that listener its own pool`},
		{"one port twice", document("protocol: http}\n  - {name: b, vip: web, port: 80, pool: app, protocol: tcp", ""), `5:31: listeners[1].port: 198.51.100.1:80 is used by listener "a" already: give one of them another port`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := config.ParseWith(nil, "f", []byte(tt.document), Refusals)
			if err == nil || !strings.HasPrefix(err.Error(), "f:"+tt.want) {
				t.Errorf("got  %v\nwant f:%s", err, tt.want)
			}
		})
	}
}

func TestAStoredConnectionStringBlocksNoChange(t *testing.T) {
	const text = "host=db search_path=inventory" // Earlier releases accepted it.
	for stored, refusals := range map[config.Secret]int{text: 1, credential.SealedPrefix + "b25l": 0} {
		c, err := openForCheck(config.Config{Registry: &config.Registry{Postgres: stored}}, func(_, _ string) (string, error) { return text, nil })
		if faults := registryRefusals(c); err != nil || len(faults) != refusals {
			t.Errorf("%s: %v, %v", string(stored), faults, err)
		}
	}
}

//test:norace
func TestTheWholeConfigurationIsRun(t *testing.T) {
	c := nodetest.EveryKey(t)
	if faults := refusalsOf(c, proxy.Config.FieldErrors, nodefile.Config{Name: "n1", Address: "10.0.0.1"}.WithDefaults()); len(faults) > 0 {
		t.Error(faults)
	}
}

// Ports of the nodes are taken only where the proxy would need the same one.
func TestPortsBesideThoseOfTheNodes(t *testing.T) {
	const document = `vips: [{name: web, addresses: [198.51.100.1]}]
neighbors: [{name: tor, address: %q, asn: 65000, local_asn: 65010, nodes: [n1], passive: true, bfd: {}%s}]
listeners:
- {name: a, vip: web, port: 179, pool: app, protocol: %s}
- {name: b, vip: web, port: 3784, pool: app, protocol: %[3]s, dataplane: %s}
pools: [{name: app, servers: [{name: s, address: "10.0.0.9:80"}]}]
`
	for name, text := range map[string]string{
		"the router has another family":     fmt.Sprintf(document, "2001:db8::1", "", "tcp", "user"),
		"the node waits at its own address": fmt.Sprintf(document, "10.0.0.1", ", source: 10.0.0.2", "tcp", "user"),
		"the kernel forwards":               fmt.Sprintf(document, "10.0.0.1", "", "udp", "kernel"),
	} {
		if _, err := config.ParseWith(nil, "f", []byte(text), Refusals); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestMetricsAtEveryAddressTakeThePort(t *testing.T) {
	c := config.Config{VIPs: []config.VIP{{Name: "web", Addresses: nodetest.Addrs("198.51.100.1")}}, Listeners: []config.Listener{{Name: "a", VIP: "web", Port: 9090, Protocol: config.ProtocolTCP}}}
	for metrics, refused := range map[string]bool{"0.0.0.0:9090": true, "[::]:9090": true, "10.0.0.1:9090": false, "0.0.0.0:9091": false, "off": false} {
		if got := len(portRefusals(c, []nodefile.Config{{Name: "n1", Metrics: metrics}})) > 0; got != refused {
			t.Errorf("metrics at %s: refused %v, want %v", metrics, got, refused)
		}
	}
}

// Listeners with dataplane auto take only the room that the others leave.
func TestTheKernelTakesAsManyListenersAsItHasRoomFor(t *testing.T) {
	c := config.Config{VIPs: []config.VIP{{Name: "web", Addresses: nodetest.Addrs("198.51.100.1")}}, Pools: []config.Pool{{Name: "app"}}}
	for i := range 300 {
		plane := config.DataplaneAuto
		if i >= 290 {
			plane = config.DataplaneKernel
		}
		c.Listeners = append(c.Listeners, config.Listener{Name: fmt.Sprint(i), VIP: "web", Port: uint16(1000 + i), Protocol: config.ProtocolTCP, Pool: "app", Dataplane: plane})
	}
	got := ForwardedOf(c)
	if len(got) != 256 || got[0].Name != "0" || got[245].Name != "245" || got[246].Name != "290" {
		t.Errorf("the kernel gets %d listeners", len(got))
	}
}

func TestEarlyRefusalsFindWhatRefusalsFind(t *testing.T) {
	withRoutes := func(routes string) config.Config {
		c, err := config.Parse("f", []byte(`
vips: [{name: web, addresses: [198.51.100.1]}]
pools: [{name: app, servers: [{name: a, address: "192.0.2.1:80"}]}]
listeners: [{name: web, vip: web, port: 80, protocol: http, pool: app, routes: [`+routes+`]}]`))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	good, bad := withRoutes("{name: a, path: /a, pool: app}"), withRoutes("{name: a, pool: app, headers: [{name: X, value: a}, {name: X, value: b}]}")
	if faults := EarlyRefusals(good)(good); len(faults) > 0 {
		t.Errorf("a good configuration is refused: %v", faults)
	}
	// Refusals would panic on the text of this route, so the early check must stop before it.
	invalid := config.Config{Listeners: []config.Listener{{Routes: []config.Route{{LogFields: map[string]string{"a": "${"}}}}}}
	for _, early := range []config.Config{bad, invalid} {
		if faults := EarlyRefusals(early)(bad); len(faults) != 1 {
			t.Errorf("a route with two values for one header has the faults %v", faults)
		}
	}
}
