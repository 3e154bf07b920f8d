package presubmit

import (
	"regexp"
	"testing"
)

func TestVirtualTimeComesFromPackageBubble(t *testing.T) {
	sources, err := readSources(repositoryRoot(t))
	if err != nil {
		t.Fatal(err)
	}
	direct := regexp.MustCompile(`synctest\.Test\(`)
	var found []string
	for _, s := range sources {
		if direct.Match(s.data) {
			found = append(found, s.path)
		}
	}
	if len(found) != 1 {
		t.Errorf("synctest.Test can crash the race detector, so only lab/bubble may call it. Use bubble.Test in the others of these files: %v", found)
	}
}
