package localfile

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// nobody is the ID of the user and of the group that own no files.
const nobody = 65534

// ErrPrivileged means that the process cannot give up the file permissions of root.
var ErrPrivileged = errors.New("cannot read files as the user nobody: give the process CAP_SETUID and CAP_SETGID")

// AsNobody calls work with the file permissions of the user nobody, so that the kernel checks each directory, link and
// ACL on the way to a file. work must not start goroutines that open files. Files that it opens stay readable. A process
// that does not run as root keeps its own permissions, and needs [CheckPublic].
func AsNobody(work func() error) error {
	own := self()
	if !own.root {
		return work()
	}
	// The IDs belong to a thread. The runtime runs no other goroutine on a locked thread, and clones no thread from it.
	runtime.LockOSThread()
	var parentDeath int32 // A change of the IDs clears this signal (PR_SET_PDEATHSIG(2const)).
	_, _, _ = unix.RawSyscall(unix.SYS_PRCTL, unix.PR_GET_PDEATHSIG, uintptr(unsafe.Pointer(&parentDeath)), 0)
	defer func() {
		if err := become(0, own.group, own.groups, len(own.groups) > 0); err != nil && !unchanged(own) {
			return // The thread stays locked, so it ends with its goroutine.
		}
		if parentDeath != 0 {
			_ = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(parentDeath), 0, 0, 0) // the signal was valid before
		}
		runtime.UnlockOSThread()
	}()
	if err := become(nobody, nobody, nil, len(own.groups) > 0); err != nil {
		return fmt.Errorf("%w: %w", ErrPrivileged, err)
	}
	return work()
}

// unchanged reports whether the thread has the IDs of the process.
func unchanged(own identity) bool {
	user, _ := unix.SetfsuidRetUid(-1)
	group, _ := unix.SetfsgidRetGid(-1)
	groups, _ := unix.Getgroups()
	return user == 0 && group == own.group && len(groups) == len(own.groups)
}

// become sets the file system IDs of the thread. With a user other than root, the thread also loses the capabilities
// that override file permissions (capabilities(7)). Package syscall would set the groups of all threads.
func become(user, group int, groups []int, setGroups bool) error {
	if setGroups {
		if err := unix.Setgroups(groups); err != nil {
			return err
		}
	}
	// These calls report no errors. One with an invalid ID returns the present ID (setfsuid(2)).
	_, _ = unix.Setfsgid(group), unix.Setfsuid(user)
	isUser, _ := unix.SetfsuidRetUid(-1)
	isGroup, _ := unix.SetfsgidRetGid(-1)
	if isUser != user || isGroup != group {
		return syscall.EPERM
	}
	return nil
}

// identity has the IDs of the process.
type identity struct {
	root    bool
	service bool // It is not root, but has capabilities. An ordinary user may serve its private files.
	group   int
	groups  []int
}

var self = sync.OnceValue(func() identity {
	groups, _ := os.Getgroups() // cannot fail with a buffer of the right size
	// An ordinary user can be root in a user namespace that has no other user (user_namespaces(7)).
	users, _ := os.ReadFile("/proc/self/uid_map")
	mapped := strings.Fields(string(users))
	ordinary := len(mapped) == 3 && mapped[1] != "0" && mapped[2] == "1"
	var sets [2]unix.CapUserData
	unknown := unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]) != nil
	service := os.Geteuid() != 0 && (unknown || sets[0].Permitted|sets[1].Permitted != 0)
	return identity{root: os.Geteuid() == 0 && !ordinary, service: service, group: os.Getegid(), groups: groups}
})
