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

// Find opens a lab that a user has deployed with containerlab. It reads the topology file that
// the labels of the containers name, and changes nothing. It returns netns.ErrNotUp if there
// is no such lab.
func Find(ctx context.Context, name string) (*Lab, error) {
	file, err := deployedFile(ctx, name)
	if err != nil {
		return nil, err
	}
	if file == "" {
		return nil, fmt.Errorf("lab %s: %w", name, netns.ErrNotUp)
	}
	bundle, err := topo.Open(file)
	if err != nil {
		return nil, fmt.Errorf("open lab %s, which containerlab has deployed: %w", name, err)
	}
	l, err := newLab(name, bundle, state{Driver: Containerlab, Up: true})
	if err != nil {
		return nil, err
	}
	l.deployedFrom = file
	return l, nil
}

// deployedFile returns the topology file from which containerlab has deployed a lab, or "".
func deployedFile(ctx context.Context, name string) (string, error) {
	if !anyDeployed(name) {
		return "", nil
	}
	out, err := output(exec.CommandContext(ctx, "docker", "ps", "--all", "--filter", "label=containerlab="+name, "--format", `{{.Label "clab-topo-file"}}`))
	if err != nil {
		return "", fmt.Errorf("look for the containers of lab %s: %w", name, err)
	}
	file, _, _ := strings.Cut(strings.TrimSpace(out), "\n")
	return file, nil
}

// heldDir has an empty file for each namespace that hold has named. With it, release works
// after the containers and their topology are gone.
func heldDir(lab string) string { return filepath.Join(labDir(lab), "held") }

// hold gives the network namespaces of a deployed lab the names that they have in our own
// labs. A name keeps a namespace with its links when a drill kills the container.
func (l *Lab) hold(ctx context.Context) error {
	processes, err := l.inspect(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(heldDir(l.Name()), 0o755); err != nil {
		return err
	}
	l.held = true
	for _, p := range processes {
		if !p.Alive || sameFile(l.NetnsPath(p.Node), fmt.Sprintf("/proc/%d/ns/net", p.Pid)) {
			continue
		}
		name := l.namespace(p.Node)
		if err := os.WriteFile(filepath.Join(heldDir(l.Name()), name), nil, 0o644); err != nil {
			return err
		}
		// The name may be left from an earlier deployment.
		if err := deleteNamespace(ctx, name); err != nil {
			return err
		}
		if _, err := output(exec.CommandContext(ctx, "ip", "netns", "attach", name, strconv.Itoa(p.Pid))); err != nil {
			return err
		}
	}
	return nil
}

// release removes the names that hold has given, and the lab's directory.
func release(ctx context.Context, lab string) error {
	held, err := os.ReadDir(heldDir(lab))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, entry := range held {
		if err := deleteNamespace(ctx, entry.Name()); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(labDir(lab)); err != nil {
		return fmt.Errorf("remove the files of lab %s: %w", lab, err)
	}
	_ = os.Remove(stateRoot) // this only removes an empty directory
	return nil
}

func sameFile(a, b string) bool {
	one, err1 := os.Stat(a)
	other, err2 := os.Stat(b)
	return err1 == nil && err2 == nil && os.SameFile(one, other)
}
