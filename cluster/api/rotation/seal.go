package rotation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// maxSealed is the size of the longest value that Seal takes. Sealed, it still fits into the key of a certificate.
const maxSealed = 32 << 10

// Seal implements pharosv1.ControlServer.
func (s *Service) Seal(ctx context.Context, request *pharosv1.SealRequest) (*pharosv1.SealResponse, error) {
	defer s.LockSealing()()
	state, owner, value := s.Cluster.State(), request.GetOwner(), request.GetValue()
	rotates := slices.ContainsFunc(state.Rotations(), func(r fsm.Rotation) bool { return r.Secret == fsm.ClusterKey })
	switch {
	case value == "" || len(value) > maxSealed:
		return nil, status.Errorf(codes.InvalidArgument, "the value has %d bytes: it must have 1 to %d", len(value), maxSealed)
	case strings.HasPrefix(value, credential.SealedPrefix):
		return nil, status.Error(codes.InvalidArgument, "the value is sealed already: give the secret in clear text")
	case rotates || state.Rekeying(): // The value would be sealed with the very key that may have leaked.
		return nil, status.Error(codes.FailedPrecondition, `the cluster is replacing its key for secrets: try again when "pharos status" shows no warning about it`)
	}
	if err := s.keepGitKey(ctx); err != nil {
		return nil, err
	}
	return &pharosv1.SealResponse{Sealed: s.Identity.SealForGit(state, owner, value)}, nil
}

// keepGitKey makes sure that the state has the key with which values for Git are sealed now.
func (s *Service) keepGitKey(ctx context.Context) error {
	for {
		put, err := s.Identity.KeepGitKey(s.Cluster.State(), time.Now())
		if put == nil {
			return err
		}
		result, err := s.Leader.Propose(ctx, fsm.Command{By: s.Identity.Name(), PutKeys: put})
		if err == nil && errors.Is(result.Err(), fsm.ErrConflict) { // Another member may have been first.
			if s.Leader.CatchUp(ctx, 0); s.Cluster.State().Keys[fsm.GitKeys].Version != put.Base {
				continue
			}
		}
		return cmp.Or(err, apierr.Refused(result.Err()))
	}
}

// keepGitKeyForRotation does keepGitKey before the cluster key is replaced. Seal has usually done so, but a restored
// backup may be older than that call. A cluster that has a member of the previous release has sealed nothing, and
// must still be able to rotate.
func (s *Service) keepGitKeyForRotation(ctx context.Context) error {
	state := s.Cluster.State()
	put, err := s.Identity.KeepGitKey(state, time.Now())
	if err != nil { // These keys are lost already, and must not keep the cluster key from being replaced.
		s.Logger.Error("values that were sealed for Git must be sealed again", "error", err)
	}
	if put == nil || s.Leader.Builds.CanRead(ctx, state, fsm.Command{PutKeys: put}) != nil && len(state.Keys[fsm.GitKeys].Keys) == 0 {
		return nil
	}
	return s.keepGitKey(ctx)
}
