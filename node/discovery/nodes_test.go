package discovery

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/statefile"
)

func TestTheAddressesOfAllNodesAreKnownAlsoAfterARestart(t *testing.T) {
	dir, self, logger := t.TempDir(), nodefile.Config{Name: "n1", Address: "192.0.2.1:7443"}, slog.New(slog.DiscardHandler)
	state := fsm.State{Members: map[string]fsm.Member{"n1": {}, "n2": {}, "old": {}}}
	state.Snapshot.Config.Owners = []config.Owner{{Name: "shop"}}
	n := NewNodes(dir, self, logger)
	n.Update(state, []member.Member{
		{Meta: member.Meta{
			Name: "n2", Control: "192.0.2.2:7443",
			Own: []nodeaddr.Hash{nodeaddr.OfAddress(netip.MustParseAddr("2001:db8::2"))},
		}},
		{Meta: member.Meta{Name: "old", Control: "192.0.2.3:7443", Addresses: []string{"198.51.100.3"}}},
		{Meta: member.Meta{Name: "removed", Control: "203.0.113.4:7443"}},
	}, config.Config{})
	if err := statefile.Write(n.path, <-n.saves, false); err != nil {
		t.Fatal(err)
	}
	want := map[string]bool{"192.0.2.1": true, "192.0.2.2": true, "2001:db8::2": true, "198.51.100.3": true, "203.0.113.4": false}
	local, _ := net.InterfaceAddrs()
	for _, a := range local {
		if ip := a.(*net.IPNet).IP; ip.IsGlobalUnicast() {
			want[ip.String()] = true
		}
	}
	for _, n := range []*Nodes{n, NewNodes(dir, self, logger)} {
		for address, isNode := range want {
			if err := n.Set().For(config.Config{}).Owner("shop", nodeaddr.Target(address, 22)); (err != nil) != isNode {
				t.Errorf("%s: %v", address, err)
			}
		}
	}
}

func TestNoServerOrCheckOfAnOwnerOrAServiceGoesToANode(t *testing.T) {
	var nodes nodeaddr.Set
	nodes.Add(nodeaddr.OfPort("10.0.0.2:9090")...)
	nodes.Add(nodeaddr.OfPort("10.0.0.3:9090")...)
	names := nodetest.SourceFunc(func(q resolve.Question) resolve.Result {
		node := netip.MustParseAddr("10.0.0.2")
		if q.Type == resolve.Service {
			return resolve.Result{Records: []resolve.Record{{Address: node, Port: 22, Weight: 1}, {Address: node, Port: 30080, Weight: 1}}}
		}
		return resolve.Result{Records: []resolve.Record{{Address: node}, {Address: netip.MustParseAddr("10.0.0.9")}}}
	})
	at := func(address config.Endpoint) []config.Server { return []config.Server{{Name: "a", Address: address}} }
	for name, row := range map[string]struct {
		pool config.Pool
		want string
	}{
		"an address":        {config.Pool{Owner: "shop", Servers: at("10.0.0.2:80")}, "[]"},
		"the platform":      {config.Pool{Servers: at("10.0.0.2:9090")}, "[10.0.0.2:9090]"},
		"a host name":       {config.Pool{Owner: "shop", Servers: at("a.internal:80")}, "[10.0.0.9:80]"},
		"a granted address": {config.Pool{Owner: "shop", Servers: at("10.0.0.3:80")}, "[10.0.0.3:80]"},
		"the port of a check": {
			config.Pool{Owner: "shop", Servers: at("10.0.0.3:80"), HealthCheck: &config.HealthCheck{Port: 9090}},
			"[]",
		},
		"the port of an agent": {config.Pool{Owner: "shop", Servers: at("10.0.0.3:80"), Agent: &config.Agent{Port: 9090}}, "[]"},
		"the host of a check": {config.Pool{
			Owner: "shop", HealthCheck: &config.HealthCheck{},
			Servers: []config.Server{{Name: "a", Address: "10.0.0.9:80", CheckHost: "a.internal"}},
		}, "[]"},
		"a Service": {
			config.Pool{Services: []config.ServiceServers{{Cluster: "prod", Service: "default/a", Port: 80}}},
			"[10.0.0.2:30080]",
		},
	} {
		row.pool.Name = "p"
		networks := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("10.0.0.3/32")}
		c := config.Config{Owners: []config.Owner{{Name: "shop", Networks: networks}}, Pools: []config.Pool{row.pool}}.WithDefaults()
		pc, _ := OffNodes(Locate(plan.ProxyConfig(c), c, names), c, &nodes)
		var got []netip.AddrPort
		for _, s := range pc.Pools[0].Servers {
			got = append(got, s.Address)
		}
		if fmt.Sprint(got) != row.want {
			t.Errorf("%s: the servers are %v, want %s", name, got, row.want)
		}
	}
}
