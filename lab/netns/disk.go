package netns

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// MinDisk is the smallest size of a separate disk for a node's data. A node keeps some space
// in reserve, and would never serve with a smaller disk.
const MinDisk = 64 << 20

// CheckDisk returns an error if a disk of this size is too small for a node. 0 means that
// there is no separate disk.
func CheckDisk(size uint64) error {
	if size > 0 && size < MinDisk {
		return fmt.Errorf("a node's disk of %d bytes is too small: the minimum is %d", size, MinDisk)
	}
	return nil
}

// MountDisk mounts a separate disk in memory on the directory of a node's data. Drills can fill
// it without filling this machine's disk. If the size is 0, MountDisk does nothing.
func MountDisk(ctx context.Context, dir string, size uint64) error {
	if size == 0 {
		return nil
	}
	mount, err := lookTool("mount")
	if err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, mount, "-t", "tmpfs", "-o", fmt.Sprintf("size=%d", size), "pharos-lab", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("make a disk at %s: %w: %s", dir, err, bytes.TrimSpace(out))
	}
	return nil
}

// UnmountDisk unmounts the disk, if there is one. It checks what is mounted, and does not
// rely on the lab's state, which an older version may have written.
func UnmountDisk(dir string) error {
	err := syscall.Unmount(dir, 0)
	// EINVAL: nothing is mounted there.
	if err != nil && !errors.Is(err, syscall.EINVAL) && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("unmount the disk at %s: %w", dir, err)
	}
	return nil
}

// OnOtherDisks reports whether two directories are on different disks.
func OnOtherDisks(a, b string) bool {
	var one, other syscall.Stat_t
	return syscall.Stat(a, &one) == nil && syscall.Stat(b, &other) == nil && one.Dev != other.Dev
}

// HasOwnDisk reports whether a node has a separate disk for its data.
func (l *Lab) HasOwnDisk(node string) bool { return OnOtherDisks(l.NodeDir(node), l.Dir()) }
