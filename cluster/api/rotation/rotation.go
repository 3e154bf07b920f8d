// Package rotation replaces the secrets that all members share: the CA, the cluster key and the gossip key. It also
// seals values for Git, which outlast rotations.
package rotation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/access"
	"github.com/pharos-lb/pharos/cluster/api/auditing"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/leader"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Service starts rotations, and carries out this node's steps.
type Service struct {
	host.Host
	Peers   *peers.Group
	Leader  *leader.Service
	Auditor *auditing.Service
	Access  *access.Service

	// sealing is held by calls that have encrypted secrets which are not in the log yet.
	sealing sync.RWMutex
}

// Rotate implements pharosv1.ControlServer.
func (s *Service) Rotate(ctx context.Context, request *pharosv1.RotateRequest) (response *pharosv1.RotateResponse, err error) {
	if id := request.GetId(); id != "" {
		// A node that has just started may not know the rotation yet, and must not take it for ended.
		if s.progress(id).GetDone() {
			if _, current := s.Leader.CurrentState(ctx, false); !current {
				return &pharosv1.RotateResponse{Id: id}, nil
			}
		}
		return s.progress(id), nil
	}
	secret, grace := fsm.Rotated(request.GetSecret()), request.GetGrace().AsDuration()
	runs := s.Cluster.State().Rotation
	again := runs != nil && runs.Secret == secret
	if again && request.GetGrace() == nil {
		return s.progress(runs.ID), nil
	}
	defer func() { s.Auditor.LogChange(ctx, "rotate", err, "secret", secret, "grace", grace) }()
	if grace != 0 && secret != fsm.Authority {
		return nil, status.Errorf(codes.InvalidArgument, "only the members use the %s, so it needs no grace period", secret)
	}
	var begin *fsm.BeginRotation
	if again {
		begin = &fsm.BeginRotation{ID: runs.ID, Secret: secret, Sealed: runs.Sealed}
	} else {
		if err := s.mayRotate(s.Cluster.State()); err != nil {
			return nil, err
		}
		if secret == fsm.Authority && request.GetGrace() == nil {
			if err := s.withoutOperators(ctx); err != nil {
				return nil, err
			}
		}
		if begin, err = s.Identity.NewRotation(secret); err != nil {
			return nil, status.Error(codes.InvalidArgument, err.Error())
		}
	}
	begin.Grace = grace
	if err := s.Leader.CarryOut(ctx, fsm.Command{By: calls.Caller(ctx), BeginRotation: begin}); err != nil {
		return nil, err
	}
	return s.progress(begin.ID), nil
}

// withoutOperators returns an error if certificates or tokens of operators would end with the present
// CA.
func (s *Service) withoutOperators(ctx context.Context) error {
	answer, err := s.Access.ListOperators(ctx, nil)
	if err != nil {
		return err
	}
	var names []string
	for _, c := range answer.GetCertificates() {
		if !c.GetRevoked() && !slices.Contains(names, c.GetName()) {
			names = append(names, c.GetName())
		}
	}
	for name, t := range s.Cluster.State().APITokens {
		if t.Revoked == nil && time.Now().Before(t.Expires) {
			names = append(names, "token "+name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return status.Errorf(codes.FailedPrecondition, "the certificates and tokens of these operators become invalid when the old CA is retired: %s; nothing was changed: use --grace to give them time to get new ones, for example --grace 168h", strings.Join(names, ", "))
}

// mayRotate returns an error if a rotation runs, or if a member could not take part in one.
func (s *Service) mayRotate(state fsm.State) error {
	if state.Rekeying() {
		return status.Errorf(codes.FailedPrecondition, "%s; nothing was changed: try again when \"pharos status\" shows no warning about it", s.UnfinishedRemoval(state))
	}
	if runs := state.Rotation; runs != nil {
		return status.Errorf(codes.FailedPrecondition, "the rotation of another secret is not finished: run \"pharos %s rotate\", which resumes it and shows what it is waiting for; nothing was changed", runs.Secret)
	}
	if down := s.Peers.Down(state); len(down) > 0 {
		names := strings.Join(down, ", ")
		return status.Errorf(codes.FailedPrecondition, "every member must take part in a rotation, but no heartbeats arrive from %s; nothing was changed: start %s, or, if it is gone permanently, use \"pharos member remove\"", names, names)
	}
	return nil
}

// progress says how far a rotation is. One that is not in the state has ended.
func (s *Service) progress(id string) *pharosv1.RotateResponse {
	state := s.Cluster.State()
	answer := &pharosv1.RotateResponse{Id: id, Done: true, Step: int32(fsm.StepForget)}
	done := func(string) fsm.Step { return fsm.StepForget }
	for _, runs := range state.Rotations() {
		if runs.ID != id {
			continue
		}
		answer.Done, answer.Step, answer.Until = false, int32(runs.Step), view.Time(runs.Until)
		done = func(name string) fsm.Step { return runs.Done[name] }
	}
	down := s.Peers.Down(state)
	for _, name := range s.Peers.MemberNames(state) {
		answer.Members = append(answer.Members, &pharosv1.RotationMember{Name: name, Step: int32(done(name)), Alive: !slices.Contains(down, name)})
	}
	return answer
}

// Warnings returns warnings that say what a removal or a rotation waits for, if one is unfinished.
func (s *Service) Warnings() (warnings []string) {
	state := s.Cluster.State()
	if s.Identity.Removed() {
		return nil // its state ends at its removal
	}
	if text := s.UnfinishedRemoval(state); text != "" {
		warnings = append(warnings, text)
	}
	if state.Rotation == nil || state.Rotation.AfterRemoval {
		return warnings
	}
	waits := state.Rotation.Waits(state.Members)
	slices.SortFunc(waits, listing.Compare)
	text := fmt.Sprintf("\"pharos %s rotate\" has not finished", state.Rotation.Secret)
	if len(waits) > 0 {
		text += ", and is waiting for " + strings.Join(waits, ", ")
	} else if until := state.Rotation.Until; state.Rotation.Step == fsm.StepLearn && !until.IsZero() {
		text += ": the new secret takes effect at " + until.Format(time.RFC3339)
	}
	if down := s.Peers.Down(state); len(down) > 0 {
		names := strings.Join(down, ", ")
		text += fmt.Sprintf("; no heartbeats arrive from %s: start %s, or, if it is gone permanently, use \"pharos member remove\"", names, names)
	}
	return append(warnings, text)
}

// HeldUp says whether the replacement of the keys can only continue when a member is back.
func (s *Service) HeldUp(state fsm.State) bool {
	runs, exposed, down := state.Rotation, state.Rekey.Exposed(), s.Peers.Down(state)
	if runs == nil || runs.Secret == fsm.GossipKey && runs.Step < fsm.StepForget || len(exposed) > 0 && state.CanRekey(exposed[0]) {
		return false
	}
	return !slices.ContainsFunc(runs.Waits(state.Members), func(name string) bool { return !slices.Contains(down, name) })
}

// UnfinishedRemoval says what is left of the removals, or returns "".
func (s *Service) UnfinishedRemoval(state fsm.State) string {
	if _, noted := state.NotedRemoval(); noted {
		return "a removed node can still sign certificates and knows the cluster's keys, since a member runs an older build of pharos: upgrade all members, and the cluster finishes the removal"
	}
	if !state.Rekeying() {
		return ""
	}
	text := "the members are still replacing the keys that a removed node knows"
	if down := s.Peers.Down(state); len(down) > 0 {
		names := strings.Join(down, ", ")
		text += fmt.Sprintf(", and wait for %s: start %s, or, if it is permanently lost, use \"pharos member remove\"", names, names)
	} else if state.Rotation != nil {
		if late := slices.SortedFunc(slices.Values(state.Rotation.Waits(state.Members)), listing.Compare); len(late) > 0 {
			text += ", and wait for " + strings.Join(late, ", ")
		}
	}
	return text
}
