package fault

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/wait"
)

// Descriptors takes nearly all free file descriptors from a process, as in a process that
// leaks them. It lowers the limit (prlimit(2)), and goes on lowering it when the process
// closes files.
type Descriptors struct {
	Name string // for errors: "pharos serve of n2"
	Pid  func() (int, error)

	pid      int
	uid, gid uint32 // of the process
	before   unix.Rlimit
	stop     func()
}

// leftOpen is the number of connections that are opened and not used.
const leftOpen = 700

// DescriptorsUsedUp returns a fault that opens connections to a process without using them,
// and then lowers its limit to that number. command returns a command that runs pharos with
// these arguments on the machine of the process.
func DescriptorsUsedUp(limit *Descriptors, metrics netip.AddrPort, command func(ctx context.Context, args ...string) *exec.Cmd) Injector {
	idle := &Background{Command: func(ctx context.Context) *exec.Cmd {
		return command(ctx, "drill", "attack", "--kind", "flood", "--target", metrics.String(), "--connections", strconv.Itoa(leftOpen), "--duration", FailsafeLimit.String())
	}}
	return InTurn{Faults: Several{idle, limit.WithFailsafe()}, Apart: time.Second}
}

// leakEvery is how often the limit is lowered when the process has closed files.
const leakEvery = time.Second

// leaking returns the limit for a process that has these file descriptors open. It leaves a
// few free numbers below the limit for new files.
func leaking(open []int) uint64 {
	spare := min(40, len(open)/8)
	slices.Sort(open)
	limit := 0
	for _, fd := range open {
		if fd-limit > spare {
			break
		}
		spare -= fd - limit
		limit = fd + 1
	}
	return uint64(limit + spare)
}

// WithFailsafe returns the fault with a failsafe.
func (d *Descriptors) WithFailsafe() Injector {
	return &Failsafe{Injector: d, Fallback: func(ctx context.Context) (*exec.Cmd, error) {
		if err := d.remember(); err != nil {
			return nil, err
		}
		return exec.CommandContext(ctx, "setpriv", fmt.Sprint("--ruid=", d.uid), fmt.Sprint("--rgid=", d.gid), "--keep-groups",
			"prlimit", "--pid", strconv.Itoa(d.pid), fmt.Sprintf("--nofile=%d:%d", d.before.Cur, d.before.Max)), nil
	}}
}

func (d *Descriptors) remember() error {
	pid, err := d.Pid()
	var owner unix.Stat_t
	if err == nil {
		err = unix.Stat(fmt.Sprintf("/proc/%d", pid), &owner)
	}
	if err == nil {
		d.uid, d.gid = owner.Uid, owner.Gid
		err = d.prlimit(pid, nil, &d.before)
	}
	if err != nil {
		return fmt.Errorf("read the file descriptor limit of %s: %w", d.Name, err)
	}
	d.pid = pid
	return nil
}

// prlimit acts as the user of the process. Root would need CAP_SYS_RESOURCE, which it lacks in most containers.
func (d *Descriptors) prlimit(pid int, limit, before *unix.Rlimit) error {
	const unchanged = ^uintptr(0)
	return subprocess.OnSpareThread(func() error {
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESGID, uintptr(d.gid), unchanged, unchanged); errno != 0 {
			return errno
		}
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, uintptr(d.uid), unchanged, unchanged); errno != 0 {
			return errno
		}
		return unix.Prlimit(pid, unix.RLIMIT_NOFILE, limit, before)
	})
}

// Inject implements Injector.
func (d *Descriptors) Inject(context.Context) (Moment, error) {
	if d.pid == 0 {
		if err := d.remember(); err != nil {
			return Moment{}, err
		}
	}
	limit := d.before
	m, err := d.leak(&limit)
	if err != nil {
		return m, err
	}
	d.stop = wait.Go(context.Background(), func(ctx context.Context) { // it continues after this call
		for err == nil && wait.Pause(ctx, leakEvery) == nil {
			_, err = d.leak(&limit) // the process may have ended
		}
	})
	return m, nil
}

// leak lowers the limit to the number of files that the process has open now. It never raises
// the limit.
func (d *Descriptors) leak(limit *unix.Rlimit) (Moment, error) {
	entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", d.pid))
	if err != nil {
		return Moment{}, fmt.Errorf("count the descriptors of %s: %w", d.Name, err)
	}
	var open []int
	for _, e := range entries {
		if fd, err := strconv.Atoi(e.Name()); err == nil {
			open = append(open, fd)
		}
	}
	limit.Cur = min(limit.Cur, leaking(open))
	return d.set(*limit)
}

// Revert implements Injector.
func (d *Descriptors) Revert(context.Context) (Moment, error) {
	if d.pid == 0 {
		return Now(), nil
	}
	if d.stop != nil {
		d.stop()
	}
	m, err := d.set(d.before)
	if err == nil || err == unix.ESRCH { // the process has ended, so there is no limit to restore
		d.pid, err = 0, nil
	}
	return m, err
}

func (d *Descriptors) set(limit unix.Rlimit) (Moment, error) {
	m, err := timed(func() error { return d.prlimit(d.pid, &limit, nil) })
	if err != nil && err != unix.ESRCH {
		err = fmt.Errorf("set the file descriptor limit of %s to %d: %w", d.Name, limit.Cur, err)
	}
	return m, err
}
