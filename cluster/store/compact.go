package store

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// heavyLog is the size of log entries, in bytes, after which a snapshot is taken, even if there
// are only a few entries. A node that starts, or that comes back after a while, reads all
// entries since the last snapshot into memory, faster than it can apply them (raft v1.8.0,
// processLogs).
const heavyLog = 16 << 20

// compactor takes the snapshots that Raft would not take itself, and shortens the log.
type compactor struct {
	raft    *raft.Raft
	logs    raft.LogStore
	snaps   raft.SnapshotStore
	machine *machine
	logger  *slog.Logger
}

// run takes a snapshot each time that the machine asks for one, until ctx ends.
func (c compactor) run(ctx context.Context) {
	for {
		select {
		case <-c.machine.heavy:
			if err := c.shorten(); err != nil && ctx.Err() == nil {
				c.logger.Info("the raft log has grown large, and could not be compacted", "error", err)
			}
		case <-c.machine.sealed:
			if err := c.forget(ctx); err != nil && ctx.Err() == nil {
				c.logger.Warn("the raft log still has credentials in clear text", "error", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// forget replaces all present snapshots and log entries. Otherwise, credentials would stay there in clear text after they
// were sealed, and nodes that join would get them.
func (c compactor) forget(ctx context.Context) error {
	for range retainedSnapshots {
		select {
		case <-time.After(forgetPause):
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := c.shorten(); err != nil {
			return err
		}
	}
	return nil
}

// forgetPause lets followers catch up, and gives the snapshots different names, which have the time in milliseconds.
const forgetPause = 100 * time.Millisecond

// shorten takes a snapshot, and deletes the log entries up to the previous snapshot. If the new
// snapshot is damaged, the previous one and the rest of the log can replace it. Raft deletes
// entries in the same way, but decides by their number and not by their size.
func (c compactor) shorten() error {
	before, err := c.snaps.List()
	if err != nil {
		return fmt.Errorf("list the snapshots: %w", err)
	}
	if err := c.raft.Snapshot().Error(); err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	first, err := c.logs.FirstIndex()
	if err != nil || len(before) == 0 || first == 0 || first > before[0].Index {
		return err
	}
	return c.logs.DeleteRange(first, before[0].Index)
}

// prepareDowngrade writes a snapshot at a planned stop, if the log or the last snapshot has something
// that the previous release cannot read. If that release is started next, it may be unable to
// read these entries, but able to read the state that resulted from them. This makes a
// downgrade possible once the state no longer uses anything that only the newer build knows. If
// writing the snapshot fails, the stop continues.
func (c compactor) prepareDowngrade(log *checkedLog, timeout time.Duration) {
	err := within(timeout, "the last snapshot", func() error {
		if !c.hasNewFormats(log, time.Now().Add(searchLimit)) {
			return nil
		}
		return c.raft.Snapshot().Error() // returns at the latest when raft ends
	})
	if err != nil {
		c.logger.Info("no snapshot was written when the node stopped", "error", err)
	}
}

// searchLimit is how long a planned stop may search the log. Searching a hundred large documents
// takes longer, and then it is quicker to write a snapshot.
const searchLimit = 200 * time.Millisecond

// hasNewFormats says whether the last snapshot, or a log entry after it, has something that the previous
// release cannot read. It also returns true if the search takes longer than the limit.
func (c compactor) hasNewFormats(log *checkedLog, limit time.Time) bool {
	snaps, err := c.snaps.List()
	if err != nil {
		return false
	}
	from := uint64(1)
	if len(snaps) > 0 {
		from = snaps[0].Index + 1
		_, r, err := c.snaps.Open(snaps[0].ID)
		if err != nil {
			return false
		}
		state, err := fsm.DecodeSnapshot(r)
		_ = r.Close()
		if err != nil {
			return false
		}
		if lacks, err := fsm.LacksState(fsm.Previous(), state); err == nil && len(lacks) > 0 {
			return true
		}
	}
	for i := from; i <= c.machine.load().index; i++ {
		var l raft.Log
		if log.read(i, &l) != nil || l.Type != raft.LogCommand {
			continue
		}
		if lacks, err := fsm.LacksEntry(fsm.Previous(), l.Data); err == nil && len(lacks) > 0 || time.Now().After(limit) {
			return true
		}
	}
	return false
}
