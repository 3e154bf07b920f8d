package main

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func (c *control) Logs(_ context.Context, r *pharosv1.LogsRequest) (*pharosv1.LogsResponse, error) {
	if r.GetRequestId() != "" {
		return &pharosv1.LogsResponse{}, nil
	}
	at := time.Date(2026, 12, 22, 9, 5, 0, 123456789, time.UTC)
	return &pharosv1.LogsResponse{
		Entries: []*pharosv1.LogEntry{
			{
				Time: timestamppb.New(at), Node: "n2", Owner: "shop", Listener: "web", Route: "cart", Pool: "app", Server: "app1", Client: "192.0.2.7:51922", Protocol: "HTTP/2.0",
				Method: "GET", Host: "shop.example", Target: "/cart", Agent: "curl \x1b[2J", Status: 502, Why: "server-broke", Tries: 2, RequestId: "9f", Error: true,
				Total: durationpb.New(1207 * time.Microsecond),
			},
			{
				Time: timestamppb.New(at.Add(time.Second)), Node: "n1", Listener: "db", Pool: "db", Server: "pg1", Client: "192.0.2.8:4000", Protocol: "tcp",
				Tries: 1, BytesIn: 310, BytesOut: 9000, Total: durationpb.New(time.Minute),
			},
		},
		More:    r.GetLimit() == 2,
		Gaps:    []*pharosv1.LogGap{{Message: "n1 has evicted errors from before 2026-12-22T09:05:00.500Z to make room"}},
		Unasked: []*pharosv1.Unasked{{Node: "n3", Reason: "the node does not answer"}},
	}, nil
}
