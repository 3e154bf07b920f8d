package netns

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sync/errgroup"
)

// emptyLab creates a lab that has only its state, and needs a mount point.
func emptyLab(name, mountPoint string) error {
	unlock, err := lock(name)
	if err != nil {
		return err
	}
	defer unlock()
	if err := os.MkdirAll(labDir(name), 0o755); err != nil {
		return err
	}
	s := &state{Name: name}
	if err := s.write(); err != nil {
		return err
	}
	return s.useMountPoint(mountPoint)
}

func TestTheLastLabRemovesASharedMountPoint(t *testing.T) {
	needRoot(t)
	shared, own := filepath.Join(t.TempDir(), "frr"), t.TempDir()
	// List returns the last lab before all labs of other tests.
	first, last, other := uniqueName("first"), "0"+uniqueName("last"), uniqueName("other")
	if err := errors.Join(emptyLab(first, shared), emptyLab(last, shared), emptyLab(other, own)); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(labDir(last), "state.json")
	before, err := os.Stat(file)
	if err := errors.Join(err, Down(t.Context(), first)); err != nil {
		t.Error(err)
	}
	if after, err := os.Stat(file); err != nil || !os.SameFile(before, after) {
		t.Errorf("one lab has replaced the state of another one, without its lock (%v)", err)
	}
	if _, err := os.Stat(shared); err != nil {
		t.Errorf("a lab still needs its mount point: %v", err)
	}
	if err := Down(t.Context(), last); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(shared); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the mount point has outlived the labs that used it (%v)", err)
	}
	if err := Down(t.Context(), other); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(own); err != nil {
		t.Errorf("a lab has removed a directory that no lab created: %v", err)
	}
}

func TestLabsComeAndGoAtTheSameTime(t *testing.T) {
	needRoot(t)
	shared := filepath.Join(t.TempDir(), "frr")
	var group errgroup.Group
	for i := range 4 {
		name := uniqueName(fmt.Sprint("together", i))
		group.Go(func() error {
			for range 100 {
				if err := emptyLab(name, shared); err != nil {
					return err
				}
				_, err := os.Stat(shared)
				if err := errors.Join(err, Down(t.Context(), name)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(shared); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the mount point has outlived all labs (%v)", err)
	}
}
