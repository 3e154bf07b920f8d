package traffic

import (
	"maps"
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func TestAServerIsNotIdleWhileOnlyTheKernelOfANodeAnswers(t *testing.T) {
	sees := func(peer string) *pharosv1.NodeStatusResponse {
		return &pharosv1.NodeStatusResponse{Steering: &pharosv1.SteeringStatus{
			Nodes: []*pharosv1.SteeringNode{{Name: peer, KernelAnswers: true}, {Name: "cut-off", KernelAnswers: true}, {Name: "off"}},
		}}
	}
	reasons := map[string]string{}
	noteUnattended(reasons, map[string]*pharosv1.NodeStatusResponse{"n1": sees("n2"), "n2": sees("n1")})
	if got := slices.Sorted(maps.Keys(reasons)); !slices.Equal(got, []string{"cut-off"}) {
		t.Errorf("the nodes with unknown connections are %v", got)
	}
}
