package presubmit

import (
	"path/filepath"
	"strings"
	"testing"
)

// A node adds its own name to each log line. With a second key of that name, a reader of the JSON log would take the
// line for one of another node.
func TestTheLogKeyNodeIsSetOnce(t *testing.T) {
	var found []string
	for _, room := range []string{"bgp", "cluster", "node", "proxy", "vip"} {
		found = append(found, matches(t, filepath.Join(repositoryRoot(t), room), `(\.(?:Debug|Info|Warn|Error|With)\(.*"node", .*)`)...)
	}
	if len(found) != 1 {
		t.Errorf("%d calls set the key node, want only the one in node/node.go; call another node member or peer:\n%s", len(found), strings.Join(found, "\n"))
	}
}
