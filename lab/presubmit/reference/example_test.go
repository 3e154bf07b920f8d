//test:norace
package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

var (
	exampleBlock = regexp.MustCompile("(?s)```yaml\n(.*?)```")
	valueRow     = regexp.MustCompile("(?m)^\\| `([^`]+)` \\|")
	recordRow    = regexp.MustCompile(`(?m)^\| \[([^.]+)\.\]`)
)

const root = "../../.."

func modelOf(t *testing.T, dir, examples string) model {
	t.Helper()
	document, err := readDocument(filepath.Join(root, examples))
	if err != nil {
		t.Fatal(err)
	}
	m, err := load(filepath.Join(root, dir), document)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func pageOf(t *testing.T, dir, examples string) string {
	t.Helper()
	page, err := modelOf(t, dir, examples).page()
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// apply replaces the whole configuration, so a fragment that is valid by itself would remove everything else.
func TestAFragmentAloneIsRejected(t *testing.T) {
	blocks := exampleBlock.FindAllStringSubmatch(pageOf(t, "cluster/config", "cluster/config/everykey"), -1)
	if len(blocks) < 100 {
		t.Fatalf("only %d examples were found", len(blocks))
	}
	for _, block := range blocks[1:] { // The first is a whole document.
		if _, err := config.Parse("", []byte(block[1])); err == nil {
			t.Errorf("this example is a valid document:\n%s", block[1])
		}
	}
}

// This test reads the pages as a user does, and knows nothing of how their examples were chosen.
func TestEveryKeyHasAnExample(t *testing.T) {
	for _, tt := range []struct {
		folder, examples string
		values           []string // forms of values that must be shown as well
	}{
		{"cluster/config", "cluster/config/everykey", []string{"address: unix:/", `send: "a LOGOUT\r\n"`}},
		{"node/nodefile", "node/nodefile/testdata/example/pharos.yaml", nil},
	} {
		t.Run(tt.folder, func(t *testing.T) {
			page := pageOf(t, tt.folder, tt.examples)
			tables := page[strings.Index(page, "Top-level keys\n"):]
			if !valueRow.MatchString(tables) || !recordRow.MatchString(tables) {
				t.Fatal("no keys were found on the page")
			}
			onPage := keysShown(t, tables)
			for section := range strings.SplitSeq(tables, "\n## ") {
				heading, _, _ := strings.Cut(section, "\n")
				parent := heading[strings.LastIndex(heading, ".")+1:]
				here := keysShown(t, section)
				for _, row := range valueRow.FindAllStringSubmatch(section, -1) {
					if !here[row[1]] {
						t.Errorf("%s: %s has no example in its section: add it to %s", heading, row[1], tt.examples)
					}
				}
				for _, row := range recordRow.FindAllStringSubmatch(section, -1) {
					if !onPage[parent+"."+row[1]] {
						t.Errorf("%s: %s has no example on the page: add it to %s", heading, row[1], tt.examples)
					}
				}
			}
			for _, value := range tt.values {
				if !strings.Contains(tables, value) {
					t.Errorf("no example has %q", value)
				}
			}
		})
	}
}

// keysShown returns the keys in the examples of a text, each alone and as parent.key.
func keysShown(t *testing.T, text string) map[string]bool {
	t.Helper()
	keys := map[string]bool{}
	var add func(parent string, v any)
	add = func(parent string, v any) {
		for _, one := range mappingsIn(v) {
			for _, item := range one {
				key := item.Key
				keys[key], keys[parent+"."+key] = true, true
				add(key, item.Value)
			}
		}
	}
	for _, block := range exampleBlock.FindAllStringSubmatch(text, -1) {
		example, err := readExamples([]byte(withTopLevelKey(block[1])))
		if err != nil {
			t.Fatalf("%v in the example\n%s", err, block[1])
		}
		add("Top-level keys", example)
	}
	return keys
}

// withTopLevelKey does what the comment "# under KEY:" tells the reader.
func withTopLevelKey(example string) string {
	if rest, ok := strings.CutPrefix(example, "# under "); ok {
		return strings.ReplaceAll(rest, "\n", "\n  ")
	}
	return example
}

func TestEveryKeyHasAMeaning(t *testing.T) {
	goName := regexp.MustCompile(`\b[A-Z][a-z]+[A-Z]\w*`)
	for dir, examples := range map[string]string{"cluster/config": "cluster/config/everykey", "node/nodefile": "node/nodefile/testdata/example/pharos.yaml"} {
		m, names := modelOf(t, dir, examples), map[string]bool{}
		for _, record := range m.order {
			for _, f := range m.fields(record) {
				names[f.Names[0].Name] = true
			}
		}
		for _, record := range m.order {
			for _, f := range m.fields(record) {
				meaning := m.describe(f).meaning
				if len(strings.Fields(meaning)) < 3 {
					t.Errorf("%s: %s.%s needs a comment that says what it means, not %q", dir, record, f.Names[0].Name, meaning)
				}
				for _, name := range goName.FindAllString(meaning, -1) {
					if names[name] && !strings.Contains("FastCGI MySQL SameSite", name) {
						t.Errorf("%s: the comment of %s.%s names the field %s: users know only its key", dir, record, f.Names[0].Name, name)
					}
				}
			}
		}
	}
}
