package cache

import (
	"bytes"
	"net/url"
	"path"
	"runtime"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Purge says which responses an operator wants removed. Each field narrows the selection, and the
// zero value selects all responses.
type Purge struct {
	Listener, Route string           // names; empty: any
	Among           func(Route) bool // nil: any route
	// Host and Path are matched against the client's request, before any rewrite. A * in them stands
	// for any text. A path without a question mark stands for all its queries.
	Host, Path string
	// Servers set Tags in the fields Cache-Tag (separated by commas) and Surrogate-Key (separated by
	// spaces). A response with one of them is removed. Their case does not matter.
	Tags []string
}

// breath is how many resources a purge checks before it releases the lock for requests.
const breath = 64

// Purge removes responses, and returns how many there were, and how many bytes they took. Matching
// responses that are being fetched will not be stored.
func (st *Store) Purge(p Purge) (removed int, size int64) {
	p.Host, p.Path = strings.ToLower(p.Host), clean(p.Path)
	st.mu.Lock()
	defer st.mu.Unlock()
	st.purges = append(st.purges, &p)
	defer func() {
		st.purges = slices.DeleteFunc(st.purges, func(one *Purge) bool { return one == &p })
	}()
	seen := 0
	for _, page := range st.pages {
		if p.meets(page) {
			for _, f := range page.fetches {
				f.purge(p.Tags)
			}
			for _, e := range slices.Clone(page.entries) {
				if !p.hits(e) {
					continue
				}
				if !e.refused {
					removed, size = removed+1, size+e.size
				}
				st.remove(e)
			}
		}
		if seen++; seen%breath == 0 {
			// Requests may change the map now, which a range over it allows. The loop may miss a resource
			// that they remove and add again. That is safe, since requests obey the purge until it ends.
			st.mu.Unlock()
			runtime.Gosched()
			st.mu.Lock()
		}
	}
	return removed, size
}

// meets reports whether a purge applies to a resource. Its tags may still exclude some of the responses.
func (p *Purge) meets(one *page) bool {
	return (p.Listener == "" || p.Listener == one.of.Listener) && (p.Route == "" || p.Route == one.of.Name) && (p.Among == nil || p.Among(one.of)) &&
		(p.Host == "" || step.Like(one.host, p.Host)) && (p.Path == "" || p.onPath(one.target))
}

func (p *Purge) onPath(target string) bool {
	if !strings.Contains(p.Path, "?") {
		target, _, _ = strings.Cut(target, "?")
	}
	return step.Like(target, p.Path) || step.Like(clean(target), p.Path)
}

// clean returns the path of a target as most servers understand it, with its query. A * stays.
func clean(target string) string {
	at, query, asks := strings.Cut(target, "?")
	if text, err := url.PathUnescape(at); err == nil {
		at = text
	}
	if strings.Contains(at, "/.") || strings.Contains(at, "//") {
		slash := strings.HasSuffix(at, "/")
		if at = path.Clean(at); slash && at != "/" {
			at += "/"
		}
	}
	if asks {
		return at + "?" + query
	}
	return at
}

// hits reports whether a purge removes this response of a resource to which it applies.
func (p *Purge) hits(e *entry) bool { return len(p.Tags) == 0 || e.tagged(p.Tags) }

// tagged reports whether a server has given a response one of some tags.
func (e *entry) tagged(tags []string) bool {
	if len(tags) == 0 {
		return false
	}
	for _, f := range e.fields {
		var ends string
		switch {
		case http1.EqualFold(f.Name, "cache-tag"):
			ends = ","
		case http1.EqualFold(f.Name, "surrogate-key"):
			ends = " "
		default:
			continue
		}
		for tag := range bytes.SplitSeq(f.Value, []byte(ends)) {
			if tag = bytes.TrimSpace(tag); slices.ContainsFunc(tags, func(one string) bool { return bytes.EqualFold(tag, []byte(one)) }) {
				return true
			}
		}
	}
	return false
}

// maxPurged bounds how many tags a fetch remembers. Beyond that, its response is not stored.
const maxPurged = 1000

// purge prevents the response of a running fetch from being stored. With tags, this applies only if
// the response has one of them. The caller has the store's lock.
func (f *fetch) purge(tags []string) {
	if f.purged = append(f.purged, tags...); len(tags) == 0 || len(f.purged) > maxPurged {
		f.void, f.purged = true, nil
	}
}

// outdated reports whether a response may not be stored or used any more, since it was asked for
// before a change or a purge. The caller has the store's lock.
func (st *Store) outdated(f *fetch, e *entry) bool {
	return f.void || e.tagged(f.purged) ||
		slices.ContainsFunc(st.purges, func(p *Purge) bool { return p.meets(f.page) && p.hits(e) })
}

// spared returns the response that may take the place of an error; nil: there is none.
func (f *fetch) spared() *entry {
	if f.spare == nil {
		return nil
	}
	f.store.mu.Lock()
	defer f.store.mu.Unlock()
	if f.store.outdated(f, f.spare) {
		return nil
	}
	return f.spare
}
