// Command sbom lists what a build of Pharos consists of: the modules that Go has linked into it, with
// versions, sums and licences. It writes the list in the format SPDX 2.3, and the texts of the licences, which
// must come with the program.
//
//	go run ./cmd/pharos/packaging/sbom BINARY DIR
package main

import (
	"cmp"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/google/licensecheck"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: parts BINARY DIR")
		os.Exit(2)
	}
	if err := write(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "parts:", err)
		os.Exit(1)
	}
}

func write(binary, dir string) error {
	parts, err := partsOf(binary)
	if err != nil {
		return err
	}
	content, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	created, err := buildTime()
	if err != nil {
		return err
	}
	list, err := json.MarshalIndent(documentOf(parts, sha256.Sum256(content), created), "", "  ")
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "pharos.spdx.json"), append(list, '\n'), 0o644),
		os.WriteFile(filepath.Join(dir, "copyright"), []byte(licencesOf(parts)), 0o644),
	)
}

// component is a module in the binary. The first one is Pharos, the last one Go's standard library.
type component struct {
	path, version string
	sum           string // as go.sum has it; empty: Pharos itself, or the standard library
	licence       string // an SPDX expression
	text          string // This is the text of the licence.
}

func partsOf(binary string) ([]component, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	folders, err := foldersOf(info)
	if err != nil {
		return nil, err
	}
	parts := []component{{path: info.Main.Path, version: cmp.Or(info.Main.Version, "(devel)")}}
	for _, m := range info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		parts = append(parts, component{path: m.Path, version: m.Version, sum: m.Sum})
	}
	parts = append(parts, component{path: "std", version: info.GoVersion})
	for i := range parts {
		p := &parts[i]
		if p.licence, p.text, err = licenceIn(folders[p.path]); err != nil {
			return nil, fmt.Errorf("find the licence of %s %s: %w", p.path, p.version, err)
		}
	}
	return parts, nil
}

// foldersOf returns where the sources of the modules are. Go has them, since it has built the binary.
func foldersOf(info *debug.BuildInfo) (map[string]string, error) {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Path}}\t{{.Dir}}", "all").Output()
	if err != nil {
		return nil, fmt.Errorf("go list -m all: %w", err)
	}
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, fmt.Errorf("go env GOROOT: %w", err)
	}
	folders := map[string]string{"std": strings.TrimSpace(string(root))}
	for line := range strings.Lines(string(out)) {
		path, folder, _ := strings.Cut(strings.TrimSpace(line), "\t")
		folders[path] = folder
	}
	for _, m := range info.Deps {
		if folders[m.Path] == "" {
			return nil, fmt.Errorf("the binary contains %s, which is not in go.mod: build it from this checkout", m.Path)
		}
	}
	return folders, nil
}

// licenceIn returns the SPDX expression of all licences in a module's directory, with their texts.
func licenceIn(folder string) (expression, text string, err error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return "", "", err
	}
	var ids []string
	for _, e := range entries {
		name := strings.ToUpper(e.Name())
		if e.IsDir() || !strings.HasPrefix(name, "LICEN") && !strings.HasPrefix(name, "COPYING") && !strings.HasPrefix(name, "NOTICE") {
			continue
		}
		content, err := os.ReadFile(filepath.Join(folder, e.Name()))
		if err != nil {
			return "", "", err
		}
		text += strings.TrimSpace(string(content)) + "\n\n"
		for _, found := range licensecheck.Scan(content).Match {
			if !found.IsURL && !slices.Contains(ids, found.ID) {
				ids = append(ids, found.ID)
			}
		}
	}
	if len(ids) == 0 {
		return "", "", fmt.Errorf("%s has no recognized licence", folder)
	}
	slices.Sort(ids)
	return strings.Join(ids, " AND "), text, nil
}

func licencesOf(parts []component) string {
	var b strings.Builder
	b.WriteString("Pharos consists of these modules. The licence of each follows.\n\n")
	for _, p := range parts {
		fmt.Fprintf(&b, "%s %s: %s\n", p.path, p.version, p.licence)
	}
	for _, p := range parts {
		fmt.Fprintf(&b, "\n%s\n%s %s\n\n%s", strings.Repeat("=", 80), p.path, p.version, p.text)
	}
	return b.String()
}

func hexOf(sum [sha256.Size]byte) string { return hex.EncodeToString(sum[:]) }
