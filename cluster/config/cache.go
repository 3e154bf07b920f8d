package config

import (
	"cmp"
	"time"
)

// Cache is a shared HTTP cache (RFC 9111) in the memory of each node. It serves responses for as long as the server
// allows. The caches of all routes together use at most a quarter of the node's memory, and evict the least
// used responses first.
//
// Responses with Set-Cookie or X-Accel-Expires: 0 are not stored. X-Accel-Expires and CDN-Cache-Control can shorten a
// lifetime, but not extend it. Responses to requests with cookies or credentials are stored only if Cache-Control has
// public or s-maxage. A request has credentials if it has Authorization or one of the usual API key headers, or if auth
// or client certificates identify users.
//
// Concurrent misses are coalesced: if a response is already being fetched for another client, a request waits for it for
// up to 5 s. If that client delays the response by 500 ms, one of the waiting requests fetches it again. With
// stale-while-revalidate, clients get the stale response at once, and a new one is fetched in the background. With
// stale-if-error, they get it instead of an error (RFC 5861). A request for one range is served from a stored response.
// Otherwise it goes to a server; if the whole body could be stored, the next such request fetches it in the background.
//
// `pharos cache purge` removes responses by path, or by the tags that servers set in Cache-Tag (separated by commas) or
// Surrogate-Key (separated by spaces). A successful write, such as a POST or PUT, invalidates the responses for its URL,
// and for the URLs of the same host in Location and Content-Location, whichever route of the listener it takes. It does
// so only on the node that forwards it.
//
// The access log has "cache":"hit" for requests answered from memory, and "miss" for the rest. The metric
// pharos_cache_requests_total counts both.
type Cache struct {
	MaxSize int64 `json:"max_size" default:"67108864" range:"65536..1099511627776" unit:"bytes"` // the size of this route's cache on each node
	// MaxObject is the largest response body that is stored. Default: 4MiB, or max_size if that is less.
	MaxObject int64 `json:"max_object" range:"1..1073741824" unit:"bytes"`
	// DefaultTTL is the lifetime (TTL) of responses that do not state one. It applies only to requests without cookies.
	// Default: such responses are not stored.
	DefaultTTL time.Duration `json:"default_ttl" range:"1s..8760h"`
	// StatusTTLs replace default_ttl for some statuses. default_ttl itself applies to 200, 203, 204, 300, 301, 308, 404,
	// 405, 410, 414 and 501 (RFC 9110 section 15.1).
	StatusTTLs []StatusTTL `json:"status_ttls" max:"16"`
	// NeedsValidator applies default_ttl and status_ttls only to responses with ETag or Last-Modified. Static files have
	// these, and most dynamic pages do not.
	NeedsValidator bool `json:"needs_validator"`
	// MaxTTL is the longest time that a response is used after the server sent or revalidated it, even if the server allows
	// more. Clients get Cache-Control unchanged. Default: no limit.
	MaxTTL time.Duration `json:"max_ttl" range:"1s..8760h"`
	// StaleIfError is how long after it expires a response is served instead of status 500, 502, 503 or 504. It applies to
	// responses whose Cache-Control has no stale-if-error. must-revalidate, proxy-revalidate and s-maxage forbid it.
	StaleIfError time.Duration `json:"stale_if_error" range:"1s..8760h"`
	// StaleWhileRevalidate is how long after it expires a response is served while a new one is fetched in the background.
	// It applies to responses whose Cache-Control has no stale-while-revalidate, with the same exceptions as stale_if_error.
	StaleWhileRevalidate time.Duration `json:"stale_while_revalidate" range:"1s..8760h"`
	// KeyHeaders are request headers to add to the cache key, even if the server does not list them in Vary. With
	// Authorization or Cookie here, responses to such requests need not be public, unless the route has auth or client
	// certificates.
	KeyHeaders []string `json:"key_headers" format:"token" max:"16"`
	// KeyCookies are cookies to add to the cache key. The response to a request that has no other cookies need not be
	// public. For responses that state no lifetime, also add cookie to `ignore`.
	KeyCookies []string `json:"key_cookies" format:"token" max:"16"`
	// Ignore lists the headers that the cache ignores. Use it only if all clients with the same cache key may get the same
	// response: otherwise one user gets another's page. Servers can still prevent caching with X-Accel-Expires: 0.
	Ignore []CacheField `json:"ignore" words:"cache_control expires set_cookie vary cookie"`
}

// CacheField is a header field that a cache can ignore.
type CacheField string

// The values of CacheField.
const (
	IgnoreCacheControl CacheField = "cache_control" // responses are stored even if they are private or no-store, and their age starts when they arrive
	IgnoreExpires      CacheField = "expires"       // Expires gives no lifetime
	IgnoreSetCookie    CacheField = "set_cookie"    // responses are stored without their cookies, which only the first client gets
	IgnoreVary         CacheField = "vary"          // only Accept-Encoding counts in Vary
	IgnoreCookie       CacheField = "cookie"        // requests with cookies are treated like those without, also for default_ttl and status_ttls
)

// StatusTTL is the cache lifetime of responses that have certain statuses, and do not state a lifetime themselves.
type StatusTTL struct {
	Status []int         `json:"status" required:"true" statuses:"true"` // the statuses that it applies to, such as [200, 302]; 206 and 304 are never stored
	TTL    time.Duration `json:"ttl" range:"1s..8760h"`                  // how long these responses are cached; default: they are not stored
}

// ResolveDefaults sets the size of the largest body, from that of the cache.
func (k *Cache) ResolveDefaults() { orDefault(&k.MaxObject, min(4<<20, k.MaxSize)) }

// EffectiveMaxSize returns the size of the cache, also if it was left out.
func (k *Cache) EffectiveMaxSize() int64 { return cmp.Or(k.MaxSize, 64<<20) }

// check checks the rules for several fields of a cache together.
func (k *Cache) check(c *Checker, path string) {
	if k == nil {
		return
	}
	statuses := make([][]int, len(k.StatusTTLs))
	for i, one := range k.StatusTTLs {
		statuses[i] = one.Status
	}
	checkStatusesOnce(c, path+".status_ttls", statuses, "lifetime")
	if k.DefaultTTL == 0 && len(statuses) == 0 && c.Sure(path+".default_ttl") && c.Sure(path+".status_ttls") {
		c.Useless(path, *k, "default_ttl or status_ttls only", "needs_validator")
	}
	if !c.Sure(path + ".max_size") {
		return
	}
	if size := k.EffectiveMaxSize(); k.MaxObject > size {
		c.Add(path+".max_object", "is %d, but max_size is %d: the largest body must fit into the cache", k.MaxObject, size)
	}
}
