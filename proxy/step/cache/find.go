package cache

import (
	"cmp"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/step"
)

// candidates are the entries of a page that matter to one request. Each may be nil.
type candidates struct {
	fresh *entry
	late  *entry   // may be used while the server is asked
	spare *entry   // may be used in place of an error
	old   *entry   // the server can revalidate it
	names []string // the fields that the latest response varies by

	refused, failed, fits bool // as in the entry for the request's class
}

// candidates returns the entries for a request.
func (p *page) candidates(q *query, now time.Time) (c candidates) {
	for _, e := range slices.Backward(p.entries) {
		if e.refused {
			if e.class == q.class() && now.Sub(e.born) < e.lifetime {
				c.refused, c.failed, c.fits = !e.fits, e.failed, e.fits
			}
			continue
		}
		if c.names == nil {
			c.names = e.names
		}
		if !e.suits(q.onward.Fields) {
			continue
		}
		if q.takes(e, now, 0) {
			c.fresh = e
			break
		}
		if c.late == nil && q.takes(e, now, e.late) {
			c.late = e
		}
		if c.spare == nil && q.takes(e, now, e.onError) {
			c.spare = e
		}
		if c.old == nil && q.may(e) && (len(e.tag) > 0 || !e.modified.IsZero()) {
			c.old = e
		}
	}
	return c
}

// role returns the role of the fetch that a request without a fresh response would start.
func (c *candidates) role(q *query) role {
	switch {
	// The response to a request with a session is stored only if it is for all users. Otherwise it would refresh nothing.
	case c.late != nil && !c.refused && (!q.session || c.late.forUsers), q.ranged && c.fits:
		return background
	case q.ranged:
		return partial
	}
	return foreground
}

// fresh returns the fresh response for a request if that takes no change of the store, so that hits run in parallel.
func (st *Store) fresh(r step.Request, key []byte, q *query, now time.Time) *entry {
	st.mu.RLock()
	defer st.mu.RUnlock()
	p := st.pages[string(key)]
	if p == nil || p.target != string(r.Target()) {
		return nil
	}
	hit := p.candidates(q, now).fresh
	if hit != nil {
		hit.touch()
	}
	return hit
}

// find returns a stored response for a request, or another request's fetch to wait for. It may also return a new fetch,
// which the caller must perform. If all results are nil, the request goes to a server, and its response is not stored.
func (st *Store) find(s *Step, r step.Request, key []byte, q *query, now time.Time, waits bool) (hit *entry, other, own *fetch) {
	if hit = st.fresh(r, key, q, now); hit != nil {
		return hit, nil, nil
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	var c candidates
	p := st.pages[string(key)]
	if p != nil {
		if p.target != string(r.Target()) && len(p.names) < maxNames { // A rewrite leads several targets to this page.
			st.name(p, resourceOf(s.Owner, originOf(r), string(r.Target())))
		}
		c = p.candidates(q, now)
	}
	if hit = c.fresh; hit == nil && c.failed {
		hit = cmp.Or(c.spare, c.late)
	}
	if hit != nil {
		hit.touch()
		return hit, nil, nil
	}
	role := c.role(q)
	if q.head && role != background || q.onlyIfCached || q.noStore || c.refused && (q.conditional || q.ranged) {
		return nil, nil, nil
	}
	if p == nil {
		p = st.newPage(s, r, string(key), q)
	}
	variant := string(appendVariant([]byte{q.class()}, c.names, q.onward.Fields))
	for _, f := range p.fetches {
		if f.void || f.variant != variant || f.role == partial && role != partial || now.Sub(f.sent) >= patience || f.hold.tooLong() {
			continue
		}
		if c.late != nil {
			c.late.touch()
			return c.late, nil, nil
		}
		if c.refused || !waits || q.noCache || q.maxAge == 0 || q.ranged {
			return nil, nil, nil
		}
		return nil, f, nil
	}
	own = &fetch{step: s, store: st, page: p, role: role, variant: variant, sent: now, done: make(chan struct{}), old: c.old, query: q.clone()}
	own.hold.over = make(chan struct{})
	own.keep(q.onward.Fields)
	p.fetches = append(p.fetches, own)
	if role != background {
		own.spare = c.spare
	} else if own.stale = c.late; own.stale != nil {
		own.stale.touch()
	}
	return own.stale, nil, own
}

// newPage adds the page for a request. The caller has the store's lock.
func (st *Store) newPage(s *Step, r step.Request, key string, q *query) *page {
	p := &page{key: key, of: routeOf(r.Names()), host: string(r.Host()), target: string(r.Target())}
	st.pages[key] = p
	st.name(p, resourceOf(s.Owner, originOf(r), p.target))
	st.name(p, resourceOf(s.Partition, originOf(r), string(q.onward.Target)))
	return p
}
