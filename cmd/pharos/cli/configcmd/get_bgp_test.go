package configcmd

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

func TestANeighborForAllNodesHasARowForEach(t *testing.T) {
	c, err := config.Parse("f", []byte("neighbors: [{name: up, interface: eth1, asn: external}]\nnodes: [{name: n1, asn: 65011}]"))
	if err != nil {
		t.Fatal(err)
	}
	found := views.Session{Neighbor: "up", Address: "fe80::1%eth1", ASN: 65000, State: "established"}
	var out strings.Builder
	neighborsView{Config: c, settings: c, Nodes: []nodeSessionsView{{Node: "n1", Sessions: []views.Session{found}}, {Node: "n2"}}}.table(&out)
	for _, want := range []string{"up\tfe80::1%eth1\t65000\t65011\tn1\testablished", "up\ton eth1\texternal\t-\tn2\tnone", config.NoLocalASN} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, &out)
		}
	}
}
