// Package netns creates a lab from a topology with plain network namespaces and veth pairs.
// Its router is a real FRR, and it needs no container engine. Each node is a network
// namespace with the name pharos-LAB-NODE for ip-netns(8). A private mount namespace shows a
// node's processes the files that the topology binds. If a lab crashes, its state file lists
// what it has left, and the next Up or Down removes that.
//
// It needs root, or a user namespace: see package userns.
package netns

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/pharos-lb/pharos/lab/topo"
)

// These errors are for callers to check.
var (
	ErrNotUp   = errors.New("the lab is not up")
	ErrIsUp    = errors.New("the lab is already up")
	ErrBusy    = errors.New("another `pharos lab up` or `down` is running for this lab: wait for it to finish")
	ErrRunning = errors.New("the process is running already")
	ErrStopped = errors.New("the process is not running")
	ErrNoNode  = errors.New("no such node in the lab")
)

// Lab is a lab that is up.
type Lab struct {
	Plan
	state *state
}

// Open opens the running lab with this name. It returns ErrNotUp if there is none, or if the
// lab has crashed while it was created.
func Open(name string) (*Lab, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	s, err := readState(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("lab %s: %w", name, ErrNotUp)
	}
	if err != nil {
		return nil, fmt.Errorf("open lab %s: %w", name, err)
	}
	if s.Phase != phaseUp {
		return nil, fmt.Errorf("the setup of lab %s did not finish: %w", name, ErrNotUp)
	}
	return load(s)
}

// load reads the lab's own copy of its topology.
func load(s *state) (*Lab, error) {
	bundle, err := topo.OpenWith(filepath.Join(labDir(s.Name), "topology", s.Topology), s.Variables)
	if err != nil {
		return nil, fmt.Errorf("open lab %s: %w", s.Name, err)
	}
	plan, err := NewPlan(s.Name, bundle.WithoutContainers())
	if err != nil {
		return nil, err
	}
	return &Lab{Plan: plan, state: s}, nil
}

// Dir returns the lab's directory, with its topology, its logs and the nodes' data. It is
// removed with the lab.
func (l *Lab) Dir() string { return labDir(l.state.Name) }

// Binary returns the path of the program pharos that the lab's nodes run.
func (l *Lab) Binary() string { return l.state.Binary }

// ClusterFile returns the path of the cluster configuration that belongs to the topology.
func (l *Lab) ClusterFile() string {
	return filepath.Join(l.Dir(), "topology", filepath.FromSlash(l.bundle.ClusterFile()))
}

// NetnsPath returns the file of a node's network namespace, for setns(2).
func (l *Lab) NetnsPath(node string) string {
	return filepath.Join(netnsRoot, namespaceName(l.state.Name, node))
}

// NodeDir returns the directory of a node's data, which is PHAROS_DIR for its processes.
func (l *Lab) NodeDir(node string) string { return filepath.Join(l.Dir(), "nodes", node) }

// HostDir returns the same directory as NodeDir, since a namespace has this machine's files.
func (l *Lab) HostDir(node string) string { return l.NodeDir(node) }

// LogFile returns the file with the output of one of a node's processes.
func (l *Lab) LogFile(node, process string) string {
	return filepath.Join(l.Dir(), "log", node+"."+process+".log")
}
