package confine

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Files are the files that a node needs. It reaches them even below a directory that only root may enter, such as /root.
type Files struct {
	Program string // absolute path of the binary, or of a symbolic link to it
	State   string // the node's directory, which is treated like the unit's StateDirectory
	Sockets string // directory for the sockets of the unit's services
	Fstab   string // optional: further mounts, in the format of fstab(5)
}

// prepare gives the calling thread a mount namespace in which a user can use the files.
func (f Files) prepare(uid int, stateMode fs.FileMode) error {
	if err := errors.Join(own(f.State, uid), os.Chmod(f.State, stateMode)); err != nil {
		return err
	}
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("create a mount namespace: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("make the mounts private: %w", err)
	}
	unix.Umask(0o022) // The thread has had its own since it got the namespace.
	if f.Fstab != "" {
		if out, err := exec.Command("mount", "--all", "--fstab", f.Fstab).CombinedOutput(); err != nil {
			return fmt.Errorf("mount the node's files: %w: %s", err, bytes.TrimSpace(out))
		}
	}
	if uid == 0 {
		return nil
	}
	binary, err := filepath.EvalSymlinks(f.Program)
	if err != nil {
		return err
	}
	paths := []string{f.State}
	if _, err := os.Stat(f.Sockets); err == nil { // A unit without services has none.
		paths = append(paths, f.Sockets)
	}
	for _, path := range []string{binary, f.Program} {
		if dir := filepath.Dir(path); !closed(dir) {
			path = dir // So an upgrade finds a binary that was built again.
		}
		paths = append(paths, path)
	}
	return reveal(paths)
}

// own gives a directory and its contents to a user. Like systemd, it looks no further if the user has the directory.
func own(dir string, uid int) error {
	var top unix.Stat_t
	if err := unix.Stat(dir, &top); err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	if int(top.Uid) == uid {
		return nil
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, uid, uid)
	})
}

// closed reports whether other users may not enter a directory.
func closed(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.Mode()&0o001 == 0
}

// reveal hides each closed directory above the paths behind an empty one, and mounts only the paths there again.
func reveal(paths []string) error {
	var sources []*os.File
	for _, path := range paths {
		source, err := os.OpenFile(path, unix.O_PATH, 0)
		if err != nil {
			return err
		}
		defer source.Close()
		sources = append(sources, source)
	}
	for _, source := range sources {
		if err := mountAgain(source.Name(), source); err != nil {
			return fmt.Errorf("let the unit's user reach %s: %w", source.Name(), err)
		}
	}
	return nil
}

func mountAgain(path string, source *os.File) error {
	var topmost string
	for dir := filepath.Dir(path); dir != "/"; dir = filepath.Dir(dir) {
		if closed(dir) {
			topmost = dir
		}
	}
	if topmost != "" {
		if err := unix.Mount("tmpfs", topmost, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755"); err != nil {
			return err
		}
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	info, err := source.Stat()
	if err != nil {
		return err
	}
	if info.IsDir() {
		err = os.MkdirAll(path, 0o755)
	} else {
		err = errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, nil, 0o644))
	}
	if err != nil {
		return err
	}
	return unix.Mount(fmt.Sprintf("/proc/thread-self/fd/%d", source.Fd()), path, "", unix.MS_BIND|unix.MS_REC, "")
}
