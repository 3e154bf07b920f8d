package localfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// CheckPublic returns an error that matches fs.ErrPermission unless the user nobody may read an open file too. A service
// that is not root cannot become nobody, and the kernel lets it open its own private files and those of its groups, such
// as the keys of certificates. So this checks the permissions of the file and of the directories above it.
func CheckPublic(f *os.File, info fs.FileInfo) error {
	if !self().service {
		return nil
	}
	refusal := func(path string) error {
		return fmt.Errorf("%s: %w: %s is closed to the user nobody", f.Name(), fs.ErrPermission, path)
	}
	path, err := locate(f)
	if err != nil {
		return fmt.Errorf("find the directory of %s: %w", f.Name(), err)
	}
	if !OpenToNobody(path, info) || isOfProcess(f) {
		return refusal(path)
	}
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		switch above, err := os.Stat(path); {
		case errors.Is(err, fs.ErrNotExist): // It has just been replaced.
		case err != nil:
			return err
		case !OpenToNobody(path, above):
			return refusal(path)
		}
	}
	return nil
}

// MayList reports whether the names in a directory that has passed CheckPublic are public too.
func MayList(dir *os.File, info fs.FileInfo) bool {
	if !self().service {
		return true
	}
	path, err := locate(dir)
	return err == nil && grantsNobody(path, info, unix.R_OK)
}

// OpenToNobody reports whether the user nobody may read a file, or enter it if it is a directory.
func OpenToNobody(path string, info fs.FileInfo) bool {
	if info.IsDir() {
		return grantsNobody(path, info, unix.X_OK)
	}
	return grantsNobody(path, info, unix.R_OK)
}

// grantsNobody reports whether the mode or the ACL of a file (acl(5)) gives a permission to the user nobody.
func grantsNobody(path string, info fs.FileInfo, permission uint32) bool {
	stat := info.Sys().(*syscall.Stat_t)
	switch {
	case stat.Uid == nobody:
		return stat.Mode>>6&permission != 0
	case stat.Mode&permission != 0:
		return true
	case stat.Mode>>3&permission == 0: // With an ACL, these bits are its mask.
		return false
	case stat.Gid == nobody:
		return true
	}
	const header, entry, namedUser, namedGroup = 4, 8, 2, 8 // linux/posix_acl_xattr.h
	acl := make([]byte, header+512*entry)
	n, _ := unix.Getxattr(path, "system.posix_acl_access", acl) // Most files have none.
	for at := header; at+entry <= n; at += entry {
		tag, granted := binary.LittleEndian.Uint16(acl[at:]), binary.LittleEndian.Uint16(acl[at+2:])
		if (tag == namedUser || tag == namedGroup) && binary.LittleEndian.Uint32(acl[at+4:]) == nobody {
			return uint32(granted)&permission != 0
		}
	}
	return false
}

// isOfProcess reports whether a file is in /proc, where a process may read more about itself than the modes say.
func isOfProcess(f *os.File) bool {
	var system unix.Statfs_t
	raw, err := f.SyscallConn()
	if err != nil {
		return true
	}
	closed := raw.Control(func(fd uintptr) { err = unix.Fstatfs(int(fd), &system) })
	return closed != nil || err == nil && system.Type == unix.PROC_SUPER_MAGIC
}
