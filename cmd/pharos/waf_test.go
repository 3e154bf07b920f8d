package main

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func (c *control) WAFReport(_ context.Context, r *pharosv1.WAFReportRequest) (*pharosv1.WAFReportResponse, error) {
	at := func(minute int) *timestamppb.Timestamp {
		return timestamppb.New(time.Date(2026, 12, 22, 9, minute, 0, 0, time.UTC))
	}
	search := &pharosv1.WAFFinding{
		Listener: "web", Route: "blog", Path: "/search", Rule: 942100, Message: "SQL Injection Attack Detected via libinjection", Requests: 3, Blocked: 3,
		Where: "parameter q", Value: "1' or '1'='1", Id: "9f", Time: at(5), Exclusion: "{rule: 942100, parameter: q, path: /search}",
	}
	switch r.GetId() {
	case "":
	case "9f":
		search.Client, search.Requests, search.Blocked = "192.0.2.7", 1, 1
		return &pharosv1.WAFReportResponse{Nodes: []*pharosv1.NodeWAFReportResponse{{Node: "n1"}, {Node: "n2", Findings: []*pharosv1.WAFFinding{search}}}}, nil
	default:
		return &pharosv1.WAFReportResponse{Nodes: []*pharosv1.NodeWAFReportResponse{{Node: "n1"}}}, nil
	}
	return &pharosv1.WAFReportResponse{
		Nodes: []*pharosv1.NodeWAFReportResponse{
			{Node: "n1", Findings: []*pharosv1.WAFFinding{search}},
			{Node: "n2", Findings: []*pharosv1.WAFFinding{
				{Listener: "web", Path: "/upload", Message: "The body is longer than max_body", Requests: 1, Blocked: 1, Id: "a1", Time: at(1)},
				{Listener: "web", Route: "blog", Path: "/search", Rule: 942100, Message: search.GetMessage(), Requests: 9, Where: "parameter q", Value: "2' or '2'='2", Id: "b2", Time: at(7), Exclusion: search.GetExclusion()},
			}},
		},
		Unasked: []*pharosv1.Unasked{{Node: "n3", Reason: "the node is down or unreachable: no heartbeats arrive from it"}},
	}, nil
}
