package api

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func TestAllNodesExplainARequest(t *testing.T) {
	h := newTestCluster(t, "n2")
	ann := h.operatorAs(t, "view", "n1")
	answer, err := ann.ExplainPath(t.Context(), &pharosv1.ExplainPathRequest{Url: "a/x", From: "192.0.2.7"})
	if err != nil || len(answer.GetNodes()) != 2 || answer.GetNodes()[1].GetNode() != "n2" || answer.GetNodes()[1].GetClient() != "192.0.2.7" {
		t.Errorf("%v, %v", answer, err)
	}
	compared, err := ann.CompareRequests(t.Context(), &pharosv1.CompareRequestsRequest{Document: []byte(document)})
	if err != nil || compared.GetRequests() != 14 || len(compared.GetMoves()) != 1 {
		t.Fatalf("%v, %v", compared, err)
	}
	if m := compared.GetMoves()[0]; m.GetRequests() != 4 || m.GetPath() != "/" || !m.GetBelow() {
		t.Errorf("both nodes' requests together are %v", m)
	}
	if _, err := ann.CompareRequests(t.Context(), &pharosv1.CompareRequestsRequest{Document: []byte("listeners: [{name: x}]\n")}); err == nil || !strings.Contains(err.Error(), "error(s)") {
		t.Errorf("a document with faults: %v", err)
	}
}
