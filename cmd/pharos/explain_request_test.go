package main

import (
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func (c *control) ExplainPath(_ context.Context, r *pharosv1.ExplainPathRequest) (*pharosv1.ExplainPathResponse, error) {
	down := []*pharosv1.Unasked{{Node: "n4", Reason: "the node is down or unreachable: no heartbeats arrive from it"}}
	if strings.Contains(r.GetUrl(), "8443") {
		none := "no listener has port 8443: there are http (198.51.100.1:80), https (198.51.100.1:443)"
		return &pharosv1.ExplainPathResponse{Nodes: []*pharosv1.PathExplanation{{Node: "n1", Refusal: none}, {Node: "n2", Refusal: none}}}, nil
	}
	n1 := &pharosv1.PathExplanation{
		Node: "n1", Listener: "https", Protocol: "https", Address: "198.51.100.1:443", Vip: "web", Announced: true, Client: "192.0.2.7",
		Steps: []*pharosv1.StepLook{
			{Step: "client limit", Does: "passes", Note: "9 of 10 requests left, and 5 more a second"},
			{Step: "rewrite", OfRoute: true, Does: "path /x, sets X-Version"},
		},
		Routes: []*pharosv1.RouteLook{{Route: "pay", Reason: "the method is not POST"}, {Route: "api", Taken: true}}, Route: "api", OtherRoutes: 40,
		Pools: []*pharosv1.PathPool{{Pool: "app", Share: 1}}, Pool: "app", Method: "GET", Target: "/x", Host: "api.example.com",
		Servers: []*pharosv1.PathServer{{Name: "b1", Address: "10.0.21.2:8080", Share: .75}, {Name: "b2", Address: "10.0.22.2:8080", Share: .25}, {Name: "b3", Address: "10.0.23.2:8080", Reason: "is draining"}},
	}
	if strings.Contains(r.GetUrl(), "/old") {
		n1 = &pharosv1.PathExplanation{
			Node: "n1", Listener: "http", Protocol: "http", Address: "198.51.100.1:80", Vip: "web", Client: "192.0.2.1", Route: "old",
			Routes: []*pharosv1.RouteLook{{Route: "old", Taken: true}}, Steps: []*pharosv1.StepLook{{Step: "redirect", OfRoute: true, Does: "answers with 301"}},
			Status: 301, Location: "/new",
		}
		return &pharosv1.ExplainPathResponse{Nodes: []*pharosv1.PathExplanation{n1}, Unasked: down}, nil
	}
	n2, n3 := proto.Clone(n1).(*pharosv1.PathExplanation), proto.Clone(n1).(*pharosv1.PathExplanation)
	n2.Node, n3.Node = "n2", "n3"
	n2.Servers[0].Share, n2.Servers[1].Share = .74, .26 // of the same servers
	n3.Servers[1].Share, n3.Servers[1].Reason = 0, "is not healthy: connection refused"
	n3.Servers[0].Share = 1
	return &pharosv1.ExplainPathResponse{Nodes: []*pharosv1.PathExplanation{n3, n1, n2}, Unasked: down}, nil
}

func (c *control) CompareRequests(_ context.Context, r *pharosv1.CompareRequestsRequest) (*pharosv1.CompareRequestsResponse, error) {
	if strings.Contains(string(r.GetDocument()), "same") {
		return &pharosv1.CompareRequestsResponse{Requests: 1300}, nil
	}
	return &pharosv1.CompareRequestsResponse{Requests: 1300, Moves: []*pharosv1.RequestMove{
		{
			Method: "GET", Host: "api.example.com", Path: "/v1/users/", Below: true, Requests: 1240,
			Before: &pharosv1.RequestDestination{Listener: "https", Route: "users", Pools: "a"}, After: &pharosv1.RequestDestination{Listener: "https", Route: "all", Pools: "b"},
		},
		{
			Method: "GET", Host: "api.example.com", Path: "/v2", Requests: 7, Unsure: true,
			Before: &pharosv1.RequestDestination{Listener: "https", Route: "all", Pools: "b"}, After: &pharosv1.RequestDestination{Listener: "https", Route: "canary", Pools: "c"},
		},
		{
			Method: "POST", Host: "api.example.com", Path: "/pay", Requests: 3,
			Before: &pharosv1.RequestDestination{Listener: "https", Route: "pay", Pools: "p", Host: "api.example.com", Target: "/pay"},
			After:  &pharosv1.RequestDestination{Listener: "https", Route: "pay", Pools: "p", Host: "api.example.com", Target: "/v2/pay"},
		},
	}}, nil
}
