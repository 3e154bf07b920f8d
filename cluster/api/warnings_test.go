package api

import (
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func TestEveryChangeWarnsThatAVIPLosesItsLastNeighbor(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	n1 := h.client(t, "n1", "n1")
	routed := document + "neighbors: [{name: tor, address: 10.0.0.1, asn: 65000, local_asn: 65010, nodes: [n2]}]\n"
	if warnings := mustApply(t, n1, apply(routed)).GetWarnings(); len(warnings) > 0 {
		t.Errorf("with a neighbor: %q", warnings)
	}
	warns := func(answer interface{ GetWarnings() []string }, err error) {
		t.Helper()
		if err != nil || !strings.Contains(strings.Join(answer.GetWarnings(), ""), "be withdrawn and become unreachable") {
			t.Errorf("got %q, %v", answer.GetWarnings(), err)
		}
	}
	trial := try(document, time.Hour)
	trial.DryRun = true
	warns(n1.BeginTrial(t.Context(), trial))
	warns(n1.Set(t.Context(), &pharosv1.SetRequest{Path: "neighbors.tor", Remove: true, DryRun: true}))
	warns(n1.Set(t.Context(), &pharosv1.SetRequest{Path: "neighbors.tor.nodes", Value: new("node2"), DryRun: true}))
	warns(n1.Apply(t.Context(), apply(document)))
}
