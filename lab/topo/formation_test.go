package topo

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// containerlab starts nothing but the containers, so their variables must be complete.
func TestTheNodesOfEveryTopologyFormTheirCluster(t *testing.T) {
	for _, name := range Names() {
		top := mustOpen(t, name).Topology
		if got := top.Formation(); got != (Formation{Cluster: true, Config: true}) {
			t.Errorf("%s: %+v", name, got)
		}
		nodes := slices.DeleteFunc(slices.Clone(top.Nodes), func(n Node) bool { return n.Role != RoleNode })
		peers := map[string][]string{}
		for _, n := range nodes {
			peers[n.Site()] = append(peers[n.Site()], n.Addresses()[0].String())
		}
		for _, n := range nodes {
			if got, want := n.Env[peersVariable], strings.Join(peers[n.Site()], ","); got != want {
				t.Errorf("%s: %s has the peers %s, want %s", name, n.Name, got, want)
			}
			secret := n.Env["PHAROS_SECRET_FILE"]
			if n.Site() != "" { // its entrypoint derives the secret from this file
				secret = "/lab/ca/ca.key"
			}
			if !slices.Contains(n.Binds, Bind{filepath.Dir(SecretFile), filepath.Dir(secret), true}) || filepath.Base(secret) != filepath.Base(SecretFile) {
				t.Errorf("%s: %s reads its secret from %s, and binds %v", name, n.Name, secret, n.Binds)
			}
		}
	}
}

func TestNodesCanBeMadeToWaitForInit(t *testing.T) {
	for _, name := range Names() {
		bundle := mustOpen(t, name)
		bare, err := bundle.WithoutFormation()
		if err != nil {
			t.Fatal(err)
		}
		checkFile(t, bare.text)
		for _, b := range []*Bundle{bare, bundle.WithoutContainers()} {
			n, _ := b.Topology.Node("n1")
			delete(n.Env, PasswordVariable)
			if got := b.Topology.Formation(); got != (Formation{}) || len(n.Env) > 0 {
				t.Errorf("%s: %+v, and n1 has the variables %v", name, got, n.Env)
			}
		}
		if !bundle.Topology.Formation().Cluster {
			t.Errorf("%s: the original has changed", name)
		}
	}
}

func TestAGroupComesBetweenTheKindAndTheNode(t *testing.T) {
	top, err := Parse("t.yml", []byte(`name: t
topology:
  kinds:
    linux: {image: x, cmd: kind, env: {A: kind, B: kind, C: kind}}
  groups:
    g: {kind: linux, labels: {pharos.role: node}, entrypoint: sh start, cmd: group, env: {B: group, C: group}}
  nodes:
    n: {group: g, env: {C: node}}
`))
	if err != nil {
		t.Fatal(err)
	}
	n := top.Nodes[0]
	got := slices.Concat(n.Entrypoint, n.Cmd, []string{n.Env["A"], n.Env["B"], n.Env["C"]})
	if want := []string{"sh", "start", "group", "kind", "group", "node"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func mustOpen(t *testing.T, file string) *Bundle {
	t.Helper()
	bundle, err := Open(file)
	if err != nil {
		t.Fatal(err)
	}
	return bundle
}
