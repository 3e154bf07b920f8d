package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// Enter runs this program again, with args, in new network, process and mount namespaces. So
// the benchmark changes nothing outside. Without root, it also uses a user namespace. Enter
// returns the exit code.
func Enter(ctx context.Context, program string, args []string) (int, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = nil, os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	attr := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if os.Geteuid() != 0 {
		attr.Cloneflags |= syscall.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	cmd.SysProcAttr = attr
	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		return exit.ExitCode(), nil
	case err != nil:
		return 0, fmt.Errorf("create the benchmark's namespaces: %w: run it as root, or allow user namespaces", err)
	}
	return 0, nil
}

// Settle prepares the namespaces that Enter has created.
func Settle() error {
	if os.Getpid() != 1 {
		return errors.New("the benchmark must run in its own namespaces: call Enter first")
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make mounts private: %w", err)
	}
	if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return fmt.Errorf("mount /proc: %w", err)
	}
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		return fmt.Errorf("set lo up: %w: %s", err, out)
	}
	// Ports in TIME-WAIT outlast a turn. With some 14,000 of them, the search for a free one slows the client down to
	// a twentieth, and later turns measure only that.
	if err := os.WriteFile("/proc/sys/net/ipv4/tcp_max_tw_buckets", []byte("4096"), 0); err != nil {
		return fmt.Errorf("limit the ports in TIME-WAIT: %w", err)
	}
	// BBR paces large transfers with timers, which made them up to three times as dear and hid the proxies' own cost. Reno paces
	// as little as CUBIC, and it is the only algorithm that each kernel allows in a namespace (tcp(7), tcp_allowed_congestion_control).
	if err := os.WriteFile("/proc/sys/net/ipv4/tcp_congestion_control", []byte("reno"), 0); err != nil {
		return fmt.Errorf("choose the congestion control: %w", err)
	}
	// Use package syscall here, not unix. Go resets the limit of its child processes to the
	// original one, unless it was changed by syscall.Setrlimit.
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return err
	}
	limit.Cur = limit.Max
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return fmt.Errorf("allow %d open files: %w", limit.Max, err)
	}
	return nil
}
