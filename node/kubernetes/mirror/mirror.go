// Package mirror keeps a copy of the Services, EndpointSlices and Nodes of a Kubernetes cluster, and writes to Services.
package mirror

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/pharos-lb/pharos/node/kubernetes/translate"
)

// Objects is what a cluster has. The objects must not be changed.
type Objects struct {
	Services map[string]*corev1.Service              // by NAMESPACE/NAME
	Slices   map[string][]*discoveryv1.EndpointSlice // by the key of their Service
	Nodes    map[string]*corev1.Node
}

// Event says what has changed.
type Event struct {
	Service string // the key of the Service that it concerns; empty: all
	Slice   bool   // An EndpointSlice has changed, and not the Service.
	Deleted bool   // A watch has reported the deletion. An object that a list lacks may only be lost.
	Listed  bool   // A resource was listed.
}

// Mirror follows one API server until it fails.
type Mirror struct {
	client  *Client
	changed func(Event)

	mu       sync.Mutex
	services store[*corev1.Service]
	slices   store[*discoveryv1.EndpointSlice]
	nodes    store[*corev1.Node]
}

// New returns a Mirror. It calls changed, which must not block, after each change.
func New(client *Client, changed func(Event)) *Mirror {
	m := &Mirror{client: client, changed: changed}
	m.services = store[*corev1.Service]{mirror: m, event: func(s *corev1.Service) Event { return Event{Service: keyOf(s)} }}
	m.slices = store[*discoveryv1.EndpointSlice]{mirror: m, event: func(s *discoveryv1.EndpointSlice) Event { return Event{Service: serviceOf(s), Slice: true} }, trim: trimSlice}
	m.nodes = store[*corev1.Node]{mirror: m, event: func(*corev1.Node) Event { return Event{Slice: true} }, trim: trimNode}
	return m
}

// Objects returns the present objects, or false until each resource has been listed.
func (m *Mirror) Objects() (Objects, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	o := Objects{Services: maps.Clone(m.services.all), Slices: map[string][]*discoveryv1.EndpointSlice{}, Nodes: maps.Clone(m.nodes.all)}
	for _, s := range m.slices.all {
		o.Slices[serviceOf(s)] = append(o.Slices[serviceOf(s)], s)
	}
	return o, m.services.all != nil && m.slices.all != nil && m.nodes.all != nil
}

// probeEvery is the time between two checks of the API server. A watch does not show whether it is quiet or dead.
const probeEvery = 5 * time.Second

// ErrRestored means that etcd has gone back in time. A watch would then wait silently for revisions that it has seen already.
var ErrRestored = errors.New("the cluster's etcd was restored")

// Run follows the cluster until ctx ends or the API server fails a check. It calls alive after each check that passes.
func (m *Mirror) Run(ctx context.Context, alive func()) error {
	var watches sync.WaitGroup
	defer watches.Wait()
	// The checks report the errors that the watches would log.
	ctx, cancel := context.WithCancel(klog.NewContext(ctx, klog.Logger{}))
	defer cancel()
	watch := func(of *rest.RESTClient, resource string, kind runtime.Object, into cache.ReflectorStore) {
		source := cache.NewListWatchFromClient(of, resource, metav1.NamespaceAll, fields.Everything())
		watches.Go(func() {
			cache.NewReflectorWithOptions(source, kind, into, cache.ReflectorOptions{Name: resource}).RunWithContext(ctx)
		})
	}
	for newest := uint64(0); ; {
		now, err := revision(ctx, m.client.core, "services", &corev1.ServiceList{})
		if err == nil { // Each right may be missing by itself.
			_, slicesErr := revision(ctx, m.client.discovery, "endpointslices", &discoveryv1.EndpointSliceList{})
			_, nodesErr := revision(ctx, m.client.core, "nodes", &corev1.NodeList{})
			err = cmp.Or(slicesErr, nodesErr)
		}
		switch {
		case err != nil:
			return err
		case now < newest:
			return ErrRestored
		case newest == 0:
			watch(m.client.core, "services", &corev1.Service{}, &m.services)
			watch(m.client.discovery, "endpointslices", &discoveryv1.EndpointSlice{}, &m.slices)
			watch(m.client.core, "nodes", &corev1.Node{}, &m.nodes)
		}
		newest = max(now, 1)
		alive()
		select {
		case <-time.After(probeEvery):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// store implements cache.ReflectorStore for one resource. Unlike an informer, it tells deletions from gaps in a list.
type store[T metav1.Object] struct {
	mirror *Mirror
	all    map[string]T // nil until the first list
	event  func(T) Event
	trim   func(T) T // returns only what Pharos reads; may be nil
}

func (s *store[T]) trimmed(object any) T {
	one := object.(T)
	if one.SetManagedFields(nil); s.trim != nil {
		return s.trim(one)
	}
	return one
}

func (s *store[T]) Add(object any) error { return s.Update(object) }

func (s *store[T]) Update(object any) error {
	one := s.trimmed(object)
	s.mirror.mu.Lock()
	was := s.all[keyOf(one)]
	s.all[keyOf(one)] = one
	s.mirror.mu.Unlock()
	if !reflect.DeepEqual(was, one) { // Each node reports its status every few minutes.
		s.mirror.changed(s.event(one))
	}
	return nil
}

func (s *store[T]) Delete(object any) error {
	one := object.(T)
	s.mirror.mu.Lock()
	delete(s.all, keyOf(one))
	s.mirror.mu.Unlock()
	e := s.event(one)
	e.Deleted = true
	s.mirror.changed(e)
	return nil
}

func (s *store[T]) Replace(list []any, _ string) error {
	all := make(map[string]T, len(list))
	for _, object := range list {
		one := s.trimmed(object)
		all[keyOf(one)] = one
	}
	s.mirror.mu.Lock()
	s.all = all
	s.mirror.mu.Unlock()
	s.mirror.changed(Event{Listed: true})
	return nil
}

func (*store[T]) Resync() error { return nil }

func keyOf(o metav1.Object) string { return cache.MetaObjectToName(o).String() }

func serviceOf(s *discoveryv1.EndpointSlice) string {
	return s.Namespace + "/" + s.Labels[discoveryv1.LabelServiceName]
}

func trimSlice(s *discoveryv1.EndpointSlice) *discoveryv1.EndpointSlice {
	for i := range s.Endpoints {
		s.Endpoints[i].TargetRef = nil
	}
	return s
}

func trimNode(n *corev1.Node) *corev1.Node {
	small := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: n.Name, Labels: n.Labels}, Status: corev1.NodeStatus{Addresses: n.Status.Addresses}}
	if slices.ContainsFunc(n.Status.Conditions, translate.IsReady) {
		small.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	}
	return small
}
