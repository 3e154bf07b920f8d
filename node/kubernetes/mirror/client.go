package mirror

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/pharos-lb/pharos/node/kubernetes/translate"
)

// callTimeout limits each call but a watch.
const callTimeout = 5 * time.Second

// Client calls one API server.
type Client struct{ core, discovery *rest.RESTClient }

// NewClient reads a kubeconfig file. It does not connect yet.
func NewClient(kubeconfig string) (*Client, error) {
	// The usual loaders would fall back to the environment, and so perhaps to another cluster.
	file, err := (&clientcmd.ClientConfigLoadingRules{ExplicitPath: kubeconfig}).Load()
	if err != nil {
		return nil, fmt.Errorf("read the kubeconfig: %w", err)
	}
	base, err := clientcmd.NewNonInteractiveClientConfig(*file, "", &clientcmd.ConfigOverrides{}, nil).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", kubeconfig, err)
	}
	scheme := runtime.NewScheme()
	scheme.AddKnownTypes(corev1.SchemeGroupVersion, &corev1.Service{}, &corev1.ServiceList{}, &corev1.Node{}, &corev1.NodeList{}, &corev1.Event{})
	scheme.AddKnownTypes(discoveryv1.SchemeGroupVersion, &discoveryv1.EndpointSlice{}, &discoveryv1.EndpointSliceList{})
	metav1.AddToGroupVersion(scheme, corev1.SchemeGroupVersion)
	metav1.AddToGroupVersion(scheme, discoveryv1.SchemeGroupVersion)
	base.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	base.ContentType, base.UserAgent, base.WarningHandler = runtime.ContentTypeProtobuf, "pharos", rest.NoWarnings{}
	base.QPS = -1 // The API server's priority and fairness is the limit.
	of := func(path string, version schema.GroupVersion) (*rest.RESTClient, error) {
		c := rest.CopyConfig(base)
		c.APIPath, c.GroupVersion = path, &version
		return rest.RESTClientFor(c)
	}
	var c Client
	if c.core, err = of("/api", corev1.SchemeGroupVersion); err == nil {
		c.discovery, err = of("/apis", discoveryv1.SchemeGroupVersion)
	}
	if err != nil {
		return nil, fmt.Errorf("use %s: %w", kubeconfig, err)
	}
	return &c, nil
}

// revision returns the present revision of etcd, by listing one object of a resource.
func revision(ctx context.Context, of *rest.RESTClient, resource string, list metav1.ListInterface) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := of.Get().Resource(resource).Param("limit", "1").MaxRetries(0).Do(ctx).Into(list.(runtime.Object)); err != nil {
		return 0, fmt.Errorf("list %s: %w", resource, err)
	}
	return strconv.ParseUint(list.GetResourceVersion(), 10, 64)
}

// Update sets the finalizers of a Service and the addresses in its status, unless it has changed meanwhile. Both go through the
// status subresource, as in Kubernetes' own service controller, so no right to change a Service's spec is needed.
func (c *Client) Update(ctx context.Context, service *corev1.Service, finalizers []string, addresses []netip.Addr) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": service.ResourceVersion, "finalizers": finalizers},
		"status":   map[string]any{"loadBalancer": map[string]any{"ingress": translate.Ingress(service, addresses)}},
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return c.core.Patch(types.MergePatchType).Namespace(service.Namespace).Resource("services").Name(service.Name).SubResource("status").Body(patch).Do(ctx).Error()
}

// Warn creates an Event of a Service.
func (c *Client) Warn(ctx context.Context, service *corev1.Service, node, reason, message string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	now := metav1.Now()
	return c.core.Post().Namespace(service.Namespace).Resource("events").Body(&corev1.Event{
		ObjectMeta:     metav1.ObjectMeta{GenerateName: service.Name + "."},
		InvolvedObject: corev1.ObjectReference{APIVersion: "v1", Kind: "Service", Namespace: service.Namespace, Name: service.Name, UID: service.UID},
		Type:           corev1.EventTypeWarning, Reason: reason, Message: message, Source: corev1.EventSource{Component: "pharos", Host: node},
		FirstTimestamp: now, LastTimestamp: now, Count: 1,
	}).Do(ctx).Error()
}
