package store

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"
)

// heavyLog is the size of log entries, in bytes, after which a snapshot is taken, even if there
// are only a few entries. A node that starts, or that comes back after a while, reads all
// entries since the last snapshot into memory, faster than it can apply them (raft v1.7.3,
// processLogs).
const heavyLog = 16 << 20

// compact takes a snapshot each time that the machine asks for one, until ctx ends.
func (s *Store) compact(ctx context.Context, logs raft.LogStore) {
	for {
		select {
		case <-s.machine.heavy:
			if err := s.shorten(logs); err != nil && ctx.Err() == nil {
				s.cfg.Logger.Info("the raft log has grown large, and could not be compacted", "error", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// shorten takes a snapshot, and deletes the log entries up to the previous snapshot. If the new
// snapshot is damaged, the previous one and the rest of the log can replace it. Raft deletes
// entries in the same way, but decides by their number and not by their size.
func (s *Store) shorten(logs raft.LogStore) error {
	before, err := s.snaps.List()
	if err != nil {
		return fmt.Errorf("list the snapshots: %w", err)
	}
	if err := s.raft.Snapshot().Error(); err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	first, err := logs.FirstIndex()
	if err != nil || len(before) == 0 || first == 0 || first > before[0].Index {
		return err
	}
	return logs.DeleteRange(first, before[0].Index)
}
