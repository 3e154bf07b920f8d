package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/registry"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

// The cluster checks only what a document changes. Each of these changes is wrong because of an object that stays the same.
func TestAChangeIsRefusedLikeTheWholeDocument(t *testing.T) {
	repeat := func(n int, format string) string {
		var b strings.Builder
		for i := range n {
			fmt.Fprintf(&b, format, i+1)
		}
		return b.String()
	}
	const vips = "vips:\n  - {name: a, addresses: [198.51.100.1]}\n  - {name: b, addresses: [198.51.100.2]}\n"
	const pools = "pools:\n  - {name: p, servers: [{name: a, address: 10.0.0.1:80}]}\n"
	const neighbor = "neighbors:\n  - {name: r, address: 192.0.2.9, asn: 65000, local_asn: 65001, nodes: [n1], "
	for _, tt := range []struct{ name, doc, from, to, want string }{
		{
			"the port of BFD", neighbor + "bfd: {}}\nlisteners:\n  - {name: a, vip: a, port: 53, protocol: udp, pool: p}\n",
			"port: 53", "port: 3784", "BFD packets",
		},
		{
			"the port of BGP", neighbor + "passive: true}\nlisteners:\n  - {name: a, vip: a, port: 53, protocol: tcp, pool: p}\n",
			"port: 53", "port: 179", "passive neighbor",
		},
		{
			"the kernel's tables", "listeners:\n" + repeat(forward.MaxServices, "  - {name: a%d, vip: a, port: %[1]d, protocol: tcp, pool: p, dataplane: kernel}\n") +
				"  - {name: b, vip: b, port: 1, protocol: tcp, pool: p, dataplane: user}\n",
			"dataplane: user", "dataplane: kernel", "no room",
		},
		{
			"the limits of all routes", "listeners:\n  - {name: a, vip: a, port: 80, protocol: http, routes: [" + repeat(1000, "{name: r%d, path: /%[1]d, pool: p, limits: [{rate: 1}]}, ") +
				"]}\n  - {name: b, vip: b, port: 80, protocol: http, routes: [{name: last, pool: p}]}\n",
			"name: last", "name: last, limits: [{rate: 1}]", "limits that all routes",
		},
		{"a key that a rotation has deleted", neighbor + "password: " + registry.SealedPrefix + strings.Repeat("A", 64) + "}\n", ":80", ":81", "password"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var p registry.Parser
			var deleted error
			open := func(string, string) (string, error) { return "text", deleted }
			doc := vips + tt.doc + pools
			if _, err := p.Parse(open, "f", []byte(doc), Refusals); err != nil {
				t.Fatalf("%.500v", err)
			}
			deleted = errors.New("the key has gone")
			if _, err := p.Parse(open, "f", []byte(strings.Replace(doc, tt.from, tt.to, 1)), Refusals); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("the error is %v, want one about %q", err, tt.want)
			}
		})
	}
}
