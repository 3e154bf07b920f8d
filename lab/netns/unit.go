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

// loaderProcess is the name of the process that loads a node's eBPF programs.
const loaderProcess = "loader"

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
	files := confine.Files{Program: filepath.Join(l.Dir(), "bin", "pharos"), State: l.NodeDir(n.Name)}
	if files.Loader, err = l.startLoader(ctx, n.Name, unit, files.Program); err != nil {
		return err
	}
	if len(l.state.Mounts[n.Name]) > 0 {
		files.Fstab = l.state.fstab(n.Name)
	}
	cmd := &exec.Cmd{Args: p.argv, Env: l.environment(n)}
	return l.detach(ctx, n.Name, p.name, cmd, func(shell *exec.Cmd) error {
		return l.Within(n.Name, func() error { return unit.Start(shell, files) })
	})
}

// startLoader starts a node's eBPF loader unless it runs, and returns its socket. That is empty if the unit needs no loader.
func (l *Lab) startLoader(ctx context.Context, node string, unit *confine.Unit, binary string) (socket string, err error) {
	socket = filepath.Join(l.Dir(), "loaders", node, "bpf.sock")
	argv, err := unit.Loader(binary, socket)
	if err != nil {
		return "", fmt.Errorf("lab %s: prepare the eBPF loader of %s: %w", l.state.Name, node, err)
	}
	if argv == nil {
		return "", nil
	}
	if _, err := l.readProcess(node, loaderProcess); err == nil {
		return socket, nil
	}
	return socket, l.spawn(ctx, node, program{loaderProcess, argv})
}
