package topo

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/pharos-lb/pharos/cluster/textfile"
)

//go:embed anycast.clab.yml anycast dual-router.clab.yml dual-router fabric.clab.yml fabric l2.clab.yml l2 two-sites.clab.yml two-sites
var embedded embed.FS

// suffix is the end of a topology file's name.
const suffix = ".clab.yml"

// DefaultName is the name of the default topology. It is one of Names.
const DefaultName = "anycast"

// DefaultFile is the name of the default topology's file.
const DefaultFile = DefaultName + suffix

// Names returns the names of the topologies that are built into the program.
func Names() []string {
	files, err := fs.Glob(embedded, "*"+suffix)
	if err != nil {
		panic(err) // the pattern is a constant
	}
	for i, file := range files {
		files[i] = strings.TrimSuffix(file, suffix)
	}
	return files
}

// Bundle is a topology with the files that belong to it.
type Bundle struct {
	Topology *Topology
	File     string // base name of the topology file
	// Variables are the values of the variables in the topology. They may be secrets.
	Variables Variables

	files fs.FS
	text  string            // text of the topology file, with its variables not replaced
	label string            // name of the file in errors
	edits *strings.Replacer // for the files that CopyTo writes; may be nil

	clusterFiles map[string]string // by site
}

// Open reads the topology at a path, or one of Names. An empty path means DefaultName. To
// read a file that has the same name as one of Names, use ./NAME. The variables come from the
// environment. If PasswordVariable is not there, it gets a new random value.
func Open(file string) (*Bundle, error) {
	file = cmp.Or(file, DefaultName)
	if slices.Contains(Names(), file) {
		return OpenFS(embedded, file+suffix)
	}
	variables := Variables{}
	return open(os.DirFS(filepath.Dir(file)), filepath.Base(file), file, variables, variables.fromEnvironment)
}

// OpenFS is like Open, for a topology file at the root of files.
func OpenFS(files fs.FS, name string) (*Bundle, error) {
	variables := Variables{}
	return open(files, name, name, variables, variables.fromEnvironment)
}

// OpenWith reads the topology at a path again, with the variables of an earlier Bundle.
func OpenWith(file string, variables Variables) (*Bundle, error) {
	return open(os.DirFS(filepath.Dir(file)), filepath.Base(file), file, variables, variables.known)
}

func open(files fs.FS, name, label string, variables Variables, value lookup) (*Bundle, error) {
	data, err := fs.ReadFile(files, name)
	if err != nil {
		return nil, fmt.Errorf("read topology %s: %w", label, err)
	}
	return read(files, name, label, string(textfile.Decode(data)), variables, value)
}

func read(files fs.FS, name, label, text string, variables Variables, value lookup) (*Bundle, error) {
	expanded, err := expand(label, text, value)
	if err != nil {
		return nil, err
	}
	t, err := Parse(label, []byte(expanded))
	if err != nil {
		return nil, err
	}
	b := &Bundle{Topology: t, File: name, Variables: variables, files: files, text: text, label: label, clusterFiles: map[string]string{}}
	for _, site := range t.Sites() {
		b.clusterFiles[site] = t.clusterFile(site)
	}
	return b, nil
}

// Edited returns a bundle with replacements in the topology file, and in the files that CopyTo writes.
func (b *Bundle) Edited(edits *strings.Replacer) (*Bundle, error) {
	edited, err := read(b.files, b.File, b.label, edits.Replace(b.text), b.Variables, b.Variables.known)
	if err == nil {
		edited.edits = edits
	}
	return edited, err
}

// ClusterFile returns the path of the first cluster's configuration, relative to the
// topology file. That is the file that the nodes bind to /lab/cluster.yaml, or else
// NAME/cluster.yaml, or with sites NAME/SITE/cluster.yaml.
func (b *Bundle) ClusterFile() string { return b.clusterFiles[b.Topology.Sites()[0]] }

// ClusterConfig returns the configuration of a site's cluster, with the values of the
// topology's variables. site is one of Topology.Sites.
func (b *Bundle) ClusterConfig(site string) ([]byte, error) {
	data, err := fs.ReadFile(b.files, b.clusterFiles[site])
	if err != nil {
		return nil, fmt.Errorf("topology %s has no cluster configuration: %w", b.label, err)
	}
	return []byte(b.Variables.Expand(string(data))), nil
}

// VIP is an address of a VIP in a cluster's configuration.
type VIP struct {
	Address netip.Addr
	Standby bool // the cluster is a standby site for it
}

// VIPs returns the VIPs in the configuration of a site's cluster. It returns none if the
// topology has no such configuration.
func (b *Bundle) VIPs(site string) ([]VIP, error) {
	file := b.clusterFiles[site]
	data, err := fs.ReadFile(b.files, file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the cluster configuration of %s: %w", b.label, err)
	}
	// Only the VIPs are needed here. The product reads and checks the whole file.
	var doc struct {
		VIPs []struct {
			Addresses []string `yaml:"addresses"`
			Site      string   `yaml:"site"`
		} `yaml:"vips"`
	}
	if err := yaml.Unmarshal(data, &doc); err != nil {
		return nil, yamlError(file, err)
	}
	var vips []VIP
	for _, vip := range doc.VIPs {
		for _, text := range vip.Addresses {
			addr, err := netip.ParseAddr(text)
			if err != nil {
				return nil, &Error{File: file, Path: "vips", Message: err.Error()}
			}
			vips = append(vips, VIP{Address: addr, Standby: vip.Site == "standby"})
		}
	}
	return vips, nil
}

// CopyTo writes the topology file, the files that its nodes bind by relative paths, and the
// cluster configurations into dir. So a running lab does not need the original files.
func (b *Bundle) CopyTo(dir string) error {
	names := map[string]bool{}
	for _, file := range b.clusterFiles {
		if _, err := fs.Stat(b.files, file); err == nil {
			names[file] = true
		}
	}
	for _, node := range b.Topology.Nodes {
		for _, bind := range node.Binds {
			if path.IsAbs(bind.Source) || strings.HasPrefix(bind.Source, LabDir) {
				continue
			}
			if !fs.ValidPath(bind.Source) {
				return &Error{File: b.label, Path: "topology.nodes." + node.Name, Message: fmt.Sprintf("bind source %s is outside the topology's directory", bind.Source)}
			}
			names[bind.Source] = true
		}
	}
	for name := range names {
		if err := b.copyFile(dir, name); err != nil {
			return fmt.Errorf("copy %s, which topology %s names: %w", name, b.label, err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, b.File), []byte(b.text), 0o644); err != nil {
		return fmt.Errorf("copy topology %s: %w", b.label, err)
	}
	return nil
}

func (b *Bundle) copyFile(dir, name string) error {
	return fs.WalkDir(b.files, name, func(p string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(dir, filepath.FromSlash(p))
		if entry.IsDir() {
			return os.MkdirAll(target, 0o755)
		}
		data, err := fs.ReadFile(b.files, p)
		if err != nil {
			return err
		}
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		if b.edits != nil {
			data = []byte(b.edits.Replace(string(data)))
		}
		return os.WriteFile(target, data, 0o644)
	})
}
