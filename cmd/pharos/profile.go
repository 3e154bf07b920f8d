package main

import (
	"fmt"
	"io"
	"os"
	"runtime/pprof"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// profileVariable is the environment variable that names a directory for CPU profiles. Each process writes a file of its
// own, so it also works for the nodes and commands that a benchmark starts. "make profile" merges these files
// into default.pgo.
const profileVariable = "PHAROS_CPU_PROFILES"

// profiled calls run, and writes its CPU profile into a new file in dir. An empty dir means no profile. It returns the
// exit code of run, or ExitUsage if no file can be made.
func profiled(dir string, stderr io.Writer, run func() int) int {
	if dir == "" {
		return run()
	}
	file, err := os.CreateTemp(dir, "pharos-*.pprof")
	if err == nil {
		defer file.Close()
		err = pprof.StartCPUProfile(file)
	}
	if err != nil {
		_, _ = fmt.Fprintf(stderr, "pharos: cannot write a CPU profile: %v: set %s to a directory that you may write to, or unset it\n", err, profileVariable)
		return cli.ExitUsage
	}
	defer pprof.StopCPUProfile()
	return run()
}
