package configure

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/pulse"
)

// This file seals credentials (config.Credential). A member of the previous release would send a sealed one to
// servers as it is. So they are stored in clear text until the last member is upgraded, and then the leader seals them.

const (
	// sealEvery is how often the leader looks whether it has credentials to seal.
	sealEvery = time.Second
	// sealAtOnce limits the bytes of credentials in one entry of the log.
	sealAtOnce = 4 << 20
)

// SealCredentials has the leader seal the credentials that the state has in clear text, until ctx ends.
func (s *Service) SealCredentials(ctx context.Context) {
	var clean cleanState
	failure := ""
	for {
		select {
		case <-pulse.After(sealEvery):
		case <-ctx.Done():
			return
		}
		state := s.Cluster.State()
		if leader, _ := s.Cluster.Leader(); leader != s.Identity.Name() || clean == cleanStateOf(state) || !s.Builds.OpensCredentials(ctx) {
			continue
		}
		found, err := s.sealSome(ctx, clean.without(state))
		switch {
		case err != nil && ctx.Err() == nil && err.Error() != failure:
			failure = err.Error()
			s.Logger.Warn("the credentials of the configuration are not sealed yet", "error", err)
		case !found:
			clean = cleanStateOf(state)
		}
	}
}

// cleanState identifies a state that has no credential in clear text. Only a new version or trial can add one.
type cleanState struct {
	version uint64
	trials  string // their IDs
}

func cleanStateOf(state fsm.State) cleanState {
	c := cleanState{version: state.Snapshot.Version}
	for _, t := range state.Trials() {
		c.trials += t.ID + " "
	}
	return c
}

// without returns a later state without the part of its history that is known to be clean, which may be large.
func (c cleanState) without(state fsm.State) fsm.State {
	state.History = slices.DeleteFunc(slices.Clone(state.History), func(r fsm.Record) bool { return r.Version <= c.version })
	return state
}

// sealSome seals credentials that a state has in clear text, and reports whether there were any.
func (s *Service) sealSome(ctx context.Context, state fsm.State) (found bool, err error) {
	defer s.Rotator.LockSealing()()
	forms, size := map[string]string{}, 0
	state.MapCredentials(func(c credential.Credential) string {
		if size < sealAtOnce && c.StoredSealed() && !c.Sealed() && c.Confidential() {
			if id := c.ID(); forms[id] == "" {
				forms[id] = s.Identity.SealSecret(credential.Purpose, c.Text)
				size += len(id) + len(forms[id])
			}
		}
		return c.Text
	})
	if len(forms) == 0 {
		return false, nil
	}
	result, err := s.Leader.ProposeLarge(ctx, fsm.Command{By: s.Identity.Name(), Reseal: &fsm.Reseal{Credentials: forms}}, size)
	if err := cmp.Or(err, result.Err()); err != nil {
		return true, fmt.Errorf("seal %d credentials: %w", len(forms), err)
	}
	s.Logger.Info("sealed the credentials that were stored in clear text", "credentials", len(forms))
	return true, nil
}
