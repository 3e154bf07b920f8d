package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
)

const (
	segmentSize = 1 << 20
	diskBlock   = 4 << 10
	segmentEnd  = ".jsonl"
	// maxPending limits the records of one node that wait in memory for the disk, in bytes.
	maxPending = 4 << 20
)

// journal has the records of one node: the older ones in files of about segmentSize, and the
// newest in memory until they are written. The files are named by the number of their first
// record. Log guards the fields with its lock, but reads and writes the files without it.
type journal struct {
	dir      string
	segments []segment // the oldest first; only the last one grows
	pending  []entry
	waiting  int    // bytes of pending
	last     uint64 // number of the newest record; 0: there is none
	lost     uint64 // records that could neither be written nor kept in memory

	// These are by the number of a segment: see Log.thin.
	usage   map[uint64]map[string]int64 // the bytes of each owner; only Log.Run uses it
	thinned sync.Map                    // the files that may be shorter than a view says
}

func newJournal(dir string) *journal {
	return &journal{dir: dir, usage: map[uint64]map[string]int64{}}
}

// size returns about how many bytes the journal takes on disk.
func (j *journal) size() (size int64) {
	for _, s := range j.segments {
		size += max(s.size, diskBlock)
	}
	return size
}

// forget drops what is known about a segment that is gone.
func (j *journal) forget(s segment) {
	delete(j.usage, s.first)
	j.thinned.Delete(s.first)
}

// segment is a file of a journal, up to the size that was written in full.
type segment struct {
	first uint64
	size  int64
}

// entry is a record as a line, with its newline.
type entry struct {
	id   uint64
	line []byte
}

func (j *journal) path(s segment) string {
	return filepath.Join(j.dir, fmt.Sprintf("%016d", s.first)+segmentEnd)
}

// openJournal finds the records in dir. What a crash has left of a record at the end is not
// counted, and overwritten by the next one.
func openJournal(dir string) (*journal, error) {
	j := newJournal(dir)
	files, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	if err != nil {
		return j, err
	}
	for _, f := range files {
		name, ok := strings.CutSuffix(f.Name(), segmentEnd)
		first, err := strconv.ParseUint(name, 10, 64)
		if !ok || err != nil {
			continue
		}
		info, err := f.Info()
		if err != nil {
			continue // it was deleted in the meantime
		}
		j.segments = append(j.segments, segment{first, info.Size()})
	}
	slices.SortFunc(j.segments, func(a, b segment) int { return int(int64(a.first) - int64(b.first)) })
	if len(j.segments) == 0 {
		return j, nil
	}
	newest := &j.segments[len(j.segments)-1]
	j.last = newest.first
	data, err := os.ReadFile(j.path(*newest))
	if err != nil {
		return j, err
	}
	newest.size = int64(bytes.LastIndexByte(data, '\n') + 1)
	if newest.size == 0 {
		j.last = max(newest.first, 1) - 1 // a crash came before the first record, so a copy still needs that one
	}
	for line := range bytes.Lines(data[:newest.size]) {
		if id, err := check(line[:len(line)-1]); err == nil {
			j.last = max(j.last, id)
		}
	}
	return j, nil
}

// add appends a line. It returns false if too many wait for the disk.
func (j *journal) add(e entry) bool {
	if j.waiting+len(e.line) > maxPending {
		return false
	}
	j.pending, j.waiting, j.last = append(j.pending, e), j.waiting+len(e.line), e.id
	return true
}

// next returns the segment that the first of the pending records belongs to, and how many of
// them are to be written there now.
func (j *journal) next() (to segment, n int) {
	if k := len(j.segments); k > 0 && j.segments[k-1].size < segmentSize {
		to = j.segments[k-1]
	} else {
		to = segment{first: j.pending[0].id}
	}
	size := to.size
	for n < len(j.pending) && (n == 0 || size < segmentSize) {
		size += int64(len(j.pending[n].line))
		n++
	}
	return to, n
}

// written notes that the first n of the pending records are on disk, in the segment to.
func (j *journal) written(to segment, n int) {
	for _, e := range j.pending[:n] {
		to.size += int64(len(e.line))
		j.waiting -= len(e.line)
	}
	j.pending = j.pending[n:]
	if k := len(j.segments); k > 0 && j.segments[k-1].first == to.first {
		j.segments[k-1] = to
	} else {
		j.segments = append(j.segments, to)
	}
}

// write appends entries to a file, behind what is known to be whole, and syncs it.
func write(path string, to segment, entries []entry) error {
	var data []byte
	for _, e := range entries {
		data = append(data, e.line...)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	err = file.Truncate(to.size) // removes what a crash or a full disk has left of a record
	if err == nil {
		_, err = file.WriteAt(data, to.size)
	}
	if err == nil {
		err = file.Sync()
	}
	if err := errors.Join(err, file.Close()); err != nil || to.size > 0 {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}

// expired takes the segments out of the journal that are beyond the limits, and returns their
// paths. The newest one always stays.
func (j *journal) expired(limits Limits, now time.Time) (paths []string) {
	size := j.size()
	oldest := micros(now.Add(-limits.Age))
	for len(j.segments) > 1 && (size > limits.Size || j.segments[1].first < oldest) {
		paths = append(paths, j.path(j.segments[0]))
		size -= max(j.segments[0].size, diskBlock)
		j.forget(j.segments[0])
		j.segments = j.segments[1:]
	}
	return paths
}

func micros(t time.Time) uint64 { return uint64(max(t.UnixMicro(), 0)) }

// view is a journal at one time. It can be read while the journal changes.
type view struct {
	*journal // only for what does not need the lock
	segments []segment
	pending  []entry
	last     uint64
}

func (j *journal) view() view {
	return view{journal: j, segments: slices.Clone(j.segments), pending: j.pending[:len(j.pending):len(j.pending)], last: j.last}
}

// parts is the number of parts that the view is read in: its segments and the pending records.
func (v view) parts() int { return len(v.segments) + 1 }

// part returns the lines of a part. A segment that has been deleted since is empty.
func (v view) part(i int) ([]byte, error) {
	if i == len(v.segments) {
		var all []byte
		for _, e := range v.pending {
			all = append(all, e.line...)
		}
		return all, nil
	}
	file, err := os.Open(v.path(v.segments[i]))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	data := make([]byte, v.segments[i].size)
	n, err := io.ReadFull(file, data)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		if _, thinned := v.thinned.Load(v.segments[i].first); thinned {
			return data[:n], nil
		}
		err = fmt.Errorf("%s has only %d of %d bytes", file.Name(), n, len(data))
	}
	return data[:n], err
}

// before says whether all records of a part have a lower number than id.
func (v view) before(i int, id uint64) bool {
	switch {
	case i+1 < len(v.segments):
		return v.segments[i+1].first <= id
	case i < len(v.segments) && len(v.pending) > 0:
		return v.pending[0].id <= id
	}
	return v.last < id
}
