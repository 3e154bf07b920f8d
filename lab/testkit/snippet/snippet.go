// Package snippet completes the YAML examples of the manual for tests. Only install.md has a whole document. The other
// examples are parts that the reader merges into it, and that Pharos refuses alone, so pasting one removes nothing.
package snippet

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/pharos-lb/pharos/lab/yamlnode"
)

var (
	yamlBlock = regexp.MustCompile("(?s)```yaml\n(.*?)```\n")
	neighbors = regexp.MustCompile(`(?m)^neighbors:`)
)

// IsWhole reports whether an example is a whole document, which is the case if it has VIPs and BGP neighbors.
func IsWhole(example string) bool {
	return neighbors.MatchString(example) && strings.Contains(example, "vips:")
}

// Merge adds to an example the VIPs and neighbors of install.md, and those of its pools that the example uses. What the
// example defines under the same name wins. A whole document stays as it is.
func Merge(t testing.TB, example string) string {
	t.Helper()
	if IsWhole(example) {
		return example
	}
	base, merged := parse(t, installDocument(t)), parse(t, example)
	for _, key := range []string{"vips", "neighbors", "pools"} {
		items := yamlnode.Items(merged, key)
		for _, item := range yamlnode.Items(base, key) {
			name := yamlnode.Text(item, "name")
			defined := slices.ContainsFunc(items, func(n *yaml.Node) bool { return yamlnode.Text(n, "name") == name })
			if !defined && (key != "pools" || usesPool(merged, name)) {
				items = append(items, item)
			}
		}
		if len(items) == 0 {
			continue
		}
		if err := yamlnode.Set(merged, items, key); err != nil {
			t.Fatal(err)
		}
	}
	text, err := yaml.Marshal(merged)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func usesPool(n *yaml.Node, name string) bool {
	return yamlnode.Text(n, "pool") == name || slices.ContainsFunc(n.Content, func(c *yaml.Node) bool { return usesPool(c, name) })
}

func parse(t testing.TB, text string) *yaml.Node {
	t.Helper()
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	return &document
}

// installDocument finds install.md from the directory of any package.
func installDocument(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		page, err := os.ReadFile(filepath.Join(dir, "cmd/pharos/docs/install.md"))
		if err != nil {
			continue
		}
		for _, block := range yamlBlock.FindAllStringSubmatch(string(page), -1) {
			if IsWhole(block[1]) {
				return block[1]
			}
		}
	}
	t.Fatal("found no install.md with a whole document")
	return ""
}
