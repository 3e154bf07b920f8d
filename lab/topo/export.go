package topo

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/lab/images"
)

// Export describes a copy of a built-in topology that needs no image of our own. All its
// machines run one image of FRR, and get pharos from the host.
type Export struct {
	Topology string // one of Names
	Name     string // name of the lab; empty: that of the topology
	Image    string // image with FRR, a shell and ip
	Program  string // absolute path of a statically linked pharos
}

// Write writes the topology with its files into dir, which must be empty or not exist. It
// returns the path of the topology file.
func (e Export) Write(dir string) (string, error) {
	b, err := e.bundle()
	if err != nil {
		return "", err
	}
	switch entries, err := os.ReadDir(dir); {
	case len(entries) > 0:
		return "", fmt.Errorf("%s is not empty: name a new directory", dir)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return "", err
	}
	if err := b.copyFile(dir, e.Topology); err != nil {
		return "", err
	}
	if b.hasRouter() {
		if err := os.WriteFile(filepath.Join(dir, e.Topology, "frr-start"), images.RouterStart, 0o644); err != nil {
			return "", err
		}
	}
	file := filepath.Join(dir, b.File)
	return file, os.WriteFile(file, []byte(b.text), 0o644)
}

// bundle edits the topology file as text, which keeps its layout for the people who will read it.
func (e Export) bundle() (*Bundle, error) {
	if !slices.Contains(Names(), e.Topology) {
		return nil, fmt.Errorf("there is no built-in topology %q: choose one of %s", e.Topology, strings.Join(Names(), ", "))
	}
	if strings.ContainsAny(e.Program, ":${") {
		return nil, fmt.Errorf("containerlab cannot bind %s, because the path contains one of : $ {: run a copy of pharos from another directory", e.Program)
	}
	if e.Image == "" || strings.ContainsAny(e.Image, " \t\n\"'#${") {
		return nil, fmt.Errorf("%q is not the name of an image, such as %s", e.Image, images.FRR)
	}
	name := cmp.Or(e.Name, e.Topology)
	if !namePattern.MatchString(name) {
		return nil, fmt.Errorf("%q is not a valid lab name: use at most 32 characters from a-z, 0-9 and -", name)
	}
	b, err := Open(e.Topology)
	if err != nil {
		return nil, err
	}
	const indent = "\n      "
	shared := fmt.Sprintf("image: %q # all machines use its shell and its ip command", e.Image) +
		indent + "entrypoint: " + programFile +
		indent + "binds:" +
		indent + fmt.Sprintf("  - %q", Bind{e.Program, programFile, true})
	if b.hasRouter() {
		shared += indent + "  - " + Bind{path.Join(e.Topology, "frr-start"), containerDir + "frr-start", true}.String()
	}
	text := strings.NewReplacer(
		"\nname: "+e.Topology+"\n", fmt.Sprintf("\nname: %q\n", name),
		"image-pull-policy: Never", "image-pull-policy: IfNotPresent",
		"image: pharos:lab", shared,
		"image: frr:lab", "entrypoint: /bin/sh "+containerDir+"frr-start",
	).Replace(b.text)
	return read(b.files, b.File, b.label, text, b.Variables, b.Variables.known)
}

func (b *Bundle) hasRouter() bool {
	return slices.ContainsFunc(b.Topology.Nodes, func(n Node) bool { return n.Role == RoleRouter })
}
