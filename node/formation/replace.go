package formation

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// asidePrefix starts the name of a directory with the files of a node that was replaced.
const asidePrefix = "replaced-"

// replaceFile has the ID of the cluster that the node gives up. No node starts while it exists.
func replaceFile(dir string) string { return filepath.Join(formingDir(dir), "replace") }

// Replacing reports whether BeginReplace was called for dir, and FinishReplace has not succeeded yet.
func Replacing(dir string) bool {
	_, err := os.Stat(replaceFile(dir))
	return err == nil
}

// Runs reports whether a process has the log of the node in dir open.
func Runs(dir string) bool { return errors.Is(store.Unused(dir), store.ErrInUse) }

// Unused reports whether the log of a stopped node certainly has no other member, and has never had a configuration.
func Unused(dir string, file nodefile.Config) bool {
	applied, _, _ := store.LoadApplied(dir) // It only saves reading the log.
	if applied.Snapshot.Version > 0 || !store.Opened(dir) {
		return false
	}
	state, err := store.Peek(store.Config{Dir: dir, Name: file.Name, Address: file.Address})
	return err == nil && len(state.Members) == 1 && state.Snapshot.Version == 0
}

// BeginReplace keeps the node in dir from starting again. The caller stops the node, and calls FinishReplace or cancel.
func BeginReplace(dir, cluster string) (cancel func() error, err error) {
	if err := os.MkdirAll(formingDir(dir), 0o700); err != nil {
		return nil, err
	}
	return func() error { return clean(dir) }, atomicfile.Write(replaceFile(dir), []byte(cluster), 0o600)
}

// FinishReplace makes dir blank. It moves all files except those in keep to the directory aside, and continues where a
// killed process has stopped.
func FinishReplace(dir string, keep ...string) (aside string, err error) {
	cluster, err := os.ReadFile(replaceFile(dir))
	if err != nil {
		return "", err
	}
	if err := store.Unused(dir); err != nil {
		return "", err
	}
	aside = filepath.Join(dir, asidePrefix+string(cluster))
	if err := os.MkdirAll(aside, 0o700); err != nil {
		return "", err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	for _, e := range entries {
		name := e.Name()
		kept := slices.ContainsFunc(keep, func(file string) bool { return sameFile(file, filepath.Join(dir, name)) })
		if kept || name == nodefile.FormingDir || name == "lost+found" || strings.HasPrefix(name, asidePrefix) {
			continue
		}
		// The node may have joined the same cluster again since it was last replaced.
		if err := os.RemoveAll(filepath.Join(aside, name)); err != nil {
			return "", err
		}
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(aside, name)); err != nil {
			return "", err
		}
	}
	if err := atomicfile.SyncDir(dir); err != nil {
		return "", err
	}
	return aside, clean(dir)
}

func sameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}
