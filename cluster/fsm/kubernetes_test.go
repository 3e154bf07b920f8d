package fsm

import (
	"bytes"
	"errors"
	"maps"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

// drawingFrom returns a platform's part with Kubernetes clusters, and a pool that has a Service of each.
func drawingFrom(clusters ...string) config.Config {
	c := configOf("web")
	c.Pools = []config.Pool{{Name: "shop"}}
	for i, name := range clusters {
		addresses := netip.PrefixFrom(netip.AddrFrom4([4]byte{203, 0, 113, byte(64 * i)}), 26)
		c.Kubernetes = append(c.Kubernetes, config.Kubernetes{Name: name, Kubeconfig: "/etc/pharos/" + name, Addresses: []netip.Prefix{addresses}})
		c.Pools[0].Services = append(c.Pools[0].Services, config.ServiceServers{Cluster: name, Service: "default/shop", Port: 80})
	}
	return c.WithDefaults()
}

func shopIn(cluster string) string { return cluster + "/default/shop/80/tcp" }

// foundIn has one endpoint and a status for each cluster.
func foundIn(clusters ...string) Command {
	found := FollowKubernetes{Endpoints: map[string]Endpoints{}, Statuses: map[string]KubernetesStatus{}}
	for _, name := range clusters {
		found.Endpoints[shopIn(name)] = Endpoints{"10.0.21.2:30080": 3}
		found.Statuses[name] = KubernetesStatus{Failure: "n1: refused", Read: noon, Services: 2, Pending: 1, Problems: []string{"default/db: full"}}
	}
	return Command{At: noon, By: "n1", FollowKubernetes: &found}
}

func following(t *testing.T, clusters ...string) State {
	return applied(t, New(), changeBy(New(), config.Platform, drawingFrom(clusters...)), foundIn(clusters...))
}

func TestEndpointsMakeARevisionButNoVersion(t *testing.T) {
	before := following(t, "prod", "next")
	stored := snapshotOf(t, before)
	s := applied(t, before, Command{At: noon, FollowKubernetes: &FollowKubernetes{Endpoints: map[string]Endpoints{shopIn("prod"): nil}}})
	if s.Revision != before.Revision+1 || s.Snapshot.Version != before.Snapshot.Version || len(s.History) != len(before.History) {
		t.Errorf("revision %d and version %d follow %d and %d", s.Revision, s.Snapshot.Version, before.Revision, before.Snapshot.Version)
	}
	if want := (map[string]Endpoints{shopIn("prod"): {}, shopIn("next"): {"10.0.21.2:30080": 3}}); !reflect.DeepEqual(s.Endpoints, want) {
		t.Errorf("the endpoints are %v, want %v", s.Endpoints, want)
	}
	s = applied(t, before, Command{At: noon, FollowKubernetes: &FollowKubernetes{Statuses: map[string]KubernetesStatus{"prod": {}}}})
	if s.Revision != before.Revision || s.Kubernetes["prod"].Failure != "" || s.Kubernetes["next"].Failure == "" {
		t.Errorf("a status has made revision %d, and the statuses %v", s.Revision, s.Kubernetes)
	}
	if !bytes.Equal(snapshotOf(t, before), stored) {
		t.Error("the earlier state has changed")
	}
}

func TestTheStateKeepsOnlyWhatAConfigurationOrATrialUses(t *testing.T) {
	has := func(s State, clusters ...string) {
		t.Helper()
		if got := slices.Sorted(maps.Keys(s.Kubernetes)); !slices.Equal(got, clusters) || len(s.Endpoints) != len(clusters) {
			t.Errorf("the state has the statuses of %v and the endpoints %v, want those of %v", got, s.Endpoints, clusters)
		}
	}
	sweep := Command{At: noon, FollowKubernetes: &FollowKubernetes{}}
	s := applied(t, following(t, "prod"), foundIn("next"))
	has(s, "prod")

	s = applied(t, s, trialBy(s, config.Platform, drawingFrom("prod", "next"), time.Hour), foundIn("next"))
	has(s, "next", "prod")
	if all := KubernetesOf(s.Desired); len(all) != 2 || all[0].Addresses == nil || all[1].Addresses != nil {
		t.Errorf("only the cluster on trial must lack its addresses: %v", all)
	}
	has(applied(t, s, endBy(config.Platform, false), sweep), "prod")

	s = applied(t, s, endBy(config.Platform, true), sweep)
	if has(s, "next", "prod"); s.Snapshot.Config.Grant("kubernetes-next") == nil {
		t.Error("the kept cluster has no grant")
	}
	s = applied(t, s, changeBy(s, config.Platform, drawingFrom()), sweep)
	if s.Endpoints != nil || s.Kubernetes != nil {
		t.Errorf("%v and %v are left", s.Endpoints, s.Kubernetes)
	}
}

// Never write testdata/kubernetes again: later releases must read it.
func TestASnapshotWithKubernetes(t *testing.T) {
	s := following(t, "prod", "next")
	s = applied(t, s, changeBy(s, "kubernetes-prod", config.Config{
		VIPs:      []config.VIP{{Name: "prod.203.0.113.5", Addresses: []netip.Addr{netip.MustParseAddr("203.0.113.5")}}},
		Listeners: []config.Listener{{Name: "prod.default.db.53-udp", VIP: "prod.203.0.113.5", Port: 53, Protocol: config.ProtocolUDP, Pool: "prod.default.db.53-udp"}},
		Pools:     []config.Pool{{Name: "prod.default.db.53-udp", Services: []config.ServiceServers{{Cluster: "prod", Service: "default/db", Port: 53, Protocol: config.ProtocolUDP}}}},
	}.WithDefaults()), Command{At: noon, FollowKubernetes: &FollowKubernetes{Endpoints: map[string]Endpoints{"prod/default/db/53/udp": nil}}})
	data, err := os.ReadFile("testdata/kubernetes")
	stored, errStored := DecodeSnapshot(bytes.NewReader(data))
	if err := errors.Join(err, errStored); err != nil {
		t.Fatal(err)
	}
	if formatOf(s) != previousFormat || !bytes.Equal(snapshotOf(t, stored), snapshotOf(t, s)) ||
		!reflect.DeepEqual(stored.Endpoints, s.Endpoints) || !reflect.DeepEqual(stored.Kubernetes, s.Kubernetes) {
		t.Errorf("got\n%s\nwant\n%s", snapshotOf(t, stored), snapshotOf(t, s))
	}
}
