package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pires/go-proxyproto"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/pharos-lb/pharos/lab/deploy/backend"
	"github.com/pharos-lb/pharos/lab/wait"
)

func (w worker) node() corev1.Node {
	return corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: w.name, Labels: map[string]string{corev1.LabelHostname: w.name}},
		Status: corev1.NodeStatus{
			Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: w.addresses[0]}, {Type: corev1.NodeInternalIP, Address: w.addresses[1]}},
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
		},
	}
}

// kubelet stands in for the scheduler and for the kubelets of both workers.
type kubelet struct {
	Cluster
	api     *client
	logger  *slog.Logger
	pods    map[types.UID]*pod
	bound   int // counts the bindings, so that the workers get pods alternately
	started int // counts the pods, so that an address is used again as late as possible
	servers sync.WaitGroup
}

// pod is a pod that runs.
type pod struct {
	addresses   [2]netip.Addr
	stop        context.CancelFunc
	terminating bool
}

// Kubelet runs the pods until ctx ends. Whatever its image, a pod answers with a backend.Answer: by HTTP on its containers'
// TCP ports, and to each datagram on their UDP ports. A port with the name "proxy" requires a PROXY header. A pod that is
// deleted keeps serving for the time of its preStop sleep, and then finishes its requests. Pods keep running while the API
// server is away.
func (c Cluster) Kubelet(ctx context.Context, logger *slog.Logger) error {
	api, err := c.client("worker.kubeconfig")
	if err != nil {
		return err
	}
	defer api.CloseIdleConnections()
	k := &kubelet{Cluster: c, api: api, logger: logger, pods: map[types.UID]*pod{}}
	defer k.servers.Wait()
	for {
		err := k.follow(ctx)
		if wait.Pause(ctx, 500*time.Millisecond) != nil {
			return nil
		}
		logger.Info("the pods are listed again", "reason", err)
	}
}

// follow lists and watches the pods until an error occurs.
func (k *kubelet) follow(ctx context.Context) error {
	var list corev1.PodList
	if err := k.api.call(ctx, "GET", "/api/v1/pods", nil, &list); err != nil {
		return err
	}
	for uid := range k.pods {
		if !slices.ContainsFunc(list.Items, func(p corev1.Pod) bool { return p.UID == uid }) {
			k.remove(uid)
		}
	}
	for _, p := range list.Items {
		if err := k.sync(ctx, &p); err != nil {
			return err
		}
	}
	stream, err := k.api.open(ctx, "GET", "/api/v1/pods?watch=1&resourceVersion="+list.ResourceVersion, nil)
	if err != nil {
		return err
	}
	defer stream.Close()
	for events := json.NewDecoder(stream); ; {
		var event struct {
			Type   string
			Object corev1.Pod // An ERROR has a Status, which fails to decode.
		}
		if err := events.Decode(&event); err != nil {
			return err
		}
		if event.Type == "DELETED" {
			k.remove(event.Object.UID)
		} else if err := k.sync(ctx, &event.Object); err != nil {
			return err
		}
	}
}

func (k *kubelet) remove(uid types.UID) {
	if running := k.pods[uid]; running != nil {
		running.stop()
		delete(k.pods, uid)
	}
}

// sync takes a pod one step further.
func (k *kubelet) sync(ctx context.Context, p *corev1.Pod) error {
	path, running := "/api/v1/namespaces/"+p.Namespace+"/pods/"+p.Name, k.pods[p.UID]
	at := slices.IndexFunc(workers(), func(w worker) bool { return w.name == p.Spec.NodeName })
	switch {
	case p.Spec.NodeName == "":
		k.bound++
		target := corev1.ObjectReference{Name: workers()[k.bound%len(workers())].name}
		return k.api.call(ctx, "POST", path+"/binding", corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: p.Name}, Target: target}, nil)
	case at < 0:
		return nil
	case p.DeletionTimestamp != nil:
		if running == nil {
			running = &pod{stop: func() {}}
			k.pods[p.UID] = running
		}
		if !running.terminating {
			running.terminating = true
			k.servers.Go(func() { k.terminate(ctx, path, p, running.stop) })
		}
		return nil
	case running == nil:
		var err error
		if running, err = k.start(ctx, workers()[at], p); err != nil {
			k.logger.Warn("a pod cannot start", "pod", p.Name, "error", err)
			return nil
		}
		k.pods[p.UID] = running
	}
	v4, v6 := running.addresses[0].String(), running.addresses[1].String()
	if p.Status.PodIP == v4 {
		return nil
	}
	status := corev1.PodStatus{
		Phase: corev1.PodRunning, PodIP: v4, PodIPs: []corev1.PodIP{{IP: v4}, {IP: v6}},
		Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()}},
	}
	for _, c := range p.Spec.Containers {
		status.ContainerStatuses = append(status.ContainerStatuses, corev1.ContainerStatus{
			Name: c.Name, Image: c.Image, Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}},
		})
	}
	return k.api.call(ctx, "PATCH", path+"/status", map[string]any{"status": status}, nil)
}

func (k *kubelet) terminate(ctx context.Context, path string, p *corev1.Pod, stop func()) {
	var seconds int64
	for _, c := range p.Spec.Containers {
		if l := c.Lifecycle; l != nil && l.PreStop != nil && l.PreStop.Sleep != nil {
			seconds = max(seconds, l.PreStop.Sleep.Seconds)
		}
	}
	if wait.Pause(ctx, time.Duration(seconds)*time.Second) != nil {
		return
	}
	stop()
	if err := k.api.call(ctx, "DELETE", path+"?gracePeriodSeconds=0", nil, nil); err != nil {
		k.logger.Warn("a pod that has ended cannot be deleted", "pod", p.Name, "error", err)
	}
}

func (k *kubelet) start(ctx context.Context, w worker, p *corev1.Pod) (*pod, error) {
	running := &pod{}
	for range 250 {
		k.started++
		for i, network := range w.pods {
			b := network.Addr().AsSlice()
			b[len(b)-1] = byte(2 + k.started%250)
			running.addresses[i], _ = netip.AddrFromSlice(b)
		}
		taken := false
		for _, other := range k.pods {
			taken = taken || other.addresses == running.addresses
		}
		if !taken {
			break
		}
	}
	ctx, running.stop = context.WithCancel(ctx)
	err := k.Lab.Within(w.name, func() error {
		for _, c := range p.Spec.Containers {
			for _, port := range c.Ports {
				for _, address := range running.addresses {
					if err := k.serve(ctx, p.Name, netip.AddrPortFrom(address, uint16(port.ContainerPort)).String(), port); err != nil {
						running.stop()
						return err
					}
				}
			}
		}
		return nil
	})
	return running, err
}

// serve opens one port of a pod, and serves it until ctx ends.
func (k *kubelet) serve(ctx context.Context, name, address string, port corev1.ContainerPort) error {
	answer := func(peer string) []byte {
		data, _ := json.Marshal(backend.Answer{Backend: name, Peer: peer}) // Strings cannot fail.
		return append(data, '\n')
	}
	if port.Protocol == corev1.ProtocolUDP {
		conn, err := net.ListenPacket("udp", address)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		k.servers.Go(func() {
			for buffer := make([]byte, 1); ; {
				_, peer, err := conn.ReadFrom(buffer)
				if err != nil {
					return
				}
				_, _ = conn.WriteTo(answer(peer.String()), peer) // The client notices.
			}
		})
		return nil
	}
	ln, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("open port %d: %w", port.ContainerPort, err)
	}
	if port.Name == "proxy" {
		ln = &proxyproto.Listener{Listener: ln, ConnPolicy: func(proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) { return proxyproto.REQUIRE, nil }}
	}
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = w.Write(answer(r.RemoteAddr))
	})}
	k.servers.Go(func() { _ = server.Serve(ln) }) // It ends with Shutdown.
	k.servers.Go(func() {
		<-ctx.Done()
		if wait.Within(context.WithoutCancel(ctx), 5*time.Second, server.Shutdown) != nil {
			server.Close()
		}
	})
	return nil
}
