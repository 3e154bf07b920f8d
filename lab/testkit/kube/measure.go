package kube

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/wait"
)

const (
	manyServices, endpointsOfEach = 500, 20
	samples                       = 40
	servicesPath                  = "/api/v1/namespaces/default/services"
	slicesPath                    = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
	// quiet separates two samples, so that neither waits for the other's work.
	quiet = 250 * time.Millisecond
)

func nodes() []string { return []string{"n1", "n2", "n3"} }

// measurement calls the API server over one connection.
type measurement struct {
	Cluster
	api *client
}

// Measure connects Pharos to a new cluster with many Services, and prints how quickly it follows changes, and what memory that
// takes. The Services have no selectors, so they need no pods. page is that of the manual.
func (c Cluster) Measure(ctx context.Context, w io.Writer, page string) error {
	api, err := c.client("admin.kubeconfig")
	if err != nil {
		return err
	}
	defer api.CloseIdleConnections()
	m := measurement{c, api}
	before, err := m.memory()
	if err != nil {
		return err
	}
	// The lab's server on b1 answers for all pods. Otherwise the nodes would keep looking for one that does.
	for machine, route := range map[string]string{"b1": "local 10.245.0.0/16 dev lo", "tor1": "10.245.0.0/16 via " + workers()[0].addresses[0]} {
		if _, err := subprocess.Output(c.Lab.InNetwork(ctx, machine, strings.Fields("ip route add "+route)...)); err != nil {
			return err
		}
	}
	for i := range manyServices {
		var pods []string
		for k := range endpointsOfEach {
			pods = append(pods, fmt.Sprintf("10.245.%d.%d", i/10, 1+i%10*endpointsOfEach+k))
		}
		if err := m.create(ctx, fmt.Sprint("many-", i), pods...); err != nil {
			return err
		}
	}
	started := time.Now()
	if err := c.Connect(ctx, page, "198.18.0.0/22"); err != nil {
		return err
	}
	for i := range manyServices {
		if _, err := m.address(ctx, fmt.Sprint("many-", i)); err != nil {
			return err
		}
	}
	fmt.Fprintf(w, "\n%d Services with %d endpoints have their addresses after %.1f s\n", manyServices, manyServices*endpointsOfEach, time.Since(started).Seconds())

	var address string
	var addressed, served []time.Duration
	for i := range samples {
		name, began := fmt.Sprint("new-", i), time.Now()
		if err := m.create(ctx, name, workers()[1].addresses[0]); err != nil {
			return err
		}
		if address, err = m.address(ctx, name); err != nil {
			return err
		}
		addressed = append(addressed, time.Since(began))
		if err := errors.Join(m.awaitServer(ctx, address, workers()[1].name), wait.Pause(ctx, quiet)); err != nil {
			return err
		}
	}
	for i := range samples { // The lab's own server on each worker stands for a pod.
		to, began := workers()[i%2], time.Now()
		err := api.call(ctx, "PATCH", fmt.Sprint(slicesPath, "/new-", samples-1), map[string]any{"endpoints": endpointsAt(to.addresses[0])}, nil)
		if err == nil {
			err = m.awaitServer(ctx, address, to.name)
		}
		served = append(served, time.Since(began))
		if err := errors.Join(err, wait.Pause(ctx, quiet)); err != nil {
			return err
		}
	}
	after, err := m.memory()
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "a new Service has its address: %s (goal: 1 s)\nall nodes serve a changed endpoint: %s (goal: 200 ms)\n", spread(addressed), spread(served))
	for i, node := range nodes() {
		fmt.Fprintf(w, "%s has %d MB, %d MB more than before, and had %d MB more at its peak (goal: 100 MB)\n", node, after[i].now, after[i].now-before[i].now, after[i].peak-before[i].now)
	}
	load, err := os.ReadFile("/proc/loadavg")
	fmt.Fprintf(w, "load average: %s", load)
	return err
}

func spread(all []time.Duration) string {
	slices.Sort(all)
	return fmt.Sprintf("median %d ms, worst of %d %d ms", all[len(all)/2].Milliseconds(), len(all), all[len(all)-1].Milliseconds())
}

func endpointsAt(addresses ...string) (all []discoveryv1.Endpoint) {
	for _, a := range addresses {
		all = append(all, discoveryv1.Endpoint{Addresses: []string{a}})
	}
	return all
}

// create makes a Service without node ports, and its EndpointSlice. kube-proxy ignores both, or it would take most of the CPU time.
func (m measurement) create(ctx context.Context, name string, pods ...string) error {
	meta := metav1.ObjectMeta{Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: name, "service.kubernetes.io/service-proxy-name": "none"}}
	return errors.Join(
		m.api.call(ctx, "POST", servicesPath, corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, LoadBalancerClass: new("pharos-lb.github.io/pharos"), AllocateLoadBalancerNodePorts: new(false), Ports: []corev1.ServicePort{{Port: 80}},
		}}, nil),
		m.api.call(ctx, "POST", slicesPath, discoveryv1.EndpointSlice{
			ObjectMeta: meta, AddressType: discoveryv1.AddressTypeIPv4, Endpoints: endpointsAt(pods...), Ports: []discoveryv1.EndpointPort{{Port: new(int32(8080))}},
		}, nil))
}

// poll is await with pauses that are short compared with what is measured.
func poll(ctx context.Context, try func(context.Context) error) error {
	return wait.Within(ctx, startLimit, func(ctx context.Context) error { return wait.Retry(ctx, 5*time.Millisecond, try) })
}

// address waits until a Service's status has an address.
func (m measurement) address(ctx context.Context, name string) (string, error) {
	var s corev1.Service
	err := poll(ctx, func(ctx context.Context) error {
		if err := m.api.call(ctx, "GET", servicesPath+"/"+name, nil, &s); err != nil || len(s.Status.LoadBalancer.Ingress) > 0 {
			return err
		}
		return fmt.Errorf("the Service %s has no address", name)
	})
	if err != nil {
		return "", err
	}
	return s.Status.LoadBalancer.Ingress[0].IP, nil
}

// awaitServer waits until each node forwards a new connection to a worker. It connects from the node itself, since the
// router would choose one.
func (m measurement) awaitServer(ctx context.Context, address, worker string) error {
	for _, node := range nodes() {
		err := poll(ctx, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			conn, err := m.dialFrom(node)(ctx, "tcp", net.JoinHostPort(address, "80"))
			if err != nil {
				return err
			}
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { conn.Close() })()
			_, _ = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n") // The answer is missing then.
			if answer, err := io.ReadAll(conn); !bytes.Contains(answer, []byte(`"`+worker+`"`)) {
				return errors.Join(err, fmt.Errorf("the answer is %q", answer))
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("wait until %s forwards %s to %s: %w", node, address, worker, err)
		}
	}
	return nil
}

// resident is the memory of a process, in MB.
type resident struct{ now, peak int }

func (m measurement) memory() (all []resident, _ error) {
	for _, node := range nodes() {
		pid, err := m.Lab.Pid(node)
		if err != nil {
			return nil, err
		}
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			return nil, err
		}
		var r resident
		for key, to := range map[string]*int{"VmRSS:": &r.now, "VmHWM:": &r.peak} {
			_, rest, _ := strings.Cut(string(status), key)
			if _, err := fmt.Sscan(rest, to); err != nil {
				return nil, fmt.Errorf("read %s of %s: %w", key, node, err)
			}
			*to = *to * 1024 / 1e6
		}
		all = append(all, r)
	}
	return all, nil
}
