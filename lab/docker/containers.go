package docker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/topo"
)

// labLabel is a label of each container in a lab. Its value is the lab's name.
const labLabel = "pharos.lab"

// createArgs returns the arguments with which Docker creates a machine's container in the
// same way as containerlab.
func (l *Lab) createArgs(n topo.Node) []string {
	args := []string{
		"create", "--name", l.container(n.Name), "--hostname", n.Name, "--network", "none", "--pull", "never",
		"--label", labLabel + "=" + l.Name(),
	}
	each := func(flag string, pairs map[string]string) {
		for _, key := range slices.Sorted(maps.Keys(pairs)) {
			args = append(args, flag, key+"="+pairs[key])
		}
	}
	each("--label", n.Labels)
	// Docker switches IPv6 off if its own networks have none.
	sysctls := map[string]string{"net.ipv6.conf.all.disable_ipv6": "0"}
	maps.Copy(sysctls, n.Sysctls)
	each("--sysctl", sysctls)
	each("--env", n.Env)
	for _, c := range n.CapAdd {
		args = append(args, "--cap-add", c)
	}
	for _, b := range n.Binds {
		b.Source = l.source(b.Source)
		args = append(args, "--volume", b.String())
	}
	if len(n.Entrypoint) == 0 {
		return slices.Concat(args, []string{n.Image}, n.Cmd)
	}
	return slices.Concat(args, []string{"--entrypoint", n.Entrypoint[0], n.Image}, n.Entrypoint[1:], n.Cmd)
}

// source returns the path on this machine for the source of a bind.
func (l *Lab) source(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(l.files(), strings.Replace(path, topo.LabDir, "clab-"+l.Name(), 1))
}

// writeSecret creates the file in which containerlab would put the key of the lab's CA. The
// topologies only use it as a secret, so any random text will do.
func (l *Lab) writeSecret() error {
	file := l.source(topo.SecretFile)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(rand.Text()+"\n"), 0o600)
}

// machines returns the topology's nodes that are containers.
func (l *Lab) machines() []topo.Node {
	return slices.DeleteFunc(slices.Clone(l.topology.Nodes), func(n topo.Node) bool { return n.Kind == topo.KindBridge })
}

// inspect returns the main processes of all containers.
func (l *Lab) inspect(ctx context.Context) ([]netns.Process, error) {
	machines := l.machines()
	args := []string{"inspect", "--type", "container", "--format", "{{.State.Running}} {{.State.Pid}}"}
	for _, n := range machines {
		args = append(args, l.container(n.Name))
	}
	out, err := output(l.docker(ctx, args...))
	if err != nil {
		return nil, fmt.Errorf("inspect the containers of lab %s: %w", l.Name(), err)
	}
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if len(lines) != len(machines) {
		return nil, fmt.Errorf("inspect the containers of lab %s: docker reported %[3]d of %[2]d", l.Name(), len(machines), len(lines))
	}
	processes := make([]netns.Process, 0, len(machines))
	for i, line := range lines {
		running, pid, _ := strings.Cut(line, " ")
		number, err := strconv.Atoi(pid)
		if err != nil {
			return nil, fmt.Errorf("look at container %s: process %q: %w", l.container(machines[i].Name), pid, err)
		}
		processes = append(processes, netns.Process{Node: machines[i].Name, Name: "main", Pid: number, Alive: running == "true"})
	}
	return processes, nil
}

// output returns the output of a command. If the command fails, the error has the text from
// its standard error.
func output(cmd *exec.Cmd) (string, error) {
	out, err := subprocess.Stdout(cmd)
	if err != nil {
		return "", fmt.Errorf("%s: %w", strings.Join(cmd.Args[:min(2, len(cmd.Args))], " "), err)
	}
	return string(out), nil
}

// Start starts a container that has ended. containerlab cannot do that. The container gets
// its links back, which are still in its old network namespace. If the container runs
// already, Start returns netns.ErrRunning: its "pharos serve --wait" waits until the node was
// created.
func (l *Lab) Start(ctx context.Context, machine string) error {
	n, ok := l.topology.Node(machine)
	if !ok || n.Kind == topo.KindBridge {
		return fmt.Errorf("lab %s: %s: %w", l.Name(), machine, netns.ErrNoNode)
	}
	if _, err := l.pid(ctx, machine); err == nil {
		return fmt.Errorf("lab %s: %s: %w", l.Name(), machine, netns.ErrRunning)
	} else if !errors.Is(err, netns.ErrStopped) {
		return err
	}
	if _, err := os.Stat(filepath.Join(netnsRoot, l.namespace(machine))); err != nil && l.deployedFrom != "" {
		return fmt.Errorf("lab %s: %s lost its links when its container stopped: run `containerlab deploy -t %s --reconfigure`", l.Name(), machine, l.deployedFrom)
	}
	if _, err := output(l.docker(ctx, "start", l.container(machine))); err != nil {
		return fmt.Errorf("start the container of %s: %w", machine, err)
	}
	pid, err := l.pid(ctx, machine)
	if err != nil {
		return err
	}
	if err := l.moveLinks(ctx, n, pid); err != nil {
		return fmt.Errorf("restore the links of %s: %w", machine, err)
	}
	return l.setUp(ctx, n)
}

// setUp runs the exec lines of a machine.
func (l *Lab) setUp(ctx context.Context, n topo.Node) error {
	if len(n.Exec) == 0 {
		return nil
	}
	if _, err := output(l.Command(ctx, n.Name, "sh", "-c", execScript(n.Exec))); err != nil {
		return fmt.Errorf("set up %s: %w", n.Name, err)
	}
	return nil
}

// moveLinks moves a machine's links from its old namespace to that of a process, which also
// gets the name of the old one.
func (l *Lab) moveLinks(ctx context.Context, n topo.Node, pid int) error {
	var moved, up strings.Builder
	for _, port := range l.topology.Ports(n.Name) {
		fmt.Fprintf(&moved, "link set %s netns %d\n", port.Interface, pid)
		fmt.Fprintf(&up, "link set %s up\n", port.Interface)
	}
	name := l.namespace(n.Name)
	if err := ipBatch(ctx, moved.String(), "-netns", name, "-batch", "-"); err != nil {
		return err
	}
	for _, args := range [][]string{{"netns", "delete", name}, {"netns", "attach", name, strconv.Itoa(pid)}} {
		if _, err := output(exec.CommandContext(ctx, "ip", args...)); err != nil {
			return err
		}
	}
	return ipBatch(ctx, up.String(), "-netns", name, "-batch", "-")
}

// pid returns the main process of a container. It returns netns.ErrStopped if that has ended.
func (l *Lab) pid(ctx context.Context, machine string) (int, error) {
	processes, err := l.inspect(ctx)
	if err != nil {
		return 0, err
	}
	for _, p := range processes {
		if p.Node == machine && p.Alive {
			return p.Pid, nil
		} else if p.Node == machine {
			return 0, fmt.Errorf("lab %s: container of %s: %w", l.Name(), machine, netns.ErrStopped)
		}
	}
	return 0, fmt.Errorf("lab %s: %s: %w", l.Name(), machine, netns.ErrNoNode)
}
