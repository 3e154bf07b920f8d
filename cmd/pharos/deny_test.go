package main

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func denial(clients, comment string, left time.Duration) *pharosv1.Denial {
	return &pharosv1.Denial{Clients: clients, By: "operator ann", Comment: comment, Since: dawn, Until: dawn, Left: durationpb.New(left)}
}

func (c *control) ListDenied(context.Context, *pharosv1.ListDeniedRequest) (*pharosv1.ListDeniedResponse, error) {
	return &pharosv1.ListDeniedResponse{Denials: []*pharosv1.Denial{
		denial("192.0.2.7/32", "floods the shop", 59*time.Minute+58*time.Second), denial("2001:db8:7::/64", "", 26*time.Hour),
	}}, nil
}

func (c *control) Deny(_ context.Context, r *pharosv1.DenyRequest) (*pharosv1.DenyResponse, error) {
	if r.GetClients()[0] == "10.0.1.2" {
		return nil, status.Error(codes.FailedPrecondition, "10.0.1.2 is the address of node n1: deny the client's address, or a smaller network")
	}
	answer := &pharosv1.DenyResponse{}
	for _, one := range r.GetClients() {
		answer.Denials = append(answer.Denials, denial(one+"/32", r.GetComment(), r.GetLifetime().AsDuration()))
	}
	return answer, nil
}

func (c *control) Allow(_ context.Context, r *pharosv1.AllowRequest) (*pharosv1.AllowResponse, error) {
	return &pharosv1.AllowResponse{Ended: []*pharosv1.Denial{denial(r.GetClients()[0]+"/32", "", time.Minute)}}, nil
}
