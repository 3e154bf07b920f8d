package api

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

const (
	prodOwner   = "kubernetes-prod"
	prodCluster = "kubernetes: [{name: prod, kubeconfig: /etc/pharos/prod, addresses: [203.0.113.0/24]}]\n"
)

// newProd returns a cluster whose version 1 has no Kubernetes, version 2 the cluster prod, and version 3 its Service s1.
func newProd(t *testing.T) teams {
	s := teams{testCluster: newTestCluster(t, "n2"), t: t}
	s.as = map[string]*apiclient.Client{"": s.client(t, "n1", "n2"), prodOwner: s.client(t, "n1", "n2")}
	s.as[prodOwner].ActFor(prodOwner)
	s.applies("", weighted(1))
	s.applies("", weighted(1)+prodCluster)
	s.serves(1)
	return s
}

// servicesUpTo returns the objects of the Services s1 to sN.
func servicesUpTo(n int) (part config.Config) {
	for i := 1; i <= n; i++ {
		name := fmt.Sprint("s", i)
		part.VIPs = append(part.VIPs, config.VIP{Name: name, Addresses: []netip.Addr{netip.AddrFrom4([4]byte{203, 0, 113, byte(i)})}})
		part.Listeners = append(part.Listeners, config.Listener{Name: name, VIP: name, Port: 80, Protocol: config.ProtocolTCP, Pool: name})
		part.Pools = append(part.Pools, config.Pool{Name: name, Services: []config.ServiceServers{{Cluster: "prod", Service: "default/" + name, Port: 80}}})
	}
	return part.WithDefaults()
}

// serves does what the controller does.
func (s teams) serves(n int) {
	s.t.Helper()
	state, _ := s.watch()
	if err := s.members["n1"].server.ApplyPart(s.t.Context(), prodOwner, state.Snapshot.Version, servicesUpTo(n), "Kubernetes"); err != nil {
		s.t.Fatal(err)
	}
}

func (s teams) stillServes(n int, after string) {
	s.t.Helper()
	if state, _ := s.watch(); !diff.Equal(state.Snapshot.Config.Part(prodOwner), servicesUpTo(n)) {
		s.t.Fatalf("after %s, the Services have\n%s", after, state.Snapshot.Config.Part(prodOwner).Excerpt())
	}
}

func TestThePlatformsChangesLeaveServicesAlone(t *testing.T) {
	s := newProd(t)
	c, ctx := s.as[""], t.Context()
	text := s.document("")
	if strings.Contains(text, "owner") || strings.Contains(text, "default/s1") || !strings.Contains(text, "kubeconfig") {
		t.Errorf("the platform's document is\n%s", text)
	}
	s.serves(2) // It does not outdate the document.
	if changes := s.applies("", text).GetChanges(); len(changes) > 0 {
		t.Errorf("the platform's own document changes %v", changes)
	}
	s.applies("", weighted(2)+prodCluster)
	s.stillServes(2, "apply")
	if _, err := c.Apply(ctx, &pharosv1.ApplyRequest{OfVersion: new(uint64(2))}); err != nil || s.weight("web") != 1 {
		t.Fatalf("roll back: %v", err)
	}
	s.stillServes(2, "a rollback")

	for i, keep := range []bool{false, true} {
		if _, err := c.BeginTrial(ctx, try(weighted(3)+prodCluster, time.Hour)); err != nil {
			t.Fatal(err)
		}
		s.serves(3 + i)
		state, _ := s.watch()
		if _, err := c.EndTrial(ctx, &pharosv1.EndTrialRequest{Id: state.Trial.ID, Keep: keep}); err != nil || (s.weight("web") == 3) != keep {
			t.Fatalf("end the trial: %v", err)
		}
		s.stillServes(3+i, "a trial")
	}

	if old, err := s.as[prodOwner].DocumentOf(ctx, new(uint64(3))); err != nil || !strings.Contains(string(old), "203.0.113.1") || strings.Contains(string(old), "s2") {
		t.Errorf("version 3 of the Services is %s, %v", old, err)
	}
	if page, err := s.as[prodOwner].History(ctx, &pharosv1.HistoryRequest{}); err != nil || len(page.GetRecords()) != 4 || !strings.Contains(page.String(), `"vip"`) {
		t.Errorf("the history of the Services is %v, %v", page, err)
	}
	backup, err := c.Backup(ctx, &pharosv1.BackupRequest{})
	if err != nil {
		t.Fatal(err)
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(backup.GetState()))
	if err != nil {
		t.Fatal(err)
	}
	if state, err := fsm.DecodeSnapshot(unpacked); err != nil || !diff.Equal(state.Snapshot.Config.Part(prodOwner), servicesUpTo(4)) || len(state.Snapshot.Config.Validate()) > 0 {
		t.Errorf("the backup has\n%s%v", state.Snapshot.Config.Excerpt(), err)
	}
}

func TestUsersCannotChangeTheObjectsOfServices(t *testing.T) {
	s := newProd(t)
	ctx := t.Context()
	const pool, remedy = "pools: [{name: s1, servers: [{name: a, address: \"10.1.0.1:80\"}]}]", "change the Service instead"
	_, err := s.as[prodOwner].Apply(ctx, apply(pool))
	failed(t, err, codes.InvalidArgument, remedy)
	_, err = s.as[prodOwner].Apply(ctx, apply(s.document(prodOwner)))
	failed(t, err, codes.InvalidArgument, remedy)
	_, err = s.as[prodOwner].Apply(ctx, &pharosv1.ApplyRequest{OfVersion: new(uint64(2)), AllowEmpty: true})
	failed(t, err, codes.InvalidArgument, remedy)
	_, err = s.as[prodOwner].BeginTrial(ctx, try(pool, time.Hour))
	failed(t, err, codes.InvalidArgument, remedy)
	for _, c := range s.as {
		for path, value := range map[string]string{"pools.s1.balance": "least_conn", "listeners.s1.port": "81", "vips.s1.med": "1"} {
			_, err = c.Set(ctx, &pharosv1.SetRequest{Path: path, Value: &value})
			failed(t, err, codes.InvalidArgument, remedy)
		}
	}
	s.stillServes(1, "refused changes")
}

func TestAClusterStaysWhileItHasServices(t *testing.T) {
	s := newProd(t)
	c, ctx := s.as[""], t.Context()
	refused := func(want string) func(any, error) {
		return func(_ any, err error) {
			t.Helper()
			if e := failed(t, err, codes.InvalidArgument); !strings.Contains(e.Message+e.FieldErrors.Error(), want) {
				t.Errorf("got %v: %v, want %s", e, e.FieldErrors, want)
			}
		}
	}
	lacksProd := refused("lacks prod, whose Services still have addresses")
	lacksProd(c.Apply(ctx, apply(weighted(1))))
	lacksProd(c.Apply(ctx, &pharosv1.ApplyRequest{OfVersion: new(uint64(1))}))
	lacksProd(c.BeginTrial(ctx, try(weighted(1), time.Hour)))
	lacksProd(c.Set(ctx, &pharosv1.SetRequest{Path: "kubernetes.prod", Remove: true}))
	refused("lacks 203.0.113.1, which a Service has")(c.Apply(ctx, apply(weighted(1)+strings.Replace(prodCluster, "0/24", "128/25", 1))))
	s.stillServes(1, "refused changes")

	s.applies(prodOwner, "")
	s.applies("", weighted(1))
	if state, _ := s.watch(); len(state.Snapshot.Config.Owners)+len(state.Snapshot.Config.Kubernetes) > 0 {
		t.Errorf("the cluster has left\n%s", state.Snapshot.Config.Excerpt())
	}
}
