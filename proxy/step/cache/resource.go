package cache

import (
	"hash/maphash"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/step"
)

// origin is the host and port that a client names. It has no scheme, since a server behind a proxy that terminates TLS often
// gets that wrong, and since HTTP and HTTPS share their pages on nearly all sites.
type origin struct {
	host string // in lower case, without brackets
	port string // empty: the default port of HTTP or HTTPS
}

func newOrigin(host, port string) origin {
	if port == "80" || port == "443" {
		port = ""
	}
	return origin{strings.ToLower(strings.Trim(host, "[].")), port}
}

func originOf(r step.Request) origin { return newOrigin(string(r.Host()), string(r.Port())) }

// resource identifies what a write changes. One resource has a page for each route that stores it, and for each value of that
// route's key. It is a hash, since a collision only invalidates one page too many.
type resource uint64

var resourceSeed = maphash.MakeSeed()

// resourceOf returns the resource of a target. Within an owner, that is a target as clients know it. Within a partition, it is
// a target as the servers of that route know it.
func resourceOf(within string, o origin, target string) resource {
	return resource(maphash.Comparable(resourceSeed, [...]string{within, o.host, o.port, clean(target)}))
}

// maxNames bounds the names of a page. Clients can make up any number of them if a route removes the query.
const maxNames = 8

// name makes writes to a resource invalidate p. The caller has the store's lock.
func (st *Store) name(p *page, name resource) {
	if slices.Contains(p.names, name) {
		return
	}
	if st.named[name] == nil {
		st.named[name] = map[*page]struct{}{}
	}
	p.names, st.named[name][p] = append(p.names, name), struct{}{}
}

// unname removes all names of p. The caller has the store's lock.
func (st *Store) unname(p *page) {
	for _, name := range p.names {
		if delete(st.named[name], p); len(st.named[name]) == 0 {
			delete(st.named, name)
		}
	}
}

// changed invalidates all pages of a resource.
func (st *Store) changed(name resource) {
	st.mu.Lock()
	defer st.mu.Unlock()
	for p := range st.named[name] {
		st.empty(p)
	}
}
