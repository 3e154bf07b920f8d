package cache

import (
	"sync/atomic"

	"github.com/pharos-lb/pharos/proxy/step"
)

// Route names a route whose requests a cache answers.
type Route struct{ Listener, Name string }

func routeOf(n step.Names) Route { return Route{n.Listener, n.Route} }

// Usage has the size of a cache, and its counters since the process started.
type Usage struct {
	Entries      int
	Bytes        int64
	Hits, Misses uint64 // requests that the cache has answered, and requests that went to a server
}

// tally counts the requests of one route.
type tally struct{ hits, misses atomic.Uint64 }

// tallyOf returns the counters of a route, which stay when its configuration changes.
func (st *Store) tallyOf(p Route) *tally {
	st.mu.Lock()
	defer st.mu.Unlock()
	t := st.tallies[p]
	if t == nil {
		t = &tally{}
		st.tallies[p] = t
	}
	return t
}

// Usage returns the usage of each route that has had a request.
func (st *Store) Usage() map[Route]Usage {
	st.mu.Lock()
	defer st.mu.Unlock()
	out := make(map[Route]Usage, len(st.tallies))
	for p, t := range st.tallies {
		out[p] = Usage{Hits: t.hits.Load(), Misses: t.misses.Load()}
	}
	for _, part := range st.shelves { // one for each configuration that the route has had
		u := out[part.of]
		u.Entries, u.Bytes = u.Entries+part.recency.Len()-part.refused, u.Bytes+part.size
		out[part.of] = u
	}
	return out
}
