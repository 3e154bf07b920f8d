// Package census lists open connections. It keeps nothing between two questions: the event loops walk the lists that they
// have anyway, count what matches, and keep only the oldest.
package census

import (
	"cmp"
	"container/heap"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/walk"
)

// State says what a connection is doing.
type State string

// The states.
const (
	Opening    State = "opening"    // The client has not sent enough to choose a pool.
	Idle       State = "idle"       // An HTTP connection has no request.
	Queued     State = "queued"     // The pool has no room yet.
	Connecting State = "connecting" // A server was chosen.
	Waiting    State = "waiting"    // The server has the request, and has not answered yet.
	Responding State = "responding"
	Open       State = "open" // Data is forwarded in both directions.
	Closing    State = "closing"
)

// Connection is a client's connection or UDP flow. Processes of other releases read its JSON, and that of Query and Result.
type Connection struct {
	Client   netip.AddrPort
	Behind   netip.Addr `json:",omitzero"` // the client for which a trusted proxy has sent the request
	Protocol string     // as in the access log, or "websocket"
	TLS      bool       // The proxy terminates TLS.
	State    State
	Age      time.Duration

	// With HTTP, these describe the oldest matching request in flight. They are empty if unknown.
	Owner, Listener, Route, Pool, Server string

	Requests          int   // matching HTTP requests in flight
	BytesIn, BytesOut int64 // with HTTP, of the bodies of those requests
	Kernel            bool  // The kernel forwards it, and knows neither its age nor its bytes.
	OldProcess        bool  // A process from before an upgrade has it.
}

// Query selects connections. An empty field matches all.
type Query struct {
	Client                        netip.Prefix
	Owner, Listener, Pool, Server string
	Limit                         int // how many are listed; at least 1
}

// Matches reports whether the query selects c.
func (q *Query) Matches(c *Connection) bool {
	is := func(want, got string) bool { return want == "" || want == got }
	return is(q.Owner, c.Owner) && is(q.Listener, c.Listener) && is(q.Pool, c.Pool) && is(q.Server, c.Server) &&
		(!q.Client.IsValid() || q.Client.Contains(c.Client.Addr().WithZone("")) || q.Client.Contains(c.Behind))
}

// Result is the answer to a query.
type Result struct {
	Connections []*Connection // the oldest first
	Total       int           // how many match
	// Opening counts connections that are in no list yet, such as those in a TLS handshake. Nobody knows whether they match.
	Opening int
}

// Merge adds another result, and keeps the oldest connections.
func (r *Result) Merge(other Result, limit int) {
	r.Total, r.Opening = r.Total+other.Total, r.Opening+other.Opening
	r.Connections = append(r.Connections, other.Connections...)
	slices.SortFunc(r.Connections, func(a, b *Connection) int { return cmp.Compare(b.Age, a.Age) })
	r.Connections = r.Connections[:min(limit, len(r.Connections))]
}

// Mark is a field of a connection that says which census has seen it last. A walk may come to a connection twice.
type Mark uint8

// Next returns the mark for the next census. It is never that of a new connection.
func (m Mark) Next() Mark { return max(m+1, 1) }

// Census collects the connections for one query. It is not safe for concurrent use.
type Census struct {
	Query
	mark  Mark
	total int
	kept  youngestFirst
}

// New returns an empty census. Only one mark may be in use at a time.
func New(q Query, mark Mark) *Census { return &Census{Query: q, mark: mark} }

// First reports whether the census sees a connection for the first time.
func (c *Census) First(seen *Mark) bool {
	first := *seen != c.mark
	*seen = c.mark
	return first
}

// Add counts a connection if it matches, and copies it if it is among the oldest.
func (c *Census) Add(one *Connection) {
	if !c.Matches(one) {
		return
	}
	c.total++
	if len(c.kept) < c.Limit {
		heap.Push(&c.kept, new(*one))
	} else if one.Age > c.kept[0].Age {
		*c.kept[0] = *one
		heap.Fix(&c.kept, 0)
	}
}

// AddTo merges what the census has collected into a result.
func (c *Census) AddTo(r *Result) { r.Merge(Result{Connections: c.kept, Total: c.total}, c.Limit) }

// Walk visits the lists of all loops at the same time, each in slices, and returns what visit has added. It must not be
// called on a loop.
func Walk[T any](q Query, mark Mark, lists map[loop.Loop]*[]T, visit func(*Census, T)) (r Result) {
	done, walks := make(chan *Census, len(lists)), 0
	for l, list := range lists {
		c := New(q, mark)
		if l.Post(func() { walk.Look(l, list, func(one T) { visit(c, one) }, func() { done <- c }) }) {
			walks++
		}
	}
	for range walks {
		(<-done).AddTo(&r)
	}
	return r
}

// youngestFirst implements [heap.Interface].
type youngestFirst []*Connection

func (h youngestFirst) Len() int           { return len(h) }
func (h youngestFirst) Less(i, j int) bool { return h[i].Age < h[j].Age }
func (h youngestFirst) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *youngestFirst) Push(c any)        { *h = append(*h, c.(*Connection)) }
func (h *youngestFirst) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
