package fsm

import (
	"slices"

	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// Merge replaces neighboring records of the history by one. It frees the room of a busy owner's changes, and keeps the
// versions before them reachable.
type Merge struct {
	From uint64 `json:"from"` // the revision of the first record
	To   uint64 `json:"to"`   // that of the last one
	Size int    `json:"size,omitempty"`
}

// Merged describes the changes that a record stands for. The versions between them are lost.
type Merged struct {
	Versions uint64 `json:"versions,omitempty"` // how many versions the record's Undo goes back
	// Owners has everybody who made one of the changes, with the last version that each made, or 0 for none.
	Owners map[string]uint64 `json:"owners"`
}

// Versions returns how many versions the record's changes have made.
func (r Record) Versions() uint64 {
	switch {
	case r.Merged != nil:
		return r.Merged.Versions
	case r.Undo != nil:
		return 1
	}
	return 0
}

// LastVersionOf returns the last of the record's versions that an owner has made, or 0.
func (r Record) LastVersionOf(owner string) uint64 {
	switch {
	case r.Merged != nil:
		return r.Merged.Owners[owner]
	case r.Undo != nil && r.Owner == owner:
		return r.Version
	}
	return 0
}

// MergeRecords returns the record that stands for one or more neighboring records, without its Size. It returns false
// if there is a gap between them: see State.Oldest.
func MergeRecords(records []Record) (Record, bool) {
	last := records[len(records)-1]
	merged := &Merged{Owners: map[string]uint64{}}
	var undos []diff.Patch
	for _, r := range slices.Backward(records) {
		if r.Version != last.Version-merged.Versions {
			return Record{}, false
		}
		merged.Versions += r.Versions()
		if r.Undo != nil {
			undos = append(undos, *r.Undo)
		}
		if r.Merged == nil {
			merged.Owners[r.Owner] = max(merged.Owners[r.Owner], r.LastVersionOf(r.Owner))
			continue
		}
		for owner, version := range r.Merged.Owners {
			merged.Owners[owner] = max(merged.Owners[owner], version)
		}
	}
	one := Record{Version: last.Version, Revision: last.Revision, At: last.At, Merged: merged}
	if len(undos) == 0 {
		return one, true
	}
	undo, err := diff.Compose(undos)
	one.Undo = &undo
	return one, err == nil
}

// withMerges returns a history after merges, which are in the order of their revisions. It does not change the given one.
func withMerges(history []Record, merges []Merge) []Record {
	if len(merges) == 0 {
		return history
	}
	var out []Record
	takeBefore := func(revision uint64) (taken []Record) {
		n := 0
		for n < len(history) && history[n].Revision < revision {
			n++
		}
		taken, history = history[:n], history[n:]
		return taken
	}
	for _, m := range merges {
		out = append(out, takeBefore(m.From)...)
		records := takeBefore(m.To + 1)
		if len(records) == 0 {
			continue
		}
		if one, ok := MergeRecords(records); ok {
			one.Size = m.Size
			records = []Record{one}
		}
		out = append(out, records...)
	}
	return append(out, history...)
}

// HasMergedHistory reports whether the history has a merged record.
func HasMergedHistory(s State) bool {
	return slices.ContainsFunc(s.History, func(r Record) bool { return r.Merged != nil })
}
