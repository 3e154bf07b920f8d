package docker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// Config describes the lab that Up creates.
type Config struct {
	Name      string // name of the lab: a-z, 0-9 and -, at most 32
	Bundle    *topo.Bundle
	Driver    Driver
	DiskBytes uint64            // as in netns.Config
	Progress  func(step string) // called after each step
}

// MissingError means that something must be installed or created first.
type MissingError struct{ What, Advice string }

// Error implements error.
func (e *MissingError) Error() string { return e.What + ": " + e.Advice }

// Up creates a lab: containers, links and addresses. The nodes then form their cluster if the
// topology says so, or else wait for "pharos init" or "pharos join". It returns netns.ErrIsUp if there is a lab with this name, and a
// *MissingError if something is not installed. If an error occurs or ctx ends, it removes
// everything again.
func Up(ctx context.Context, c Config) (*Lab, error) {
	if err := netns.CheckDisk(c.DiskBytes); err != nil {
		return nil, err
	}
	l, err := newLab(c.Name, c.Bundle, state{
		Driver: c.Driver, Host: os.Getenv("DOCKER_HOST"), Topology: c.Bundle.File, Variables: c.Bundle.Variables,
	})
	if err != nil {
		return nil, err
	}
	if c.Bundle, err = l.withHostDirs(c.Bundle); err != nil {
		return nil, err
	}
	l.topology = c.Bundle.Topology
	if err := l.checkTools(ctx); err != nil {
		return nil, err
	}
	if _, err := Open(c.Name); err == nil {
		return nil, fmt.Errorf("lab %s: %w", c.Name, netns.ErrIsUp)
	}
	// Remove what a crashed lab has left.
	if err := Down(ctx, c.Name); err != nil && !errors.Is(err, netns.ErrNotUp) {
		return nil, err
	}
	if err := l.make(ctx, c); err != nil {
		// Do this even if ctx has ended, so that no incomplete lab stays.
		return nil, errors.Join(err, Down(context.WithoutCancel(ctx), c.Name))
	}
	return l, nil
}

func (l *Lab) checkTools(ctx context.Context) error {
	if _, err := exec.LookPath("docker"); err != nil {
		return &MissingError{"docker is not installed", "apt-get install docker.io, or use --driver netns, which needs no containers"}
	}
	if l.state.Driver == Containerlab {
		if _, err := exec.LookPath("containerlab"); err != nil {
			return &MissingError{"containerlab is not installed", "install it (see https://containerlab.dev/install/), or use --driver docker, which runs the same topology without containerlab"}
		}
	}
	seen := map[string]bool{}
	for _, n := range l.machines() {
		if seen[n.Image] {
			continue
		}
		seen[n.Image] = true
		if _, err := output(l.docker(ctx, "image", "inspect", n.Image)); err != nil {
			advice := "docker pull " + n.Image
			if strings.HasSuffix(n.Image, ":lab") {
				advice = "run `make images` in the source tree, or use a topology from `pharos lab export`"
			}
			return &MissingError{fmt.Sprintf("the image %s cannot be used (%s)", n.Image, strings.TrimSpace(err.Error())), advice}
		}
	}
	return nil
}

func (l *Lab) make(ctx context.Context, c Config) error {
	files := l.files()
	err := os.MkdirAll(files, 0o755)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.MkdirAll(files, 0o755) // Another lab has just gone down, and has removed the empty stateRoot.
	}
	if err != nil {
		return fmt.Errorf("make the directory of lab %s: %w", c.Name, err)
	}
	if err := c.Bundle.CopyTo(files); err != nil {
		return err
	}
	if err := l.write(); err != nil {
		return fmt.Errorf("write the state of lab %s: %w", c.Name, err)
	}
	for _, dir := range l.hostDirs() {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("make a directory for a node's data: %w", err)
		}
		if err := netns.MountDisk(ctx, dir, c.DiskBytes); err != nil {
			return fmt.Errorf("lab %s: %w", l.Name(), err)
		}
	}
	if l.state.Driver == Containerlab {
		if err := l.deploy(ctx, c.Bundle); err != nil {
			return err
		}
		if err := l.nameNamespaces(ctx); err != nil {
			return err
		}
		c.Progress("deployed by containerlab")
	} else if err := l.build(ctx, c); err != nil {
		return err
	}
	l.state.Up = true
	return l.write()
}

// build creates the lab with only Docker, in the same way as containerlab.
func (l *Lab) build(ctx context.Context, c Config) error {
	if err := l.writeSecret(); err != nil {
		return fmt.Errorf("generate the secret of lab %s: %w", l.Name(), err)
	}
	start := []string{"start"}
	for _, n := range l.machines() {
		if _, err := output(l.docker(ctx, l.createArgs(n)...)); err != nil {
			return fmt.Errorf("make the container of %s: %w", n.Name, err)
		}
		start = append(start, l.container(n.Name))
	}
	if _, err := output(l.docker(ctx, start...)); err != nil {
		return fmt.Errorf("start the containers of lab %s: %w", l.Name(), err)
	}
	c.Progress(fmt.Sprintf("%d containers started", len(start)-1))
	if err := l.nameNamespaces(ctx); err != nil {
		return err
	}
	if err := l.makeLinks(ctx); err != nil {
		return err
	}
	c.Progress(fmt.Sprintf("%d links", len(l.topology.Links)))
	group, gctx := errgroup.WithContext(ctx)
	for _, n := range l.machines() {
		group.Go(func() error { return l.setUp(gctx, n) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	c.Progress("addresses and routes configured")
	return nil
}

// execScript returns a script that runs all exec lines of a node. To enter the container for
// each line would take longer than the lines themselves.
func execScript(lines [][]string) string {
	var b strings.Builder
	b.WriteString(`run() { "$@" || { echo "exec: $*: exit code $?" >&2; exit 1; }; }` + "\n")
	for _, argv := range lines {
		b.WriteString("run")
		for _, word := range argv {
			b.WriteString(" '" + strings.ReplaceAll(word, "'", `'\''`) + "'")
		}
		b.WriteString("\n")
	}
	return b.String()
}

// Down removes a complete or incomplete lab: its containers, the names of their network
// namespaces, and its files. It returns netns.ErrNotUp if there is none. It refuses
// a lab that a user has deployed with containerlab.
func Down(ctx context.Context, name string) error {
	l, err := read(name)
	if errors.Is(err, netns.ErrNotUp) {
		if file, err := deployedFile(ctx, name); err != nil {
			return err
		} else if file != "" {
			return fmt.Errorf("lab %s was deployed by containerlab: remove it with `containerlab destroy -t %s`", name, file)
		}
		if _, e := os.Stat(labDir(name)); errors.Is(e, fs.ErrNotExist) {
			return err
		}
		// The lab has crashed before it wrote its state, so it has created nothing else. Or
		// containerlab has deployed it.
		return release(ctx, name)
	}
	if err != nil {
		return err
	}
	label := labLabel
	if l.state.Driver == Containerlab {
		if err := l.destroy(ctx); err != nil {
			return err
		}
		label = "containerlab" // containerlab may have left some containers
	}
	out, err := output(l.docker(ctx, "ps", "--all", "--quiet", "--filter", "label="+label+"="+name))
	if err != nil {
		return fmt.Errorf("find the containers of lab %s: %w", name, err)
	}
	if ids := strings.Fields(out); len(ids) > 0 {
		if _, err := output(l.docker(ctx, append([]string{"rm", "--force", "--volumes"}, ids...)...)); err != nil {
			return fmt.Errorf("remove the containers of lab %s: %w", name, err)
		}
	}
	for _, n := range l.topology.Nodes {
		if err := deleteNamespace(ctx, l.namespace(n.Name)); err != nil {
			return err
		}
	}
	for _, dir := range l.hostDirs() {
		if err := netns.UnmountDisk(dir); err != nil {
			return fmt.Errorf("remove lab %s: %w", name, err)
		}
	}
	return release(ctx, name)
}
