package fsm

import (
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

func TestThePreviousReleaseGetsNoNeighborThatItCannotRead(t *testing.T) {
	for document, want := range map[string]string{
		"neighbors: [{name: a, address: 10.0.0.1, asn: 1, local_asn: 2, nodes: [n1]}]":                  "",
		"neighbors: [{name: a, address: 10.0.0.1, asn: external, local_asn: 2, nodes: [n1]}]":           "neighbors[0].asn: external",
		"neighbors: [{name: a, address: 10.0.0.1, asn: 1, local_asn: 2}]":                               "neighbors[0] without nodes",
		"neighbors: [{name: a, interface: eth1, asn: 1, local_asn: 2, nodes: [n1]}]":                    "neighbors[0].interface",
		"neighbors: [{name: a, gateway: ipv4, asn: 1, local_asn: 2, nodes: [n1]}]":                      "neighbors[0] without address",
		"{neighbors: [{name: a, address: 10.0.0.1, asn: 1, nodes: [n1]}], nodes: [{name: n1, asn: 2}]}": "neighbors[0] without local_asn",
	} {
		c, err := config.Parse("f", []byte(document))
		if err != nil {
			t.Fatal(err)
		}
		lacks, err := Lacks(Previous(), New(), changeBy(New(), config.Platform, c))
		if err != nil || want == "" && len(lacks) > 0 || want != "" && !slices.Contains(lacks, want) {
			t.Errorf("%s: it lacks %q, %v; want %q", document, lacks, err, want)
		}
	}
}
