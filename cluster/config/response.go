package config

import (
	"maps"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// ErrorPage is a custom error page: it replaces the body of an error response. It can also change the status, and set
// headers.
type ErrorPage struct {
	Status      []int  `json:"status" required:"true" range:"400..599" least:"have at least one status" max:"200"` // the statuses that get this page
	ContentType string `json:"content_type" default:"text/html" format:"media_type"`                               // the Content-Type of the page
	Body        string `json:"body" max:"65536"`                                                                   // the content of the page
	// NewStatus is the status that clients get, such as 503 for maintenance, or 302 with a Location. Logs, metrics
	// and limits still see the original status, so the page hides no failure from you.
	NewStatus int `json:"new_status" range:"200..599"`
	// Headers are response headers to set, such as Retry-After. Their values cannot use variables.
	Headers map[string]string `json:"headers" keys:"response_header" format:"header_value" max:"64"`
}

// HasBody reports whether a final response with a status can have a body (RFC 9110 15).
func HasBody(status int) bool { return status != 204 && status != 205 && status != 304 }

// FitsPage reports whether a page can set a header field.
func FitsPage(name string) bool {
	return formats.NotHeader("response_header", name) == "" && !ofCompression(name)
}

func ofCompression(name string) bool {
	return strings.EqualFold(name, "Content-Encoding") || strings.EqualFold(name, "Vary")
}

// checkErrorPages checks each page, and refuses a second page for a status.
func checkErrorPages(c *Checker, p string, pages []ErrorPage) {
	statuses := make([][]int, len(pages))
	for i, e := range pages {
		statuses[i] = e.Status
		if !HasBody(e.NewStatus) {
			c.Add(diag.Element(p, i)+".new_status", "is %d, which cannot have a page (RFC 9110 15): use 200 with an empty body", e.NewStatus)
		}
		for _, name := range slices.Sorted(maps.Keys(e.Headers)) {
			if ofCompression(name) {
				c.Add(diag.Join(diag.Element(p, i)+".headers", name), "is set by the proxy when it compresses the page: remove it")
			}
		}
	}
	checkStatusesOnce(c, p, statuses, "page")
}

// checkFailurePages also refuses the statuses that the proxy does not answer with for servers that fail.
func checkFailurePages(c *Checker, p string, pages []ErrorPage) {
	checkErrorPages(c, p, pages)
	for i, e := range pages {
		for j, status := range e.Status {
			if at := diag.Element(diag.Element(p, i)+".status", j); (status < 502 || status > 504) && c.Sure(at) {
				c.Add(at, "is %d, must be 502, 503 or 504: for other statuses, use error_pages of the listener", status)
			}
		}
	}
}

// ErrorPool is a fallback pool: it gets a request again if the route's servers respond with certain statuses. It gets
// the same request as they did, and the client gets its response, whatever the status. Requests with a body are not sent
// again.
type ErrorPool struct {
	Status []int  `json:"status" required:"true" range:"400..599" least:"have at least one status" max:"200"` // the statuses that trigger the fallback, from a server or from the proxy itself (502, 503 and 504 if no server works)
	Pool   string `json:"pool" required:"true" ref:"pools"`                                                   // the pool that gets the request
	// Path is the path to request with GET instead of the original path and query, as single-page applications need.
	Path string `json:"path" format:"route_path"`
}

// checkErrorHandling checks what a route does with errors.
func (r *Route) checkErrorHandling(c *Checker, path string) {
	checkErrorPages(c, path+".error_pages", r.ErrorPages)
	checkFailurePages(c, path+".failure_pages", r.FailurePages)
	statuses := make([][]int, len(r.ErrorPools))
	for i, e := range r.ErrorPools {
		statuses[i] = e.Status
	}
	checkStatusesOnce(c, path+".error_pools", statuses, "pool")
}

// checkStatusesOnce refuses a status that two elements of a list have.
func checkStatusesOnce(c *Checker, p string, statuses [][]int, what string) {
	seen := map[int]int{}
	for i, all := range statuses {
		for j, status := range all {
			if first, ok := seen[status]; ok && first != i {
				c.Add(diag.Element(diag.Element(p, i)+".status", j), "%d has "+what+" number %d already", status, first+1)
				continue
			}
			seen[status] = i
		}
	}
}

// Compress compresses responses with gzip, Brotli or zstd for clients that accept it (RFC 9110 12.5.3), including the
// bodies of `respond` and `error_pages`. A route's compress inherits the keys that it does not set. An attacker who can make a user's
// browser send requests can guess a secret in a page from its compressed length (BREACH): turn it off for pages that
// contain both a secret and text from the request.
type Compress struct {
	Enabled *bool `json:"enabled" default:"true"` // false on a route turns off the listener's compression for that route
	// Encodings are the content encodings, in order of preference if the client has none. br (Brotli) uses the most CPU
	// time. Default: zstd, gzip, br.
	Encodings []string `json:"encodings" words:"zstd gzip br" max:"3"`
	// Types are the media types (MIME types) to compress, where `*` is a wildcard. gRPC is never compressed. Default:
	// text/*, JSON, XML, JavaScript, WebAssembly and uncompressed fonts.
	Types   []string `json:"types" format:"media_type" max:"100"`
	MinSize int64    `json:"min_size" default:"1024" range:"1..1073741824" unit:"bytes"` // the smallest body that is compressed; a body of unknown length counts as large
}

// Over returns a route's settings with the keys that they inherit from the listener's. Both may be nil.
func (c *Compress) Over(wider *Compress) *Compress {
	if c == nil || wider == nil {
		return c
	}
	merged := schema.Over(*c, *wider)
	merged.Enabled = c.Enabled
	return &merged
}

// ResolveDefaults sets the encodings and the media types.
func (c *Compress) ResolveDefaults() {
	if len(c.Encodings) == 0 {
		c.Encodings = []string{"zstd", "gzip", "br"}
	}
	if len(c.Types) == 0 {
		c.Types = []string{
			"text/*", "application/json", "application/*+json", "application/xml", "application/*+xml", "image/svg+xml",
			"application/javascript", "application/x-javascript", "application/wasm", "application/x-ndjson", "font/ttf", "font/otf",
		}
	}
}
