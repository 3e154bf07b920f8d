package presubmit

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// withoutRaceDetector returns the packages and the tests that norace.txt names, and all Go files of the repository.
func withoutRaceDetector(t *testing.T) (packages, tests []string, sources []source) {
	t.Helper()
	list, err := os.ReadFile("norace.txt")
	if err == nil {
		sources, err = readSources(repositoryRoot(t))
	}
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(list)) {
		name := strings.TrimSuffix(line, "\n")
		if dir, ok := strings.CutPrefix(name, "./"); ok {
			packages = append(packages, dir)
		} else if name != "" && !strings.HasPrefix(name, "#") {
			tests = append(tests, name)
		}
	}
	return packages, tests, sources
}

// startsGoroutine matches the statement go, and the calls of the standard library that do the same.
var startsGoroutine = regexp.MustCompile(`(?m)^\s*go [\w.]+\(|\.(Go|AfterFunc|Parallel|RunParallel)\(|httptest\.New\w*Server\(`)

func TestPackagesWithoutTheRaceDetectorStartNoGoroutine(t *testing.T) {
	packages, _, sources := withoutRaceDetector(t)
	for _, dir := range packages {
		if !slices.ContainsFunc(sources, func(s source) bool { return s.test && s.dir() == dir }) {
			t.Errorf("norace.txt names %s, which has no tests", dir)
		}
	}
	for _, s := range sources {
		if found := startsGoroutine.Find(s.data); found != nil && slices.Contains(packages, s.dir()) {
			t.Errorf("%s starts a goroutine with %q: take its package out of norace.txt", s.path, bytes.TrimSpace(found))
		}
	}
}

// The Makefile picks the tests of norace.txt by name, in all packages. A second test with such a name would lose the
// race detector, and nobody would notice.
func TestEachTestWithoutTheRaceDetectorExistsOnce(t *testing.T) {
	_, tests, sources := withoutRaceDetector(t)
	for _, name := range tests {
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
