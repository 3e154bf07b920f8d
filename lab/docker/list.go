package docker

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// List returns the names of all labs of containers, including incomplete ones and those that containerlab has
// deployed. A name may occur several times.
func List(ctx context.Context) (names []string, err error) {
	states, _ := filepath.Glob(filepath.Join(labDir("*"), "state.json")) // The pattern is valid.
	for _, file := range states {
		names = append(names, filepath.Base(filepath.Dir(file)))
	}
	if !anyDeployed("*") {
		return names, nil
	}
	out, err := output(exec.CommandContext(ctx, "docker", "ps", "--all", "--filter", "label=containerlab",
		"--filter", "label=pharos.role", "--format", `{{.Label "containerlab"}}`))
	if err != nil {
		return names, fmt.Errorf("look for the labs of containerlab: %w", err)
	}
	return append(names, strings.Fields(out)...), nil
}

// anyDeployed reports whether containerlab may have deployed a lab whose name matches a pattern. It links the namespace of
// each container. Without such a link, there is no reason to ask an engine, which may be missing or slow.
func anyDeployed(pattern string) bool {
	links, _ := filepath.Glob(filepath.Join(netnsRoot, "clab-"+pattern+"-*"))
	return len(links) > 0
}

// Driver returns the program that runs the lab's machines.
func (l *Lab) Driver() Driver { return l.state.Driver }
