package docker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// nameNamespaces gives the containers' network namespaces names for ip-netns(8).
func (l *Lab) nameNamespaces(ctx context.Context) error {
	processes, err := l.inspect(ctx)
	if err != nil {
		return err
	}
	for _, p := range processes {
		if !p.Alive {
			return fmt.Errorf("the container of %s has ended; its last output: %s", p.Node, l.LastWords(p.Node, p.Name))
		}
		if _, err := output(exec.CommandContext(ctx, "ip", "netns", "attach", l.namespace(p.Node), strconv.Itoa(p.Pid))); err != nil {
			return fmt.Errorf("find the network namespace of %s: %w", p.Node, err)
		}
	}
	return nil
}

// makeLinks creates the links, and moves each end into its machine. A switch is a namespace
// with a bridge in it.
func (l *Lab) makeLinks(ctx context.Context) error {
	var all strings.Builder
	inside := map[string]string{}
	for _, n := range l.topology.Nodes {
		for _, port := range l.topology.Ports(n.Name) {
			inside[n.Name] += "link set " + port.Interface + " up\n"
		}
		if n.Kind == topo.KindBridge {
			fmt.Fprintf(&all, "netns add %s\n", l.namespace(n.Name))
			inside[n.Name] += netns.SwitchScript(l.topology, n)
		}
	}
	for i, link := range l.topology.Links {
		all.WriteString(netns.AddLink(i, link, l.namespace))
	}
	if err := ipBatch(ctx, all.String(), "-batch", "-"); err != nil {
		return fmt.Errorf("make the links of lab %s: %w", l.Name(), err)
	}
	for _, n := range l.topology.Nodes {
		if err := ipBatch(ctx, inside[n.Name], "-netns", l.namespace(n.Name), "-batch", "-"); err != nil {
			return fmt.Errorf("set the links of %s up: %w", n.Name, err)
		}
	}
	return nil
}

func ipBatch(ctx context.Context, script string, args ...string) error {
	cmd := exec.CommandContext(ctx, "ip", args...)
	cmd.Stdin = strings.NewReader(script)
	_, err := output(cmd)
	return err
}

// deleteNamespace removes the name of a network namespace, if it exists.
func deleteNamespace(ctx context.Context, name string) error {
	if _, err := os.Stat(filepath.Join(netnsRoot, name)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, err := output(exec.CommandContext(ctx, "ip", "netns", "delete", name)); err != nil {
		return fmt.Errorf("remove the name of network namespace %s: %w", name, err)
	}
	return nil
}
