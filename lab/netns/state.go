package netns

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/lab/topo"
)

const (
	stateRoot = "/run/pharos-lab" // one directory for each lab
	netnsRoot = "/run/netns"      // directory in which ip-netns(8) has the names
)

// phase is the state of a lab's creation.
type phase string

const (
	phaseMaking phase = "making" // the lab is being created
	phaseUp     phase = "up"     // the lab is complete
)

// state is the contents of a lab's state.json. The file is written before anything is
// created, and lists everything that will be. So after a crash, it is known what to remove.
type state struct {
	Name       string             `json:"name"`
	Phase      phase              `json:"phase"`
	Created    time.Time          `json:"created"`
	Topology   string             `json:"topology"` // file name in the lab's topology directory
	Binary     string             `json:"binary"`   // the pharos that the nodes run
	Namespaces map[string]string  `json:"namespaces"`
	Mounts     map[string][]mount `json:"mounts,omitempty"`    // by node
	MadeDirs   []string           `json:"made_dirs,omitempty"` // mount points that a lab has created: see useMountPoint
	// DiskBytes is the size of the separate disk for each node's data. If it is 0, the data
	// is on this machine's disk.
	DiskBytes uint64 `json:"disk_bytes,omitempty"`
	// RouterFrom is the directory with the routers' programs, as below a root directory. If it is
	// empty, the routers use this machine's programs.
	RouterFrom string `json:"router_from,omitempty"`
	// Variables are the values of the topology's variables. There may be a password among
	// them.
	Variables topo.Variables `json:"variables,omitempty"`
}

// mount is one bind mount in the private mount namespace of a node's
// processes.
type mount struct {
	Source   string `json:"source"`
	Target   string `json:"target"`
	ReadOnly bool   `json:"read_only,omitempty"`
	// Recursive also shows what is mounted below the source. In a user namespace, the kernel
	// requires that for its own file systems.
	Recursive bool `json:"recursive,omitempty"`
}

// options returns the options for mount(8).
func (m mount) options() string {
	switch {
	case m.Recursive:
		return "rbind"
	case m.ReadOnly:
		return "bind,ro"
	}
	return "bind"
}

var labName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$`)

// checkName returns an error for names that cannot be part of a path or of a namespace's
// name.
func checkName(name string) error {
	if !labName.MatchString(name) {
		return fmt.Errorf("%q is not a valid lab name: use at most 32 characters from a-z, 0-9 and -", name)
	}
	return nil
}

func labDir(name string) string { return filepath.Join(stateRoot, name) }

// topologyDir returns the directory with the lab's copy of its topology, and of the files that
// the topology names.
func (s *state) topologyDir() string { return filepath.Join(labDir(s.Name), "topology") }

func namespaceName(lab, node string) string { return "pharos-" + lab + "-" + node }

// readState reads a lab's state. The error is fs.ErrNotExist if there is no such lab.
func readState(name string) (*state, error) {
	file := filepath.Join(labDir(name), "state.json")
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var s state
	if err := json.Unmarshal(data, &s); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return &s, nil
}

// write replaces state.json in one step, so that nobody sees an incomplete file. Only its
// owner can read it, since it may have secrets.
func (s *state) write() error {
	data, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(labDir(s.Name), "state.json"), append(data, '\n'), 0o600)
}

// lock takes the lock for the name of a lab. It does not wait: if another process has the
// lock, it returns ErrBusy.
func lock(name string) (unlock func(), err error) {
	file := labDir(name) + ".lock"
	for tries := 1; ; tries++ {
		if err := os.Mkdir(stateRoot, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, fmt.Errorf("create the lab state directory: %w", err)
		}
		f, err := os.OpenFile(file, os.O_CREATE|os.O_RDWR|syscall.O_CLOEXEC, 0o644)
		if errors.Is(err, fs.ErrNotExist) && tries < 100 {
			continue // Another lab has just gone down, and has removed the empty directory.
		}
		if err != nil {
			return nil, fmt.Errorf("lock lab %s: %w", name, err)
		}
		if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
			f.Close()
			if errors.Is(err, syscall.EWOULDBLOCK) {
				return nil, fmt.Errorf("lab %s: %w", name, ErrBusy)
			}
			return nil, fmt.Errorf("lock %s: %w", file, err)
		}
		// The previous owner of the lock may have removed the file meanwhile. Then this lock
		// is on a file that no other process can find.
		held, err1 := f.Stat()
		present, err2 := os.Stat(file)
		if err1 == nil && err2 == nil && os.SameFile(held, present) {
			return func() {
				os.Remove(file)
				f.Close()
				os.Remove(stateRoot) // this only removes an empty directory
			}, nil
		}
		f.Close()
	}
}

// List returns the names of all labs, including incomplete ones.
func List() ([]string, error) {
	entries, err := os.ReadDir(stateRoot)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list the labs: %w", err)
	}
	var names []string
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}
