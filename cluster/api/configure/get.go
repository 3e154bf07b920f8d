package configure

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Get implements pharosv1.ControlServer.
func (s *Service) Get(ctx context.Context, request *pharosv1.GetRequest) (*pharosv1.GetResponse, error) {
	state, owner := s.Cluster.State(), request.GetOwner()
	snapshot := state.Snapshot
	if request.Version != nil {
		var err error
		if snapshot, err = history.ConfigOf(history.Of(state, owner), request.GetVersion()); err != nil {
			return nil, err
		}
		if owner == config.Platform && request.GetAllOwners() { // The parts of all owners must be right.
			if snapshot, err = s.Cluster.State().Config(request.GetVersion()); err != nil {
				return nil, status.Error(codes.NotFound, err.Error())
			}
		}
	}
	snapshot = s.Written(state, snapshot)
	if owner != config.Platform || !request.GetAllOwners() {
		grant := snapshot.Config.Grant(owner)
		if snapshot.Config = snapshot.Config.Part(owner); grant != nil && request.GetKind() == diff.KindOwner && !request.GetDocument() {
			snapshot.Config.Owners = []config.Owner{*grant}
		}
	}
	config := s.Redactor.Config(ctx, snapshot.Config)
	if request.GetDocument() {
		return &pharosv1.GetResponse{Version: snapshot.Version, Owner: owner, Document: append([]byte(s.firstLine(snapshot.Version)), config.Excerpt()...)}, nil
	}
	data, err := configdoc.Containing(config, request.GetKind(), request.GetName()).MarshalJSON()
	if err != nil {
		return nil, status.Errorf(codes.Internal, "encode the configuration: %v", err)
	}
	return &pharosv1.GetResponse{Version: snapshot.Version, Owner: owner, ConfigJson: data}, nil
}

// firstLine returns the comment that a document begins with. It says which version the document was
// made from, so that applying it does not undo what others have changed meanwhile. If the cluster has gone on
// without this node, that is at most the last version that the cluster has, too.
func (s *Service) firstLine(version uint64) string {
	if parted := apierr.Parted(nil); errors.As(s.Cluster.Fault(), &parted) {
		version = min(version, parted.SharedVersion())
	}
	return fmt.Sprintf("# version %d of cluster %s; keep this line, and apply notices if somebody else has changed something since\n", version, s.Identity.ClusterID())
}

// History implements pharosv1.ControlServer.
func (s *Service) History(_ context.Context, request *pharosv1.HistoryRequest) (*pharosv1.HistoryResponse, error) {
	if err := history.ParsePage(request); err != nil {
		return nil, err
	}
	state := s.Cluster.State()
	response := history.Page(history.Of(state, request.GetOwner()).State, request)
	if request.Version == nil && request.GetOwner() == config.Platform {
		response.Drains = history.DrainsOfPage(s.Auditor.Drains(), state.History, request, response)
	}
	return response, nil
}

// Backup implements pharosv1.ControlServer.
func (s *Service) Backup(context.Context, *pharosv1.BackupRequest) (*pharosv1.BackupResponse, error) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if err := errors.Join(fsm.EncodeSnapshot(w, s.Cluster.State()), w.Close()); err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	return &pharosv1.BackupResponse{State: packed.Bytes()}, nil
}
