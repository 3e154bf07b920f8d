package traffic

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/scope"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// RenewCertificate implements pharosv1.ControlServer.
func (s *Service) RenewCertificate(ctx context.Context, request *pharosv1.RenewCertificateRequest) (_ *pharosv1.RenewCertificateResponse, err error) {
	defer func() { s.Auditor.LogChange(ctx, "renew_certificate", err, "name", request.GetName()) }()
	if request.GetName() == "" {
		return nil, status.Error(codes.InvalidArgument, "the name of the certificate is missing")
	}
	for {
		state := s.Cluster.State()
		all := scope.Of(request.GetOwner(), state.Snapshot.Config).Config().Certificates
		if err := listing.Known("certificate", request.GetName(), listing.Names(all, func(c config.Certificate) string { return c.Name })); err != nil {
			return nil, err
		}
		at := slices.IndexFunc(all, func(c config.Certificate) bool { return c.Name == request.GetName() })
		if at < 0 || all[at].ACME == nil {
			return nil, status.Errorf(codes.FailedPrecondition, "the cluster cannot renew certificate %s, because it has no acme section: apply a document with the new certificate", request.GetName())
		}
		next := state.ACME[request.GetName()]
		next.Asked, next.Failure = time.Now(), nil
		result, err := s.Leader.Propose(ctx, fsm.Command{By: calls.Caller(ctx), PutACME: &fsm.PutACME{Name: request.GetName(), Base: next.Version, Certificate: &next}})
		if err != nil {
			return nil, err
		}
		err = result.Err()
		switch {
		case err == nil:
			return &pharosv1.RenewCertificateResponse{}, nil
		case !errors.Is(err, fsm.ErrConflict) || ctx.Err() != nil:
			return nil, apierr.Refused(err)
		}
		s.Leader.CatchUp(ctx, result.Revision) // an order has made a step at the same time
	}
}
