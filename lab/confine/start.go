package confine

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/subprocess"
)

// Start starts a command under the unit, in the network namespace of the calling thread. The command and all that it
// starts get no capability and no hard limit of open files beyond this process's. In a user namespace that has only
// one user, the command stays root there, with the capabilities of the unit's user.
func (u *Unit) Start(cmd *exec.Cmd, files Files) error {
	if cmd.Err != nil {
		return cmd.Err
	}
	if err := u.wrap(cmd); err != nil {
		return err
	}
	for _, s := range u.services {
		if err := s.await(files); err != nil {
			return fmt.Errorf("pharos %s has not started: %w", s.Name, err)
		}
		cmd.Env = append(cmd.Env, s.variable+"="+s.socket(files))
	}
	network, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer network.Close()
	// Linux keeps namespaces, credentials and filters for each thread, and a new process inherits those of its parent thread.
	return subprocess.OnSpareThread(func() error {
		if err := unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter the node's network: %w", err)
		}
		if err := u.confineThread(files); err != nil {
			return fmt.Errorf("apply the systemd unit: %w", err)
		}
		return cmd.Start()
	})
}

// uid returns the ID of the user that the node runs as.
func (u *Unit) uid() int {
	if u.ownUser && hasUser() {
		return UID
	}
	return 0
}

// wrap lets a shell set the limits before it becomes the command, since a thread cannot have limits of its own.
func (u *Unit) wrap(cmd *exec.Cmd) error {
	var files, memory unix.Rlimit
	if err := errors.Join(unix.Getrlimit(unix.RLIMIT_NOFILE, &files), unix.Getrlimit(unix.RLIMIT_MEMLOCK, &memory)); err != nil {
		return fmt.Errorf("read the limits of this process: %w", err)
	}
	// The shell can only lower a hard limit. Without CAP_SYS_RESOURCE, this process cannot raise it either.
	raised := unix.Rlimit{Cur: memory.Cur, Max: max(memory.Max, u.lockedMemory.Max)}
	if unix.Setrlimit(unix.RLIMIT_MEMLOCK, &raised) == nil {
		memory = raised
	}
	script := ulimit("n", u.openFiles, files.Max, 1) + ulimit("l", u.lockedMemory, memory.Max, 1024) + `exec "$@"`
	cmd.Args = append([]string{"sh", "-ec", script, "sh", cmd.Path}, cmd.Args[1:]...)
	cmd.Path = "/bin/sh"
	cmd.Env = slices.DeleteFunc(cmd.Environ(), func(variable string) bool { // These name directories of the caller.
		return strings.HasPrefix(variable, "HOME=") || strings.HasPrefix(variable, "TMPDIR=") || strings.HasPrefix(variable, "XDG_")
	})
	cmd.Dir = "/"
	return nil
}

// ulimit returns the shell's commands that set a limit, which the shell counts in multiples of unit.
func ulimit(flag string, limit unix.Rlimit, most, unit uint64) string {
	format := func(n uint64) string {
		if min(n, most) == unix.RLIM_INFINITY {
			return "unlimited"
		}
		return strconv.FormatUint(min(n, most)/unit, 10)
	}
	return fmt.Sprintf("ulimit -%[1]s %[2]s; ulimit -S -%[1]s %[3]s; ", flag, format(limit.Max), format(limit.Cur))
}

func (u *Unit) confineThread(files Files) error {
	uid := u.uid()
	if err := files.prepare(uid, u.stateMode); err != nil {
		return err
	}
	unix.Umask(u.umask)
	if err := u.dropPrivileges(uid); err != nil {
		return err
	}
	if err := unix.Access(files.Program, unix.X_OK); err != nil {
		return fmt.Errorf("the unit's user cannot run %[1]s: %[2]w: run `chmod a+rx %[1]s`", files.Program, err)
	}
	program, err := u.filter.program()
	if err != nil {
		return err
	}
	if u.noNewPrivileges || len(program) > 0 { // A filter requires it.
		if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return fmt.Errorf("set NoNewPrivileges: %w", err)
		}
	}
	if len(program) == 0 {
		return nil
	}
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: (*unix.SockFilter)(unsafe.Pointer(&program[0]))}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&filter))); errno != 0 {
		return fmt.Errorf("load the system call filter: %w", errno)
	}
	return nil
}

// hasUser reports whether UID exists in this user namespace (user_namespaces(7)).
func hasUser() bool {
	ranges, err := os.ReadFile("/proc/self/uid_map")
	if err != nil {
		return true // The kernel has no user namespaces.
	}
	for line := range strings.Lines(string(ranges)) {
		var first, outside, count uint64
		if _, err := fmt.Sscan(line, &first, &outside, &count); err == nil && first <= UID && UID < first+count {
			return true
		}
	}
	return false
}

// dropPrivileges gives the calling thread the unit's user and capabilities.
func (u *Unit) dropPrivileges(uid int) error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var halves [2]unix.CapUserData
	if err := unix.Capget(&header, &halves[0]); err != nil {
		return fmt.Errorf("read the capabilities: %w", err)
	}
	bounding := u.bounding & (capabilitySet(halves[0].Permitted) | capabilitySet(halves[1].Permitted)<<32)
	ambient := u.ambient & bounding
	permitted := bounding
	if u.ownUser {
		permitted = ambient
	}
	if uid == 0 {
		bounding = permitted // Each program that root runs gets the whole bounding set.
	}
	for c := range uintptr(64) {
		if bounding.has(c) {
			continue
		}
		if err := unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0); err != nil && !errors.Is(err, unix.EINVAL) { // EINVAL: there is no such one
			return fmt.Errorf("drop capability %d: %w", c, err)
		}
	}
	if uid != 0 {
		if err := becomeUser(); err != nil {
			return fmt.Errorf("become user %d: %w", UID, err)
		}
	}
	for i := range halves {
		half := uint32(permitted >> (32 * i))
		halves[i] = unix.CapUserData{Effective: half, Permitted: half, Inheritable: uint32(ambient >> (32 * i))}
	}
	if err := unix.Capset(&header, &halves[0]); err != nil {
		return fmt.Errorf("set the capabilities: %w", err)
	}
	for c := range uintptr(64) {
		if !ambient.has(c) {
			continue
		}
		if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, c, 0, 0); err != nil {
			return fmt.Errorf("make capability %d ambient: %w", c, err)
		}
	}
	return nil
}

// becomeUser uses raw system calls, because Go's wrappers change all threads.
func becomeUser() error {
	for _, call := range [][4]uintptr{
		{unix.SYS_PRCTL, unix.PR_SET_KEEPCAPS, 1},
		{unix.SYS_SETGROUPS},
		{unix.SYS_SETRESGID, UID, UID, UID},
		{unix.SYS_SETRESUID, UID, UID, UID},
	} {
		if _, _, errno := unix.RawSyscall(call[0], call[1], call[2], call[3]); errno != 0 {
			return errno
		}
	}
	return nil
}
