package docker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/pharos-lb/pharos/lab/topo"
)

// files returns the directory with the topology and the files that it names.
func (l *Lab) files() string { return filepath.Join(l.Dir(), "topology") }

// deployed returns the path of the topology file for containerlab.
func (l *Lab) deployed() string { return filepath.Join(l.files(), "deployed.clab.yml") }

// containerlab returns a containerlab command for the lab. containerlab stores its own files
// beside the topology.
func (l *Lab) containerlab(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "containerlab", append(args, "--topo", l.deployed())...)
	cmd.Dir = l.files()
	cmd.Env = l.docker(ctx).Env
	for name, value := range l.state.Variables {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	return cmd
}

// deploy creates the lab with containerlab. containerlab connects links to bridges of this
// machine, but does not create them, so deploy creates those that do not exist.
func (l *Lab) deploy(ctx context.Context, b *topo.Bundle) error {
	text, err := b.Named(l.Name())
	if err != nil {
		return err
	}
	if err := os.WriteFile(l.deployed(), []byte(text), 0o644); err != nil {
		return fmt.Errorf("write the topology for containerlab: %w", err)
	}
	for _, n := range l.topology.Nodes {
		if n.Kind != topo.KindBridge || exec.CommandContext(ctx, "ip", "link", "show", n.Name).Run() == nil {
			continue
		}
		l.state.Bridges = append(l.state.Bridges, n.Name)
		if err := l.write(); err != nil {
			return err
		}
		script := fmt.Sprintf("link add %[1]s type bridge stp_state 0 forward_delay 0 mcast_snooping 0\nlink set %[1]s up\n", n.Name)
		if err := ipBatch(ctx, script, "-batch", "-"); err != nil {
			return fmt.Errorf("make the bridge %s: %w", n.Name, err)
		}
	}
	if _, err := output(l.containerlab(ctx, "deploy")); err != nil {
		return fmt.Errorf("deploy lab %s: %w", l.Name(), err)
	}
	return nil
}

// destroy removes what deploy has created, even if deploy has failed.
func (l *Lab) destroy(ctx context.Context) error {
	if _, err := os.Stat(l.deployed()); errors.Is(err, fs.ErrNotExist) {
		return nil // deploy has not created anything
	}
	_, err := output(l.containerlab(ctx, "destroy", "--cleanup"))
	for _, bridge := range l.state.Bridges {
		if exec.CommandContext(ctx, "ip", "link", "show", bridge).Run() == nil {
			_, e := output(exec.CommandContext(ctx, "ip", "link", "delete", bridge))
			err = errors.Join(err, e)
		}
	}
	if err != nil {
		return fmt.Errorf("destroy lab %s: %w", l.Name(), err)
	}
	return nil
}
