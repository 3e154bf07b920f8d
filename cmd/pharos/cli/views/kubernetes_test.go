package views

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func TestKubernetesClustersInStatusAndExplanation(t *testing.T) {
	now := time.Now()
	clusters := []*pharosv1.KubernetesStatus{
		{Name: "prod", Current: true, Services: 12, Pending: 1, Problems: []string{"shop/web: \x1b[2Jtaken", "blog/web: the range is full"}},
		{Name: "old", Services: 1, Failure: "it cannot be read", Read: timestamppb.New(now.Add(-time.Minute))},
		{Name: "new", Failure: "it has not been read yet"},
	}
	var status, explanation strings.Builder
	StatusOf(&pharosv1.StatusResponse{Kubernetes: clusters}).Table(&status)
	answer := &pharosv1.ExplainResponse{Nodes: []*pharosv1.NodeExplanation{{Node: "n1"}}, Services: []string{"old/shop/web", "prod/shop/web"}, Kubernetes: clusters}
	ExplainTable(&explanation, "web", ExplanationsOf(answer), now)
	for got, own := range map[string]string{status.String(): "prod: blog/web: the range is full", explanation.String(): "Kubernetes Services: old/shop/web"} {
		for _, want := range []string{
			own, "prod: 12 Services with an address, 1 waiting for one; the data is current\n", "old: 1 Service with an address; the data is 1m",
			"new: 0 Services with an address; the data is not current\n", "taken",
		} {
			if !strings.Contains(got, want) || strings.Contains(got, "\x1b") {
				t.Errorf("want %q, and no control character, in:\n%s", want, got)
			}
		}
	}
	if strings.Contains(explanation.String(), "blog/web") {
		t.Errorf("the explanation has the problem of another VIP's Service:\n%s", &explanation)
	}
}
