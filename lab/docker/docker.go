// Package docker creates a lab from a topology with containers, either with only Docker, or
// with containerlab if that is installed. In both cases, the machines have the names,
// addresses, sysctls, files and capabilities from the topology. A container is called
// clab-LAB-MACHINE. Links are veth pairs whose ends are moved into the containers. The
// network namespace of each container has the name pharos-LAB-MACHINE for ip-netns(8), as in
// package netns.
//
// Find opens a lab that a user has deployed with containerlab directly.
//
// It needs root and the images that the topology names (`make images`).
package docker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// Driver is the program that creates and removes the containers.
type Driver string

// These are the drivers.
const (
	Docker       Driver = "docker"
	Containerlab Driver = "containerlab"
)

const (
	stateRoot = "/run/pharos-lab-containers" // one directory for each lab
	netnsRoot = "/run/netns"
)

// state is the contents of a lab's state.json. The file is written before anything is
// created.
type state struct {
	Driver    Driver         `json:"driver"`
	Up        bool           `json:"up"`       // the lab is complete
	Host      string         `json:"host"`     // DOCKER_HOST; empty: the default engine
	Topology  string         `json:"topology"` // file name in the lab's topology directory
	Variables topo.Variables `json:"variables,omitempty"`
	Bridges   []string       `json:"bridges,omitempty"` // this machine's bridges for containerlab
}

// Lab is a running lab of containers.
type Lab struct {
	netns.Plan
	state    state
	topology *topo.Topology
	// deployedFrom is the topology file of a lab that Find has found. Such a lab has no
	// state.json.
	deployedFrom string
	held         bool // hold has named the namespaces of that lab
}

func labDir(name string) string { return filepath.Join(stateRoot, name) }

// Open opens the running lab with this name. It returns netns.ErrNotUp if there is none.
func Open(name string) (*Lab, error) {
	l, err := read(name)
	if err == nil && !l.state.Up {
		return nil, fmt.Errorf("the setup of lab %s did not finish: %w", name, netns.ErrNotUp)
	}
	return l, err
}

// read opens a lab, which may be incomplete.
func read(name string) (*Lab, error) {
	data, err := os.ReadFile(filepath.Join(labDir(name), "state.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("lab %s: %w", name, netns.ErrNotUp)
	}
	if err != nil {
		return nil, fmt.Errorf("open lab %s: %w", name, err)
	}
	var s state
	if err := json.Unmarshal(data, &s); err != nil {
		return nil, fmt.Errorf("open lab %s: its state: %w", name, err)
	}
	bundle, err := topo.OpenWith(filepath.Join(labDir(name), "topology", s.Topology), s.Variables)
	if err != nil {
		return nil, fmt.Errorf("open lab %s: %w", name, err)
	}
	return newLab(name, bundle, s)
}

func newLab(name string, bundle *topo.Bundle, s state) (*Lab, error) {
	plan, err := netns.NewPlan(name, bundle)
	if err != nil {
		return nil, err
	}
	return &Lab{Plan: plan, state: s, topology: bundle.Topology}, nil
}

// write writes the state. Only its owner can read the file, since it may have secrets.
func (l *Lab) write() error {
	data, err := json.MarshalIndent(l.state, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(l.Dir(), "state.json"), append(data, '\n'), 0o600)
}

// Dir returns the lab's directory on this machine, with its topology and the nodes' data. It is
// removed with the lab.
func (l *Lab) Dir() string { return labDir(l.Name()) }

// container returns the name of a machine's container. It is the same as with containerlab.
func (l *Lab) container(machine string) string { return "clab-" + l.Name() + "-" + machine }

func (l *Lab) namespace(machine string) string { return "pharos-" + l.Name() + "-" + machine }

// NetnsPath returns the file of a machine's network namespace, for setns(2).
func (l *Lab) NetnsPath(machine string) string {
	if l.deployedFrom != "" && !l.held {
		return filepath.Join(netnsRoot, l.container(machine))
	}
	return filepath.Join(netnsRoot, l.namespace(machine))
}

// Command returns a command that runs in a machine's container. If the machine is not known,
// its start fails with netns.ErrNoNode.
func (l *Lab) Command(ctx context.Context, machine string, argv ...string) *exec.Cmd {
	return l.execute(ctx, []string{"exec", "-i"}, machine, argv)
}

// Terminal does the same as Command, for a command that uses this process's terminal.
func (l *Lab) Terminal(ctx context.Context, machine string, argv ...string) *exec.Cmd {
	return l.execute(ctx, []string{"exec", "-i", "-t"}, machine, argv)
}

func (l *Lab) execute(ctx context.Context, how []string, machine string, argv []string) *exec.Cmd {
	n, ok := l.topology.Node(machine)
	cmd := l.docker(ctx, append(append(how, l.container(machine)), argv...)...)
	if !ok || n.Kind == topo.KindBridge {
		cmd.Err = fmt.Errorf("lab %s: %s: %w", l.Name(), machine, netns.ErrNoNode)
	}
	return cmd
}

// docker returns a Docker command for the engine that runs the lab.
func (l *Lab) docker(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "docker", args...)
	cmd.Env = os.Environ()
	if l.state.Host != "" {
		cmd.Env = append(cmd.Env, "DOCKER_HOST="+l.state.Host)
	}
	cmd.Env = cmd.Environ() // each variable once, since a caller may pass the list to execve
	return cmd
}

// HardwareAddress returns the hardware address of a machine's interface on its first link.
func (l *Lab) HardwareAddress(ctx context.Context, machine string) (string, error) {
	return l.ReadHardwareAddress(ctx, machine, l.Command)
}

// Processes returns the main processes of the containers.
func (l *Lab) Processes() ([]netns.Process, error) {
	return l.inspect(context.Background())
}

// LastWords returns the last line that a container has logged, for an error message.
func (l *Lab) LastWords(machine, _ string) string {
	out, err := l.docker(context.Background(), "logs", "--tail", "1", l.container(machine)).CombinedOutput()
	if err != nil {
		return err.Error()
	}
	if words := strings.TrimSpace(string(out)); words != "" {
		return words
	}
	// The container may never have started. containerlab does not treat that as an error.
	why, _ := output(l.docker(context.Background(), "inspect", "--format", "{{.State.Error}}", l.container(machine)))
	return strings.TrimSpace(why)
}

// LogFile returns the command that shows a container's log.
func (l *Lab) LogFile(machine, _ string) string { return "docker logs " + l.container(machine) }
