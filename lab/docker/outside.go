package docker

import (
	"context"
	"fmt"
	"os/exec"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// Outside is a lab as this machine sees it. The containers' processes are also processes of
// this machine, and this machine's programs can run in the containers' networks. Drills use
// that to inject faults.
type Outside struct {
	*Lab
	binary string
}

// FromOutside returns the lab with commands that use this machine's files, such as its own
// pharos.
func (l *Lab) FromOutside(ctx context.Context, binary string) (*Outside, error) {
	if l.deployedFrom != "" {
		if err := l.hold(ctx); err != nil {
			return nil, fmt.Errorf("prepare lab %s for drills: %w", l.Name(), err)
		}
	}
	return &Outside{l, binary}, nil
}

// Binary returns the path of pharos for Command.
func (o *Outside) Binary() string { return o.binary }

// Command returns a command that runs a program of this machine in a machine's network, with
// the data of the node there. On a router, it runs a program of the container. There is no
// other process in between, so the end of ctx ends the program itself. With docker exec, it
// would not.
func (o *Outside) Command(ctx context.Context, machine string, argv ...string) *exec.Cmd {
	n, ok := o.topology.Node(machine)
	args := []string{"--net=" + o.NetnsPath(machine)}
	var dir string
	var err error
	switch {
	case !ok || n.Kind == topo.KindBridge:
		err = fmt.Errorf("lab %s: %s: %w", o.Name(), machine, netns.ErrNoNode)
	case n.Role == topo.RoleRouter:
		var pid int
		pid, err = o.pid(ctx, machine)
		args = append(args, fmt.Sprintf("--mount=/proc/%d/ns/mnt", pid))
	case n.Role == topo.RoleNode:
		dir, err = o.nodeDir(ctx, machine)
	}
	cmd := exec.CommandContext(ctx, "nsenter", append(append(args, "--"), argv...)...)
	cmd.Err = err
	if dir != "" {
		cmd.Env = append(cmd.Environ(), "PHAROS_DIR="+dir)
	}
	cmd.Env = cmd.Environ() // each variable once, since a caller may pass the list to execve
	return cmd
}

// NodeDir returns the directory of a node's data, as this machine's programs see it. It is empty
// if the data is in a container that does not run.
func (o *Outside) NodeDir(machine string) string {
	dir, _ := o.nodeDir(context.Background(), machine) // commands on that machine report the reason
	return dir
}

func (o *Outside) nodeDir(ctx context.Context, machine string) (string, error) {
	if dir := o.HostDir(machine); dir != "" {
		return dir, nil
	}
	pid, err := o.pid(ctx, machine)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("/proc/%d/root%s", pid, dataDir), nil
}

// Pid returns a machine's main process, with its id on this machine. It returns
// netns.ErrStopped if that has ended.
func (o *Outside) Pid(machine string) (int, error) { return o.pid(context.Background(), machine) }

// Pids returns all processes in a machine's network.
func (o *Outside) Pids(machine string) ([]int, error) { return netns.PidsIn(o.NetnsPath(machine)) }

// Namespace returns the name of a machine's network namespace for ip-netns(8).
func (o *Outside) Namespace(machine string) string { return o.namespace(machine) }
