package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

func TestWhatMayBeOldIsSaidToBe(t *testing.T) {
	dir, c := founded(t)
	c.stale = "n1 knows no leader"
	for _, output := range []string{"table", "json", "yaml"} {
		stdout, stderr, code := pharos(t, "", "get", "--dir", dir, "-o", output)
		if code != 0 || stderr != "pharos: warning: this output may be out of date: n1 knows no leader\n" {
			t.Errorf("-o %s: exit code %d, on standard error %q", output, code, stderr)
		}
		if output != cli.FormatJSON {
			continue
		}
		var view struct {
			Version int
			Stale   string
		}
		if err := json.Unmarshal([]byte(stdout), &view); err != nil || view.Version != 7 || view.Stale != c.stale {
			t.Errorf("-o json has %+v, %v", view, err)
		}
	}
	c.stale = ""
	if stdout, stderr, _ := pharos(t, "", "get", "--dir", dir, "-o", "json"); strings.Contains(stdout, "stale") || stderr != "" {
		t.Errorf("the newest is said to be old: %s", stderr)
	}
}

// The kind ends with an s that is no plural. In ARP mode, a cluster is a whole document.
func TestGetKubernetes(t *testing.T) {
	n1 := runs(t, 1)[0]
	kubeconfig := filepath.Join(t.TempDir(), "missing")
	n1.must(t, "kubernetes: [{name: prod, kubeconfig: "+kubeconfig+", addresses: [203.0.113.0/24], mode: arp}]\n", "apply", "-f", "-")
	for _, args := range []string{"get", "get kubernetes", "get Kubernetes prod"} {
		if out := strings.Join(strings.Fields(n1.must(t, "", strings.Fields(args)...)), " "); !strings.Contains(out, "prod 203.0.113.0/24 arp no node_ports "+kubeconfig) {
			t.Errorf("%s prints %s", args, out)
		}
	}
	before := n1.must(t, "", "get", "-o", "yaml")
	if n1.must(t, before, "apply", "-f", "-"); n1.must(t, "", "get", "-o", "yaml") != before || !strings.Contains(before, kubeconfig) {
		t.Errorf("this document has changed something:\n%s", before)
	}
}
