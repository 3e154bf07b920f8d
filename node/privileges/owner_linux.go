// Package privileges deals with a node that is not root. It lets root's commands work in the data directory of such a node,
// and finds what the settings need that the node's user may not do.
package privileges

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// User is the user of the packaged service.
const User = "pharos"

// identity has the IDs by which the kernel grants access to files.
type identity struct {
	user, group int
	groups      []int
}

// actor has the identities of root and of the owner while the process acts as the owner. Like the IDs, it belongs to the process.
var actor *struct{ caller, owner identity }

// ActAsOwner gives a process of root the file permissions of the owner of a data directory, until undo is called. So new
// files belong to the node, and no symbolic link that the node has planted leads to a file of root. The process keeps its
// network capabilities. For other users, and if the node itself runs as root, nothing changes.
func ActAsOwner(dir string) (undo func() error, err error) {
	owner, found := foreignOwner(dir)
	if !found || actor != nil {
		return func() error { return nil }, nil
	}
	groups, err := os.Getgroups()
	if err != nil {
		return nil, err
	}
	caller := identity{0, os.Getegid(), groups}
	if err := owner.assume(); err != nil {
		return nil, fmt.Errorf("act as user %d, who owns %s: %w: run the command as that user", owner.user, dir, err)
	}
	actor = &struct{ caller, owner identity }{caller, owner}
	return func() error {
		actor = nil
		return caller.assume()
	}, nil
}

// AsCaller calls read with the file permissions from before ActAsOwner. It is for files that the caller has named, and not for
// those that the node file names. No other goroutine may use the data directory meanwhile.
func AsCaller[T any](read func() (T, error)) (result T, err error) {
	if actor == nil {
		return read()
	}
	if err = actor.caller.assume(); err == nil {
		result, err = read()
	}
	if back := actor.owner.assume(); back != nil {
		return result, back
	}
	return result, err
}

// AsCallerIf is AsCaller if the caller has named the file, and otherwise only calls read.
func AsCallerIf[T any](named bool, read func() (T, error)) (T, error) {
	if named {
		return AsCaller(read)
	}
	return read()
}

// RefuseRoot returns an error if root would run the programs that files in a directory of the packaged service name.
func RefuseRoot(dir string) error {
	if owner, found := foreignOwner(dir); found && isService(owner.user) {
		return fmt.Errorf("%s belongs to the user %s, who could make root run any program through it", dir, User)
	}
	return nil
}

// foreignOwner returns the owner of dir, if this process is root and the directory is that of a node of another user.
func foreignOwner(dir string) (owner identity, found bool) {
	info, err := os.Stat(dir)
	if err != nil || os.Geteuid() != 0 || isRoots(info) {
		return identity{}, false
	}
	stat := info.Sys().(*syscall.Stat_t)
	owner = identity{user: int(stat.Uid), group: int(stat.Gid)}
	if isService(owner.user) {
		return owner, true
	}
	// Root may run a node in a directory of another user, such as a volume of a container.
	entries, _ := os.ReadDir(dir) // The command reports a directory that cannot be read.
	return owner, !slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		info, err := e.Info()
		return err == nil && isRoots(info)
	})
}

func isRoots(info fs.FileInfo) bool { return info.Sys().(*syscall.Stat_t).Uid == 0 }

func isService(id int) bool {
	u, err := user.Lookup(User)
	return err == nil && u.Uid == strconv.Itoa(id)
}

// assume sets the file system IDs of all threads. With a user other than root, they lose the capabilities that override file
// permissions (capabilities(7)).
func (i identity) assume() error {
	_, _, errno := syscall.AllThreadsSyscall(unix.SYS_SETFSGID, uintptr(i.group), 0, 0)
	if errno == syscall.ENOTSUP { // A build with cgo can only change the effective IDs, which suspends all capabilities.
		return errors.Join(syscall.Seteuid(0), syscall.Setgroups(i.groups), syscall.Setegid(i.group), syscall.Seteuid(i.user))
	}
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_SETFSUID, uintptr(i.user), 0, 0)
	// These calls report no errors. One with an invalid ID returns the present ID (setfsuid(2)).
	if now, _ := unix.SetfsuidRetUid(-1); now != i.user {
		return syscall.EPERM
	}
	return syscall.Setgroups(i.groups)
}
