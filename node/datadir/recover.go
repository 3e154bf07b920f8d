package datadir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// ErrRunning means that a node runs, and that its log works.
var ErrRunning = errors.New("the node is running and its log is intact, so there is nothing to recover")

// Recoverable returns an error if the node in dir runs and its store works, since there is
// nothing to recover then.
func Recoverable(dir string) error {
	if err := store.Unused(dir); errors.Is(err, store.ErrInUse) {
		return fmt.Errorf("%w; if the majority of the members is lost permanently, run \"pharos recover --dir %s --alone\"", ErrRunning, dir)
	} else if err != nil {
		return Advise(dir, err)
	}
	return nil
}

// RenewStore gives the node in dir an empty log. The node must not be a voter any more: see
// store.Renew.
func RenewStore(dir string) (aside string, err error) {
	c, err := nodefile.Load(dir)
	if err != nil {
		return "", err
	}
	aside, err = store.Renew(store.Config{Dir: dir, Name: c.Name, Address: c.Address})
	return aside, Advise(dir, err)
}

// Rebootstrap makes the node in dir the only member of its cluster: see store.Restore.
func Rebootstrap(dir string) (store.Restored, error) {
	c, err := nodefile.Load(dir)
	if err != nil {
		return store.Restored{}, err
	}
	restored, err := store.Restore(store.Config{Dir: dir, Name: c.Name, Address: c.Address})
	if err == nil {
		err = security.ForgetRemoval(dir)
	}
	return restored, Advise(dir, err)
}

// StoreFingerprint returns a text that changes when the store's files change.
func StoreFingerprint(dir string) string {
	var all strings.Builder
	for _, name := range []string{"", "log.db", "store.json", "snapshots"} {
		info, err := os.Stat(filepath.Join(dir, "raft", name))
		if err != nil {
			fmt.Fprintln(&all, err)
			continue
		}
		stat, _ := info.Sys().(*syscall.Stat_t)
		fmt.Fprintln(&all, stat.Ino, info.Size(), info.ModTime())
	}
	return all.String()
}

const (
	// requestFile exists while an operator waits for the running node to replace its store. It says by
	// what: requestAlone, or nothing for an empty store.
	requestFile  = "recover-request"
	requestAlone = "alone"
	// requestLimit is how long a request is valid. A node that starts much later must not follow it: the
	// other members may be back by then.
	requestLimit = 30 * time.Second
)

// RequestRecovery asks the node that runs in dir to replace its store, and returns when it has done so. The
// node serves meanwhile. If alone is true, it becomes the only member of its cluster. Otherwise, it gets
// an empty store, and must not be a voter any more: see RenewStore. aside is the directory of the old store.
func RequestRecovery(ctx context.Context, dir string, alone bool) (aside string, err error) {
	path, what := filepath.Join(dir, requestFile), ""
	if alone {
		what = requestAlone
	}
	if err := os.WriteFile(path, []byte(what), 0o600); err != nil {
		return "", fmt.Errorf("ask the running node to replace its log: %w", Advise(dir, err))
	}
	before, _ := filepath.Glob(filepath.Join(dir, "raft.old-*"))
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	tick := time.Tick(100 * time.Millisecond)
	for {
		if kept, _ := filepath.Glob(filepath.Join(dir, "raft.old-*")); len(kept) > len(before) {
			return kept[len(kept)-1], nil // they are sorted by time
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return "", errors.Join(errors.New("the running node has not replaced its log: its own log says why"), os.Remove(path))
		}
	}
}

// RecoveryRequested reports whether a request of RequestRecovery is waiting and has not expired.
func RecoveryRequested(dir string) bool {
	info, err := os.Stat(filepath.Join(dir, requestFile))
	return err == nil && time.Since(info.ModTime()) < requestLimit
}

// FollowRequest replaces the store if an operator has asked for it. The store must be closed. If it fails,
// the old one is still there.
func FollowRequest(dir string, logger *slog.Logger) {
	path := filepath.Join(dir, requestFile)
	asked := RecoveryRequested(dir)
	what, err := os.ReadFile(path)
	if err == nil {
		err = os.Remove(path) // first, so that it is followed once
	}
	if !asked || err != nil {
		return
	}
	if string(what) == requestAlone {
		_, err = Rebootstrap(dir)
	} else {
		_, err = RenewStore(dir)
	}
	if err != nil {
		logger.Error("an operator asked to replace the raft log, but that failed", "error", err)
		return
	}
	logger.Warn("the raft log was replaced at an operator's request", "alone", string(what) == requestAlone)
}
