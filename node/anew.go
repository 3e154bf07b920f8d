package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

const (
	// anewFile exists while an operator waits for the running node to replace its store. It says by
	// what: anewAlone, or nothing for an empty store.
	anewFile  = "recover-request"
	anewAlone = "alone"
	// anewLimit is how long a request is valid. A node that starts much later must not follow it: the
	// other members may be back by then.
	anewLimit = 30 * time.Second
)

// RequestAnew asks the node that runs in dir to replace its store, and returns when it has done so. The
// node serves meanwhile. If alone is true, it becomes the only member of its cluster. Otherwise, it gets
// an empty store, and must not be a voter any more: see RenewStore. aside is the folder of the old store.
func RequestAnew(ctx context.Context, dir string, alone bool) (aside string, err error) {
	path, what := filepath.Join(dir, anewFile), ""
	if alone {
		what = anewAlone
	}
	if err := os.WriteFile(path, []byte(what), 0o600); err != nil {
		return "", fmt.Errorf("ask the running node to replace its log: %w", advise(dir, err))
	}
	before, _ := filepath.Glob(filepath.Join(dir, "raft.old-*"))
	ctx, cancel := context.WithTimeout(ctx, anewLimit)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		if kept, _ := filepath.Glob(filepath.Join(dir, "raft.old-*")); len(kept) > len(before) {
			return kept[len(kept)-1], nil // they are sorted by time
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return "", errors.Join(errors.New("the running node has not replaced its log: its own log says why"), os.Remove(path))
		}
	}
}

func askedAnew(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, anewFile))
	return err == nil && time.Since(info.ModTime()) < anewLimit
}

// followRequest replaces the store if an operator has asked for it. The store must be closed. If it fails,
// the old one is still there.
func (n *Node) followRequest() {
	path := filepath.Join(n.opts.Dir, anewFile)
	asked := askedAnew(n.opts.Dir)
	what, err := os.ReadFile(path)
	if err == nil {
		err = os.Remove(path) // first, so that it is followed once
	}
	if !asked || err != nil {
		return
	}
	if string(what) == anewAlone {
		_, err = BeginAnew(n.opts.Dir)
	} else {
		_, err = RenewStore(n.opts.Dir)
	}
	if err != nil {
		n.logger.Error("an operator asked to replace the raft log, but that failed", "error", err)
		return
	}
	n.logger.Warn("the raft log was replaced at an operator's request", "alone", string(what) == anewAlone)
}

// ErrRuns means that a node runs, and that its log works.
var ErrRuns = errors.New("the node is running and its log is intact, so there is nothing to recover")
