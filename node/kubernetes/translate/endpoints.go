package translate

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// PortOf returns the port of a Service that a pool names, or nil.
func PortOf(service *corev1.Service, wanted config.ServiceServers) *corev1.ServicePort {
	for i, p := range service.Spec.Ports {
		if p.Port == int32(wanted.Port) && protocolOf(p) == cmp.Or(wanted.Protocol, config.ProtocolTCP) {
			return &service.Spec.Ports[i]
		}
	}
	return nil
}

func protocolOf(p corev1.ServicePort) config.Protocol {
	return config.Protocol(strings.ToLower(string(cmp.Or(p.Protocol, corev1.ProtocolTCP))))
}

// toPods reports whether traffic goes to the pods of a port, and not to its node port.
func toPods(cluster config.Kubernetes, port *corev1.ServicePort) bool {
	return cluster.Targets == config.TargetsPods || port.NodePort == 0
}

func isLocal(service *corev1.Service) bool {
	return service.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal
}

// Endpoints returns the servers of a port, in the Service's first address family. complete is false if there are none
// because objects are missing, as they may be after a restore of etcd.
func Endpoints(cluster config.Kubernetes, service *corev1.Service, port *corev1.ServicePort, endpointSlices []*discoveryv1.EndpointSlice, nodes map[string]*corev1.Node) (found fsm.Endpoints, complete bool) {
	found, complete = fsm.Endpoints{}, len(endpointSlices) > 0
	family := familiesOf(service)[0]
	switch {
	case toPods(cluster, port):
		for address := range podsOf(port, family, endpointSlices) {
			found[address.String()] = 1
		}
	case isLocal(service): // A node sends its traffic only to its own pods, so it gets a share for each.
		for _, name := range podsOf(port, family, endpointSlices) {
			if node := nodes[name]; node == nil {
				complete = false
			} else if address, ok := nodePort(node, family, port); ok {
				found[address]++
			}
		}
	default:
		found, complete = anyNodes(nodes, family, port), len(nodes) > 0
	}
	return found, complete || len(found) > 0
}

// CheckNodes returns an error if a port is served at node ports, but none of the cluster's nodes can be used for that.
func CheckNodes(cluster config.Kubernetes, service *corev1.Service, port *corev1.ServicePort, nodes map[string]*corev1.Node) error {
	family := familiesOf(service)[0]
	if toPods(cluster, port) || len(nodes) == 0 || len(anyNodes(nodes, family, port)) > 0 {
		return nil
	}
	return fmt.Errorf("no node can take its traffic: one needs an %s address, and must not have the label %s", family, corev1.LabelNodeExcludeBalancers)
}

// podsOf returns the node of each ready pod, by the pod's address. Without one, it returns the terminating pods that
// still serve, as kube-proxy does (KEP-1669).
func podsOf(port *corev1.ServicePort, family corev1.IPFamily, endpointSlices []*discoveryv1.EndpointSlice) map[netip.AddrPort]string {
	ready, serving := map[netip.AddrPort]string{}, map[netip.AddrPort]string{}
	for _, slice := range endpointSlices {
		at := slices.IndexFunc(slice.Ports, func(p discoveryv1.EndpointPort) bool { return valueOr(p.Name, "") == port.Name && p.Port != nil })
		if at < 0 || string(slice.AddressType) != string(family) {
			continue
		}
		for _, e := range slice.Endpoints {
			// The API defines no meaning for further addresses, and a condition without a value is true.
			a, err := netip.ParseAddr(append(e.Addresses[:len(e.Addresses):len(e.Addresses)], "")[0])
			if err != nil || !a.IsGlobalUnicast() {
				continue
			}
			switch address := netip.AddrPortFrom(a.Unmap(), uint16(*slice.Ports[at].Port)); {
			case valueOr(e.Conditions.Ready, true):
				ready[address] = valueOr(e.NodeName, "")
			case valueOr(e.Conditions.Serving, true) && valueOr(e.Conditions.Terminating, false):
				serving[address] = valueOr(e.NodeName, "")
			}
		}
	}
	if len(ready) == 0 {
		return serving
	}
	return ready
}

// anyNodes returns the node ports of the ready nodes. Without one, it returns those of all nodes, since a control plane
// that has lost its network calls them all unready.
func anyNodes(nodes map[string]*corev1.Node, family corev1.IPFamily, port *corev1.ServicePort) fsm.Endpoints {
	ready, all := fsm.Endpoints{}, fsm.Endpoints{}
	for _, node := range nodes {
		if address, ok := nodePort(node, family, port); ok {
			if all[address] = 1; slices.ContainsFunc(node.Status.Conditions, IsReady) {
				ready[address] = 1
			}
		}
	}
	if len(ready) == 0 {
		return all
	}
	return ready
}

// IsReady reports whether a condition says that its node is ready.
func IsReady(c corev1.NodeCondition) bool {
	return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
}

// nodePort returns the address of a node port, unless the node must get no traffic from load balancers.
func nodePort(node *corev1.Node, family corev1.IPFamily, port *corev1.ServicePort) (string, bool) {
	if value, excluded := node.Labels[corev1.LabelNodeExcludeBalancers]; excluded && value != "false" {
		return "", false
	}
	for _, kind := range []corev1.NodeAddressType{corev1.NodeInternalIP, corev1.NodeExternalIP} {
		for _, one := range node.Status.Addresses {
			if a, err := netip.ParseAddr(one.Address); err == nil && one.Type == kind && familyOf(a) == family && a.IsGlobalUnicast() {
				return netip.AddrPortFrom(a, uint16(port.NodePort)).String(), true
			}
		}
	}
	return "", false
}

func familyOf(a netip.Addr) corev1.IPFamily {
	if a.Is4() {
		return corev1.IPv4Protocol
	}
	return corev1.IPv6Protocol
}

// familiesOf returns at least one family.
func familiesOf(service *corev1.Service) []corev1.IPFamily {
	if len(service.Spec.IPFamilies) == 0 {
		return []corev1.IPFamily{corev1.IPv4Protocol}
	}
	return service.Spec.IPFamilies
}

func valueOr[T any](p *T, otherwise T) T {
	if p == nil {
		return otherwise
	}
	return *p
}
