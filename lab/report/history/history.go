// Package history stores the reports of drills in a directory, so that people can look at them
// and compare them later. Each report has a file of its own. A file appears only when it is
// complete, even if the program is killed, and a damaged file does not affect the others.
package history

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/lab/report"
)

// The history keeps the newest reports, up to this number and total size. It always keeps the
// one that was added last.
const (
	Keep      = 200
	KeepBytes = 1 << 30
)

// maxDocument is the largest size of a report in bytes, before compression.
const maxDocument = 512 << 20

// suffix is the end of the files' names. A file is compressed by gzip, and has two lines of
// JSON: a report.Entry and the report.Document.
const suffix = ".json.gz"

// unfinished is the start of the names of files that are being written.
const unfinished = ".new-"

// abandoned is the age after which such a file can be deleted, since no program writes it any
// more.
const abandoned = 24 * time.Hour

// These errors are for callers to check.
var (
	ErrNoDrill = errors.New("no such drill in the history")
	ErrDamaged = errors.New("damaged")
	// ErrNotPruned means that the report was stored, but an old one could not be removed.
	ErrNotPruned = errors.New("old reports were not removed from the history")
)

// Store is a directory of reports.
type Store struct {
	dir       string
	now       func() time.Time
	keep      int
	keepBytes int64
}

// DefaultDir returns the default directory for a user's history. By the XDG base directory
// specification, it is below $XDG_STATE_HOME or ~/.local/state. DefaultDir does not create
// it.
func DefaultDir(env func(string) string) (string, error) {
	// "All paths must be absolute. If not, consider it invalid and ignore it."
	if dir := env("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "pharos", "drills"), nil
	}
	if home := env("HOME"); filepath.IsAbs(home) {
		return filepath.Join(home, ".local", "state", "pharos", "drills"), nil
	}
	return "", errors.New("neither $XDG_STATE_HOME nor $HOME is set: name a directory with --history")
}

// Open returns the store in a directory. The directory need not exist: Add creates it, and until
// then the store is empty.
func Open(dir string) *Store {
	return &Store{dir: dir, now: time.Now, keep: Keep, keepBytes: KeepBytes}
}

// Prepare creates the directory. It returns an error if nothing can be stored in it.
func (s *Store) Prepare() error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return fmt.Errorf("create the directory for the history of drills: %w", err)
	}
	if err := unix.Access(s.dir, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("cannot store the drill history in %s: %w", s.dir, err)
	}
	return nil
}

// Add stores a report, and returns it with its new id. That id sorts after all existing ones,
// even if the clock is wrong. Then Add removes reports that are too old.
func (s *Store) Add(d report.Document) (report.Document, error) {
	if err := s.Prepare(); err != nil {
		return d, err
	}
	ids, err := s.ids()
	if err != nil {
		return d, err
	}
	number := s.now().Unix()
	if n := len(ids); n > 0 {
		newest, _ := parseID(ids[n-1])
		number = max(number, newest+1)
	}
	for ; ; number++ {
		if d.ID, err = formatID(number); err != nil {
			return d, err
		}
		err := s.write(d)
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrExist) { // otherwise another program has used this id: try the next one
			d.ID = ""
			return d, fmt.Errorf("save the report in the history: %w", err)
		}
	}
	return d, s.prune(d.ID)
}

// write creates the complete file of a report in one step. It returns fs.ErrExist if the id
// is already used.
func (s *Store) write(d report.Document) (err error) {
	head, err := json.Marshal(d.Entry())
	if err != nil {
		return err
	}
	body, err := json.Marshal(d)
	if err != nil {
		return err
	}
	if len(body) > maxDocument {
		return fmt.Errorf("the report is %d MiB, more than the limit of %d", len(body)>>20, maxDocument>>20)
	}
	file, err := os.CreateTemp(s.dir, unfinished+"*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ignoreMissing(os.Remove(file.Name()))) }()
	pack := gzip.NewWriter(file)
	for _, line := range [][]byte{head, body} {
		if _, e := pack.Write(append(line, '\n')); e != nil {
			err = errors.Join(err, e)
		}
	}
	if err := errors.Join(err, pack.Close(), file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := place(file.Name(), s.file(d.ID)); err != nil {
		return err
	}
	return atomicfile.SyncDir(s.dir)
}

// place gives a file its final name. It returns fs.ErrExist if another file has that name.
func place(from, to string) error {
	err := os.Link(from, to)
	if err == nil || errors.Is(err, fs.ErrExist) {
		return err
	}
	// Some file systems do not support links, and others do not support this way of renaming.
	if unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE) == nil {
		return nil
	}
	return err
}

// prune removes the oldest reports if there are too many, and files that an earlier program
// has not finished.
func (s *Store) prune(newest string) error {
	ids, err := s.ids()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotPruned, err)
	}
	slices.Reverse(ids)
	var errs []error
	size := int64(0)
	for i, id := range ids {
		info, err := os.Stat(s.file(id))
		if err != nil {
			errs = append(errs, ignoreMissing(err))
			continue
		}
		size += info.Size()
		if id != newest && (i >= s.keep || size > s.keepBytes) {
			errs = append(errs, ignoreMissing(os.Remove(s.file(id))))
		}
	}
	left, _ := filepath.Glob(filepath.Join(s.dir, unfinished+"*")) // the pattern is valid
	for _, file := range left {
		if info, err := os.Stat(file); err == nil && s.now().Sub(info.ModTime()) > abandoned {
			errs = append(errs, ignoreMissing(os.Remove(file)))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", ErrNotPruned, err)
	}
	return nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// ids returns the ids of all reports, the oldest first. It ignores other files.
func (s *Store) ids() ([]string, error) {
	entries, err := os.ReadDir(s.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the history of drills: %w", err)
	}
	var ids []string
	for _, e := range entries {
		id, ok := strings.CutSuffix(e.Name(), suffix)
		if _, err := parseID(id); ok && err == nil && e.Type().IsRegular() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, nil
}

func (s *Store) file(id string) string { return filepath.Join(s.dir, id+suffix) }

// List returns the entries of all reports, the newest first, and the files that could not be
// read.
func (s *Store) List() (report.History, error) {
	h := report.History{Schema: report.Schema, Drills: []report.Entry{}}
	ids, err := s.ids()
	if err != nil {
		return h, err
	}
	slices.Reverse(ids)
	for _, id := range ids {
		head, _, err := s.read(id)
		if errors.Is(err, fs.ErrNotExist) {
			continue // another program has just removed it
		}
		var e report.Entry
		if err == nil {
			if e, err = report.ParseEntry(head); err == nil && e.ID != id {
				err = fmt.Errorf("the file contains the report of drill %q", e.ID)
			}
		}
		if err != nil {
			h.Skipped = append(h.Skipped, report.Skipped{File: s.file(id), Why: err.Error()})
			continue
		}
		h.Drills = append(h.Drills, e)
	}
	return h, nil
}

// Get returns a report by its id, or by a name such as "last", or "last~2" for the second
// before the last. The error wraps ErrNoDrill or ErrDamaged.
func (s *Store) Get(name string) (report.Document, error) {
	id, err := s.resolve(name)
	if err != nil {
		return report.Document{}, err
	}
	_, body, err := s.read(id)
	if errors.Is(err, fs.ErrNotExist) {
		return report.Document{}, fmt.Errorf("%q: %w: see \"pharos drill history\"", name, ErrNoDrill)
	}
	var d report.Document
	if err == nil {
		d, err = report.Parse(body)
	}
	if err != nil {
		return report.Document{}, fmt.Errorf("%s: %w: %w", s.file(id), ErrDamaged, err)
	}
	return d, nil
}

// read returns the two lines of a report's file. It always reads the whole file, to find any
// damage.
func (s *Store) read(id string) (head, body []byte, err error) {
	file, err := os.Open(s.file(id))
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = file.Close() }() // an error does not matter: the file was only read
	unpack, err := gzip.NewReader(file)
	if err != nil {
		return nil, nil, err
	}
	text, err := io.ReadAll(io.LimitReader(unpack, maxDocument+1<<16))
	if err != nil {
		return nil, nil, err
	}
	head, body, ok := bytes.Cut(text, []byte("\n"))
	if !ok {
		return nil, nil, errors.New("the file has one line instead of two")
	}
	return head, body, nil
}
