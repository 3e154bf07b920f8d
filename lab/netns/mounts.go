package netns

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/pharos-lb/pharos/lab/topo"
)

// planMounts returns the mounts by which a node sees the files that its topology binds. A
// bind mount needs an existing target. If a target does not exist on this machine, or cannot
// be seen, the lab first mounts a directory of its own over the target's directory. That directory has
// an empty placeholder for each target. Relative sources are relative to the directory sources.
// dir is the node's directory.
func planMounts(binds []topo.Bind, sources, dir string) ([]mount, error) {
	var over []string // directories that are replaced by one of the lab
	for _, b := range binds {
		parent := filepath.Dir(b.Target)
		if _, err := os.Stat(b.Target); err == nil || slices.Contains(over, parent) {
			continue
		}
		if info, err := os.Stat(parent); err != nil || !info.IsDir() {
			return nil, fmt.Errorf("bind to %s: there is no directory %s on this machine", b.Target, parent)
		}
		if strings.Count(parent, "/") < 2 {
			return nil, fmt.Errorf("bind to %s: the file does not exist on this machine, and mounting a directory over %s would hide system files", b.Target, parent)
		}
		over = append(over, parent)
	}
	var mounts []mount
	for _, parent := range over {
		folder := filepath.Join(dir, "mnt", parent)
		if err := os.MkdirAll(folder, 0o755); err != nil {
			return nil, err
		}
		mounts = append(mounts, mount{Source: folder, Target: parent})
	}
	for _, b := range binds {
		source := b.Source
		if !filepath.IsAbs(source) {
			source = filepath.Join(sources, source)
		}
		info, err := os.Stat(source)
		if err != nil {
			return nil, fmt.Errorf("bind to %s: %w", b.Target, err)
		}
		if parent := filepath.Dir(b.Target); slices.Contains(over, parent) {
			if err := standIn(filepath.Join(dir, "mnt", b.Target), info.IsDir()); err != nil {
				return nil, err
			}
		}
		mounts = append(mounts, mount{Source: source, Target: b.Target, ReadOnly: b.ReadOnly})
	}
	return mounts, nil
}

// standIn creates an empty file or directory as the target of a mount.
func standIn(target string, folder bool) error {
	if folder {
		return os.MkdirAll(target, 0o755)
	}
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	return os.WriteFile(target, nil, 0o644)
}

// fstab returns the file that lists the mounts of a node, in the format of fstab(5). With it, one
// process makes all mounts. A process for each of them took longer than most commands on a router.
func (s *state) fstab(node string) string { return filepath.Join(labDir(s.Name), node+".fstab") }

// writeFstabs writes that file for each node.
func (s *state) writeFstabs() error {
	escape := strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`).Replace
	for node, mounts := range s.Mounts {
		var table []byte
		for _, m := range mounts {
			table = fmt.Appendf(table, "%s %s none %s\n", escape(m.Source), escape(m.Target), m.options())
		}
		if err := os.WriteFile(s.fstab(node), table, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// A router's sockets are in a directory such as /run/frr, over which each lab mounts one of its own. If this machine lacks that
// directory, the first lab creates it, and the last one that uses it removes it. Each lab lists such directories in its own
// state. No lab writes the state of another one, which may be coming up or going down at that moment.

// useMountPoint makes sure that a directory exists until the lab is removed. The caller has the lab's lock.
func (s *state) useMountPoint(dir string) error {
	if slices.Contains(s.MadeDirs, dir) {
		return nil
	}
	return s.withOthersMountPoints(func(used []string) error {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) && !slices.Contains(used, dir) {
			return nil // The directory belongs to this machine.
		}
		// Record the directory before it is created, so that it can be removed after a crash.
		s.MadeDirs = append(s.MadeDirs, dir)
		if err := s.write(); err != nil {
			return err
		}
		return os.MkdirAll(dir, 0o755)
	})
}

// releaseMountPoints removes the lab's mount points that no other lab uses. The caller has the lab's lock.
func (s *state) releaseMountPoints() error {
	if len(s.MadeDirs) == 0 {
		return nil
	}
	return s.withOthersMountPoints(func(used []string) error {
		for _, dir := range s.MadeDirs {
			if slices.Contains(used, dir) {
				continue
			}
			if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTEMPTY) {
				return err
			}
		}
		s.MadeDirs = nil
		return s.write()
	})
}

// withOthersMountPoints calls f with the mount points that the other labs list. No lab changes its list meanwhile.
func (s *state) withOthersMountPoints(f func(used []string) error) error {
	root, err := os.Open(stateRoot) // It stays, since it has the file of the lab's lock.
	if err != nil {
		return err
	}
	defer root.Close()
	if err := syscall.Flock(int(root.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", stateRoot, err)
	}
	labs, err := List()
	if err != nil {
		return err
	}
	var used []string
	for _, name := range labs {
		if other, err := readState(name); err == nil && name != s.Name {
			used = append(used, other.MadeDirs...)
		}
	}
	return f(used)
}
