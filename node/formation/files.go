package formation

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodefile"
)

func formingDir(dir string) string  { return filepath.Join(dir, nodefile.FormingDir) }
func requestFile(dir string) string { return filepath.Join(formingDir(dir), "request.json") }

// exists is also true if it cannot tell, so that an unreadable directory is never taken for an empty one.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// Blank reports whether the node in dir has never been a member. It may have a node file.
func Blank(dir string) bool {
	return !exists(security.Path(dir)) && !store.Opened(dir) && store.Lost(dir) == nil
}

// forming reports whether the node in dir can still take part.
func forming(dir string) bool { return Blank(dir) || Committing(dir) }

// Unfinished reports whether dir still has files of this package. The node must not start then, since the process
// that removes them may have its control port.
func Unfinished(dir string) bool { return exists(formingDir(dir)) }

// clean removes the secret, and the document with its secrets in clear text.
func clean(dir string) error { return os.RemoveAll(formingDir(dir)) }

// Request stores settings, so that "pharos serve" continues with them if the caller does not finish. withdraw restores
// the state before, unless the cluster may exist already.
func Request(dir string, s Settings) (withdraw func() error, err error) {
	s.Run = rand.Text()
	data, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	before, _ := os.ReadFile(requestFile(dir))
	fresh, waited := !exists(dir), Unfinished(dir)
	if err := os.MkdirAll(formingDir(dir), 0o700); err != nil {
		return nil, err
	}
	return func() error {
		switch {
		case before != nil:
			return atomicfile.Write(requestFile(dir), before, 0o600)
		case prepared(dir) != "":
			return nil
		case waited:
			return os.Remove(requestFile(dir))
		}
		err := clean(dir)
		if fresh {
			_ = os.Remove(dir) // fails if it is not empty
		}
		return err
	}, atomicfile.Write(requestFile(dir), data, 0o600)
}

func readJSON(file string, value any) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, value); err != nil {
		return fmt.Errorf("read %s: %w", file, err)
	}
	return nil
}
