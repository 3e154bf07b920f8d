package topo

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestEachSiteHasItsOwnConfiguration(t *testing.T) {
	// The driver netns copies a topology without the binds that name these files.
	dir := t.TempDir()
	if err := mustOpen(t, "two-sites").WithoutContainers().CopyTo(dir); err != nil {
		t.Fatal(err)
	}
	b := mustOpen(t, filepath.Join(dir, "two-sites.clab.yml"))
	if got := b.Topology.Sites(); !slices.Equal(got, []string{"east", "west"}) {
		t.Errorf("sites %v", got)
	}
	for site, want := range map[string]string{"east": "nodes: [n1]", "west": "nodes: [n4]"} {
		if got, err := b.ClusterConfig(site); !strings.Contains(string(got), want) {
			t.Errorf("%s lacks %q (%v):\n%s", site, want, err, got)
		}
	}
}

func TestContainersShareASecretOnlyWithinTheirSite(t *testing.T) {
	dir := t.TempDir()
	script, err := embedded.ReadFile("two-sites/node-start")
	if err != nil {
		t.Fatal(err)
	}
	start := strings.NewReplacer("/lab/ca/", "", "/tmp/", "", "exec pharos", "exec").Replace(string(script))
	secret := func(node, key string) string {
		if err := os.WriteFile(filepath.Join(dir, "ca.key"), []byte(key), 0o600); err != nil {
			t.Fatal(err)
		}
		n, _ := mustOpen(t, "two-sites").Topology.Node(node)
		cmd := exec.CommandContext(t.Context(), "sh", "-c", start, "node-start", "cat", filepath.Base(n.Env["PHAROS_SECRET_FILE"]))
		cmd.Dir, cmd.Env = dir, append(os.Environ(), peersVariable+"="+n.Env[peersVariable])
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return string(out)
	}
	if n1, n2, n4, other := secret("n1", "a"), secret("n2", "a"), secret("n4", "a"), secret("n1", "b"); n1 != n2 || n1 == n4 || n1 == other {
		t.Errorf("n1 has %q, n2 %q, n4 %q, and n1 of another lab %q", n1, n2, n4, other)
	}
}

func TestUnclearSitesAreRefused(t *testing.T) {
	for want, sites := range map[string][3]string{
		"n2: label pharos.site is missing":  {"a", "a", ""},
		"site b has no router":              {"a", "a", "b"},
		`"b", but that site has no machine`: {"b", "", ""},
		`"../a": use at most 32 characters`: {"../a", "../a", "../a"},
	} {
		_, err := Parse("t.yml", fmt.Appendf(nil, `name: t
topology:
  defaults: {kind: linux, image: x}
  nodes:
    r: {labels: {pharos.role: router, pharos.site: %q}}
    n1: {labels: {pharos.role: node, pharos.site: %q}}
    n2: {labels: {pharos.role: node, pharos.site: %q}}
`, sites[0], sites[1], sites[2]))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
