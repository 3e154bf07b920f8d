package advice

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

func TestAdviceAboutZones(t *testing.T) {
	const east = "{name: n1, zone: east}"
	for _, tt := range []struct{ name, nodes, listener, pool, want string }{
		{"all is well", east, "", "", ""},
		{"no node has a zone", "", "", "", "no node has one"},
		{"the node is no member", "{name: n9, zone: east}", "", "", "no node has one"},
		{"a typo", "{name: n1, zone: eats}", "", "", "server app/a is in zone east, which no node has"},
		{"a typo at one node", east + ", {name: n2, zone: eats}", "", "", "node n2 is in zone eats"},
		{"a hash", east, "", "balance: source_hash,", "with balance source_hash, all nodes"},
		{"one writer", east, "", "balance: active_passive, health_check: {},", "with balance active_passive, all nodes"},
		{"NAT", east, "dataplane: kernel,", "health_check: {},", ""},
		{"DSR", east, "dataplane: kernel, forward: {mode: dsr},", "health_check: {},", "forward mode dsr"},
		{"NAT without a check", east, "dataplane: kernel,", "", "without a health_check"},
		{"NAT with a limit", east, "dataplane: kernel,", "health_check: {}, max_requests_per_server: 5,", "request limit"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, err := config.Parse("x.yaml", fmt.Appendf(nil, `
vips: [{name: web, addresses: [192.0.2.1]}]
nodes: [%s]
listeners: [{%s name: l, vip: web, port: 80, protocol: tcp, pool: app}]
pools: [{%s name: app, servers: [{name: a, address: "192.0.2.9:80", zone: east}]}]
`, tt.nodes, tt.listener, tt.pool))
			if err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(ineffectiveZones(c, []string{"n1", "n2"}), "\n"); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
