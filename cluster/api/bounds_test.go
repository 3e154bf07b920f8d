package api

import (
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pharos-lb/pharos/cluster/api/admission"
	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
)

func TestATokenWithTooManyOpenCallsIsRefusedOverGRPCAndHTTP(t *testing.T) {
	h := newTestCluster(t)
	token, n1 := h.issue(t, "dashboards", "view"), h.members["n1"]
	viewer := dialToken(t, token, n1.address)
	if _, err := viewer.History(t.Context(), &pharosv1.HistoryRequest{}); err != nil {
		t.Fatal(err)
	}
	incoming := metadata.NewIncomingContext(t.Context(), metadata.Pairs("authorization", "Bearer "+token))
	for range 1000 {
		ctx, leave, err := n1.server.AwaitTurn(incoming, pharosv1.Control_Logs_FullMethodName)
		if err != nil {
			break
		}
		defer leave()
		admission.Pause(ctx)
	}
	if _, err := viewer.History(t.Context(), &pharosv1.HistoryRequest{}); codeOf(err) != codes.ResourceExhausted {
		t.Errorf("over gRPC: %v", err)
	}
	for _, path := range []string{"/v1/history", "/v1/watch"} {
		h.with(t, token, "n1").refused(t, http.StatusTooManyRequests, "open calls", "GET", path, "")
	}
	mustApply(t, h.client(t, "n1", "n1"), apply(document))
}

func TestAnOwnerCannotApplyANodesAddress(t *testing.T) {
	s := newTeams(t, "shop", "blog")
	s.applies("shop", teamDocument("shop", 1))
	s.gossip.set(peers.Member{Name: "n2", Control: s.members["n2"].address, Alive: true, Hashes: nodeaddr.OfPort("10.1.0.1:9090")})
	_, err := s.as["blog"].Apply(t.Context(), apply(teamDocument("blog", 1)))
	if codeOf(err) != codes.InvalidArgument {
		t.Fatalf("a server at a node's address: %v", err)
	}
	errs := err.(*apiclient.Error).FieldErrors
	if len(errs) != 1 || errs[0].Line != 8 || !strings.Contains(errs[0].Message, "address of a node") {
		t.Errorf("the errors are %+v", errs)
	}
	// The stored document of shop blocks nobody else.
	s.applies("blog", strings.Replace(teamDocument("blog", 1), "10.1.0.1", "10.1.0.2", 1))
	s.applies("", platformOf("shop", "blog", "wiki"))
}
