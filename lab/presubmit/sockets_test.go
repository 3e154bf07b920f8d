package presubmit

import (
	"path/filepath"
	"strings"
	"testing"
)

// The file that package net makes of a socket turns the socket to blocking mode as soon as somebody asks for its
// descriptor. An event loop that accepts from that socket then stops the whole process at the next garbage collection.
func TestNoSocketIsTurnedIntoAFile(t *testing.T) {
	for _, room := range []string{"bgp", "cluster", "cmd", "lab", "node", "proxy", "vip"} {
		if found := matches(t, filepath.Join(repositoryRoot(t), room), `(, \w+ :?= .*\.File\(\))`); len(found) > 0 {
			t.Errorf("%s calls the method File; use socket.Descriptor for a socket:\n%s", room, strings.Join(found, "\n"))
		}
	}
}
