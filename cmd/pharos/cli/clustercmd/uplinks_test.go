package clustercmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/config/credential"
)

func TestJoinReadsOnlyTheNeighborsThatGetTheNodesAddress(t *testing.T) {
	dir := t.TempDir()
	write := func(name, more string) string {
		text := "neighbors:\n- {name: tor, address: 10.0.9.1, asn: 1, local_asn: 2, nodes: [n1]}\n" +
			"- {name: leaf, address: 10.0.1.1, asn: 1, local_asn: 2, nodes: [n1], announce_node: true" + more + "}\n"
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	good, missing := write("good", ""), filepath.Join(dir, "missing")
	for name, tt := range map[string]struct {
		flag, variable   string
		neighbors        int
		refusal, warning string
	}{
		"no file":                   {},
		"by the flag":               {flag: good, variable: missing, neighbors: 1},
		"by the variable":           {variable: good, neighbors: 1},
		"a missing file":            {flag: missing, refusal: "no such file"},
		"a variable from long ago":  {variable: missing, warning: "joining without the neighbors"},
		"a mistake":                 {flag: write("wrong", ", bdf: {}"), refusal: "bdf"},
		"a password that is sealed": {flag: write("sealed", ", password: '"+credential.SealedPrefix+"AAAA'"), refusal: "write it in clear text"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("PHAROS_CONFIG_FILE", tt.variable)
			var said strings.Builder
			cmd := &cobra.Command{}
			cmd.SetErr(&said)
			neighbors, err := joinUplinks(cmd, dir, tt.flag, "n1")
			if (err != nil) != (tt.refusal != "") || err != nil && !strings.Contains(err.Error(), tt.refusal) {
				t.Errorf("the error is %v, want %q", err, tt.refusal)
			}
			if len(neighbors) != tt.neighbors || !strings.Contains(said.String(), tt.warning) {
				t.Errorf("got %d neighbors and %q, want %d and %q", len(neighbors), said.String(), tt.neighbors, tt.warning)
			}
		})
	}
}
