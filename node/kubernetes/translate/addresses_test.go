package translate

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// With ipMode Proxy, kube-proxy drops what MetalLB's speakers still attract.
func TestAnAddressOfMetalLBKeepsItsIPMode(t *testing.T) {
	var s corev1.Service
	s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "198.51.100.64", IPMode: new(corev1.LoadBalancerIPModeVIP)}}
	addresses := []netip.Addr{netip.MustParseAddr("198.51.100.64"), netip.MustParseAddr("2001:db8::1")}
	if got := Ingress(&s, addresses); *got[0].IPMode != corev1.LoadBalancerIPModeVIP || *got[1].IPMode != corev1.LoadBalancerIPModeProxy {
		t.Errorf("the old and the new address have %v", got)
	}
	s.Annotations = map[string]string{ProxyAnnotation: "v2"}
	if got := Ingress(&s, addresses); *got[0].IPMode != corev1.LoadBalancerIPModeProxy {
		t.Errorf("pods would bypass the PROXY header: %v", got)
	}
}
