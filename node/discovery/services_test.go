package discovery

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
)

const (
	oldWeb = "{cluster: old, service: shop/web, port: 80"
	newWeb = "{cluster: new, service: shop/web, port: 80"
)

// withServices returns a state with the pool web. The clusters have the given endpoints, unless these are nil.
func withServices(t *testing.T, pool string, inOld, inNew fsm.Endpoints) fsm.Desired {
	t.Helper()
	d := fsm.Desired{Endpoints: map[string]fsm.Endpoints{}}
	d.Snapshot.Config = nodetest.Parse(t, `
vips: [{name: web, addresses: [198.51.100.1]}]
kubernetes: [{name: old, kubeconfig: /old}, {name: new, kubeconfig: /new}]
pools: [{name: web, `+pool+`}]`)
	for cluster, e := range map[string]fsm.Endpoints{"old": inOld, "new": inNew} {
		if e != nil {
			d.Endpoints[cluster+"/shop/web/80/tcp"] = e
		}
	}
	return d
}

// node translates and locates one state after the other, as the reconciler does.
type node struct {
	locator     *Locator
	translation plan.Translation
	running     *fsm.Desired
}

func newNode(t testing.TB) *node {
	return &node{locator: NewLocator(NewResolver(t.TempDir(), slog.New(slog.DiscardHandler)), nil, func(Interim) {})}
}

func (n *node) apply(t testing.TB, d fsm.Desired) proxy.Config {
	t.Helper()
	pc, err := n.translation.Follow(d, nodetest.PlainSecrets{})
	if err != nil {
		t.Fatal(err)
	}
	pc, n.running = n.locator.Locate(pc, d, n.running), &d
	return pc
}

func (n *node) want(t *testing.T, d fsm.Desired, want string) {
	t.Helper()
	var got []string
	for _, s := range n.apply(t, d).Pools[0].Servers {
		got = append(got, fmt.Sprintf("%s=%d%s", s.Address.Addr(), s.Weight, s.State))
	}
	if got := strings.Join(got, " "); got != want {
		t.Errorf("the servers are %q, want %q", got, want)
	}
}

func TestServicesAreServers(t *testing.T) {
	both := "services: [" + oldWeb + "}, " + newWeb + "}]"
	three, one := fsm.Endpoints{"10.0.0.1:80": 2, "10.0.0.2:80": 1}, fsm.Endpoints{"10.1.0.1:80": 1}
	for _, c := range []struct {
		name, pool   string
		inOld, inNew fsm.Endpoints
		operated     fsm.Server // the Service of the new cluster
		want         string
	}{
		{name: "a node gets a share for each pod", pool: "services: [" + oldWeb + ", weight: 100}]", inOld: three, want: "10.0.0.1=2 10.0.0.2=1"},
		{name: "a Service has its share with any number of pods", pool: both, inOld: three, inNew: one, want: "10.0.0.1=2 10.0.0.2=1 10.1.0.1=3"},
		{name: "weight 0", pool: "services: [" + oldWeb + ", weight: 0}, " + newWeb + "}]", inOld: three, inNew: one, want: "10.0.0.1=0 10.0.0.2=0 10.1.0.1=1"},
		{name: "an operator's weight", pool: both, inOld: three, inNew: one, operated: fsm.Server{Weight: new(200)}, want: "10.0.0.1=2 10.0.0.2=1 10.1.0.1=600"},
		{name: "an operator's drain", pool: both, inOld: three, inNew: one, operated: fsm.Server{State: fsm.ServerDraining}, want: "10.0.0.1=2 10.0.0.2=1 10.1.0.1=3draining"},
		{name: "one without pods", pool: both, inOld: three, inNew: fsm.Endpoints{}, want: "10.0.0.1=2 10.0.0.2=1"},
		{name: "two at one address", pool: both, inOld: one, inNew: one, want: "10.1.0.1=1 10.1.0.1=1"},
		{name: "a Service counts as one server", pool: `servers: [{name: vm, address: "10.9.0.1:80"}], services: [` + oldWeb + "}]", inOld: three, want: "10.9.0.1=3 10.0.0.1=2 10.0.0.2=1"},
		{name: "nothing leads to the node itself", pool: both, inNew: one, want: "10.0.0.1=1 10.1.0.1=1", inOld: fsm.Endpoints{
			"10.0.0.1:80": 1, "127.0.0.1:80": 1, "[::ffff:127.0.0.1]:80": 1, "[fe80::1%lo]:80": 1, "169.254.1.1:80": 1, "0.0.0.0:80": 1, "198.51.100.1:80": 1, "x": 1,
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := withServices(t, c.pool, c.inOld, c.inNew)
			d.Servers = map[string]fsm.Server{"web/new.shop.web": c.operated}
			newNode(t).want(t, d, c.want)
		})
	}
}

func pods(network, count int) fsm.Endpoints {
	all := fsm.Endpoints{}
	for i := range count {
		all[fmt.Sprintf("10.%d.%d.%d:80", network%256, network/256*64+i/250, i%250+1)] = 1
	}
	return all
}

func TestLargeServicesKeepTheirShares(t *testing.T) {
	d := withServices(t, "services: ["+oldWeb+", weight: 95}, "+newWeb+", weight: 5}]", pods(0, 997), pods(1, 7))
	servers, sums := newNode(t).apply(t, d).Pools[0].Servers, [2]float64{}
	for _, s := range servers {
		sums[s.Address.Addr().As4()[1]] += float64(s.Weight)
	}
	if share := sums[1] / (sums[0] + sums[1]); len(servers) != 1004 || math.Abs(share-0.05) > 0.001 {
		t.Errorf("there are %d servers, and the new cluster gets %.4f: want 1004 and 0.05", len(servers), share)
	}
}

func TestAPoolKeepsItsServersUntilItsServiceIsRead(t *testing.T) {
	n, first, second := newNode(t), fsm.Endpoints{"10.0.0.1:80": 1}, fsm.Endpoints{"10.0.0.2:80": 1}
	n.want(t, withServices(t, `servers: [{name: vm, address: "10.9.0.1:80"}]`, nil, nil), "10.9.0.1=1")
	n.want(t, withServices(t, "services: ["+oldWeb+"}]", nil, nil), "10.9.0.1=1")
	n.want(t, withServices(t, "services: ["+oldWeb+"}]", first, nil), "10.0.0.1=1")
	// A second Service that never appears must not freeze the first one, unless that gets no traffic.
	n.want(t, withServices(t, "services: ["+oldWeb+"}, "+newWeb+"}]", second, nil), "10.0.0.2=1")
	n.want(t, withServices(t, "services: ["+oldWeb+", weight: 0}, "+newWeb+"}]", second, nil), "10.0.0.2=1")
	n.want(t, withServices(t, `servers: [{name: vm, address: "10.9.0.2:80"}], services: [`+newWeb+"}]", nil, nil), "10.9.0.2=1 10.0.0.2=1")
	n.want(t, withServices(t, "services: ["+newWeb+"}]", nil, fsm.Endpoints{}), "")
}

func TestLocatedServicesFollowEveryChange(t *testing.T) {
	n, d := newNode(t), withServices(t, "services: ["+oldWeb+"}]", fsm.Endpoints{"10.0.0.1:80": 1}, nil)
	n.want(t, d, "10.0.0.1=1")
	d.Endpoints = map[string]fsm.Endpoints{"old/shop/web/80/tcp": {"10.0.0.1:80": 1, "10.0.0.2:80": 3}}
	n.want(t, d, "10.0.0.1=1 10.0.0.2=3")
	d.Snapshot.Config.VIPs = []config.VIP{{Name: "web", Addresses: nodetest.Addrs("10.0.0.2")}}
	n.want(t, d, "10.0.0.1=1")
	d.Servers = map[string]fsm.Server{"web/old.shop.web": {State: fsm.ServerDraining}}
	n.want(t, d, "10.0.0.1=1draining")
}

// manyServices returns a function that changes one of 10,000 endpoints in 500 Services, and locates the servers.
func manyServices(t testing.TB) func() {
	n, d := newNode(t), fsm.Desired{Endpoints: map[string]fsm.Endpoints{}}
	for i := range 500 {
		s := config.ServiceServers{Cluster: "prod", Service: fmt.Sprint("shop/web", i), Port: 80}
		d.Snapshot.Config.Pools = append(d.Snapshot.Config.Pools, config.Pool{Name: fmt.Sprint("web", i), Services: []config.ServiceServers{s}})
		d.Endpoints[s.Source()] = pods(i, 20)
	}
	n.apply(t, d)
	count := 20
	return func() {
		count = 41 - count
		d.Endpoints = fsm.MergedEndpoints(d.Endpoints, map[string]fsm.Endpoints{"prod/shop/web0/80/tcp": pods(0, count)})
		if got := len(n.apply(t, d).Pools[0].Servers); got != count {
			t.Fatalf("the pool has %d servers, want %d", got, count)
		}
	}
}

func TestAnEndpointChangeLocatesOnlyItsPool(t *testing.T) {
	if n := testing.AllocsPerRun(3, manyServices(t)); n > 10_000 {
		t.Errorf("%v allocations: the unchanged endpoints are located again", n)
	}
}

func BenchmarkEndpointChange(b *testing.B) {
	change := manyServices(b)
	b.ReportAllocs()
	for b.Loop() {
		change()
	}
}

func TestARestartedNodeServesTheEndpointsOfItsAppliedFile(t *testing.T) {
	dir := t.TempDir()
	if err := store.NewApplied(dir).Save(withServices(t, "services: ["+oldWeb+"}, "+newWeb+"}]", fsm.Endpoints{"10.0.0.1:80": 3, "10.0.0.2:80": 1}, fsm.Endpoints{})); err != nil {
		t.Fatal(err)
	}
	d, _, err := store.LoadApplied(dir)
	if err != nil || d.Endpoints["new/shop/web/80/tcp"] == nil {
		t.Fatalf("the file has the endpoints %v, %v", d.Endpoints, err)
	}
	newNode(t).want(t, d, "10.0.0.1=3 10.0.0.2=1")
}
