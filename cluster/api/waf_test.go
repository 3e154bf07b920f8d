package api

import (
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func (n *fakeNode) WAFReport(*pharosv1.WAFReportRequest) []*pharosv1.WAFFinding {
	return []*pharosv1.WAFFinding{{Listener: "web", Rule: 942100, Requests: 2, Value: "1 or 1=1"}}
}

func TestTheFirewallsOfAllNodesAreInOneReport(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	h.members["n3"].stop()
	answer, err := h.operatorAs(t, "view", "n1").WAFReport(t.Context(), &pharosv1.WAFReportRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if nodes := answer.GetNodes(); len(nodes) != 2 || nodes[1].GetNode() != "n2" || nodes[1].GetFindings()[0].GetRequests() != 2 {
		t.Errorf("nodes: %v", nodes)
	}
	if missing := answer.GetUnasked(); len(missing) != 1 || missing[0].GetNode() != "n3" {
		t.Errorf("not asked: %v", missing)
	}
}
