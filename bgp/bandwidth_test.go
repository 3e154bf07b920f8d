package bgp

import (
	"fmt"
	"strings"
	"testing"
)

func TestFRRReadsTheLinkBandwidth(t *testing.T) {
	if ranBesideOthers(t) {
		return
	}
	s := startSpeaker(t)
	sessions := []struct {
		router, node int
		shown        string
	}{{65000, 65010, "65010"}, {65000, 65000, "65000"}, {65000, 4200000010, "23456"}}
	var routers []*router
	for i, c := range sessions {
		routers = append(routers, startRouter(t, routerConfig{index: i + 1, asn: c.router, remote: c.node}))
	}
	for _, bytes := range []uint64{25_000, 12_500_000} { // the lowest and the highest that a node sends
		var neighbors []Neighbor
		for i, c := range sessions {
			four, six := route(vip4, fmt.Sprintf("10.0.%d.2", i+1)), route(vip6, fmt.Sprintf("fd00:%d::2", i+1))
			four.Bandwidth, six.Bandwidth = 8*bytes, 8*bytes
			neighbors = append(neighbors, neighbor(i+1, uint32(c.router), uint32(c.node), four, six))
		}
		reconcile(t, s, state(neighbors...))
		for i, c := range sessions {
			for _, prefix := range []string{"ipv4 unicast " + vip4, "ipv6 unicast " + vip6} {
				want := fmt.Sprintf("LB:%s:%d ", c.shown, bytes)
				eventually(t, want+"for "+prefix, func() bool { return strings.Contains(string(routers[i].ask("bgpd", "show bgp "+prefix)), want) })
			}
		}
	}
}
