package cache

import (
	"container/list"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
)

// Store keeps the responses of all routes in memory. To make room, it evicts the oldest ones that have not been
// used since they were last up for eviction (second chance). Unlike LRU, this needs no write for each hit.
type Store struct {
	mu         sync.RWMutex // a fresh hit only reads
	largest    func() int64 // bytes
	most       int64        // This is largest, or less while memory is short.
	suspended  int          // This many calls of Suspend are in effect.
	size       int64        // This counts the bytes of all entries, and of the bodies that are being read.
	hot        hotUsage
	pages      map[string]*page
	named      map[resource]map[*page]struct{} // the pages by each of their names
	recency    list.List                       // The list holds *entry values, the next to be evicted last.
	partitions map[string]*partition
	counters   map[Route]*counters
	purges     []*Purge // These purges are running.
}

// page has the stored responses and the running fetches of one resource.
type page struct {
	key     string
	of      Route
	host    string     // Clients ask for this host.
	target  string     // Clients ask for this request target.
	names   []resource // A write to one of these invalidates the page.
	entries []*entry   // the latest last
	fetches []*fetch
}

// partition is the part of a store that one route has.
type partition struct {
	of      Route
	size    int64
	recency list.List // The list holds *entry values, the next to be evicted last.
	refused int       // This many entries of the list have entry.refused set.
}

// place is where an entry is in its store.
type place struct {
	size      int64
	page      *page
	partition string
	// inStore and inPart are the entry's elements in Store.recency and partition.recency. They are nil until the entry is stored.
	inStore, inPart *list.Element
	used            *atomic.Bool // since the entry was last up for eviction
}

const (
	// overhead estimates the memory of an entry without its texts and its body.
	overhead = 1 << 10
	// secondChances bounds the time for which an eviction holds the lock, if all entries are in use.
	secondChances = 1024
	// maxVariants bounds how many responses of one resource are kept, since each request
	// compares itself with them.
	maxVariants = 16
	// refusedFor is how long the store remembers that a response could not be shared. During this
	// time, requests do not wait for each other.
	refusedFor = 2 * time.Minute
	// failedFor is the same for errors of servers.
	failedFor = time.Second
)

// NewStore returns a store that uses at most the given number of bytes.
func NewStore(most int64) *Store {
	return &Store{
		largest: func() int64 { return most }, most: most, pages: map[string]*page{}, named: map[resource]map[*page]struct{}{},
		partitions: map[string]*partition{}, counters: map[Route]*counters{},
	}
}

// Shared is the store of the process. It outlives a change of the configuration. It takes a
// quarter of the memory that the process may use, or 1 GiB if that is not known.
var Shared = sync.OnceValue(func() *Store {
	share := func() int64 { return budget.Memory.Share(budget.Cache) }
	st := NewStore(share())
	st.largest = share
	return st
})

// orShared returns st, or the store of the process if st is nil.
func (st *Store) orShared() *Store {
	if st == nil {
		return Shared()
	}
	return st
}

// Size returns the bytes that the store holds.
func (st *Store) Size() int64 {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.size
}

// Fit limits the store to some bytes until the next call, within its own size. It returns how many bytes it has evicted.
func (st *Store) Fit(most int64) (evicted int64) {
	st.mu.Lock()
	defer st.mu.Unlock()
	before := st.size
	if st.most = min(most, st.largest()); st.suspended > 0 {
		st.most = 0
	}
	st.room(0)
	return before - st.size
}

// Suspend empties the store, and keeps it empty until resume is called. Requests go to the servers meanwhile.
func (st *Store) Suspend() (resume func()) {
	add := func(n int) {
		st.mu.Lock()
		st.suspended += n
		st.mu.Unlock()
		st.Fit(math.MaxInt64)
	}
	add(1)
	return func() { add(-1) }
}

// reserve makes room for n more bytes of a body that is being read, and reports whether there is
// any.
func (st *Store) reserve(n int64) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	if !st.room(n) {
		return false
	}
	st.size += n
	return true
}

func (st *Store) room(n int64) bool {
	for st.size+n > st.most {
		if st.recency.Len() == 0 {
			return false
		}
		st.evict(&st.recency)
	}
	return true
}

// finish ends a fetch, and stores its entry unless that is nil. The requests that wait for the fetch continue.
func (st *Store) finish(f *fetch, e *entry) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.size -= f.reserved
	f.reserved = 0
	p := f.page
	if e != nil && e.refused && !e.failed && slices.Contains(p.entries, f.stale) {
		st.remove(f.stale) // The server no longer shares the page, and clients would not notice.
	}
	if e != nil && (e.refused || !st.outdated(f, e)) {
		st.put(f, e)
	}
	// Until now, the fetch has kept the page in the store, even if put has evicted all its entries.
	p.fetches = slices.DeleteFunc(p.fetches, func(one *fetch) bool { return one == f })
	st.tidy(p)
	close(f.done)
}

func (st *Store) put(f *fetch, e *entry) {
	s, p := f.step, f.page
	for _, old := range slices.Clone(p.entries) { // the new entry replaces the previous one
		same := old.refused == e.refused && old.class == e.class && old.variant == e.variant && slices.Equal(old.names, e.names)
		if same || old.refused && old.class == f.variant[0] {
			st.remove(old)
		}
	}
	if len(p.entries) >= maxVariants {
		st.remove(p.entries[0])
	}
	e.size += int64(len(p.key) + len(p.host) + len(p.target) + len(e.variant))
	if e.size > s.MaxSize || !st.room(e.size) {
		return
	}
	part := st.partitions[s.Partition]
	for part != nil && part.size+e.size > s.MaxSize {
		st.evict(&part.recency)
		part = st.partitions[s.Partition]
	}
	if part == nil {
		part = &partition{of: p.of}
		st.partitions[s.Partition] = part
	}
	e.page, e.partition, e.used = p, s.Partition, new(atomic.Bool)
	p.entries = append(p.entries, e)
	e.inStore, e.inPart = st.recency.PushFront(e), part.recency.PushFront(e)
	st.size += e.size
	part.size += e.size
	if e.refused {
		part.refused++
	}
}

// touch gives a stored entry its second chance. The caller has the store's lock, for reading at least.
func (e *entry) touch() {
	if !e.used.Load() {
		e.used.Store(true)
	}
}

// evict removes one entry of a list that is not empty.
func (st *Store) evict(from *list.List) {
	for chances := secondChances; ; chances-- {
		e := from.Back().Value.(*entry)
		if !e.used.Swap(false) || chances == 0 {
			st.remove(e)
			return
		}
		st.recency.MoveToFront(e.inStore)
		st.partitions[e.partition].recency.MoveToFront(e.inPart)
	}
}

func (st *Store) remove(e *entry) {
	part := st.partitions[e.partition]
	st.recency.Remove(e.inStore)
	part.recency.Remove(e.inPart)
	st.size -= e.size
	if e.refused {
		part.refused--
	}
	if part.size -= e.size; part.recency.Len() == 0 {
		delete(st.partitions, e.partition)
	}
	e.page.entries = slices.DeleteFunc(e.page.entries, func(one *entry) bool { return one == e })
	st.tidy(e.page)
}

// tidy removes a page that is empty.
func (st *Store) tidy(p *page) {
	if len(p.entries)+len(p.fetches) == 0 {
		delete(st.pages, p.key)
		st.unname(p)
	}
}

// invalidate removes the stored responses of a page, and prevents its running fetches from being stored.
func (st *Store) invalidate(p *page) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.empty(p)
}

// empty implements invalidate. The caller has the store's lock.
func (st *Store) empty(p *page) {
	for _, f := range p.fetches {
		f.void = true
	}
	for _, e := range slices.Clone(p.entries) {
		st.remove(e)
	}
}
