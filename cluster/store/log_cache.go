package store

import (
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// logCache keeps the last entries of the log in memory, to send them to the followers. It keeps
// only one of the large entries, which hold a whole configuration, and reads others from disk again: 32
// of them would take all the memory of a small node.
type logCache struct {
	*raft.LogCache
	behind raft.LogStore
	large  *atomic.Pointer[lastRead] // Each write replaces it, so that a read which has begun before leaves nothing in it.
}

// lastRead has the large entry that was read last. An idle leader asks for its newest entry several times a second for
// each follower, to learn its term (raft v1.8.0, setPreviousLog). With 3 MB, that took 15 % of a core.
type lastRead = atomic.Pointer[raft.Log]

const (
	cachedEntries = 32
	largeEntry    = 64 << 10 // bytes
)

func newLogCache(behind raft.LogStore) (logCache, error) {
	cache, err := raft.NewLogCache(cachedEntries, behind)
	r := logCache{cache, behind, new(atomic.Pointer[lastRead])}
	r.forget()
	return r, err
}

func (r logCache) forget() { r.large.Store(new(lastRead)) }

// GetLog implements raft.LogStore.
func (r logCache) GetLog(index uint64, l *raft.Log) error {
	last := r.large.Load()
	if kept := last.Load(); kept != nil && kept.Index == index {
		*l = *kept
		return nil
	}
	var read raft.Log // A decoder might write into the data of l, which other callers can share.
	if err := r.LogCache.GetLog(index, &read); err != nil {
		return err
	}
	if *l = read; len(read.Data) > largeEntry {
		last.Store(&read)
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (r logCache) DeleteRange(first, last uint64) error {
	defer r.forget()
	return r.LogCache.DeleteRange(first, last)
}

// StoreLog implements raft.LogStore.
func (r logCache) StoreLog(l *raft.Log) error { return r.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It may leave out any entry, since the cache finds entries
// by their index, and drops all of them when some are deleted.
func (r logCache) StoreLogs(logs []*raft.Log) error {
	defer r.forget()
	if slices.ContainsFunc(logs, func(l *raft.Log) bool { return len(l.Data) > largeEntry }) {
		return r.behind.StoreLogs(logs)
	}
	return r.LogCache.StoreLogs(logs)
}
