package status

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy/backend"
)

func TestStatusOfAServerWithAName(t *testing.T) {
	c := nodetest.Parse(t, nodetest.NamedDocument)
	names := nodetest.Book{"mx.internal": {"10.0.0.1", "10.0.0.2"}}
	out := withNames(&pharosv1.NodeStatusResponse{Pools: []*pharosv1.PoolStatus{{Name: "mail", Servers: []*pharosv1.ServerStatus{
		{Name: "a@10.0.0.1:25", Address: "10.0.0.1:25", State: "UNHEALTHY", Failures: 4, LastReason: "refused", InFlight: 1, Connections: 10},
		{Name: "a@10.0.0.2:25", Address: "10.0.0.2:25", State: "HEALTHY", Healthy: true, EffectiveWeight: 3, InFlight: 2, Connections: 20},
		{Name: "b", Address: "10.0.0.9:25", State: "HEALTHY", Healthy: true},
	}}}}, c, nil, names)
	all := out.Pools[0].Servers
	if len(all) != 3 {
		t.Fatalf("got %v", all)
	}
	a := all[0]
	if a.Name != "a" || a.Address != "mx.internal:25" || a.State != "HEALTHY" || !a.Healthy || a.Failures != 4 || a.InFlight != 3 || a.Connections != 30 ||
		len(a.Addresses) != 2 || a.Addresses[0].Address != "10.0.0.1:25" || a.Age.AsDuration() < time.Minute {
		t.Errorf("got %v", a)
	}
	if gone := all[2]; gone.State != "UNHEALTHY" || gone.LastReason != "no address is known for gone.internal" || gone.LookupError != "gone.internal does not exist" || gone.Age != nil {
		t.Errorf("got %v", gone)
	}
}

func TestTheStatusWarnsWhileAddressesAreHeld(t *testing.T) {
	c := config.Config{Pools: []config.Pool{{Name: "app", Servers: []config.Server{{Name: "a", Address: "app.test:80"}}}}}
	for failure, want := range map[string]int{"": 0, "timeout": 1} {
		got := heldWarnings(c, nodetest.SourceFunc(func(resolve.Question) resolve.Result {
			return resolve.Result{Records: make([]resolve.Record, 1), Failure: failure}
		}))
		if len(got) != want || want > 0 && !strings.HasSuffix(got[0], "app.test: timeout") {
			t.Errorf("after the failure %q, the warnings are %q", failure, got)
		}
	}
}

func TestAServerIsCheckedAtTheAddressOfAName(t *testing.T) {
	c := nodetest.Parse(t, `pools:
  - name: db
    health_check: {http: /primary, port: 8008}
    servers: [{name: a, address: "10.0.0.1:6432", check_host: patroni1}, {name: b, address: "10.0.0.2:6432", check_host: patroni2}]`)
	names := nodetest.Book{"patroni1": {"2001:db8::1", "10.0.1.9", "10.0.1.1"}}
	if got := len(discovery.QuestionsOf(c)); got != 2 {
		t.Errorf("there are %d questions for two names", got)
	}
	want := []backend.Server{{Name: "a", Address: netip.MustParseAddrPort("10.0.0.1:6432"), Weight: 1, CheckAddress: netip.MustParseAddr("10.0.1.1")}}
	if d := cmp.Diff(want, discovery.Locate(plan.ProxyConfig(c), c, names).Pools[0].Servers, nodetest.EquateAddrs); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
	status := &pharosv1.NodeStatusResponse{Pools: []*pharosv1.PoolStatus{{Name: "db", Servers: []*pharosv1.ServerStatus{{Name: "a", State: "HEALTHY"}}}}}
	all := withNames(status, c, nil, names).Pools[0].Servers
	if len(all) != 2 || all[0].State != "HEALTHY" || all[1].State != "UNHEALTHY" || all[1].LastReason != "no address is known for patroni2" {
		t.Errorf("the status is %v", all)
	}
}

func TestStatusNamesAnAddressOutsideTheOwnersNetworks(t *testing.T) {
	c := config.Config{Owners: []config.Owner{{Name: "shop"}}, Pools: []config.Pool{{Name: "app", Owner: "shop", Servers: []config.Server{{Name: "a", Address: "app.test:80"}}}}}
	out := withNames(&pharosv1.NodeStatusResponse{Pools: []*pharosv1.PoolStatus{{Name: "app"}}}, c, nil, nodetest.Book{"app.test": {"10.0.0.1"}})
	if s := out.Pools[0].Servers[0]; s.State != "UNHEALTHY" || !strings.Contains(s.LookupError, "10.0.0.1 is not used, since it is outside the networks of owner shop") {
		t.Errorf("got %v", s)
	}
}

func TestAServiceHasTheWeightOfItsEntry(t *testing.T) {
	d := fsm.Desired{Servers: map[string]fsm.Server{"web/prod.shop.web": {Weight: new(40)}}, Endpoints: map[string]fsm.Endpoints{"prod/shop/web/80/tcp": {"10.0.0.1:80": 3, "10.0.0.2:80": 1}}}
	c := config.Config{Pools: []config.Pool{{Name: "web", Services: []config.ServiceServers{{Cluster: "prod", Service: "shop/web", Port: 80}}}}}
	all := withNames(&pharosv1.NodeStatusResponse{Pools: []*pharosv1.PoolStatus{{Name: "web", Servers: []*pharosv1.ServerStatus{
		{Name: "prod.shop.web@10.0.0.1:80", Weight: 3, EffectiveWeight: 3}, {Name: "prod.shop.web@10.0.0.2:80", Weight: 1},
	}}}}, c, d.Servers, discovery.SourcesOf(nil, d, nil)).Pools[0].Servers
	if len(all) != 1 || all[0].Weight != 40 || all[0].EffectiveWeight != 30 || len(all[0].Addresses) != 2 || all[0].Age != nil {
		t.Errorf("got %v", all)
	}
}
