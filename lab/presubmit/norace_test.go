package presubmit

import (
	"bytes"
	"os"
	"strings"
	"testing"
)

// The Makefile picks the tests of norace.txt by name, in all packages. A second test with such a name would lose the
// race detector, and nobody would notice.
func TestEachTestWithoutTheRaceDetectorExistsOnce(t *testing.T) {
	list, err := os.ReadFile("norace.txt")
	if err != nil {
		t.Fatal(err)
	}
	sources, err := readSources(repositoryRoot(t))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(list)) {
		name := strings.TrimSuffix(line, "\n")
		if name == "" || strings.HasPrefix(name, "#") {
			continue
		}
		var files []string
		for _, s := range sources {
			if s.test && bytes.Contains(s.data, []byte("\nfunc "+name+"(t *testing.T)")) {
				files = append(files, s.path)
			}
		}
		if len(files) != 1 {
			t.Errorf("norace.txt names %q, which must be exactly one test. These files have it: %v", name, files)
		}
	}
}
