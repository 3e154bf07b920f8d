package netns

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"
)

// A router's sockets are in a folder such as /run/frr, over which each lab mounts one of its own. If this machine lacks that
// folder, the first lab creates it, and the last one that uses it removes it. Each lab lists such folders in its own
// state. No lab writes the state of another one, which may be coming up or going down at that moment.

// useMountPoint makes sure that a folder exists until the lab is removed. The caller has the lab's lock.
func (s *state) useMountPoint(dir string) error {
	if slices.Contains(s.MadeDirs, dir) {
		return nil
	}
	return s.withOthersMountPoints(func(used []string) error {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) && !slices.Contains(used, dir) {
			return nil // The folder belongs to this machine.
		}
		// Record the folder before it is created, so that it can be removed after a crash.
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
