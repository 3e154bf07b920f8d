package inlab

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/netns/procfs"
)

const metricsPort = 9090

// serving returns the id of the process that serves traffic on a node. After an upgrade, that
// is not the process that the lab has started, which stays as its parent.
func (l *machines) serving(node string) (int, error) {
	pid, err := l.lab.Pid(node)
	if err != nil {
		return 0, err
	}
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // proc(5)
	newest, since := pid, uint64(0)
	for _, list := range lists {
		text, _ := os.ReadFile(list) // an error: the thread may have ended
		for word := range strings.FieldsSeq(string(text)) {
			child, _ := strconv.Atoi(word)
			if started, err := procfs.StartTime(child); err == nil && started >= since {
				newest, since = child, started
			}
		}
	}
	return newest, err
}

// gracefulStop also waits for the parent of an upgraded process, which ends a little later. Until then the node seems
// to run, and would not be started again.
type gracefulStop struct{ *fault.Process }

// Inject implements Injector.
func (s gracefulStop) Inject(ctx context.Context) (fault.Moment, error) {
	m, err := s.Process.Inject(ctx)
	if err != nil {
		return m, err
	}
	return m, drill.Insist(ctx, func(context.Context) error {
		if _, err := s.Pid(); !s.Stopped(err) {
			return fmt.Errorf("%s still runs", s.Name)
		}
		return nil
	})
}

// insisting is a script that runs a command again and again. A process may take some time to
// end after it was told to, and until then the lab does not start it again.
const insisting = `for i in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15; do "$0" "$@" >/dev/null 2>&1; sleep 1; done`

// repairCommand returns a command that starts a machine of the lab, or lets it join the cluster
// again. The command works without this program.
func (l *machines) repairCommand(ctx context.Context, verb, node string) *exec.Cmd {
	return exec.CommandContext(ctx, "sh", append([]string{"-c", insisting}, l.labCommand(ctx, verb, node).Args...)...)
}

// labCommand returns a "pharos lab" command for a machine of the lab.
func (l *machines) labCommand(ctx context.Context, verb, node string) *exec.Cmd {
	return exec.CommandContext(ctx, l.binary, "lab", verb, node, "--lab", l.lab.Name())
}

// leave returns an injector that removes a node from the cluster for good, and lets it join
// again.
func (l *machines) leave(node string) (fault.Injector, error) {
	if l.lab.HostDir(node) == "" {
		return nil, fmt.Errorf("%w: %s: %s: %w", drill.ErrNoFault, drill.Leave, node, deploy.ErrOutOfReach)
	}
	stop := gracefulStop{l.process("pharos serve of "+node, node, unix.SIGTERM, true)}
	// Run these commands on the machines themselves, as an operator does, since drills see
	// containers only from outside.
	change := fault.Command{
		InjectWith: func(ctx context.Context) *exec.Cmd { return l.labCommand(ctx, "remove", node) },
		RevertWith: func(ctx context.Context) *exec.Cmd { return l.labCommand(ctx, "join", node) },
	}
	return &fault.Failsafe{
		Injector: fault.Funcs{
			InjectWith: func(ctx context.Context) error {
				if _, err := stop.Inject(ctx); err != nil {
					return err
				}
				_, err := change.Inject(ctx)
				return err
			},
			RevertWith: func(ctx context.Context) error {
				_, err := change.Revert(ctx)
				return err
			},
		},
		Fallback: func(ctx context.Context) (*exec.Cmd, error) { return l.repairCommand(ctx, "join", node), nil },
	}, nil
}

// upgrade returns an injector that upgrades a node. There is nothing to revert.
func (l *machines) upgrade(node string) fault.Injector {
	return &fault.Command{
		InjectWith: func(ctx context.Context) *exec.Cmd { return l.Control(ctx, node, "upgrade") },
		RevertWith: func(ctx context.Context) *exec.Cmd { return exec.CommandContext(ctx, "true") },
	}
}

// descriptors returns an injector that uses up the file descriptors of a node's process. It
// lowers the limit, and opens connections without closing them, as a faulty client does.
func (l *machines) descriptors(node string, limit *fault.Descriptors) fault.Injector {
	return fault.DescriptorsUsedUp(limit, netip.AddrPortFrom(l.addresses(node)[0], metricsPort), func(ctx context.Context, args ...string) *exec.Cmd {
		return l.lab.Command(ctx, node, append([]string{l.binary}, args...)...)
	})
}

// outOfMemory returns an injector that takes the memory of a node. It works on this machine,
// whose control groups also hold the lab's machines.
func (l *machines) outOfMemory(node string, taken bool) (fault.Injector, error) {
	pid, err := l.serving(node)
	if err != nil {
		return nil, err
	}
	script, err := fault.OutOfMemory(pid, taken)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", drill.ErrNoFault, err)
	}
	return l.withFailsafe(node, fault.Deadly{Injector: script.Injector(fault.LocalShell), Process: l.process("pharos serve of "+node, node, unix.SIGKILL, false)}), nil
}
