package rotation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// RunStep carries out this node's part of the present step of a rotation, and tells the cluster. do
// must be able to carry out a step again. If no rotation runs, TakePart does nothing.
func (s *Service) RunStep(ctx context.Context, do func(fsm.Rotation) error) error {
	if s.Cluster.State().Rotation == nil {
		return nil
	}
	// A node that reads its log again sees rotations that ended long ago. It must not go back to
	// their secrets.
	if reason := s.Leader.Behind(ctx, 0); reason != "" {
		return errors.New(reason)
	}
	state, self := s.Cluster.State(), s.Identity.Name()
	if _, member := state.Members[self]; state.Rotation == nil || !member {
		return nil
	}
	runs := *state.Rotation
	if runs.Secret == fsm.ClusterKey && runs.Step == fsm.StepLearn {
		if err := s.keepGitKeyForRotation(ctx); err != nil {
			return fmt.Errorf("keep the key of sealed values: %w", err)
		}
	}
	if runs.Secret == fsm.ClusterKey && runs.Step == fsm.StepForget {
		if err := s.reseal(ctx); err != nil {
			return err
		}
		s.awaitSealed()
	}
	if runs.Secret == fsm.Authority && runs.Step == fsm.StepForget {
		if err := s.revokeAPITokensUntil(ctx, runs.Begun); err != nil {
			return err
		}
	}
	if err := do(runs); err != nil {
		return err
	}
	if runs.Secret == fsm.ClusterKey && runs.Step == fsm.StepUse {
		s.awaitSealed()
	}
	if !slices.Contains(runs.Waits(state.Members), self) && !runs.Due(state.Members, time.Now()) {
		return nil
	}
	result, err := s.Leader.Propose(ctx, fsm.Command{By: self, StepRotation: &fsm.StepRotation{ID: runs.ID, Node: self, Step: runs.Step}})
	if err := cmp.Or(err, result.Err()); err != nil {
		return fmt.Errorf("tell the cluster that step %d is done: %w", runs.Step, err)
	}
	return nil
}

// reseal has the secrets in the state encrypted with the new key. All members use that one, so no other
// secret comes in with the old one any more: see also fsm.Rotation.Resealed.
func (s *Service) reseal(ctx context.Context) error {
	for {
		outdated := s.Identity.Outdated(s.Cluster.State())
		if len(outdated) == 0 {
			return nil
		}
		result, err := s.Leader.Propose(ctx, fsm.Command{By: s.Identity.Name(), Reseal: &fsm.Reseal{Secrets: outdated}})
		if err := cmp.Or(err, result.Err()); err != nil {
			return fmt.Errorf("encrypt the cluster's secrets with the new key: %w", err)
		}
	}
}

// revokeAPITokensUntil revokes the tokens of the old CA, which are those that were made until the
// rotation began: see CreateAPIToken. Nothing else would end them, since a token is not signed.
func (s *Service) revokeAPITokensUntil(ctx context.Context, begun time.Time) error {
	for name := range s.Cluster.State().APITokens {
		// Meanwhile, another member may have revoked the token, and a new one may have its name.
		if t := s.Cluster.State().APITokens[name]; t.Created.After(begun) || t.Revoked != nil || !time.Now().Before(t.Expires) {
			continue
		}
		result, err := s.Leader.Propose(ctx, fsm.Command{By: s.Identity.Name(), ChangeAPIToken: &fsm.ChangeAPIToken{Revoke: name}})
		if err := cmp.Or(err, result.Err()); err != nil {
			return fmt.Errorf("revoke the token %s of the old CA: %w", name, err)
		}
	}
	return nil
}

// LockSealing must be called before secrets of a request are encrypted. release must be called once the
// request's command was carried out.
func (s *Service) LockSealing() (release func()) {
	s.sealing.RLock()
	return sync.OnceFunc(s.sealing.RUnlock)
}

// awaitSealed waits until the secrets that calls have encrypted before are in the log. So the next step
// of a rotation finds them there.
func (s *Service) awaitSealed() {
	s.sealing.Lock()
	defer s.sealing.Unlock()
}
