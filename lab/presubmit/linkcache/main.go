// Command linkcache keeps the programs that Go links for tests. Use it as "go test -toolexec linkcache".
//
// Go's build cache keeps compiled packages, but Go links each test program again in every run. This command keeps
// only programs: every test still runs.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// limit is the most bytes that the cache keeps. The programs of one run of "make test" need about half of it.
const limit = 4 << 30

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: go test -toolexec linkcache ...")
		os.Exit(2)
	}
	err := run(os.Args[1:])
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		os.Exit(1) // The linker has said why.
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "linkcache:", err)
		os.Exit(1)
	}
}

// run runs one of Go's tools, unless it is the linker and the cache has its result.
func run(argv []string) error {
	tool := exec.Command(argv[0], argv[1:]...)
	if tool.Err != nil {
		return tool.Err
	}
	id, output := linkOf(argv)
	home, err := os.UserCacheDir()
	if id == "" || output == "" || err != nil {
		return fmt.Errorf("run %s: %w", tool.Path, syscall.Exec(tool.Path, argv, os.Environ()))
	}
	c := cache{dir: filepath.Join(home, "pharos-linkcache"), limit: limit}
	if c.get(id, output) {
		return nil
	}
	tool.Stdout, tool.Stderr = os.Stdout, os.Stderr
	if err := tool.Run(); err != nil {
		return err
	}
	if err := c.put(id, output); err != nil {
		fmt.Fprintln(os.Stderr, "linkcache: the program was linked, but not kept:", err)
	}
	return nil
}

// linkOf returns the build ID and the output file of a call of the linker. Both are empty for another tool. The ID is a hash
// of the linker, its flags and all packages of the program. Go itself compares it to see whether a program is up to date.
func linkOf(argv []string) (id, output string) {
	if filepath.Base(argv[0]) != "link" {
		return "", ""
	}
	for i, arg := range argv {
		if value, ok := strings.CutPrefix(arg, "-buildid="); ok {
			if id != "" {
				return "", "" // The user has set an ID, which says nothing about the program.
			}
			id = value
		} else if arg == "-o" && i+1 < len(argv) {
			output = argv[i+1]
		}
	}
	return id, output
}
