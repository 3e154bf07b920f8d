package formation

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// stageDir is the data directory of a member of the proposed cluster.
func stageDir(dir string) string { return filepath.Join(formingDir(dir), "stage") }

// preparedFile has the ID of the proposed cluster. It is written last.
func preparedFile(dir string) string { return filepath.Join(stageDir(dir), "prepared") }

// prepared returns the ID of the cluster that the stage is complete for, or "".
func prepared(dir string) string {
	id, _ := os.ReadFile(preparedFile(dir))
	return string(id)
}

// Committing reports whether a process was killed in the middle of making the node in dir a member.
func Committing(dir string) bool {
	return !exists(security.Path(dir)) && store.Opened(dir) && prepared(dir) != ""
}

func discardStage(dir string) error {
	if err := os.Remove(preparedFile(dir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(stageDir(dir))
}

// completeStage adds the node file and the log to the identity in the stage.
func (p *peer) completeStage(snapshot []byte) error {
	stage := stageDir(p.dir)
	identity, err := security.Load(stage)
	if err != nil {
		return err
	}
	state, err := fsm.DecodeSnapshot(bytes.NewReader(snapshot))
	if err != nil {
		return fmt.Errorf("it cannot read the cluster's first state (%s): %s", err.Error(), sameRelease) // rootCause must keep the remedy
	}
	p.names = slices.Sorted(maps.Keys(state.Members))
	if err := nodefile.Write(stage, p.nodeFile()); err != nil {
		return err
	}
	if err := store.BeginTogether(store.Config{Dir: stage, Name: p.Name, Address: p.Address.String(), Logger: slog.New(slog.DiscardHandler)}, state); err != nil {
		return err
	}
	if err := errors.Join(atomicfile.SyncDir(formingDir(p.dir)), atomicfile.SyncDir(p.dir)); err != nil {
		return err
	}
	return atomicfile.Write(preparedFile(p.dir), []byte(identity.ClusterID()), 0o600)
}

// commit moves the stage into place. Moving the log is the point of no return, and the identity completes the node.
func commit(dir string) error {
	stage := stageDir(dir)
	if !store.Opened(dir) {
		if err := store.Move(stage, dir); err != nil {
			return err
		}
	}
	if file := filepath.Join(dir, nodefile.FileName); !exists(file) { // otherwise it is the operator's
		if err := os.Rename(filepath.Join(stage, nodefile.FileName), file); err != nil {
			return err
		}
	}
	if err := os.Rename(security.Path(stage), security.Path(dir)); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}
