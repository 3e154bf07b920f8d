package netns

import (
	"os"
	"path/filepath"
)

// Inside reports whether this process is in a network namespace that a lab has made. What would
// be an attack on any other network takes place only there.
func Inside() bool {
	mine, err := os.Stat("/proc/self/ns/net")
	if err != nil {
		return false
	}
	labs, _ := filepath.Glob(filepath.Join(netnsRoot, namespaceName("*", "*")))
	for _, path := range labs {
		if of, err := os.Stat(path); err == nil && os.SameFile(mine, of) {
			return true
		}
	}
	return false
}
