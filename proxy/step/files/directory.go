package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"
)

// Directory is a [Store] of the files below a directory of this node. Neither a name nor a symbolic
// link can lead out of the directory. The directory is opened for each request, so that a symbolic
// link to it can be changed to another release.
type Directory string

var errRoot = errors.New("the directory with the files cannot be opened")

// Open implements [Store].
func (d Directory) Open(name string) (*File, error) {
	root, err := os.OpenRoot(string(d))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errRoot, err)
	}
	defer func() { _ = root.Close() }()
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a named pipe would wait for its writer
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		err = fs.ErrNotExist
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return &File{
		Directory: info.IsDir(), Size: info.Size(), Modified: info.ModTime(), Tag: tagOf(info, time.Now()),
		Data: f, Close: func() { _ = f.Close() },
	}, nil
}

// tagOf makes the entity tag of a file. It uses whole seconds of the modification time, which
// copies preserve, so it is the same on all nodes. A file that has just changed may do so again
// within the same second, so its tag is a weak one (RFC 9110 section 8.8.1).
func tagOf(info fs.FileInfo, now time.Time) string {
	tag := fmt.Sprintf(`"%x-%x"`, info.ModTime().Unix(), info.Size())
	if now.Sub(info.ModTime()) < 2*time.Second {
		return "W/" + tag
	}
	return tag
}
