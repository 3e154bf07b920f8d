// Package reload makes resources of the proxy from files of the node, and makes them again when the
// files change. A file that breaks, or is gone, stays in use as it was, also after a restart.
package reload

import (
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
)

// lookEvery is how often the files are looked at. A file that changes is read when it has stayed
// the same for that long, since a program may still be writing it.
const lookEvery = time.Second

// retryEvery is how often a file is read again that could not be read, though it has not changed.
// The cause may have been another one: its permissions, a full disk, or too many open files.
const retryEvery = time.Minute

// Resource is an object that is built from files. It embeds a [State].
type Resource interface {
	// Files returns the paths of the files, always the same ones.
	Files() []string
	// Make makes the resource, and returns how many entries it has, for the log. It reads each file by
	// a call of read. If it fails, the resource stays as it was.
	Make(read Read) (entries int, err error)
	// Warnings says what is wrong with the resource at present, apart from files that cannot be read.
	Warnings() []string

	FileState() *State
}

// Read has a function read a file. If that fails, the function is called once more, with the last
// version of the file that it could read.
type Read func(path string, use func(io.Reader) error) error

// State is what a [Reloader] remembers of a resource.
type State struct {
	// read has the marks of the files from when they were last read, and seen from when they were last checked.
	read, seen []mark
	tried      time.Time              // The files were last read at this time.
	problem    atomic.Pointer[string] // This says why the current version of a file is not in use. It is nil if it is in use.
	incomplete bool                   // See SetIncomplete.
}

// SetIncomplete is for the Make of a resource that reads files by itself, and reports in its own warnings those
// that it could not use. While that is so, the resource is made again from time to time, though no file has changed.
func (s *State) SetIncomplete(incomplete bool) { s.incomplete = incomplete }

// FileState implements a method of [Resource].
func (s *State) FileState() *State { return s }

// Reloader keeps resources as their files are. Make one with [NewReloader].
type Reloader struct {
	log *slog.Logger
	// dir has a copy of each file as it was when it could last be read completely. It is used
	// when the node starts and the file has become unreadable. Empty: there are no copies.
	dir   string
	watch chan struct{} // wakes Run when there are files

	mu    sync.Mutex
	used  []Resource
	fresh []Resource // Share has made these since the last call of Use.
}

// NewReloader returns a Reloader. It creates dir when it has the first copy.
func NewReloader(log *slog.Logger, dir string) *Reloader {
	if left, err := filepath.Glob(filepath.Join(dir, "*"+atomicfile.Temporary+"*")); err == nil && dir != "" {
		for _, path := range left { // by a process that was killed
			_ = os.Remove(path)
		}
	}
	return &Reloader{log: log, dir: dir, watch: make(chan struct{}, 1)}
}

// Used returns the resources that are in use.
func (k *Reloader) Used() []Resource {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.used
}

// Share returns a resource that equals p, if one is in use or was made since the last call of Use. Otherwise it loads p.
// So hundreds of listeners with the same large file read it only once.
func Share[P Resource](k *Reloader, p P, equals func(P) bool) (P, error) {
	k.mu.Lock()
	lists := [][]Resource{k.used, k.fresh}
	k.mu.Unlock()
	for _, list := range lists {
		for _, one := range list {
			if known, ok := one.(P); ok && equals(known) {
				return known, nil
			}
		}
	}
	if err := k.Load(p); err != nil {
		return p, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fresh = append(k.fresh, p)
	return p, nil
}

// Discard forgets the resources that Share has made since the last call of Use. Nobody keeps them up to date.
func (k *Reloader) Discard() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fresh = nil
}

// Use says which resources are in use from now on. Those with files are kept up to date. Copies of
// other files are removed.
func (k *Reloader) Use(resources []Resource) {
	// If look saw a resource twice, it would think that a file which is being written has stayed the same.
	seen := make(map[Resource]bool, len(resources))
	resources = slices.DeleteFunc(slices.Clone(resources), func(p Resource) bool {
		again := seen[p]
		seen[p] = true
		return again
	})
	k.mu.Lock()
	k.used, k.fresh = resources, nil
	k.mu.Unlock()
	if k.dir != "" {
		copies := map[string]bool{}
		for _, p := range resources {
			for _, path := range p.Files() {
				copies[k.copyOf(path)] = true
			}
		}
		entries, _ := os.ReadDir(k.dir) // fails if there was never a file
		for _, e := range entries {
			if path := filepath.Join(k.dir, e.Name()); !copies[path] && !strings.Contains(e.Name(), atomicfile.Temporary) {
				_ = os.Remove(path)
			}
		}
	}
	select {
	case k.watch <- struct{}{}:
	default:
	}
}

// Run keeps the resources up to date until ctx ends.
func (k *Reloader) Run(ctx context.Context) {
	for {
		select {
		case <-k.watch:
		case <-ctx.Done():
			return
		}
		for k.look() {
			select {
			case <-time.After(lookEvery):
			case <-ctx.Done():
				return
			}
		}
	}
}

// Warnings returns what is wrong with the resources in use.
func (k *Reloader) Warnings() (all []string) {
	for _, p := range k.Used() {
		found := p.Warnings()
		if problem := p.FileState().problem.Load(); problem != nil {
			found = append(found, *problem)
		}
		for _, one := range found {
			if !slices.Contains(all, one) {
				all = append(all, one)
			}
		}
	}
	return all
}

// look reads the files that have changed. It returns false if there are no files.
func (k *Reloader) look() (files bool) {
	for _, p := range k.Used() {
		s := p.FileState()
		if s.read == nil {
			continue
		}
		files = true
		now := marksOf(p.Files())
		again := (s.problem.Load() != nil || s.incomplete) && time.Since(s.tried) >= retryEvery
		if slices.EqualFunc(now, s.seen, mark.same) && (again || !slices.EqualFunc(now, s.read, mark.same)) {
			if err := k.Load(p); err != nil {
				k.blame(s, err.Error()+": the previous version stays in use")
			}
		}
		s.seen = now
	}
	return files
}

// Load makes a resource of its files. It fails if neither they nor their last good versions give
// a resource: the resource then stays as it was. Call it for a new resource, before [Reloader.Use].
func (k *Reloader) Load(p Resource) error {
	files, s := p.Files(), p.FileState()
	before := s.read
	if len(files) > 0 { // before they are read, so that later changes are noticed
		s.read = marksOf(files)
		s.seen, s.tried = s.read, time.Now()
	}
	present := &attempt{Reloader: k}
	entries, err := present.make(p)
	if err != nil {
		// A resource that is in use stays as it was. A new one, as after a restart, is made of the copies.
		if before != nil || len(present.copies) == 0 || k.dir == "" {
			return err
		}
		if _, again := (&attempt{Reloader: k, lastGood: true}).make(p); again != nil {
			return err
		}
		present.problem = err.Error() + ": the last good version is used"
	}
	if present.problem != "" {
		k.blame(s, present.problem)
		return nil
	}
	s.problem.Store(nil)
	inVain := s.incomplete && slices.EqualFunc(before, s.read, mark.same) // Such attempts must not fill the log.
	if len(files) > 0 && !inVain {
		k.log.Info("loaded files that the configuration refers to", "files", files, "entries", entries)
	}
	return nil
}

// blame records what is wrong with a file of a resource, and logs it once.
func (k *Reloader) blame(s *State, problem string) {
	if before := s.problem.Swap(&problem); before == nil || *before != problem {
		k.log.Error("could not read a file", "error", problem)
	}
}
