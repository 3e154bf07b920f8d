package topo

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestExpand(t *testing.T) {
	values := Variables{"A": "1", "B_2": "two", "EMPTY": ""}
	for _, tt := range []struct{ name, text, want, fault string }{
		{"nothing to do", "a: b\n", "a: b\n", ""},
		{"names", "${A} and ${B_2}${A}", "1 and two1", ""},
		{"an empty one", "[${EMPTY}]", "[]", ""},
		{"a default that is not needed", "${A:=x}", "1", ""},
		{"a default of an unknown one", "${C:=x y}", "x y", ""},
		{"a default of an empty one", "${EMPTY:=x}", "x", ""},
		{"an unknown one", "a\nb ${C}\n", "", "t.yml:2:1: environment variable C is not set"},
		{"without braces", "a $A", "", "t.yml:1:1: a $ must be part of ${NAME}"},
		{"at the end", "a\n$", "", "t.yml:2:1: a $ must be part of ${NAME}"},
		{"never closed", "${A", "", "a $ must be part of ${NAME}"},
		{"another form", "${A-x}", "", "${A-x} is not of the form"},
		{"without a name", "${}", "", "${} is not of the form"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := expand("t.yml", tt.text, values.known)
			if tt.fault == "" && (err != nil || got != tt.want) {
				t.Errorf("%q, %v; want %q", got, err, tt.want)
			}
			if tt.fault != "" && (err == nil || !strings.Contains(err.Error(), tt.fault)) {
				t.Errorf("%q, %v; want the fault %q", got, err, tt.fault)
			}
		})
	}
}

func FuzzExpand(f *testing.F) {
	for _, s := range []string{"", "${A}", "$", "${", "${A:=${B}}", "a$b${A}\n${:=}"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := expand("t.yml", text, Variables{"A": "1"}.known)
		if err == nil && !strings.Contains(text, "$") && got != text {
			t.Errorf("%q became %q", text, got)
		}
	})
}

// The configuration of a cluster, or of a router, is a text of its own kind.
func TestVariablesLeaveTheRestAlone(t *testing.T) {
	got := Variables{"A": "${B}", "B": "2"}.Expand("$A ${A} ${B} ${C} $(x)")
	if want := "$A ${B} 2 ${C} $(x)"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// The password is made for each lab, and is in no file of the topology.
func TestThePasswordIsMadeAnew(t *testing.T) {
	t.Setenv(PasswordVariable, "")
	password := func() string {
		bundle, err := Open("dual-router")
		if err != nil {
			t.Fatal(err)
		}
		made := bundle.Variables[PasswordVariable]
		router, _ := bundle.Topology.Node("tor1")
		if len(made) != 32 || router.Env[PasswordVariable] != made {
			t.Fatalf("password %q, and the router has %q", made, router.Env[PasswordVariable])
		}
		dir := t.TempDir()
		if err := bundle.CopyTo(dir); err != nil {
			t.Fatal(err)
		}
		again, err := OpenWith(filepath.Join(dir, bundle.File), bundle.Variables)
		if err != nil || again.Variables[PasswordVariable] != made {
			t.Errorf("opened again: %v, with the password %q, want %q", err, again.Variables[PasswordVariable], made)
		}
		names := 0
		err = filepath.WalkDir(dir, func(file string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			data, err := os.ReadFile(file)
			if strings.Contains(string(data), made) {
				t.Errorf("%s has the password in it", file)
			}
			names += strings.Count(string(data), "password ${"+PasswordVariable+"}")
			return err
		})
		if err != nil || names != 4 {
			t.Errorf("%d peer groups have the password, want 4 (%v)", names, err)
		}
		return made
	}
	if one, two := password(), password(); one == two {
		t.Error("two labs have one password")
	}
	t.Setenv(PasswordVariable, "given")
	if bundle, err := Open("dual-router"); err != nil || bundle.Variables[PasswordVariable] != "given" {
		t.Errorf("%+v, %v; want the environment's", bundle, err)
	}
}

func TestEveryMachineHasALinkToBothRouters(t *testing.T) {
	bundle, err := Open("dual-router")
	if err != nil {
		t.Fatal(err)
	}
	peers := map[string][]string{}
	for _, l := range bundle.Topology.Links {
		peers[l.A.Node] = append(peers[l.A.Node], l.B.Node)
		peers[l.B.Node] = append(peers[l.B.Node], l.A.Node)
	}
	for _, n := range bundle.Topology.Nodes {
		want := []string{"tor1", "tor2"}
		if n.Role == RoleRouter {
			other := map[string]string{"tor1": "tor2", "tor2": "tor1"}
			want = []string{"n1", "n2", "n3", "b1", "b2", "b3", "client", other[n.Name]}
		}
		if !slices.Equal(peers[n.Name], want) {
			t.Errorf("%s has links to %v, want %v", n.Name, peers[n.Name], want)
		}
	}
}
