package history

import (
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// The history is one chain of patches, and history.versions applies to each owner. So an owner's oldest record also keeps
// the later records of all others. Only when the chain outgrows its bounds are these merged, since the previous release
// cannot read merged records.
const (
	// maxHistory is how many bytes of records are kept. They are in the memory of each node, and in each snapshot.
	maxHistory = 64 << 20
	// maxExtra is how many records the history may have beyond history.versions.
	maxExtra = 10000
	// inFlight is how many records others may add between the count and the commit, without pushing out one that must stay.
	inFlight = 100
)

// Limit adds to the note of a command how much of the history stays. It is for the leader, and merges no records.
func Limit(state fsm.State, c fsm.Command, now time.Time) fsm.Command {
	return LimitMerging(state, c, now, func() bool { return false })
}

// LimitMerging is like Limit, but a full history loses the older changes of the busiest owners, and not the oldest of
// all. readable reports whether all members can read that.
func LimitMerging(state fsm.State, c fsm.Command, now time.Time, readable func() bool) fsm.Command {
	if c.Note == nil {
		return c
	}
	note, limits := measured(state, c)
	c.Note = &note
	// Other changes may be on their way, so the records are not counted unless some must go.
	note.Keep, note.Merge = *limits.Versions, nil
	next := fsm.Record{Revision: state.Revision + 1, At: now, Owner: c.Owner(), Size: note.Size, Comment: note.Comment}
	all := append(slices.Clip(state.History), next)
	young := newest(all, func(r fsm.Record) bool { return now.Sub(r.At) <= limits.Age })
	aged := len(young) < len(all)
	most := room{records: *limits.Versions + maxExtra, bytes: maxHistory}
	foreign := func(r fsm.Record) bool { return r.Owner != c.Owner() || r.Merged != nil }
	if note.Keep > 0 && slices.ContainsFunc(young, foreign) {
		needed := young[slices.Index(within(young, room{note.Keep, maxHistory}), true):]
		if slices.ContainsFunc(needed, foreign) {
			note.Keep = max(note.Keep, len(needed)+inFlight)
		}
		if len(most.fitting(needed)) < len(needed) && readable() {
			most = room{most.records * 3 / 4, most.bytes * 3 / 4} // The next changes then need no merge.
			var condensed []fsm.Record
			condensed, note.Merge = condense(needed, *limits.Versions, most)
			young = slices.Concat(young[:len(young)-len(needed)], condensed)
		}
	}
	if kept := most.fitting(young); aged || len(kept) < len(young) {
		note.Keep = min(note.Keep, len(kept))
	}
	return c
}

// measured returns the note of a command with the size of its record, and the limits that apply after the command.
func measured(state fsm.State, c fsm.Command) (fsm.Note, config.History) {
	note, limits := *c.Note, state.Snapshot.Config.EffectiveHistory()
	next, changes := state.Kept(c)
	if c.ApplyConfig != nil {
		next, changes = c.ApplyConfig.Config, true
	}
	if changes {
		undo := diff.NewFinePatch(next, state.Snapshot.Config)
		note.Size, note.Fine = undo.Size(), undo.Fine()
		limits = next.EffectiveHistory()
	}
	if c.OperateServers != nil {
		note.Size = 0
		for _, name := range c.OperateServers.Servers {
			note.Size += len(name) + 16
		}
	}
	return note, limits
}

// newest returns the records after the last one that must not stay. The newest record always stays.
func newest(records []fsm.Record, stays func(fsm.Record) bool) []fsm.Record {
	for i, r := range slices.Backward(records) {
		if !stays(r) {
			return records[min(i+1, len(records)-1):]
		}
	}
	return records
}

// room is an amount of history.
type room struct{ records, bytes int }

// take subtracts a record, and reports whether it fits.
func (left *room) take(r fsm.Record) bool {
	left.records--
	left.bytes -= r.Size + len(r.Comment)
	return left.records >= 0 && left.bytes >= 0
}

// fitting returns the newest records that fit.
func (left room) fitting(records []fsm.Record) []fsm.Record { return newest(records, left.take) }

// within reports for each record whether it is among the newest of its owner that fit into a share. An owner's last
// record always is.
func within(records []fsm.Record, share room) []bool {
	stays, left := make([]bool, len(records)), map[string]*room{}
	for i, r := range slices.Backward(records) {
		if r.Merged != nil {
			continue
		}
		last := left[r.Owner] == nil
		if last {
			left[r.Owner] = new(share)
		}
		stays[i] = left[r.Owner].take(r) || last
	}
	return stays
}

// condense returns a history that fits, if it can, with the merges that make it. All owners get the same share, which is
// halved until the history fits, so those who use little lose nothing.
func condense(records []fsm.Record, versions int, most room) ([]fsm.Record, []fsm.Merge) {
	for share := (room{versions, maxHistory / 2}); ; share = (room{share.records / 2, share.bytes / 2}) {
		kept, merges := mergeExcept(records, within(records, share))
		if len(most.fitting(kept)) == len(kept) || share.records <= 1 {
			return kept, merges
		}
	}
}

// mergeExcept merges the neighboring records that do not stay.
func mergeExcept(records []fsm.Record, stays []bool) (kept []fsm.Record, merges []fsm.Merge) {
	for i := 0; i < len(records); {
		n := max(slices.Index(stays[i:], true), 1)
		run := records[i : i+n]
		i += n
		if n > 1 {
			if one, ok := fsm.MergeRecords(run); ok {
				if one.Undo != nil {
					one.Size = one.Undo.Size()
				}
				merges = append(merges, fsm.Merge{From: run[0].Revision, To: one.Revision, Size: one.Size})
				run = []fsm.Record{one}
			}
		}
		kept = append(kept, run...)
	}
	return kept, merges
}
