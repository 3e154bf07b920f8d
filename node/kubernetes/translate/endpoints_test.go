package translate

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/pharos-lb/pharos/cluster/config"
)

// sliceOf makes a slice from words such as "10.1.0.1@n1", which may end with "!" for a terminating pod, or "?" for an unready one.
func sliceOf(pods string) *discoveryv1.EndpointSlice {
	slice := &discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Name: new("other"), Port: new(int32(9))}, {Name: new("80"), Port: new(int32(8080))}}}
	for word := range strings.FieldsSeq(pods) {
		address, node, _ := strings.Cut(strings.TrimRight(word, "!?"), "@")
		e := discoveryv1.Endpoint{Addresses: []string{address}, NodeName: &node}
		if strings.ContainsAny(word, "!?") {
			terminating := strings.HasSuffix(word, "!")
			e.Conditions = discoveryv1.EndpointConditions{Ready: new(false), Serving: &terminating, Terminating: &terminating}
		}
		slice.Endpoints = append(slice.Endpoints, e)
	}
	return slice
}

// nodesOf makes nodes from digits, which may end with "?" for an unready node, or "x" for an excluded one.
func nodesOf(words string) map[string]*corev1.Node {
	all := map[string]*corev1.Node{}
	for word := range strings.FieldsSeq(words) {
		n := &corev1.Node{Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{
			{Type: corev1.NodeExternalIP, Address: "192.0.2.1"}, {Type: corev1.NodeInternalIP, Address: "fd00::1"}, {Type: corev1.NodeInternalIP, Address: "10.0.0." + word[:1]},
		}}}
		if !strings.HasSuffix(word, "?") {
			n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		}
		if strings.HasSuffix(word, "x") {
			n.Labels = map[string]string{corev1.LabelNodeExcludeBalancers: ""}
		}
		all["n"+word[:1]] = n
	}
	return all
}

func TestEndpoints(t *testing.T) {
	for _, c := range []struct{ name, how, nodes, slices, want string }{
		{"ready nodes", "Cluster", "1 2? 3x 4", "", "map[10.0.0.1:30080:1 10.0.0.4:30080:1] true"},
		{"no ready node", "Cluster", "1? 2x", "", "map[10.0.0.1:30080:1] true"},
		{"a lost list of nodes", "Cluster", "", "10.1.0.1@n1", "map[] false"},
		{"a share for each pod", "Local", "1 2 3", "10.1.0.1@n1 10.1.0.2@n1|10.1.0.2@n1 10.1.0.3@n1 10.1.0.4@n2 10.1.0.5@n3!", "map[10.0.0.1:30080:3 10.0.0.2:30080:1] true"},
		{"a lost node", "Local", "2", "10.1.0.1@n1", "map[] false"},
		{"no pods", "Local", "1", " ", "map[] true"},
		{"ready pods", "pods", "", "10.1.0.1@n1 10.1.0.2@n1! 10.1.0.3@n1? 127.0.0.1@n1 169.254.169.254@n1", "map[10.1.0.1:8080:1] true"},
		{"only terminating pods", "pods", "", "10.1.0.2@n1! 10.1.0.3@n1?", "map[10.1.0.2:8080:1] true"},
		{"lost slices", "pods", "1", "", "map[] false"},
	} {
		service := newWorld(t, ranges).create("shop/web", 80)
		service.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicy(c.how)
		var all []*discoveryv1.EndpointSlice
		for pods := range strings.FieldsFuncSeq(c.slices, func(r rune) bool { return r == '|' }) {
			all = append(all, sliceOf(pods))
		}
		got := fmt.Sprint(Endpoints(config.Kubernetes{Targets: config.Targets(c.how)}, service, PortOf(service, config.ServiceServers{Port: 80}), all, nodesOf(c.nodes)))
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
