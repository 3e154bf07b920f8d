// Package contexts reads and writes the file with a user's named clusters.
package contexts

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"go.yaml.in/yaml/v4"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/textfile"
)

// Context says how to reach a cluster. It has either Token or Dir.
type Context struct {
	Addresses []string `yaml:"addresses"`
	Token     string   `yaml:"token,omitempty"`
	Dir       string   `yaml:"dir,omitempty"`   // the absolute path of a directory with an operator's certificate
	Owner     string   `yaml:"owner,omitempty"` // the default of --owner
}

// File has all contexts of a user.
type File struct {
	Current  string             `yaml:"current,omitempty"` // the name that "pharos context use" has chosen
	Contexts map[string]Context `yaml:"contexts"`
}

// Path returns the path of the file.
func Path() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find the file of contexts: %w", err)
	}
	return filepath.Join(dir, "pharos", "contexts.yaml"), nil
}

// Load reads the file. A user without a file, or without a home directory, has no contexts.
func Load() (File, error) {
	f := File{Contexts: map[string]Context{}}
	path, homeless := Path()
	data, err := boundedfile.ReadFile(path, boundedfile.Small)
	if homeless != nil || errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return f, fmt.Errorf("read the contexts: %w", err)
	}
	if data = textfile.Decode(data); len(bytes.TrimSpace(data)) == 0 {
		return f, nil
	}
	if yaml.Load(data, &f, yaml.WithKnownFields()) != nil { // The error could quote a token.
		return f, fmt.Errorf("%s is not a valid file of contexts: correct it, or delete it and run \"pharos context add\"", path)
	}
	if f.Contexts == nil {
		f.Contexts = map[string]Context{}
	}
	return f, nil
}

// Names returns the sorted names of the contexts.
func (f File) Names() []string { return slices.Sorted(maps.Keys(f.Contexts)) }

// Get returns a context that is complete.
func (f File) Get(name string) (Context, error) {
	c, ok := f.Contexts[name]
	switch {
	case len(f.Contexts) == 0:
		return c, fmt.Errorf("there is no context %q: \"pharos context add\" adds one", name)
	case !ok:
		return c, fmt.Errorf("there is no context %q: the contexts are %s", name, strings.Join(f.Names(), ", "))
	case len(c.Addresses) == 0 || (c.Token == "") == (c.Dir == ""):
		return c, fmt.Errorf("context %q needs addresses, and either a token or a dir: replace it with \"pharos context add\"", name)
	}
	return c, nil
}

// Update changes the file, unless change returns an error. Only the user may read it, since it has tokens.
func Update(change func(*File) error) error {
	path, err := Path()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	// Otherwise, one of two concurrent changes would be lost.
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", dir.Name(), err)
	}
	f, err := Load()
	if err != nil {
		return err
	}
	if err := change(&f); err != nil {
		return err
	}
	data, err := yaml.Dump(f, yaml.WithIndent(2))
	if err != nil {
		return err
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	return atomicfile.Write(path, data, 0o600)
}
