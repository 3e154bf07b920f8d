package netns

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/pharos-lb/pharos/lab/confine"
	"github.com/pharos-lb/pharos/lab/topo"
)

// UnitFile returns the path of a file that, if it exists, replaces the package's systemd unit for the nodes that start from then on.
func (l *Lab) UnitFile() string { return filepath.Join(l.Dir(), "pharos.service") }

func (l *Lab) unit() (*confine.Unit, error) {
	text, err := os.ReadFile(l.UnitFile())
	if errors.Is(err, fs.ErrNotExist) {
		return confine.Packaged()
	}
	if err != nil {
		return nil, err
	}
	return confine.Parse(string(text))
}

// startNode starts the main process of a cluster node under the unit.
func (l *Lab) startNode(ctx context.Context, n topo.Node, p program) error {
	unit, err := l.unit()
	if err != nil {
		return fmt.Errorf("lab %s: %s: %w", l.state.Name, l.UnitFile(), err)
	}
	files := confine.Files{
		Program: filepath.Join(l.Dir(), "bin", "pharos"), State: l.NodeDir(n.Name), Sockets: filepath.Join(l.Dir(), "sockets", n.Name),
	}
	for _, s := range unit.Services() {
		if err := l.startService(ctx, n.Name, unit, s, files); err != nil {
			return err
		}
	}
	if len(l.state.Mounts[n.Name]) > 0 {
		files.Fstab = l.state.fstab(n.Name)
	}
	cmd := &exec.Cmd{Args: p.argv, Env: l.environment(n)}
	return l.detach(ctx, n.Name, p.name, cmd, func(shell *exec.Cmd) error {
		return l.Within(n.Name, func() error { return unit.Start(shell, files) })
	})
}

// startService starts one of a node's services, unless it has outlived the node's last process.
func (l *Lab) startService(ctx context.Context, node string, unit *confine.Unit, s confine.Service, files confine.Files) error {
	if _, err := l.readProcess(node, s.Name); err == nil {
		return nil
	}
	argv, extra, err := unit.Command(s, files)
	if err != nil {
		return fmt.Errorf("lab %s: start %s of %s: %w", l.state.Name, s.Name, node, err)
	}
	for _, file := range extra {
		defer file.Close()
	}
	cmd := l.Command(ctx, node, argv...)
	cmd.ExtraFiles = extra
	return l.detach(ctx, node, s.Name, cmd, (*exec.Cmd).Start)
}
