// Package recent keeps a node's latest requests in a bounded amount of memory, and searches them.
//
// Each event loop encodes entries into a buffer of its own, and moves about a hundred at a time into the store. A search
// first collects these buffers, so it finds a request as soon as that has ended.
//
// The store has a queue for the failures of each route, and two for each owner: one for statuses of 4xx, and one for the rest.
// When it is full, the longest queue loses its oldest entries, so a flood displaces only its own kind. Failures are evicted only while they
// take more than three quarters of the store.
package recent

import (
	"container/heap"
	"hash/maphash"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
)

// SizeFor returns the bytes for the store of a process that may use so much memory; 0: unknown. The largest
// size holds about a million requests of browsers.
func SizeFor(memory uint64) int {
	const largest = 176 << 20
	if memory == 0 {
		return largest
	}
	return int(min(memory/16, largest))
}

// Store is safe for concurrent use.
type Store struct {
	epoch uint64 // tells this store's positions from those of the node's earlier processes
	seed  maphash.Seed

	mu       sync.Mutex // A Writer's lock is taken first.
	capacity int        // in chunks
	seq      uint64     // of the latest entry or search
	missed   time.Time  // see Result.Restarted
	writers  map[*Writer]struct{}
	queues   map[string]*queue

	failures, others class
}

// New returns a Store that takes memory as it fills, up to size bytes.
func New(size int) *Store {
	return &Store{
		capacity: chunksIn(size), epoch: uint64(clock.Now()), seed: maphash.MakeSeed(), missed: time.Now(),
		writers: map[*Writer]struct{}{}, queues: map[string]*queue{},
	}
}

func chunksIn(size int) int { return max(size/chunkSize, 4) }

// Resize changes the size that New got, and evicts the entries beyond it.
func (s *Store) Resize(size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.capacity = chunksIn(size)
	for s.failures.chunks+s.others.chunks > s.capacity {
		s.evict()
	}
}

// Miss notes that an earlier process of the node has served requests until now.
func (s *Store) Miss() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.missed = time.Now()
}

type kind byte

const (
	others   kind = iota
	refusals      // 4xx
	failures
)

// queue has the entries with one key, in the order of their sequence numbers.
type queue struct {
	// These never change.
	key                    string
	kind                   kind
	owner, listener, route string // the last two only for failures

	chunks  []*chunk // empty only when the queue has left the store
	dropped int      // the number of chunks before them
	evicted mark
	index   int // in its class
}

// class is a heap of queues, with the one to evict from at the top.
type class struct {
	queues    []*queue
	chunks    int
	forgotten mark // what the queues had that were evicted entirely
}

// Len implements heap.Interface.
func (c *class) Len() int { return len(c.queues) }

// Less implements heap.Interface.
func (c *class) Less(i, j int) bool {
	a, b := c.queues[i].chunks, c.queues[j].chunks
	return len(a) > len(b) || len(a) == len(b) && a[0].oldest < b[0].oldest
}

// Swap implements heap.Interface.
func (c *class) Swap(i, j int) {
	c.queues[i], c.queues[j] = c.queues[j], c.queues[i]
	c.queues[i].index, c.queues[j].index = i, j
}

// Push implements heap.Interface.
func (c *class) Push(q any) {
	q.(*queue).index = len(c.queues)
	c.queues = append(c.queues, q.(*queue))
}

// Pop implements heap.Interface.
func (c *class) Pop() any {
	c.queues = c.queues[:len(c.queues)-1]
	return nil
}

// insert stores encoded entries. The caller holds the lock.
func (s *Store) insert(r reader) {
	var q *queue
	var e stored
	for len(r) > 0 {
		key := r.text()
		s.seq++
		e.seq, e.names, e.agent, e.body = s.seq, r.text(), r.text(), r.text() // A literal would be copied.
		if q == nil || q.key != string(key) {
			q = s.queues[string(key)]
		}
		if q == nil || !q.chunks[len(q.chunks)-1].fits(&e) {
			q = s.extend(key, e.at())
		}
		q.chunks[len(q.chunks)-1].add(&e, s.seed)
	}
}

// extend adds an empty chunk to the queue of a key.
func (s *Store) extend(key []byte, at int64) *queue {
	c := s.freeChunk()
	c.reset(at)
	of := &s.others
	if kind(key[0]) == failures {
		of = &s.failures
	}
	of.chunks++
	q := s.queues[string(key)]
	if q != nil {
		q.chunks = append(q.chunks, c)
		heap.Fix(of, q.index)
		return q
	}
	r := reader(key[1:])
	q = &queue{key: string(key), kind: kind(key[0]), owner: string(r.text()), chunks: []*chunk{c}}
	if q.kind == failures {
		q.listener, q.route = string(r.text()), string(r.text())
	}
	s.queues[q.key] = q
	heap.Push(of, q)
	return q
}

// freeChunk returns a new chunk, or an evicted one if the store is full. While memory is short, the store shrinks to an eighth.
func (s *Store) freeChunk() *chunk {
	capacity := s.capacity
	if budget.Memory.Level() >= budget.Tight {
		capacity = max(capacity/8, 4)
	}
	switch used := s.failures.chunks + s.others.chunks; {
	case used < capacity:
		return new(chunk)
	case used > capacity:
		for range min(used-capacity, 64) {
			s.evict()
		}
	}
	return s.evict()
}

func (s *Store) evict() *chunk {
	of := &s.others
	if s.failures.chunks > 3*s.others.chunks {
		of = &s.failures
	}
	q := of.queues[0]
	c := q.chunks[0]
	q.evicted.raise(c.newest)
	if len(q.chunks) == 1 {
		heap.Pop(of)
		delete(s.queues, q.key)
		of.forgotten.raise(q.evicted)
	}
	q.chunks[0], q.chunks = nil, q.chunks[1:]
	q.dropped++
	of.chunks--
	if len(q.chunks) > 0 {
		heap.Fix(of, 0)
	}
	return c
}

// A Writer moves its entries into the store when it has batch bytes and the store is not busy. It waits for the store only at
// four times as many.
const batch = 16 << 10

// Writer adds the entries of one goroutine to a Store.
type Writer struct {
	store  *Store
	listed bool  // in the store's writers
	last   int64 // the time of the latest entry

	mu     sync.Mutex // Only a search competes for it.
	staged []byte
}

// Writer returns a new Writer.
func (s *Store) Writer() *Writer { return &Writer{store: s} }

// Add adds a copy of an entry.
func (w *Writer) Add(e *Entry) {
	s := w.store
	if !w.listed {
		s.mu.Lock()
		s.writers[w], w.listed = struct{}{}, true
		s.mu.Unlock()
	}
	// An event loop reads the clock once for many requests. Distinct times keep their order, and let a search continue at any entry.
	at := e.At.UnixNano()
	if at <= w.last && w.last-at < int64(time.Millisecond) {
		at = w.last + 1
	}
	w.last = at

	w.mu.Lock()
	w.staged = e.append(w.staged, at)
	if len(w.staged) >= 4*batch {
		s.mu.Lock()
		w.commit()
	} else if len(w.staged) >= batch && s.mu.TryLock() {
		w.commit()
	}
	w.mu.Unlock()
}

// commit empties the buffer. The caller holds both locks, and commit releases that of the store.
func (w *Writer) commit() {
	defer w.store.mu.Unlock()
	w.store.insert(w.staged)
	w.staged = w.staged[:0]
}

// Flushed reports whether nothing was added since the last Flush.
func (w *Writer) Flushed() bool { return !w.listed }

// Flush makes the store forget the Writer until its next entry. Call it before you abandon the Writer.
func (w *Writer) Flush() {
	if !w.listed {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.store.mu.Lock()
	delete(w.store.writers, w)
	w.listed = false
	w.commit()
}
