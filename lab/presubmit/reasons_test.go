package presubmit

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestTheManualHasAllReasons compares the tables of the manual with the constants in the source, both ways.
func TestTheManualHasAllReasons(t *testing.T) {
	root := repositoryRoot(t)
	page, err := os.ReadFile(filepath.Join(root, "cmd/pharos/docs/reasons.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		section string
		least   int               // so many there are, lest a pattern finds nothing any more
		in      map[string]string // patterns, by the directory or file that they are for
	}{
		{"VIPs", 30, map[string]string{"node": `\bReason\w+ +ReasonCode += "(\w+)"`, "cluster/api/observe/observe.go": `\bCode: "(\w+)"`}},
		{"VIPs in ARP mode", 10, map[string]string{"vip/owner": `\bCode\w+ +Code += "([\w-]+)"`}},
		{"Requests and connections", 45, map[string]string{"proxy/l4/reason.go": `(?m)^\t\w+: +"([a-z-]+)",$`, "proxy": `(?:Reason\{Word:|Refusal +=) "([a-z-]+)"`}},
		{"Tokens", 13, map[string]string{"proxy/step/auth": `\btokenError += "([a-z-]+)"`}},
		{"Flows in the kernel", 4, map[string]string{"node/status/metrics": `\(forwardingRefused, .*"(\w+)"\)`}},
	} {
		var code []string
		for path, pattern := range tt.in {
			code = append(code, matches(t, filepath.Join(root, path), pattern)...)
		}
		slices.Sort(code)
		code = slices.Compact(code)
		if len(code) < tt.least {
			t.Errorf("%s: found only %v in the source", tt.section, code)
		}
		_, section, _ := strings.Cut(string(page), "\n## "+tt.section+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		var manual []string
		for _, row := range regexp.MustCompile("(?m)^\\| `([\\w-]+)` \\|(.*)$").FindAllStringSubmatch(section, -1) {
			manual = append(manual, row[1])
			if meaning, remedy, _ := strings.Cut(strings.TrimSuffix(row[2], "|"), " | "); strings.TrimSpace(meaning) == "" || strings.TrimSpace(remedy) == "" {
				t.Errorf("%s: %s lacks its meaning or what to do", tt.section, row[1])
			}
		}
		if diff := cmp.Diff(code, manual); diff != "" {
			t.Errorf("%s in cmd/pharos/docs/reasons.md, which is to be in the order of the alphabet (-source +manual):\n%s", tt.section, diff)
		}
	}
}

// matches returns what a pattern finds in a file, or in all Go files of a directory but for tests.
func matches(t *testing.T, path, pattern string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(path, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
			found = append(found, m[1])
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}
