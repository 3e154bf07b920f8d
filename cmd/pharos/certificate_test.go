package main

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func certificates() []*pharosv1.CertificateStatus {
	ends := timestamppb.New(dawn.AsTime().Add(90 * 24 * time.Hour))
	return []*pharosv1.CertificateStatus{
		{Name: "api", Source: "acme", Names: []string{"api.example.com"}, Ends: ends, Renews: timestamppb.New(dawn.AsTime().Add(60 * 24 * time.Hour))},
		{Name: "new", Source: "acme", Names: []string{"new.example.com"}, Trouble: "the CA says: no such name (dns); the next attempt is at 2026-11-24T09:00:00Z; to retry now, run \"pharos certificate renew new\""},
		{Name: "own", Source: "document", Names: []string{"a.example.com", "*.b.example.com"}, Ends: ends, RsaOnlyNames: []string{"a.example.com"}},
	}
}

func (c *control) ListCertificates(context.Context, *pharosv1.ListCertificatesRequest) (*pharosv1.ListCertificatesResponse, error) {
	return &pharosv1.ListCertificatesResponse{Certificates: certificates()}, nil
}

func (c *control) RenewCertificate(_ context.Context, r *pharosv1.RenewCertificateRequest) (*pharosv1.RenewCertificateResponse, error) {
	if r.GetName() == "own" {
		return nil, status.Error(codes.FailedPrecondition, "the cluster cannot renew certificate own, because it has no acme section: apply a document with the new certificate")
	}
	return &pharosv1.RenewCertificateResponse{}, nil
}
