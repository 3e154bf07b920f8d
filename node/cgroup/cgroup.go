// Package cgroup reads the limits of this process's control groups (cgroups(7), both versions).
package cgroup

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// Group is a control group whose limits apply to this process.
type Group struct {
	Name    string // its path in the hierarchy, as far as this process can see it
	Unified bool   // It is of version 2.
	dir     string
}

// Of returns the process's own group for a controller, such as "memory", and then that group's parents. root is "/" except in tests.
func Of(root, controller string) []Group {
	text := ReadFile(filepath.Join(root, "proc/self/cgroup"))
	var mount, path string
	unified := false
	for line := range strings.Lines(text) {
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
	text := ReadFile(filepath.Join(g.dir, file))
	n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 64)
	return n, err == nil
}

// Field returns the number that follows a key in a file with one key on each line, such as memory.stat.
func (g Group) Field(file, key string) (n uint64, ok bool) {
	text := ReadFile(filepath.Join(g.dir, file))
	for line := range strings.Lines(text) {
		if number, found := strings.CutPrefix(line, key+" "); found {
			n, err := strconv.ParseUint(strings.TrimSpace(number), 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}

// SeesAll reports whether g is the root of the machine's hierarchy of version 1, and not only that of a container.
func (g Group) SeesAll() bool { return syscall.Access(filepath.Join(g.dir, "release_agent"), 0) == nil }

// ReadFile returns the first 4 KiB of a file that the kernel generates, or nothing after an error. An idle node reads such files
// regularly, and os.ReadFile would need three times as many system calls.
func ReadFile(path string) string {
	fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return ""
	}
	var b [4096]byte
	n, _ := syscall.Read(fd, b[:])
	_ = syscall.Close(fd)
	return string(b[:max(n, 0)])
}
