package config

import (
	"cmp"
	"time"
)

// Cache stores responses in the memory of each node and serves them for as long as the server allows, as a
// shared cache (RFC 9111). The caches of all routes together use at most a quarter of the node's memory; the
// least recently used responses are evicted first. Responses with Set-Cookie or X-Accel-Expires: 0 are not stored.
// X-Accel-Expires and CDN-Cache-Control can shorten a lifetime, but not extend it. Responses to
// requests with cookies or credentials are stored only if Cache-Control has public or s-maxage. Credentials are
// Authorization, the usual headers for API keys, and all requests where auth or client certificates identify users. If
// a response is already being fetched for another client, a request waits for it for up to 5 s. If that client
// delays the response by 500 ms, one of the waiting requests fetches it again. With stale-while-revalidate,
// clients get the stale response at once, and a new one is fetched in the background. With stale-if-error, they get it instead
// of an error (RFC 5861). The access log has "cache":"hit" for requests answered from memory, and "miss" for
// the rest; the metric pharos_cache_requests_total counts both. `pharos cache purge` removes responses by
// path, or by the tags that servers set in Cache-Tag (separated by commas) or Surrogate-Key (separated by
// spaces). A successful write, such as a POST or PUT, removes the responses for its URL, and for those of the same host in
// Location and Content-Location, whichever route of the listener it takes. It does so only on the node that forwards it.
// A request for one range is served from a stored response. Otherwise it goes to a server; if the whole body could be
// stored, the next such request has it fetched in the background.
type Cache struct {
	MaxSize int64 `json:"max_size" default:"67108864" range:"65536..1099511627776" unit:"bytes"` // bytes, for this route on each node
	// MaxObject is the longest body that is stored, in bytes. Default: 4194304, or max_size if that
	// is less.
	MaxObject int64 `json:"max_object" range:"1..1073741824" unit:"bytes"`
	// DefaultTTL is the lifetime of responses that do not state one. It applies only to requests without cookies.
	// If it is not set, such responses are not stored.
	DefaultTTL time.Duration `json:"default_ttl" range:"1s..8760h"`
	// StatusTTLs take the place of DefaultTTL for some statuses. DefaultTTL itself applies to 200, 203, 204, 300, 301,
	// 308, 404, 405, 410, 414 and 501 (RFC 9110 section 15.1).
	StatusTTLs []StatusTTL `json:"status_ttls" max:"16"`
	// NeedsValidator gives these lifetimes only to responses with ETag or Last-Modified. Files have these, and most
	// pages that an application makes for each request do not.
	NeedsValidator bool `json:"needs_validator"`
	// MaxTTL is for how long a response is used at most after the server has sent or confirmed it, whatever the
	// server allows. Clients get Cache-Control as it is. Absent: no limit.
	MaxTTL time.Duration `json:"max_ttl" range:"1s..8760h"`
	// StaleIfError applies to responses whose Cache-Control has no stale-if-error. For this long after its lifetime, a
	// response takes the place of status 500, 502, 503 or 504. must-revalidate, proxy-revalidate and s-maxage forbid that.
	StaleIfError time.Duration `json:"stale_if_error" range:"1s..8760h"`
	// StaleWhileRevalidate does the same for stale-while-revalidate: clients get the stale response while a new one is fetched in the background.
	StaleWhileRevalidate time.Duration `json:"stale_while_revalidate" range:"1s..8760h"`
	// KeyHeaders are request headers whose values get separate responses, even if the server does not name them in Vary. With
	// Authorization or Cookie here, responses to such requests need not be public, unless the route has auth or client certificates.
	KeyHeaders []string `json:"key_headers" format:"token" max:"16"`
	// KeyCookies are cookies whose values get separate responses. The response to a request that has no other cookies
	// need not be public. For responses that state no lifetime, add cookie to ignore.
	KeyCookies []string `json:"key_cookies" format:"token" max:"16"`
	// Ignore names the header fields that the cache does not obey. Use it only where all clients with one key may get the
	// same response: otherwise one user gets the page of another. Servers can still prevent that by X-Accel-Expires: 0.
	Ignore []CacheField `json:"ignore" lists:"CacheField" words:"cache_control expires set_cookie vary cookie"`
}

// CacheField is a header field that a cache can ignore.
type CacheField string

// The values of CacheField.
const (
	IgnoreCacheControl CacheField = "cache_control" // responses are stored even if they are private or no-store, and their age begins when they arrive
	IgnoreExpires      CacheField = "expires"       // Expires gives no lifetime
	IgnoreSetCookie    CacheField = "set_cookie"    // responses are stored without their cookies, which only the first client gets
	IgnoreVary         CacheField = "vary"          // only Accept-Encoding counts in Vary
	IgnoreCookie       CacheField = "cookie"        // requests with cookies are treated like those without, also for default_ttl and status_ttls
)

// StatusTTL is the lifetime of responses that have one of some statuses, and do not state a lifetime themselves.
type StatusTTL struct {
	Status []int         `json:"status" required:"true" statuses:"true"` // such as [200, 302]; 206 and 304 are never stored
	TTL    time.Duration `json:"ttl" range:"1s..8760h"`                  // absent: these responses are not stored
}

// ResolveDefaults sets the size of the largest body, from that of the cache.
func (k *Cache) ResolveDefaults() { orDefault(&k.MaxObject, min(4<<20, k.MaxSize)) }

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
	if size := cmp.Or(k.MaxSize, 64<<20); k.MaxObject > size {
		c.Add(path+".max_object", "is %d, but max_size is %d: the largest body must fit into the cache", k.MaxObject, size)
	}
}
