// Package cgroup reads the limits of this process's control groups (cgroups(7), both versions).
package cgroup

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Group is a control group whose limits apply to this process.
type Group struct {
	Name    string // its path in the hierarchy, as far as this process can see it
	Unified bool   // It is of version 2.
	dir     string
}

// Of returns the process's own group for a controller, such as "memory", and then that group's parents. root is "/" except in tests.
func Of(root, controller string) []Group {
	text, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	var mount, path string
	unified := false
	for line := range strings.Lines(string(text)) {
		// The format is hierarchy:controllers:path. A controller belongs to version 2 only if no hierarchy of version 1 has it.
		part := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3)
		if len(part) == 3 && (slices.Contains(strings.Split(part[1], ","), controller) || part[1] == "" && mount == "") {
			mount, path, unified = filepath.Join(root, "sys/fs/cgroup", part[1]), part[2], part[1] == ""
		}
	}
	if mount == "" || strings.HasPrefix(path, "/..") { // The process has left the groups of its namespace.
		return nil
	}
	// A container without a cgroup namespace sees the whole path, although only the container's part of the hierarchy is mounted.
	for rest := strings.TrimPrefix(path, "/"); rest != ""; _, rest, _ = strings.Cut(rest, "/") {
		if _, err := os.Stat(filepath.Join(mount, rest)); err == nil {
			path = rest
			break
		}
	}
	var groups []Group
	for name := filepath.Join("/", path); ; name = filepath.Dir(name) {
		groups = append(groups, Group{Name: name, Unified: unified, dir: filepath.Join(mount, name)})
		if name == "/" {
			return groups
		}
	}
}

// Number returns the number in one of the group's files. ok is false if the file is missing or says "max".
func (g Group) Number(file string) (n uint64, ok bool) {
	text, _ := os.ReadFile(filepath.Join(g.dir, file))
	n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	return n, err == nil
}

// Field returns the number that follows a key in a file with one key on each line, such as memory.stat.
func (g Group) Field(file, key string) (n uint64, ok bool) {
	text, _ := os.ReadFile(filepath.Join(g.dir, file))
	for line := range strings.Lines(string(text)) {
		if number, found := strings.CutPrefix(line, key+" "); found {
			n, err := strconv.ParseUint(strings.TrimSpace(number), 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}
