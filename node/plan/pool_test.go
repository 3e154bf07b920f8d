package plan

import (
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/proxy/endpoint"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
)

// Without a bound in the document there is none, so that a key stays with its server under any load.
func TestAPoolHashesWhatItsDocumentSays(t *testing.T) {
	c := config.Config{Pools: []config.Pool{
		{Balance: config.BalanceURIHash, Hash: config.Hash{IgnoreQuery: true, Segments: 2, Length: 9}},
		{Balance: config.BalanceQueryHash, Hash: config.Hash{Name: "user"}},
	}}.Effective()
	for i, want := range []balance.Config{
		{Algorithm: balance.URIHash, HashPrefix: balance.TargetPrefix{NoQuery: true, Segments: 2, Length: 9}},
		{Algorithm: balance.QueryHash, HashName: "user"},
	} {
		if got := proxyPool(c.Pools[i]).Balance; got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestAServerWithAUnixSocket(t *testing.T) {
	pool := config.Config{Pools: []config.Pool{{Name: "web", Servers: []config.Server{{Name: "app", Address: "unix:/run/app.sock"}}}}}.Effective().Pools[0]
	server := ProxyConfig(config.Config{Pools: []config.Pool{pool}}).Pools[0].Servers[0]
	if want := endpoint.OfSocket("/run/app.sock"); server.Address != want || server.Host != "" {
		t.Errorf("the proxy gets %v, host %q; want %v", server.Address, server.Host, want)
	}
}

func TestPodsHaveASlowStartOnlyIfThePoolSetsIt(t *testing.T) {
	pools := ProxyConfig(nodetest.Parse(t, `
kubernetes: [{name: prod, kubeconfig: /prod}]
pools:
  - {name: a, services: [{cluster: prod, service: shop/web, port: 80}]}
  - {name: b, services: [{cluster: prod, service: shop/web, port: 80}], slow_start: 5m}
`)).Pools
	if a, b := pools[0].Health.SlowStart, pools[1].Health.SlowStart; a != 0 || b.Minutes() != 5 {
		t.Errorf("the slow starts take %s and %s, want 0s and 5m", a, b)
	}
}

func TestOnlyPoolsThatCanPreferAZoneGetIt(t *testing.T) {
	c := nodetest.Parse(t, `
nodes: [{name: n1, zone: east}]
pools:
  - {name: zoned, servers_by_dns: [{name: a, dns: "app.internal:80", zone: west}]}
  - {name: hashed, balance: uri_hash, servers: [{name: a, address: "10.0.0.1:80", zone: west}]}
  - {name: plain, servers: [{name: a, address: "10.0.0.1:80"}]}
`)
	shared := ProxyConfig(c)
	got := PreferZone(shared, c, "n1").Pools
	if got[0].Zone != "east" || got[0].Servers[0].Zone != "west" || got[1].Zone != "" || got[2].Zone != "" {
		t.Errorf("got %+v", got)
	}
	if shared.Pools[0].Zone != "" {
		t.Error("the remembered translation was changed")
	}
}
