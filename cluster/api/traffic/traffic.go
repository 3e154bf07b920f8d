// Package traffic implements the operations that keep traffic flowing without a new configuration: draining nodes and
// servers, denying clients, purging caches, renewing certificates, and accepting changes from the registry.
package traffic

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/auditing"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/leader"
	"github.com/pharos-lb/pharos/cluster/api/nodestatus"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Service implements the calls that operate on traffic.
type Service struct {
	host.Host
	Liveness peers.Liveness
	Peers    *peers.Group
	Leader   *leader.Service
	Auditor  *auditing.Service
	Statuses *nodestatus.Service
}

const (
	defaultDrain = 30 * time.Second
	maxDrain     = 24 * time.Hour
)

// drainDeadline returns the deadline of a request, even if it is invalid.
func drainDeadline(d *durationpb.Duration) (time.Duration, error) {
	if d == nil {
		return defaultDrain, nil
	}
	deadline := d.AsDuration()
	if deadline < 0 || deadline > maxDrain {
		return deadline, status.Errorf(codes.InvalidArgument, "the drain deadline %v is invalid: it must be 0s to %v", deadline, maxDrain)
	}
	return deadline, nil
}

// Drain implements pharosv1.ControlServer.
func (s *Service) Drain(ctx context.Context, request *pharosv1.DrainRequest) (response *pharosv1.DrainResponse, err error) {
	deadline, err := drainDeadline(request.GetDeadline())
	defer func() {
		s.Auditor.LogChange(ctx, "drain", err, "deadline", deadline, "finished", response.GetFinished(), "cut", response.GetCut(), "force", request.GetForce())
	}()
	if err := cmp.Or(err, calls.CheckComment(request.GetComment())); err != nil {
		return nil, err
	}
	// This is marked before the others are asked, so that two nodes cannot count on each other.
	defer s.Statuses.MarkLeaving()()
	if !request.GetForce() {
		if err := s.MayLeave(ctx, s.Identity.Name(), "draining"); err != nil {
			return nil, err
		}
	}
	response, err = s.Node.Drain(ctx, deadline, request.GetTemporary())
	if err != nil {
		return nil, apierr.Definite(err)
	}
	return response, nil
}

// Undrain implements pharosv1.ControlServer.
func (s *Service) Undrain(ctx context.Context, request *pharosv1.UndrainRequest) (response *pharosv1.UndrainResponse, err error) {
	defer func() { s.Auditor.LogChange(ctx, "undrain", err) }()
	if err := calls.CheckComment(request.GetComment()); err != nil {
		return nil, err
	}
	if err := s.Node.Undrain(ctx, request.GetOnlyTemporary()); err != nil {
		return nil, apierr.Definite(err)
	}
	return &pharosv1.UndrainResponse{SiteDrained: s.Cluster.State().SiteDrain.Phase != fsm.SiteServing}, nil
}
