package accesslog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
)

const (
	// stamp is the format of the time that is appended to a file's name when it is moved
	// away. Sorting the names thus sorts the files by time.
	stamp = ".20060102T150405.000Z"
	// packed follows the stamp of a compressed file.
	packed = ".gz"
	// aside follows the stamp of a file that the node never removes.
	aside = ".kept"

	// othersCare is the maximum age of a file moved away by logrotate for the node to assume
	// that another program rotates the log. It is a little more than a month, since logrotate
	// may run monthly.
	othersCare = 32 * 24 * time.Hour
	// again is the delay before the next attempt after a failed rotation.
	again = time.Minute
)

// byOthers matches what logrotate and similar programs append to the log's name: .1, .2.gz,
// -20261221, -20261221.zst.
var byOthers = regexp.MustCompile(`^[.-]\d[\d-]*(\.[a-z0-9]+)?$`)

// archive manages the old files of a log, which were moved away.
type archive struct {
	path   string // path of the log after following links; empty: the log cannot be moved away
	limits Limits
}

// errOthersRotate says that another program rotates the file.
var errOthersRotate = errors.New("another program rotates it")

// oldFile is a file that was moved away by a node.
type oldFile struct {
	path string // including stamp and ending
	at   time.Time
	size int64
}

func (f oldFile) remove() { _ = os.Remove(f.path) } // ignores errors, since another process may have removed the file

// compressed matches the ending of a file that is compressed, or is being compressed. The previous release leaves ".gz.part".
var compressed = regexp.MustCompile(`\.gz(\.part|` + regexp.QuoteMeta(atomicfile.Temporary) + `\d+)?$`)

// plain reports whether f is not compressed yet.
func (f oldFile) plain() bool {
	return !compressed.MatchString(f.path)
}

// rotateIfDue begins a new file if the present one is too old, or too large to add more
// bytes.
func (l *file) rotateIfDue(now time.Time, more int64) error {
	if l.old.path == "" || now.Before(l.later) {
		return nil
	}
	info, err := l.file.Stat()
	if err != nil {
		return err
	}
	if l.since.IsZero() {
		l.since = now
	}
	if info.Size()+more <= l.old.limits.File && now.Sub(l.since) < l.old.limits.Age {
		return nil
	}
	err = l.rotate(now)
	if err != nil {
		l.later = now.Add(again)
	}
	if errors.Is(err, errOthersRotate) {
		return nil
	}
	return err
}

// rotate moves the file away and begins a new one. During an upgrade, two processes write to
// the same file. One of them moves it, and the other notices this within a second. Until
// then, its lines go to the old file.
func (l *file) rotate(now time.Time) error {
	if l.old.othersRotate(now) {
		return errOthersRotate
	}
	dir, err := os.Open(filepath.Dir(l.old.path))
	if err != nil {
		return fmt.Errorf("rotate the access log: %w", err)
	}
	defer func() { _ = dir.Close() }() // releases the lock as well
	if errors.Is(unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
		return nil // another process is rotating the file now
	}
	ours, err := l.file.Stat()
	if err != nil {
		return err
	}
	if there, err := os.Lstat(l.old.path); err != nil || !os.SameFile(ours, there) {
		return l.open() // another process has already rotated the file
	}
	name := l.old.path + now.UTC().Format(stamp)
	tooLarge := ours.Size() > l.old.limits.Total-l.old.limits.File
	if tooLarge { // written under other limits, so it must not be deleted automatically
		name += aside
	}
	if err := os.Rename(l.old.path, name); err != nil {
		return fmt.Errorf("rotate the access log: %w: it needs a directory that the node may write to", err)
	}
	if err := l.open(); err != nil {
		return err
	}
	inherit(l.file, ours)
	l.old.prune()
	if tooLarge {
		return fmt.Errorf("the old access log has %d MB, more than access_log_total_mb allows: it is kept as %s, so remove it when you no longer need it", ours.Size()/1e6, name)
	}
	return nil
}

// prune removes the oldest files, so that the present one can grow to its limit.
func (a archive) prune() {
	files := a.files()
	sum := a.limits.File
	for _, f := range slices.Backward(files) {
		if sum += f.size; sum > a.limits.Total {
			f.remove()
		}
	}
}

// files lists the files that a node has moved away, oldest first.
func (a archive) files() []oldFile {
	var files []oldFile
	a.beside(func(ending string, entry os.DirEntry) {
		name := compressed.ReplaceAllString(ending, "")
		at, err := time.Parse(stamp, name)
		if info, infoErr := entry.Info(); err == nil && infoErr == nil && info.Mode().IsRegular() {
			files = append(files, oldFile{path: a.path + ending, at: at, size: info.Size()})
		}
	})
	return files
}

// othersRotate reports whether logrotate or a similar program rotates the log.
func (a archive) othersRotate(now time.Time) (others bool) {
	a.beside(func(ending string, entry os.DirEntry) {
		if info, err := entry.Info(); byOthers.MatchString(ending) && err == nil {
			others = others || now.Sub(info.ModTime()) < othersCare
		}
	})
	return others
}

// beside calls visit, in the order of names, for each file whose name is the log's name with
// an ending.
func (a archive) beside(visit func(ending string, entry os.DirEntry)) {
	entries, err := os.ReadDir(filepath.Dir(a.path))
	if err != nil {
		return
	}
	for _, e := range entries {
		if ending, ok := strings.CutPrefix(e.Name(), filepath.Base(a.path)); ok && ending != "" {
			visit(ending, e)
		}
	}
}

// inherit gives a file the mode and group of the previous one, so that the same users can
// read it.
func inherit(f *os.File, before os.FileInfo) {
	_ = f.Chmod(before.Mode().Perm())
	if st, ok := before.Sys().(*syscall.Stat_t); ok {
		_ = f.Chown(-1, int(st.Gid))
	}
}
