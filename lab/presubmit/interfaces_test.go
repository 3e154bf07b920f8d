package presubmit

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// release writes the interfaces down as those of a release, in testdata/interfaces.
var release = flag.String("release", "", "the name of a release whose interfaces these are from now on")

// What a release offered works in every later one, beside new names.
func TestInterfacesOfReleasesStay(t *testing.T) {
	root := repositoryRoot(t)
	now, err := Interfaces(root, helpOfProgram(t, root))
	if err != nil {
		t.Fatal(err)
	}
	if *release != "" {
		if err := os.WriteFile(filepath.Join("testdata", "interfaces", *release+".txt"), []byte(strings.Join(now, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	files, err := filepath.Glob(filepath.Join("testdata", "interfaces", "*.txt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("there is no release to keep the interfaces of (%v)", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(line, "command pharos lab ") {
				continue // compatibility.md does not promise these.
			}
			if line = strings.TrimSpace(line); !slices.Contains(now, line) {
				t.Errorf("release %s had this, and it is gone or means something else: %s", strings.TrimSuffix(filepath.Base(file), ".txt"), line)
			}
		}
	}
}
