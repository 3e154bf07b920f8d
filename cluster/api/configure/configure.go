// Package configure applies, edits and returns the configuration, with its history and backups.
package configure

import (
	"cmp"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/auditing"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/leader"
	"github.com/pharos-lb/pharos/cluster/api/outage"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/prepare"
	"github.com/pharos-lb/pharos/cluster/api/redact"
	"github.com/pharos-lb/pharos/cluster/api/rotation"
	"github.com/pharos-lb/pharos/cluster/api/traffic"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/advice"
	"github.com/pharos-lb/pharos/cluster/config/editor"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Service implements the calls that read and change the configuration.
type Service struct {
	host.Host
	Redactor *redact.Redactor
	Peers    *peers.Group
	Builds   *compat.Builds
	Preparer *prepare.Preparer
	Leader   *leader.Service
	Auditor  *auditing.Service
	Rotator  *rotation.Service
	Traffic  *traffic.Service
}

// Apply implements pharosv1.ControlServer. The node that gets the request parses the document,
// and lists the changes from the newest version that it knows. A later request replaces the
// configuration of an earlier one, unless it has a base.
func (s *Service) Apply(ctx context.Context, request *pharosv1.ApplyRequest) (response *pharosv1.ApplyResponse, err error) {
	if !request.GetDryRun() {
		defer func() {
			s.Auditor.LogChange(ctx, "apply", err, "file", request.GetFile(), "version", response.GetVersion(), "changes", len(response.GetChanges()))
		}()
	}
	if n := len(request.GetDocument()); n > yamldoc.MaxDocument {
		return nil, status.Errorf(codes.InvalidArgument, "the document has %d bytes: at most %d are allowed", n, yamldoc.MaxDocument)
	}
	return s.apply(ctx, request, func() (config.Config, int, error) {
		config, err := s.Preparer.Requested(ctx, request)
		return config, len(request.GetDocument()), err
	})
}

// apply carries out a request. prepare returns the new configuration with sealed secrets, and the size of its document.
func (s *Service) apply(ctx context.Context, request *pharosv1.ApplyRequest, prepare func() (config.Config, int, error)) (*pharosv1.ApplyResponse, error) {
	timeout, err := calls.WaitTimeout(request.GetWaitTimeout())
	if err != nil {
		return nil, err
	}
	note, err := calls.Note(ctx, request.GetComment())
	if err != nil {
		return nil, err
	}
	note.Comment = calls.Comment(request) // The limit applies only to the caller's own words.
	release := s.Rotator.LockSealing()
	defer release()
	config, size, err := prepare()
	if err != nil {
		return nil, err
	}
	state := s.Cluster.State()
	present := state.Snapshot
	config = state.Renewed(config)
	if request.GetDryRun() {
		config = redact.WithoutGuesses(ctx, config, present.Config)
	}
	response := &pharosv1.ApplyResponse{Version: present.Version, Changes: view.Changes(present.Config, config)}
	response.Warnings = advice.ForChange(present.Config, config, s.Peers.NodeNames(state))
	if request.GetDryRun() {
		if err := s.Preparer.CheckBase(state, config, request.Base, request.GetDocument(), request.GetForce()); err != nil {
			return nil, err
		}
		return response, nil
	}
	command := fsm.Command{By: calls.Caller(ctx), Note: note, ApplyConfig: &fsm.ApplyConfig{Config: config, Base: request.Base}}
	result, err := s.submitConfig(ctx, command, request, size)
	if err := cmp.Or(err, apierr.Refused(result.Err())); err != nil {
		return nil, err
	}
	release()
	response.Version = result.Version
	if request.GetWait() && result.Version > 0 { // every node starts with version 0
		response.Nodes = s.Peers.AwaitRevision(ctx, result.Revision, timeout)
	}
	return response, nil
}

// submitConfig has the leader carry out a command with the configuration of a request.
func (s *Service) submitConfig(ctx context.Context, command fsm.Command, request *pharosv1.ApplyRequest, size int) (fsm.Result, error) {
	if request.Base != nil {
		return s.Leader.ProposeLarge(ctx, command, size)
	}
	var allowed func(fsm.State) error
	if from, said := s.Preparer.MadeFrom(request.GetDocument()); said && !request.GetForce() {
		allowed = func(state fsm.State) error { return history.CheckUndo(state, from, command.ApplyConfig.Config) }
	}
	return s.Leader.Overwrite(ctx, command, size, allowed)
}

const (
	// maxValue is the size of the longest value that Set reads. Linux has the same limit for one argument of a command (execve(2)).
	maxValue = 128 << 10
	// setTries is how often Set begins again because another change came first.
	setTries = 100
)

// Set implements pharosv1.ControlServer.
func (s *Service) Set(ctx context.Context, request *pharosv1.SetRequest) (response *pharosv1.ApplyResponse, err error) {
	if !request.GetDryRun() {
		defer func() {
			s.Auditor.LogChange(ctx, "set", err, "version", response.GetVersion(), "changes", len(response.GetChanges()))
		}()
	}
	edit := editor.Edit{Path: request.GetPath(), Value: request.GetValue(), Remove: request.GetRemove(), Add: request.GetAdd()}
	switch {
	case edit.Remove == (request.Value != nil), edit.Remove && edit.Add != "":
		return nil, status.Error(codes.InvalidArgument, "the request needs either a value or remove, and add needs a value")
	case max(len(edit.Path), len(edit.Value), len(edit.Add)) > maxValue:
		return nil, status.Errorf(codes.InvalidArgument, "a path or a value can have at most %d bytes: apply a whole document instead", maxValue)
	}
	for try := 1; ; try++ {
		var base uint64
		apply := &pharosv1.ApplyRequest{
			Base: &base, DryRun: request.GetDryRun(), Wait: request.GetWait(), WaitTimeout: request.GetWaitTimeout(), Comment: request.GetComment(),
		}
		response, err = s.apply(ctx, apply, func() (config.Config, int, error) {
			state := s.Cluster.State()
			base = state.Snapshot.Version
			config, size, err := s.Preparer.Edited(ctx, state.Snapshot.Config, edit)
			if err == nil && !request.GetForce() {
				err = s.Traffic.MayTakeOut(ctx, state, outage.TakenOutByEdit(state, config))
			}
			return config, size, err
		})
		if status.Code(err) != codes.FailedPrecondition || try == setTries {
			return response, err
		}
		if s.Leader.CatchUp(ctx, 0); s.Cluster.State().Snapshot.Version == base {
			return nil, err
		}
	}
}
