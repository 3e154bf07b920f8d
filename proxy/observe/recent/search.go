package recent

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"
	"sort"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/clock"
)

// NoRoute is the Route of a Query for requests that matched no route.
const NoRoute = "(none)"

// Query selects entries. A field with its zero value matches all.
type Query struct {
	Owner, Listener, Route, Pool, Server, ID string

	Client               netip.Prefix
	MinStatus, MaxStatus int
	Failed               bool
	Since, Until         time.Time // Until is exclusive.

	Limit int // at least 1
	// After selects the first entries that were stored after an earlier Result. If it is nil, the latest entries are returned.
	After *Position
}

// Position is a point in the sequence of a store's entries. The zero value is before all.
type Position struct{ Epoch, Seq uint64 }

// Result is the answer to a Query.
type Result struct {
	Entries []Entry  // the oldest first
	More    bool     // The limit has cut the result.
	Next    Position // for Query.After

	// Entries that ended up to these times may have matched, but are gone. A time is zero if the query is not affected.
	EvictedFailures, EvictedOthers time.Time
	Restarted                      time.Time // The node's earlier processes had them.
}

// search is the state of one call of Search.
type search struct {
	Query
	since, until int64
	after, last  uint64 // the range of sequence numbers
	found        []found
	cutoff       int64 // Entries of this rank or higher are not needed.
}

// found is an entry that matches. Those with the lowest ranks are returned.
type found struct {
	rank  int64
	entry stored
	queue *queue
}

// Search answers a query. It holds the store's lock only to copy one chunk at a time.
func (s *Store) Search(query Query) Result {
	queues, last := s.collect()
	x := search{Query: query, since: nanos(query.Since, math.MinInt64), until: nanos(query.Until, math.MaxInt64), last: last, cutoff: math.MaxInt64}
	continues := query.After != nil && query.After.Epoch == s.epoch
	if continues {
		x.after = query.After.Seq
	}
	queues = slices.DeleteFunc(queues, func(q *queue) bool { return !x.mayBeIn(q) })
	c := new(chunk)
	for _, q := range queues {
		s.scan(&x, q, c)
	}

	r := Result{More: len(x.found) > x.Limit, Next: Position{s.epoch, last}}
	x.keep(x.Limit)
	if r.More && x.After != nil {
		r.Next.Seq = x.found[x.Limit-1].entry.seq
	}
	slices.SortStableFunc(x.found, func(a, b found) int { return cmp.Compare(a.entry.at(), b.entry.at()) })
	for _, f := range x.found {
		e := f.entry.decode()
		e.Owner, e.Failed = f.queue.owner, f.queue.kind == failures
		r.Entries = append(r.Entries, e)
	}

	s.mu.Lock() // The gaps are read last, to include what was evicted during the search.
	defer s.mu.Unlock()
	failed, other := s.failures.forgotten, s.others.forgotten
	for _, q := range queues {
		if q.kind == failures {
			failed.raise(q.evicted)
		} else {
			other.raise(q.evicted)
		}
	}
	if r.EvictedFailures = x.gap(failed); x.mayBe(others) || x.mayBe(refusals) {
		r.EvictedOthers = x.gap(other)
	}
	if !continues && s.missed.UnixNano() >= x.since {
		r.Restarted = s.missed
	}
	return r
}

// nanos converts a bound of a query to Unix nanoseconds, which cannot represent all times.
func nanos(t time.Time, unset int64) int64 {
	if t.IsZero() {
		return unset
	}
	return int64(t.Sub(time.Unix(0, 0))) // Sub saturates.
}

// collect moves the entries of all writers into the store. It returns the queues, and a sequence number that only later
// entries exceed.
func (s *Store) collect() (queues []*queue, last uint64) {
	s.mu.Lock()
	writers := slices.Collect(maps.Keys(s.writers))
	s.mu.Unlock()
	for _, w := range writers {
		w.mu.Lock()
		s.mu.Lock()
		w.commit()
		w.mu.Unlock()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seq = max(s.seq, uint64(clock.Now())) // A mere count would tell an owner how much traffic the others have.
	return slices.Concat(s.failures.queues, s.others.queues), s.seq
}

// scan searches a queue, with c for the copies of its chunks. It starts where the lowest ranks are, so that it can skip most chunks.
func (s *Store) scan(x *search, q *queue, c *chunk) {
	s.mu.Lock()
	first := q.dropped + sort.Search(len(q.chunks), func(i int) bool { return q.chunks[i].newest.seq > x.after })
	end := q.dropped + len(q.chunks)
	s.mu.Unlock()
	for i := range end - first {
		number := first + i
		if x.After == nil {
			number = end - 1 - i
		}
		if !s.load(x, q, number, c) {
			continue
		}
		for e := range c.entries {
			if rank := x.rank(&e); rank < x.cutoff && x.matches(&e) {
				x.found = append(x.found, found{rank, stored{e.seq, bytes.Clone(e.names), bytes.Clone(e.agent), bytes.Clone(e.body)}, q})
			}
		}
		if len(x.found) > 2*x.Limit {
			x.keep(x.Limit + 1) // The extra one shows that there are more.
			x.cutoff = x.found[x.Limit].rank
		}
	}
}

// load copies a chunk, unless it has been evicted or has nothing of interest.
func (s *Store) load(x *search, q *queue, number int, to *chunk) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if number < q.dropped {
		return false
	}
	c := q.chunks[number-q.dropped]
	lowest := -c.newest.at
	if x.After != nil {
		lowest = int64(le.Uint64(c.data[:]))
	}
	if lowest >= x.cutoff || c.newest.at < x.since || c.oldest >= x.until {
		return false
	}
	*to = *c
	return true
}

func (x *search) rank(e *stored) int64 {
	if x.After != nil {
		return int64(e.seq)
	}
	return -e.at()
}

// keep keeps the n entries with the lowest ranks, in that order.
func (x *search) keep(n int) {
	slices.SortFunc(x.found, func(a, b found) int { return cmp.Compare(a.rank, b.rank) })
	x.found = x.found[:min(n, len(x.found))]
}

// gap returns the time of evicted entries if the search needs them.
func (x *search) gap(evicted mark) time.Time {
	if evicted.seq <= x.after || evicted.at < x.since {
		return time.Time{}
	}
	return time.Unix(0, evicted.at)
}

func (q *Query) mayBeIn(in *queue) bool {
	return is(q.Owner, in.owner) && q.mayBe(in.kind) && (in.kind != failures || is(q.Listener, in.listener) && isRoute(q.Route, in.route))
}

// mayBe reports whether entries of a kind can match. A failure can have any status.
func (q *Query) mayBe(k kind) bool {
	switch k {
	case others:
		return !q.Failed && q.MinStatus < 400
	case refusals:
		return !q.Failed && q.MinStatus < 500 && (q.MaxStatus == 0 || q.MaxStatus >= 400)
	}
	return true
}

func (x *search) matches(e *stored) bool {
	if at, status := e.at(), e.status(); at < x.since || at >= x.until || e.seq <= x.after || e.seq > x.last ||
		status < x.MinStatus || x.MaxStatus > 0 && status > x.MaxStatus {
		return false
	}
	client, rest := e.client()
	names := reader(e.names)
	return (!x.Client.IsValid() || x.Client.Contains(client)) && is(x.ID, rest.text()) &&
		is(x.Listener, names.text()) && isRoute(x.Route, names.text()) && is(x.Pool, names.text()) && is(x.Server, names.text())
}

func is[T string | []byte](wanted string, name T) bool { return wanted == "" || wanted == string(name) }

func isRoute[T string | []byte](wanted string, name T) bool {
	return is(wanted, name) || wanted == NoRoute && len(name) == 0
}
