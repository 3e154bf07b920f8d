package topo

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestAnExportNeedsNoImageOfOurs(t *testing.T) {
	t.Setenv(PasswordVariable, "given")
	for _, name := range Names() {
		t.Run(name, func(t *testing.T) {
			export := Export{Topology: name, Name: "123", Image: "r.example/frr:1", Program: "/opt/my tools/pharos"}
			file, err := export.Write(filepath.Join(t.TempDir(), "new"))
			if err != nil {
				t.Fatal(err)
			}
			got := mustOpen(t, file)
			checkFile(t, got.text)
			if vips, err := got.VIPs(got.Topology.Sites()[0]); got.Topology.Name != "123" || len(vips) == 0 {
				t.Errorf("lab %s has the VIPs %v (%v)", got.Topology.Name, vips, err)
			}
			if err := got.CopyTo(t.TempDir()); err != nil {
				t.Errorf("a file is missing: %v", err)
			}
			for _, n := range got.Topology.Nodes {
				if n.Kind == KindLinux && (n.Image != export.Image || len(n.Entrypoint) == 0 || !slices.Contains(n.Binds, Bind{export.Program, programFile, true})) {
					t.Errorf("%s runs %v in %s, with %v", n.Name, n.Entrypoint, n.Image, n.Binds)
				}
			}
			// Without containers, it is the same lab as the built-in one.
			nodes := func(b *Bundle) []Node {
				nodes := b.WithoutContainers().Topology.Nodes
				for i, n := range nodes {
					nodes[i].Image, _, _ = strings.Cut(strings.TrimPrefix(n.Image, "r.example/"), ":")
					nodes[i].Binds = append([]Bind{}, n.Binds...)
				}
				return nodes
			}
			if diff := cmp.Diff(nodes(mustOpen(t, name)), nodes(got)); diff != "" {
				t.Errorf("(-built in +exported):\n%s", diff)
			}
		})
	}
}

func TestARefusedExportWritesNothing(t *testing.T) {
	for want, export := range map[string]Export{
		"choose one of anycast, dual-router, fabric, l2": {Topology: "ring", Image: "frr", Program: "/p"},
		"not a valid lab name":                           {Topology: "l2", Name: "My Lab", Image: "frr", Program: "/p"},
		"not the name of an image":                       {Topology: "l2", Program: "/p"},
		"cannot bind /a:b":                               {Topology: "l2", Image: "frr", Program: "/a:b"},
		"is not empty":                                   {Topology: "l2", Image: "frr", Program: "/p"},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "notes"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := export.Write(dir); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
		if entries, err := os.ReadDir(dir); len(entries) != 1 {
			t.Errorf("%s: the directory has %v (%v)", want, entries, err)
		}
	}
}
