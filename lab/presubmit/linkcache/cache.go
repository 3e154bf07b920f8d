package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// cache is a directory with a file for each program. Several processes may use it at a time.
type cache struct {
	dir   string
	limit int64 // bytes
}

// prefix begins the name of a program's file. Its size follows, which shows whether a crash has cut the file short.
func prefix(id string) string { return fmt.Sprintf("%x-", sha256.Sum256([]byte(id))) }

// get copies a program to a file, and reports whether it could. A hard link would not do, since Go then writes to the file.
func (c cache) get(id, output string) bool {
	wanted := prefix(id)
	for _, file := range c.files() {
		if file.Name() == fmt.Sprint(wanted, file.Size()) {
			path := filepath.Join(c.dir, file.Name())
			_ = os.Chtimes(path, time.Time{}, time.Now()) // If this fails, the file is only removed sooner.
			_, err := copyProgram(output, path)
			return err == nil
		}
	}
	return false
}

// put keeps a program, and removes those that have not been used for the longest time until the rest fits the limit.
func (c cache) put(id, program string) error {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	partial := filepath.Join(c.dir, fmt.Sprint(prefix(id), "of-process-", os.Getpid()))
	size, err := copyProgram(partial, program)
	if err == nil {
		err = os.Rename(partial, filepath.Join(c.dir, fmt.Sprint(prefix(id), size)))
	}
	if err != nil {
		_ = os.Remove(partial)
		return err
	}
	files := c.files()
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	var sum int64
	for _, file := range files {
		if sum += file.Size(); sum > c.limit {
			_ = os.Remove(filepath.Join(c.dir, file.Name())) // Another process may have been faster.
		}
	}
	return nil
}

// files returns the files that the cache has at the moment.
func (c cache) files() (files []fs.FileInfo) {
	entries, _ := os.ReadDir(c.dir) // A cache that cannot be read is like an empty one.
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			files = append(files, info)
		}
	}
	return files
}

func copyProgram(to, from string) (size int64, err error) {
	in, err := os.Open(from)
	if err != nil {
		return 0, err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o755)
	if err != nil {
		return 0, err
	}
	size, err = io.Copy(out, in)
	return size, errors.Join(err, out.Close())
}
