package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/localfile"
	"github.com/pharos-lb/pharos/proxy/pagecache"
)

// Directory is a [Store] of the files below a directory of this node. Neither a name nor a symbolic
// link can lead out of the directory. Its path is resolved for each request, so that a symbolic
// link to it can be changed to another release. It has only the files that the user nobody can read,
// and none of the node's data directory.
type Directory string

var errRoot = errors.New("the directory with the files cannot be opened")

// Open implements [Store].
func (d Directory) Open(name string) (*File, error) {
	if shared := openFiles.get(cacheKey{d, name}); shared != nil {
		return shared, nil
	}
	var f *os.File
	var info fs.FileInfo
	err := d.enter(func(root *os.Root) (err error) {
		f, info, err = openPublic(root, name)
		return err
	})
	if errors.Is(err, fs.ErrPermission) {
		err = localfile.AsNobody(func() (err error) {
			f, info, err = public(d.openUnlisted(name))
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	if !budget.Descriptors.Allows(int(f.Fd())) {
		_ = f.Close()
		budget.DescriptorRefused.Note()
		return nil, budget.ErrNoDescriptor
	}
	budget.Descriptors.AddFiles(1)
	modified, tag := validators(f, info, time.Now())
	opened := &File{
		Directory: info.IsDir(), Size: info.Size(), Modified: modified, Tag: tag,
		Data: f, Close: func() {
			if !errors.Is(f.Close(), fs.ErrClosed) {
				budget.Descriptors.AddFiles(-1)
			}
		},
	}
	if info.IsDir() || info.Size() <= inMemory {
		return opened, nil
	}
	opened.Data = pagecache.New(f)
	opened.whole = headOf(opened, typeOf(name, ""), 0, nil).fields()
	return openFiles.share(cacheKey{d, name}, opened, info), nil
}

// enter calls work with the open directory, as the user nobody.
func (d Directory) enter(work func(*os.Root) error) error {
	err := localfile.AsNobody(func() error {
		root, err := os.OpenRoot(string(d))
		if err != nil {
			return fmt.Errorf("%w: %w", errRoot, err)
		}
		defer func() { _ = root.Close() }()
		return work(root)
	})
	if errors.Is(err, localfile.ErrPrivileged) {
		return errRoot // without its cause, which would blame the file's permissions
	}
	return err
}

// openPublic opens a name below the root, which [public] allows.
func openPublic(root *os.Root, name string) (*os.File, fs.FileInfo, error) {
	const flags = os.O_RDONLY | syscall.O_NONBLOCK // a named pipe would wait for its writer
	f, err := root.OpenFile(name, flags, 0)
	if _, system := errors.AsType[syscall.Errno](err); err != nil && !system {
		// os.Root refuses each absolute link, also one that stays inside. It still refuses a target that is outside.
		if target, unresolved := resolve(root.Name(), name); unresolved == nil {
			f, err = root.OpenFile(target, flags, 0)
		}
	}
	return public(f, err)
}

// resolve follows all symbolic links of a name, and returns the result relative to the directory.
func resolve(directory, name string) (string, error) {
	directory, err := filepath.EvalSymlinks(directory)
	if err != nil {
		return "", err
	}
	target, err := filepath.EvalSymlinks(filepath.Join(directory, name))
	if err != nil {
		return "", err
	}
	return filepath.Rel(directory, target)
}

// public closes a file unless it is a regular one or a directory, outside the node's data directory, and open to every user.
func public(f *os.File, err error) (*os.File, fs.FileInfo, error) {
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		err = fs.ErrNotExist
	}
	if err == nil {
		err = localfile.Data.Check(f)
	}
	if err == nil {
		err = localfile.CheckPublic(f, info)
	}
	if err != nil {
		_ = f.Close()
		return nil, nil, err
	}
	return f, info, nil
}
