package audit

import (
	"bytes"
	"os"
	"slices"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
)

// busyShare says that an owner is busy if it has more than this fraction of a full journal.
const busyShare = 8

// thin makes room in a full journal by removing the oldest records of its busiest owner, so that one owner cannot flush
// the records of the others. The platform counts as an owner. Only Run calls it, since only Run changes segments.
func (l *Log) thin(j *journal) error {
	for {
		l.mu.Lock()
		v, full := j.view(), j.size() > l.limits.Size
		l.mu.Unlock()
		if !full {
			return nil
		}
		busiest, oldest, err := v.busiest(l.limits.Size / busyShare)
		if oldest < 0 {
			return err
		}
		data, err := v.part(oldest)
		if err != nil {
			return err
		}
		var rest []byte
		for line := range bytes.Lines(data) {
			if string(ownerIn(line)) != busiest {
				rest = append(rest, line...)
			}
		}
		s := v.segments[oldest]
		j.thinned.Store(s.first, true)
		if len(rest) == 0 {
			err = os.Remove(j.path(s))
		} else {
			err = atomicfile.Write(j.path(s), rest, 0o600)
		}
		if err != nil {
			return err
		}
		delete(j.usage[s.first], busiest)
		l.mu.Lock()
		if j.segments[oldest].size = int64(len(rest)); len(rest) == 0 {
			j.segments = slices.Delete(j.segments, oldest, oldest+1)
			j.forget(s)
		}
		l.mu.Unlock()
	}
}

// busiest returns the owner with the most bytes in the finished segments, and the first segment that has some of them.
// That is -1 if the owner has no more than a number of bytes.
func (v view) busiest(above int64) (owner string, oldest int, _ error) {
	finished, total := v.segments[:len(v.segments)-1], map[string]int64{}
	for i, s := range finished {
		if v.usage[s.first] == nil {
			data, err := v.part(i)
			if err != nil {
				return "", -1, err
			}
			v.usage[s.first] = map[string]int64{}
			for line := range bytes.Lines(data) {
				v.usage[s.first][string(ownerIn(line))] += int64(len(line))
			}
		}
		for name, size := range v.usage[s.first] {
			total[name] += size
			if total[name] > total[owner] {
				owner = name
			}
		}
	}
	if total[owner] <= above {
		return "", -1, nil
	}
	return owner, slices.IndexFunc(finished, func(s segment) bool { return v.usage[s.first][owner] > 0 }), nil
}

// ownerIn returns the owner in a line without decoding it. Within a text, the quotes of the key would be escaped.
func ownerIn(line []byte) []byte {
	_, rest, _ := bytes.Cut(line, []byte(`,"owner":"`))
	owner, _, _ := bytes.Cut(rest, []byte(`"`))
	return owner
}
