package programs

import (
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"runtime"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// nobody is the ID of the user and of the group that own no files.
const nobody = 65534

// Credential returns the IDs of a user, with all of its groups.
func Credential(name string) (*syscall.Credential, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return nil, fmt.Errorf("there is no user %q on this node", name)
	}
	groups, err := u.GroupIds()
	if err != nil {
		return nil, fmt.Errorf("the groups of %s cannot be read: %w", name, err)
	}
	number := func(id string) uint32 {
		n, _ := strconv.ParseUint(id, 10, 32) // IDs are numbers on Linux.
		return uint32(n)
	}
	is := &syscall.Credential{Uid: number(u.Uid), Gid: number(u.Gid)}
	for _, g := range groups {
		is.Groups = append(is.Groups, number(g))
	}
	return is, nil
}

// credential returns the IDs for a [Program.User], or nil if the program keeps those of this process.
func credential(name string) (*syscall.Credential, error) {
	own := os.Geteuid()
	if name == "" {
		if own != 0 {
			return nil, nil
		}
		return &syscall.Credential{Uid: nobody, Gid: nobody}, nil
	}
	is, err := Credential(name)
	if err != nil || own == 0 {
		return is, err
	}
	if own != int(is.Uid) {
		return nil, fmt.Errorf("it cannot be run as %s: for that, pharos must run as root, or as the service of its package", name)
	}
	return nil, nil
}

// startWithoutCapabilities starts a program without the ambient capabilities of this process, which every child would
// inherit (capabilities(7)). The set belongs to a thread. It is restored, since the successor of an upgrade needs it.
func startWithoutCapabilities(cmd *exec.Cmd) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for c := uintptr(0); ; c++ {
		set, err := unix.PrctlRetInt(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_IS_SET, c, 0, 0)
		if err != nil { // The kernel has no further capabilities.
			return cmd.Start()
		}
		if set == 0 {
			continue
		}
		if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_LOWER, c, 0, 0); err != nil {
			return err
		}
		defer func() { _ = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, c, 0, 0) }() // It is still permitted.
	}
}
