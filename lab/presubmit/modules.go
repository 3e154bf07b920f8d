package presubmit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// pinned lists the modules whose versions were chosen on purpose (architecture.md, "Decisions").
func pinned() map[string]string { return map[string]string{"github.com/osrg/gobgp/v3": "v3.37.0"} }

// Modules checks that go.mod names this module, replaces nothing and has the pinned versions, and
// that go.sum has the hash of each requirement.
func Modules(root string) (Report, error) {
	var r Report
	cmd := exec.Command("go", "mod", "edit", "-json", filepath.Join(root, "go.mod"))
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return r, fmt.Errorf("read go.mod: %w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	var mod struct {
		Module  struct{ Path string }
		Require []struct{ Path, Version string }
		Replace []struct{ Old struct{ Path string } }
	}
	if err := json.Unmarshal(out, &mod); err != nil {
		return r, fmt.Errorf("read go.mod: %w", err)
	}
	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	if err != nil {
		return r, err
	}
	if mod.Module.Path != module {
		r.errorf("go.mod: the module is %q, want %q", mod.Module.Path, module)
	}
	for _, replaced := range mod.Replace {
		r.errorf("go.mod: replaces %s: remove the replace directive, so that every clone builds the same code", replaced.Old.Path)
	}
	versions := map[string]string{}
	for _, required := range mod.Require {
		r.Checked++
		versions[required.Path] = required.Version
		if !bytes.Contains(sums, []byte(required.Path+" "+required.Version+"/go.mod h1:")) {
			r.errorf("go.sum: has no hash of %s %s", required.Path, required.Version)
		}
	}
	for name, want := range pinned() {
		if got := versions[name]; got != want {
			r.errorf("go.mod: %s is at %q, but is pinned at %s", name, strings.TrimSpace(got), want)
		}
	}
	return r, nil
}
