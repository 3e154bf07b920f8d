package registry

import (
	"cmp"
	"time"
)

// Cache keeps responses of servers in the memory of each node, and answers with them as long as
// the server allows it: a shared cache (RFC 9111). Of all routes together, it takes a quarter of the
// node's memory at most; what was used longest ago makes room. Responses with Set-Cookie are
// never stored. Those to users whom auth or a client certificate has named are stored only if
// Cache-Control has public, s-maxage or must-revalidate. A response that depends on other
// cookies must say private, or name Cookie in Vary. A request whose response is on its way to
// another client waits for that. If the server allows it by stale-while-revalidate, others get the
// old response while one request asks for a new one, and by stale-if-error, all get it in the place of
// an error (RFC 5861). The access log says "cache":"hit" of what was answered from
// memory, and "miss" of the rest; the metric pharos_cache_requests_total counts both.
// `pharos cache purge` removes responses, by path or by the tags that servers give them in
// Cache-Tag (with commas) or Surrogate-Key (with blanks).
type Cache struct {
	MaxSize int64 `json:"max_size" default:"67108864" range:"65536..1099511627776"` // bytes, for this route on each node
	// MaxObject is the longest body that is stored, in bytes. Default: 4194304, or max_size if that
	// is less.
	MaxObject int64 `json:"max_object" range:"1..1073741824"`
	// DefaultTTL is for responses that do not say how long they may be used, to requests without
	// cookies. Without it, they are not stored.
	DefaultTTL time.Duration `json:"default_ttl" range:"1s..8760h"`
	// NeedsValidator gives DefaultTTL only to responses with ETag or Last-Modified. Files have these, and most
	// pages that an application makes for each request do not.
	NeedsValidator bool `json:"needs_validator"`
	// MaxTTL is for how long a response is used at most after the server has sent or confirmed it, whatever the
	// server allows. Clients get Cache-Control as it is. Absent: no limit.
	MaxTTL time.Duration `json:"max_ttl" range:"1s..8760h"`
}

func (k *Cache) resolve() { orDefault(&k.MaxObject, min(4<<20, k.MaxSize)) }

// cache checks the rules for several fields of a cache together.
func (c *checker) cache(p string, k *Cache) {
	if k == nil {
		return
	}
	if k.DefaultTTL == 0 && c.sure(p+".default_ttl") {
		c.useless(p, *k, "default_ttl only", "needs_validator")
	}
	if !c.sure(p + ".max_size") {
		return
	}
	if size := cmp.Or(k.MaxSize, 64<<20); k.MaxObject > size {
		c.add(p+".max_object", "is %d, but max_size is %d: one body must fit", k.MaxObject, size)
	}
}
