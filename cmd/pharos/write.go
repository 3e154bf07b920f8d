package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
)

// mayReplace returns an error unless a command may write a file. If the file exists, it asks, unless yes is true.
func mayReplace(cmd *cobra.Command, name string, yes bool) error {
	info, err := os.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular(): // writeWhole would put a file in the place of a device or a link, such as /dev/stdout
		return fmt.Errorf("%s is not a regular file, so nothing was written: name another one", name)
	case yes:
		return nil
	}
	changed := info.ModTime()
	return confirm(cmd, fmt.Sprintf("%s exists, and will be replaced. It was written at %s.\n", name, clock(&changed)))
}

// writeWhole writes a file at once or not at all. Only its owner may read it, since it can have keys.
func writeWhole(name string, data []byte) error {
	f, err := os.CreateTemp(filepath.Dir(name), ".pharos-*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), name)
}
