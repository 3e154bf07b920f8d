// Package loader loads the BPF programs that are built into this binary, in this process or in a privileged one.
//
// The programs need CAP_PERFMON to pass the verifier, and finding those of an earlier process needs CAP_SYS_ADMIN. Both
// capabilities lead to root, so a process that reads traffic should have neither. It asks the loader, which runs [Answer],
// and gets file descriptors. To attach the programs and to use their maps needs only CAP_NET_ADMIN and CAP_BPF.
//
// The loader does not trust its client: a request only names an [Object] of the loader's own binary, and carries no code.
package loader

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/rlimit"
)

// EnvSocket is the environment variable with the path of the loader's socket. A privileged process ignores it.
const EnvSocket = "PHAROS_BPF_LOADER"

// InUse reports whether this process depends on a loader.
func InUse() bool { return os.Getenv(EnvSocket) != "" && !Privileged() }

// Privileged reports whether this process can do the loader's work itself. CAP_SYS_ADMIN includes CAP_PERFMON.
func Privileged() bool {
	_, err := ebpf.ProgramGetNextID(0)
	return !errors.Is(err, os.ErrPermission)
}

// ErrUnavailable means that the loader does not answer, or belongs to a binary with other programs.
var ErrUnavailable = errors.New("the eBPF loader is not available")

// Object is a compiled file of programs.
type Object struct {
	Name string
	ELF  []byte
	// Create loads the programs and creates their maps, in the calling process. It must check the options.
	Create func(Options) (*ebpf.Collection, error)
}

// Options are for an Object with a table of flows.
type Options struct {
	Interfaces []string `json:"interfaces,omitempty"` // where an earlier process may have left its program
	Flows      int      `json:"flows,omitempty"`      // the size of a new table
}

// id differs between the versions of an Object, whose maps may have other layouts.
func (o Object) id() string { return fmt.Sprintf("%s-%x", o.Name, sha256.Sum256(o.ELF)) }

func (o Object) create(options Options) (*ebpf.Collection, error) {
	_ = rlimit.RemoveMemlock() // If this fails and matters, loading reports the problem.
	return o.Create(options)
}

// Load loads the object, and assigns its programs and maps to the structs of bpf2go in to.
func (o Object) Load(options Options, to ...any) error {
	load := o.create
	if InUse() {
		load = o.fetch
	}
	loaded, err := load(options)
	if err != nil {
		return err
	}
	defer loaded.Close() // Assign removes what it has assigned.
	for _, each := range to {
		if err := loaded.Assign(each); err != nil {
			return err
		}
	}
	return nil
}

// Check returns an error that wraps ErrUnavailable if the loader does not have all these objects.
func Check(objects ...Object) error {
	r := request{Action: actionCheck}
	for _, o := range objects {
		r.Objects = append(r.Objects, o.id())
	}
	_, _, err := ask(r)
	return err
}

// names has the names of programs by their IDs, since each request may start a process. The kernel uses an ID
// again only after two billion others.
var names sync.Map

// ProgramName returns the name of any program in the kernel.
func ProgramName(id ebpf.ProgramID) (string, error) {
	if !InUse() {
		return nameOf(id)
	}
	if name, ok := names.Load(id); ok {
		return name.(string), nil
	}
	a, _, err := ask(request{Action: actionName, Program: id})
	if err != nil {
		return "", err
	}
	names.Store(id, a.Name)
	return a.Name, nil
}

func nameOf(id ebpf.ProgramID) (string, error) {
	p, err := ebpf.NewProgramFromID(id)
	if err != nil {
		return "", err
	}
	defer func() { _ = p.Close() }()
	info, err := p.Info()
	if err != nil {
		return "", err
	}
	return info.Name, nil
}
