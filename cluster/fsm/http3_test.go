package fsm

import (
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

// Such a node would neither serve nor forward the packets that the routers send to it.
func TestThePreviousReleaseGetsNoHTTP3(t *testing.T) {
	for on, want := range map[string][]string{"false": nil, "true": {"listeners[0].http3"}} {
		c, err := config.Parse("f", []byte(`{vips: [{name: v, addresses: [192.0.2.1]}], certificates: [{name: c, files: {chain: /c.pem}}], pools: [{name: p}],
  listeners: [{name: l, vip: v, port: 443, protocol: https, pool: p, tls: {certificates: [c]}, http3: `+on+`}]}`))
		if err != nil {
			t.Fatal(err)
		}
		if lacks, err := Lacks(Previous(), New(), changeBy(New(), config.Platform, c)); err != nil || !slices.Equal(lacks, want) {
			t.Errorf("with http3: %s, it lacks %q, %v; want %q", on, lacks, err, want)
		}
	}
}
