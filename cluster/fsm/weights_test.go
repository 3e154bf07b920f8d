package fsm

import (
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

// A node that ignored them would announce no link bandwidth, and routers would then ignore that of all nodes.
func TestThePreviousReleaseGetsNoWeights(t *testing.T) {
	const vip = "vips: [{name: web, addresses: [192.0.2.1]}]\n"
	for _, text := range []string{
		"nodes: [{name: n1, weight: 4}]",
		"neighbors: [{name: tor, address: 10.0.0.1, asn: 65000, local_asn: 65010, nodes: [n1], slow_start: 1m}]",
	} {
		weighted, err := config.Parse("f", []byte(vip+text))
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []Command{changeBy(New(), config.Platform, weighted), trialBy(New(), config.Platform, weighted, time.Hour)} {
			if lacks, err := Lacks(Previous(), New(), c); err != nil || len(lacks) == 0 {
				t.Errorf("%s: it lacks %v, %v", text, lacks, err)
			}
		}
	}
}
