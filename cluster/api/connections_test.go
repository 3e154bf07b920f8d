package api

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// Connections has ten connections for the pool "busy", and lists one that repeats the query. n4 runs the previous release.
func (n *fakeNode) Connections(_ context.Context, q host.ConnectionQuery) (*pharosv1.ConnectionsResponse, error) {
	if n.name == "n4" {
		return nil, status.Error(codes.Unimplemented, "unknown method")
	}
	if q.Pool != "busy" {
		return &pharosv1.ConnectionsResponse{}, nil
	}
	one := &pharosv1.Connection{Node: n.name, Client: q.Client.String(), Server: q.Server, Age: durationpb.New(time.Duration(n.name[1]))}
	return &pharosv1.ConnectionsResponse{Connections: []*pharosv1.Connection{one}, Total: 10, Unlisted: []*pharosv1.UnlistedConnections{{Node: n.name}}}, nil
}

func TestTheConnectionsOfAllNodesAreMerged(t *testing.T) {
	h := newTestCluster(t, "n2", "n3", "n4")
	h.members["n3"].stop()
	n1 := h.operatorAs(t, "view", "n1")
	answer, err := n1.Connections(t.Context(), &pharosv1.ConnectionsRequest{Client: "::ffff:192.0.2.7", Server: "busy/a", Limit: 1})
	if err != nil {
		t.Fatal(err)
	}
	all, missing := answer.GetConnections(), answer.GetUnasked()
	if len(all) != 1 || all[0].GetNode() != "n2" || all[0].GetClient() != "192.0.2.7/32" || all[0].GetServer() != "a" || answer.GetTotal() != 20 || len(answer.GetUnlisted()) != 2 {
		t.Errorf("want the oldest of 20: %v", answer)
	}
	if len(missing) != 2 || missing[0].GetNode() != "n3" || !strings.Contains(missing[1].GetReason(), "earlier release") {
		t.Errorf("not asked: %v", missing)
	}
	for want, request := range map[string]*pharosv1.ConnectionsRequest{
		"without a port":     {Client: "192.0.2.7:80"},
		"1 to 10000":         {Limit: 10001},
		"is not in the pool": {Pool: "a", Server: "b/c"},
		`no pool "typo"`:     {Server: "typo/a"},
		`no listener "typo"`: {Listener: "typo"},
		"has no grant":       {Owner: "typo"},
		"n9":                 {Node: "n9"},
	} {
		if _, err := n1.Connections(t.Context(), request); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", request, err, want)
		}
	}
}
