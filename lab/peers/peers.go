// Package peers runs load balancers of another release than this machine has installed.
package peers

import (
	"fmt"
	"path/filepath"
)

// Command returns the command that runs HAProxy, nginx or curl: the program of this machine, or the one of a directory
// into which its packages were unpacked. That program needs the libraries of its own release, so the
// loader of that release starts it.
func Command(root, name string) ([]string, error) {
	if root == "" {
		return []string{name}, nil
	}
	loaders, _ := filepath.Glob(filepath.Join(root, "usr/lib*/ld-linux*.so.*"))
	libraries, _ := filepath.Glob(filepath.Join(root, "usr/lib/*-linux-gnu"))
	programs, _ := filepath.Glob(filepath.Join(root, "usr/*bin", name))
	if len(loaders) == 0 || len(libraries) == 0 || len(programs) == 0 {
		return nil, fmt.Errorf("there is no %s in %s: remove that directory, and run make bin/peers bin/curl", name, root)
	}
	return []string{loaders[0], "--library-path", libraries[0], "--argv0", name, programs[0]}, nil
}
