// Package localfile limits which files of the machine a configuration can reach. Whoever may change the
// configuration does not thereby get the privileges of the nodes, nor the cluster's keys.
package localfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
)

// Directories is a set of directories that are off limits, with all that is below them. It identifies them by device and
// inode, so neither a symbolic link nor a bind mount leads into them. It is safe for concurrent use.
type Directories struct {
	what string

	mu  sync.RWMutex
	all []reserved
}

type reserved struct {
	path string
	info fs.FileInfo
}

// These sets belong to the process, as its privileges do. The node fills them before it serves.
var (
	// Data has the data directory. No file in it is sent to clients.
	Data = &Directories{what: "the node's data directory"}
	// Keys has the directory with the cluster's own keys. No certificate of the configuration is read from it.
	Keys = &Directories{what: "the directory with the cluster's own keys"}
)

// Add adds a directory, which must exist.
func (d *Directories) Add(path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, reserved{path, info})
	return nil
}

// present returns the directories as they are now, since one may have been replaced. If the caller may not look at
// one, it is returned as it was.
func (d *Directories) present() (all []fs.FileInfo) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, r := range d.all {
		if now, err := os.Stat(r.path); err == nil {
			all = append(all, now)
		} else if !errors.Is(err, fs.ErrNotExist) {
			all = append(all, r.info)
		}
	}
	return all
}

// Has reports whether a directory is one of the set itself.
func (d *Directories) Has(info fs.FileInfo) bool { return among(d.present(), info) }

func among(all []fs.FileInfo, info fs.FileInfo) bool {
	return slices.ContainsFunc(all, func(one fs.FileInfo) bool { return os.SameFile(one, info) })
}

// Check returns an error that matches fs.ErrPermission if an open file is in one of the directories. It asks the kernel
// where the file is (proc_pid_fd(5)), so a link that changes after the file was opened makes no difference.
func (d *Directories) Check(f *os.File) error {
	path, err := locate(f)
	if err != nil {
		return fmt.Errorf("find the directory of %s: %w", f.Name(), err)
	}
	for all := d.present(); ; path = filepath.Dir(path) {
		switch info, err := os.Stat(path); {
		case errors.Is(err, fs.ErrNotExist): // It has just been replaced.
		case err != nil:
			return err
		case among(all, info):
			return fmt.Errorf("%s: %w: it is in %s: move it elsewhere", f.Name(), fs.ErrPermission, d.what)
		}
		if path == filepath.Dir(path) {
			return nil
		}
	}
}

// locate returns the path of an open file, without symbolic links.
func locate(f *os.File) (path string, err error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return "", err
	}
	if closed := raw.Control(func(fd uintptr) { path, err = os.Readlink("/proc/self/fd/" + strconv.Itoa(int(fd))) }); closed != nil {
		return "", closed
	}
	return path, err
}
