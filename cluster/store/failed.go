package store

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Failed returns a store that takes no part in the cluster. A node uses it if Open refuses its
// store, so that the node can still serve traffic. The store has an empty State, knows no
// leader, and returns err as its Failure. Its Run only waits for the end of the context.
func Failed(cfg Config, err error) *Store {
	cfg = cfg.withDefaults()
	return &Store{
		cfg: cfg, machine: newMachine(fsm.New(), cfg.Logger), failure: err, unopened: true,
		started: make(chan struct{}), ended: make(chan struct{}), leadersCh: make(chan struct{}), doubt: newDoubt(false),
	}
}

// Unopened says whether the store was made by Failed.
func (s *Store) Unopened() bool { return s.unopened }

// refuse closes all connections from other nodes until ctx ends, so that those nodes need not
// wait for an answer.
func (s *Store) refuse(ctx context.Context) {
	defer close(s.ended)
	stop := context.AfterFunc(ctx, func() { _ = s.cfg.Transport.Close() })
	defer stop()
	for {
		conn, err := s.cfg.Transport.Accept()
		if err != nil {
			break
		}
		_ = conn.Close()
	}
	<-ctx.Done()
}

// Repairable says whether an error of Open is about damaged or unreadable files. Then the node
// can serve without them. It is false if the store is in use by another process or belongs to
// another node.
func Repairable(err error) bool {
	return !errors.Is(err, ErrInUse) && !errors.Is(err, errOthers)
}

// errOthers means that the store belongs to another node.
var errOthers = errors.New("give this node its own directory, or its old name")

// Opened says whether the node in dir has a store, even if it is empty or damaged.
func Opened(dir string) bool {
	return exists(markerFile(raftDir(dir))) || exists(logFile(raftDir(dir)))
}

// Lost returns a *CorruptError if the node in dir has run a configuration before, but no longer
// has a store. Open would create an empty store, and the node would vote without knowing its
// earlier votes and the log entries that it had confirmed.
func Lost(dir string) error {
	if Opened(dir) || !exists(appliedName(dir)) && !exists(appliedPrevName(dir)) {
		return nil
	}
	return corrupt(logFile(raftDir(dir)), "it is missing")
}

// remedy tells the operator how to repair the store that a file belongs to.
func remedy(file string) string {
	dir := filepath.Dir(file)
	if i := strings.LastIndex(file, string(filepath.Separator)+"raft"); i > 0 {
		dir = file[:i]
	}
	return fmt.Sprintf("run \"pharos recover --dir %s\" on this machine: the node then copies the data from the other members; "+
		"if there are none, or the majority is lost permanently, run \"pharos recover --dir %s --alone\"", dir, dir)
}
