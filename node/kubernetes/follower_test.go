package kubernetes

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/kubernetes/mirror"
	"github.com/pharos-lb/pharos/node/kubernetes/translate"
)

// These tests need virtual time for what takes minutes or a day. lab/endtoend has the tests with an API server.

// leader is a state machine without Raft, and a follower of its cluster.
type leader struct {
	*follower
	t       *testing.T
	state   fsm.State
	objects mirror.Objects
}

func (l *leader) WatchLeader() (string, string, <-chan struct{}) { return "n1", "", nil }
func (l *leader) Watch() (fsm.State, <-chan struct{})            { return l.state, nil }

func (l *leader) Submit(_ context.Context, c fsm.Command) (result fsm.Result, _ error) {
	l.state, result = l.state.Apply(c)
	return result, nil
}

// apply refuses port 179, as a node does.
func (l *leader) apply(ctx context.Context, owner string, _ uint64, part config.Config, _ string) error {
	if i := slices.IndexFunc(part.Listeners, func(l config.Listener) bool { return l.Port == 179 }); i >= 0 {
		return apierr.Invalid(diag.FieldErrors{{Path: diag.Element("listeners", i) + ".port", Message: "BGP has it"}})
	}
	_, err := l.Submit(ctx, fsm.Command{ApplyConfig: &fsm.ApplyConfig{Config: l.state.Snapshot.Config.With(owner, part)}})
	return err
}

func newLeader(t *testing.T) *leader {
	platform, err := config.Parse("", []byte(`
kubernetes: [{name: prod, kubeconfig: /k, addresses: [198.51.100.64/26]}]
pools: [{name: own, services: [{cluster: prod, service: shop/web, port: 80}]}]`))
	if err != nil {
		t.Fatal(err)
	}
	l := &leader{t: t, state: fsm.New(), objects: mirror.Objects{Services: map[string]*corev1.Service{}, Slices: map[string][]*discoveryv1.EndpointSlice{}}}
	_ = l.apply(t.Context(), config.Platform, 0, platform, "")
	l.follower = newFollower(&Controller{Self: "n1", Cluster: l, Apply: l.apply, Logger: slog.New(slog.DiscardHandler)}, platform.Kubernetes[0])
	l.note(mirror.Event{Listed: true})
	return l
}

func (l *leader) create(name string, port int32) {
	l.objects.Services["shop/"+name] = &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Finalizers: []string{translate.Finalizer}},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, LoadBalancerClass: new(translate.Class), Ports: []corev1.ServicePort{{Port: port, Protocol: corev1.ProtocolTCP}}},
	}
	l.objects.Slices["shop/"+name] = []*discoveryv1.EndpointSlice{{
		AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Port: new(int32(8080))}}, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{"10.1.0.1"}}},
	}}
}

func (l *leader) wantServers(when string, want int) {
	l.t.Helper()
	version := l.state.Snapshot.Version
	if err := l.copyEndpoints(l.t.Context(), l.state, l.objects); err != nil {
		l.t.Fatal(err)
	}
	if got := l.state.Endpoints["prod/shop/web/80/tcp"]; len(got) != want || l.state.Snapshot.Version != version {
		l.t.Errorf("%s, the servers are %v in version %d, want %d in version %d", when, got, l.state.Snapshot.Version, want, version)
	}
}

func TestAGapInAListKeepsTheServersForAWhileButADeletionDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		l.wantServers("before the Service exists", 0)
		if got := fmt.Sprint(l.state.Kubernetes["prod"].Problems); l.state.Endpoints["prod/shop/web/80/tcp"] == nil || got != "[shop/web: a pool uses this Service, but the cluster does not have it]" {
			t.Errorf("the endpoints are %v, and the problems %s", l.state.Endpoints, got)
		}
		l.create("web", 80)
		l.wantServers("at first", 1)
		clear(l.objects.Slices)
		l.wantServers("without slices", 1)
		clear(l.objects.Services)
		l.wantServers("without Services", 1)
		time.Sleep(settle)
		l.wantServers("later", 0)

		l.note(mirror.Event{Listed: true})
		l.create("web", 80)
		l.wantServers("after the next list", 1)
		clear(l.objects.Slices)
		l.note(mirror.Event{Service: "shop/web", Slice: true, Deleted: true})
		l.wantServers("after a deletion", 0)
	})
}

func TestAListenerThatNodesRefuseBlocksNoOtherService(t *testing.T) {
	l := newLeader(t)
	l.create("bgp", 179)
	l.create("web", 80)
	out, err := l.addresses.commit(t.Context(), l.state, l.objects)
	if got := fmt.Sprint(out.Results["shop/bgp"].Problems); err != nil || len(l.state.Snapshot.Config.Listeners) != 1 || got != "[{PortRefused port 179/TCP is not served: BGP has it}]" {
		t.Errorf("the problems are %s, %v, with\n%s", got, err, l.state.Snapshot.Config.Excerpt())
	}
}

func TestTheStatusSaysWhenAllNodesAreExcluded(t *testing.T) {
	l := newLeader(t)
	l.create("web", 80)
	l.objects.Services["shop/web"].Spec.Ports[0].NodePort = 30080
	l.objects.Nodes = map[string]*corev1.Node{"only": {
		ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{corev1.LabelNodeExcludeBalancers: ""}},
		Status:     corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "10.0.0.1"}}},
	}}
	l.wantServers("with the label", 0)
	if got := fmt.Sprint(l.state.Kubernetes["prod"].Problems); !strings.Contains(got, corev1.LabelNodeExcludeBalancers) {
		t.Errorf("the problems are %s", got)
	}
}

func TestAStatusThatAnotherControllerOverwritesIsNotWrittenEndlessly(t *testing.T) {
	var patches, events atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPatch {
			patches.Add(1)
		} else {
			events.Add(1)
		}
	}))
	defer server.Close()
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Appendf(nil, "clusters: [{name: c, cluster: {server: %q}}]\ncontexts: [{name: c, context: {cluster: c}}]\ncurrent-context: c\n", server.URL)
	if err := os.WriteFile(kubeconfig, text, 0o600); err != nil {
		t.Fatal(err)
	}
	client, err := mirror.NewClient(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	l := newLeader(t)
	l.create("web", 80)
	for range 20 { // The Service never shows what was written.
		if err := l.addresses.assign(t.Context(), client, l.state, l.objects); err != nil {
			t.Fatal(err)
		}
	}
	if got := fmt.Sprint(l.state.Kubernetes["prod"].Problems); patches.Load() != mostRewrites || events.Load() != 1 || !strings.Contains(got, "another controller") {
		t.Errorf("%d writes and %d Events, and the problems are %s", patches.Load(), events.Load(), got)
	}
}

func TestALostServiceIsServedForADayAndADeletedOneNotAtAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLeader(t)
		l.create("web", 80)
		l.create("old", 80)
		if _, err := l.addresses.commit(t.Context(), l.state, l.objects); err != nil {
			t.Fatal(err)
		}
		l.wantServers("at first", 1)
		clear(l.objects.Services)
		l.note(mirror.Event{Service: "shop/old", Deleted: true})
		wantVIPs := func(want int) {
			t.Helper()
			if err := l.addresses.assign(t.Context(), nil, l.state, l.objects); err != nil || len(l.state.Snapshot.Config.VIPs) != want {
				t.Errorf("the VIPs are %v, %v, want %d", l.state.Snapshot.Config.VIPs, err, want)
			}
		}
		wantVIPs(1)
		time.Sleep(holdMissing - time.Second)
		wantVIPs(1)
		l.wantServers("nearly a day later", 1)
		time.Sleep(2 * time.Second)
		wantVIPs(0)
	})
}
