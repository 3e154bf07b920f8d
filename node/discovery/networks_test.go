package discovery

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
)

func namesOfServers(pc proxy.Config) (all []string) {
	for _, s := range pc.Pools[0].Servers {
		all = append(all, s.Name)
	}
	return all
}

func TestAnOwnersNamesLeadOnlyIntoItsNetworks(t *testing.T) {
	names := nodetest.Book{"app.internal": {"10.1.0.1", "10.2.0.1", "2001:db8::1"}, "other.internal": {"10.2.0.2"}}
	c := config.Config{
		Owners: []config.Owner{{Name: "shop", Networks: []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}}},
		Pools: []config.Pool{{Name: "app", Owner: "shop", HealthCheck: &config.HealthCheck{HTTP: "/"}, Servers: []config.Server{
			{Name: "a", Address: "app.internal:80"}, {Name: "b", Address: "other.internal:80"}, {Name: "c", Address: "10.1.0.3:80", CheckHost: "other.internal"},
		}}},
	}
	if got := namesOfServers(Locate(plan.ProxyConfig(c), c, names)); !slices.Equal(got, []string{"a@10.1.0.1:80"}) {
		t.Errorf("the owner's pool has %v", got)
	}
	if why := For("shop", c, names).Result(resolve.Question{Name: "other.internal"}).Failure; !strings.Contains(why, "10.2.0.2") || !strings.Contains(why, "owner shop") {
		t.Errorf("the reason is %q", why)
	}
	c.Pools[0].Owner = config.Platform
	if got := namesOfServers(Locate(plan.ProxyConfig(c), c, names)); len(got) != 5 {
		t.Errorf("the platform's pool has %v", got)
	}
}

func TestInterimServersStayInTheOwnersNetworks(t *testing.T) {
	c := nodetest.Parse(t, nodetest.WebFrom("host=db.internal"))
	c.Owners, c.Pools[0].Owner = []config.Owner{{Name: "shop", Networks: []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}}}, "shop"
	interim := Interim{"web": {{Name: "in", Address: netip.MustParseAddrPort("10.1.0.1:80")}, {Name: "out", Address: netip.MustParseAddrPort("10.2.0.1:80")}}}
	if got := namesOfServers(interim.fill(plan.ProxyConfig(c), fsm.Desired{Snapshot: config.Snapshot{Config: c}}, []string{c.Pools[0].Name})); !slices.Equal(got, []string{"in"}) {
		t.Errorf("the pool has %v", got)
	}
}

func TestAWideNetworkDoesNotLetANameLeadToTheNode(t *testing.T) {
	names := nodetest.Book{"app.internal": {"127.0.0.1", "192.0.2.1", "192.0.2.2"}}
	c := config.Config{
		VIPs:   []config.VIP{{Name: "web", Addresses: nodetest.Addrs("192.0.2.1")}},
		Owners: []config.Owner{{Name: "shop", Networks: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}}},
		Pools:  []config.Pool{{Name: "app", Owner: "shop", Servers: []config.Server{{Name: "a", Address: "app.internal:80"}}}},
	}
	if got := namesOfServers(Locate(plan.ProxyConfig(c), c, names)); !slices.Equal(got, []string{"a@192.0.2.2:80"}) {
		t.Errorf("the owner's pool has %v", got)
	}
}
