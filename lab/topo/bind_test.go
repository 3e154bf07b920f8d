package topo

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A lab gives containerlab a copy of the file with binds of its own.
func TestWithBindsChangesNothingElse(t *testing.T) {
	const password = "0e1" // a number, if nothing quotes it
	t.Setenv(PasswordVariable, password)
	for _, name := range Names() {
		t.Run(name, func(t *testing.T) {
			bundle, err := Open(name)
			if err != nil {
				t.Fatal(err)
			}
			want, binds := *bundle.Topology, map[string]Bind{}
			want.Nodes = slices.Clone(want.Nodes)
			for i, n := range want.Nodes {
				if n.Kind == KindLinux { // a router has some already
					binds[n.Name] = Bind{Source: "/srv/" + n.Name, Target: "/data", ReadOnly: n.Role == RoleClient}
					want.Nodes[i].Binds = append(slices.Clip(n.Binds), binds[n.Name])
				}
			}
			with, err := bundle.WithBinds(binds)
			if err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir()
			if err := with.CopyTo(dir); err != nil {
				t.Fatal(err)
			}
			again, err := OpenWith(filepath.Join(dir, with.File), with.Variables)
			if err != nil {
				t.Fatal(err)
			}
			for _, got := range []*Topology{with.Topology, again.Topology} {
				if diff := cmp.Diff(&want, got); diff != "" {
					t.Errorf("(-want +got):\n%s", diff)
				}
			}
			written, err := os.ReadFile(filepath.Join(dir, with.File))
			if err != nil {
				t.Fatal(err)
			}
			if strings.Contains(string(written), password) {
				t.Error("the file has the password in it")
			}
			checkFile(t, string(written))
		})
	}
}

func TestNamedChangesTheNameAlone(t *testing.T) {
	for _, name := range Names() {
		bundle, err := Open(name)
		if err != nil {
			t.Fatal(err)
		}
		text, err := bundle.Named("other")
		if err != nil {
			t.Fatal(err)
		}
		checkFile(t, text)
		expanded, err := expand("t.yml", text, bundle.Variables.known)
		if err != nil {
			t.Fatal(err)
		}
		got, err := Parse("t.yml", []byte(expanded))
		want := *bundle.Topology
		want.Name = "other"
		if diff := cmp.Diff(&want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
}

func TestAddBinds(t *testing.T) {
	bind := map[string]Bind{"a": {Source: "/s", Target: "/t"}}
	const (
		before = "name: t\ntopology:\n  nodes:\n    "
		after  = "\n    b: {env: {X: ${X}}}"
	)
	for _, tt := range []struct{ name, node, want string }{
		{"none yet", "a:\n      kind: linux", "a:\n      kind: linux\n      binds: [\"/s:/t\"]"},
		{"some in a list", "a:\n      binds:\n        - ${X}/f:/f # why\n      kind: linux", "a:\n      binds: [\"${X}/f:/f\", \"/s:/t\"]\n      kind: linux"},
		{"in flow style", "a: {binds: ['f:/f:ro'], kind: linux}", `a: {binds: ["f:/f:ro", "/s:/t"], kind: linux}`},
		{"a variable that is the whole value", "a: {image: ${X:=y}}", `a: {image: ${X:=y}, binds: ["/s:/t"]}`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := addBinds("t.yml", before+tt.node+after, bind)
			if want := before + tt.want + after + "\n"; err != nil || got != want {
				t.Errorf("%v, got\n%s\nwant\n%s", err, got, want)
			}
		})
	}
	if _, err := addBinds("t.yml", before+"a: none"+after, bind); err == nil || !strings.Contains(err.Error(), "t.yml: topology.nodes.a: cannot add a bind mount") {
		t.Errorf("error %v for a node that is none", err)
	}
}
