package config_test

import (
	"bytes"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cluster/config/everykey"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// storedAlike fails unless a document gives the configuration want, down to the bytes that other nodes get.
func storedAlike(t *testing.T, document []byte, want config.Config) {
	t.Helper()
	got, err := config.Parse("f", document)
	if err != nil {
		t.Fatal(err)
	}
	if changes := diff.Changes(want, got); len(changes) > 0 {
		t.Errorf("the spelling is a change: %v", changes)
	}
	if a, b := configtest.Must(got.MarshalJSON()), configtest.Must(want.MarshalJSON()); string(a) != string(b) {
		t.Errorf("stored as %s, want %s", a, b)
	}
}

func TestEveryNumberAndBooleanMayBeQuoted(t *testing.T) {
	want := configtest.Must(config.Parse("f", everykey.Document()))
	var quote func(n *yamldoc.Node)
	quote = func(n *yamldoc.Node) {
		if n.Kind == yamldoc.Integer || n.Kind == yamldoc.Float || n.Kind == yamldoc.Bool {
			n.Kind = yamldoc.Text
		}
		for i := range n.Items {
			quote(&n.Items[i])
		}
		for i := range n.Pairs {
			quote(&n.Pairs[i].Value)
		}
	}
	root := schema.Encode(reflect.ValueOf(want))
	quote(&root)
	if !strings.Contains(string(root.Document()), `port: "443"`) {
		t.Fatal("nothing is quoted")
	}
	storedAlike(t, root.Document(), want)
	storedAlike(t, configtest.Must(yamldoc.AppendJSON(nil, root)), want)
}

const spelled = `vips: [{name: web, addresses: [192.0.2.1]}]
neighbors: [{name: tor, address: 10.0.0.1, asn: 65000, local_asn: 65010, nodes: [n1], ttl_security: %s}]
listeners: [{name: http, vip: web, port: 80, protocol: http, pool: app, limits: {body: %s}}]
pools: [{name: app, fail_open: %s, servers: [{name: a, address: "10.0.0.2:80"}]}]
history: {age: %s}
`

func TestSpellingsInDocumentsAndEdits(t *testing.T) {
	want := configtest.Must(config.Parse("f", fmt.Appendf(nil, spelled, "1", "10485760", "false", "36h")))
	storedAlike(t, fmt.Appendf(nil, spelled, `"true"`, "10MiB", "'False'", "1d12h"), want)
	for _, e := range []editor.Edit{
		{Path: "listeners.http.limits.body", Value: "10m"},
		{Path: "listeners.http.limits", Value: "{body: 10 MiB}"},
		{Path: "listeners.http.port", Value: `"80"`},
		{Path: "history.age", Value: "1.5d"},
	} {
		storedAlike(t, configtest.Must(editor.Apply(want, e)), want)
	}
}

// typed has each value as {{canonical|another spelling}}.
const typed = `vips:
  - {name: web, addresses: [{{192.0.2.1|192.0.2.1/32}}, "{{2001:db8::a|[2001:DB8::A]/128}}"], nodes: [{{lb1|LB1}}], probe: {{{}|true}}}
  - {name: lan, addresses: [192.0.2.2], mode: arp, arp: {nodes: [{name: {{lb1|Lb1}}, priority: 7}]}}
nodes: [{name: {{lb1|LB1}}, asn: {{65546|1.10}}}, {name: lb2, asn: {{65537|1.1}}}]
neighbors:
  - name: a
    address: {{10.0.0.1|10.0.0.1/32}}
    asn: {{4259840010|65000.10}}
    bfd: {{{}|true}}
    nodes: [{{lb1|LB1}}, lb2]
    source: { {{lb1|LB1}}: 10.0.0.2}
    next_hops: { {{lb1|LB1}}: [{{10.0.0.2|10.0.0.2/32}}]}
    communities: [{{no-export|NO_EXPORT}}]
  - {name: b, address: 10.0.1.1, asn: {{65000|AS65000}}, local_asn: {{65536|"as 1.0"}}{{|, bfd: false}}}
steering: {{{enabled: false}|false}}
owners: [{name: shop, hosts: [{{shop.example.com|Shop.Example.COM.}}], networks: [{{10.9.0.1/32|10.9.0.1}}]}]
listeners:
  - name: http
    vip: web
    port: 80
    protocol: http
    compress: {{{}|"True"}}
    allow: [{{10.0.0.7/32|10.0.0.7}}, "{{2001:db8::7/128|2001:DB8::7}}", "{{2001:db8:1::/48|[2001:db8:1::]/48}}"]
    routes:
      - {name: a, pool: app, hosts: ["{{*.example.com|*.Example.com.}}", "{{[2001:db8::a]|2001:DB8:0::A}}"], cache: {{{}|true}}}
      - {name: b, pool: app, path: /b, compress: {{{enabled: false}|false}}}
      - {name: c, path: /c, redirect: {host: "${query.To}.example.com"}}
pools:
  - {name: app, health_check: {{{}|true}}, tls: {server_name: {{app.internal|APP.internal.}}}{{|, outlier: false}}}
`

// spelling returns typed with the first or second spelling of each value.
func spelling(group string) []byte {
	return regexp.MustCompile(`\{\{([^|]*)\|([^}]*)\}\}`).ReplaceAll([]byte(typed), []byte(group))
}

func TestWhatNetworkEngineersType(t *testing.T) {
	want := configtest.Must(config.Parse("f", spelling("$1")))
	storedAlike(t, spelling("$2"), want)
	if got := want.Listeners[0].Routes[2].Redirect.Host; got != "${query.To}.example.com" {
		t.Errorf("a host with a variable became %s", got)
	}
	for _, e := range []editor.Edit{
		{Path: "vips.web.addresses", Value: "192.0.2.1/32, 2001:DB8::A/128"},
		{Path: "vips.lan.arp.nodes.LB1.priority", Value: "7"},
		{Path: "nodes.LB1.asn", Value: "1.10"},
		{Path: "neighbors.a.nodes", Value: "LB1,LB2"},
		{Path: "neighbors.a.source.LB1", Value: "10.0.0.2/32"},
		{Path: "neighbors.a.bfd", Value: "true"},
		{Path: "neighbors.b.bfd", Value: "false"},
		{Path: "steering", Value: "false"},
	} {
		storedAlike(t, configtest.Must(editor.Apply(want, e)), want)
	}
}

func TestAmbiguousSpellingsGetOneError(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"192.0.2.1/32", "192.0.2.1/24", "must be one address, not a network: remove /24, or write /32"},
		{"[2001:DB8::A]/128", "2001:db8::a/32", "remove /32, or write /128"},
		{"10.0.0.7", "0.0.0.0", "write 0.0.0.0/0 for all addresses"},
		{"65000.10", "65536.1", "must be an AS number such as 65000, AS65000 or 1.10 (asdot), or external"},
		{"65000.10", "1.010", "must be an AS number"},
		{"65000.10", "65535.65535", "must be 1 to 4294967294"},
		{"65000.10", "0.23456", "stands for a four-octet ASN"},
		{"bfd: true", "bfd: yes", "write true"},
		{"bfd: false", "bfd: false, bfd: true", "duplicate key"},
		{"probe: true", "probe: false", "cannot turn the feature off"},
		{"LB1: 10.0.0.2", "LB1: 10.0.0.2, lb1: 10.0.0.3", "duplicate key"},
	} {
		_, err := config.Parse("f", bytes.Replace(spelling("$2"), []byte(c.old), []byte(c.new), 1))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want one error with %q", c.new, err, c.want)
		}
	}
}

// Nodes keep the text of stored objects and pass it on, so it must never have what the previous release cannot read.
func TestStoredDataHasOneSpelling(t *testing.T) {
	for _, stored := range []string{
		`{"history":{"age":"1d"}}`, `{"history":{"versions":"5"}}`, `{"steering":{"enabled":"true"}}`, `{"listeners":[{"limits":{"body":"1k"}}]}`,
		`{"neighbors":[{"bfd":true}]}`, `{"nodes":[{"asn":1.10}]}`, `{"vips":[{"addresses":["192.0.2.1/32"]}]}`,
	} {
		if err := new(config.Config).UnmarshalJSON([]byte(stored)); err == nil {
			t.Errorf("%s was read", stored)
		}
	}
}
