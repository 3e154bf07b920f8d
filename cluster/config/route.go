package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/variable"
)

// Route is a routing rule: it says what happens to the requests that it matches. All conditions that are set must match.
// In `hosts`, `methods` and `sources`, one entry is enough. Set one action: `pool`, `split`, `redirect`, `respond` or
// `files`. `files` can also be combined with `pool` or `split`, which then gets the requests that match no file.
//
// If several routes match, the listener's route_order decides. A route's guards are its `auth`, `limits`, `waf`, `ban`, a
// lower max_body, and a `respond` with status 400 or above. A route inside another one inherits its login, limits, WAF
// and lower max_body: see `pharos docs access`.
type Route struct {
	Name string `json:"name" required:"true" format:"name"` // the route's name in commands, logs and metrics, which is unique in its listener
	// Owner is the owner of the route, as `pharos get` shows it. Documents leave it out: `apply --owner` sets it.
	Owner string `json:"owner" ref:"owners"`

	// Hosts are the virtual hosts to match: names, IP addresses (IPv6 in brackets), or wildcards such as *.example.com,
	// which match one label or more. Write `host` for a single one.
	Hosts []string `json:"hosts" alias:"host" format:"route_host" max:"100"`
	// HostRegex must match the whole host, in lower case and without its port, such as `www\..*` for a prefix. Routes with
	// `hosts` take precedence; among the others, it counts as one condition.
	HostRegex string      `json:"host_regex" format:"regexp"`
	Path      string      `json:"path" format:"route_path"`         // a path prefix to match, in whole segments; set at most one of `path`, path_exact and path_regex
	PathExact string      `json:"path_exact" format:"route_path"`   // the exact path to match
	PathRegex string      `json:"path_regex" format:"regexp"`       // must match the whole decoded path; a dot also matches a line feed
	Methods   []string    `json:"methods" format:"method" max:"16"` // the HTTP methods to match, such as GET
	Headers   []Condition `json:"headers" max:"16"`                 // conditions on request headers, all of which must match
	Cookies   []Condition `json:"cookies" max:"16"`                 // conditions on cookies, all of which must match
	Query     []Condition `json:"query" max:"16"`                   // conditions on query parameters, after percent-decoding, all of which must match
	// QueryRegex must match the whole query string as the client sent it, without the question mark.
	QueryRegex string         `json:"query_regex" format:"regexp"`
	Raw        []RawCondition `json:"raw" max:"16"`       // conditions on the path and the query before they are decoded, all of which must match
	When       []When         `json:"when" max:"16"`      // conditions on variables, such as those of the client certificate, or on the health of pools, all of which must match
	Sources    []netip.Prefix `json:"sources" max:"1000"` // the client networks to match (source IP)

	Pool     string    `json:"pool" ref:"pools"`         // the pool that gets the requests
	Split    []Share   `json:"split" max:"64"`           // splits the traffic between pools by weight, for canary and blue/green deployments
	Redirect *Redirect `json:"redirect" role:"template"` // responds with an HTTP redirect
	Respond  *Respond  `json:"respond" role:"template"`  // responds with a fixed response, such as a maintenance page or a 403
	Files    *Files    `json:"files"`                    // serves static files

	FastCGI *FastCGI `json:"fastcgi"`                                                                                   // uses FastCGI to the servers, as for PHP-FPM; it needs `pool` or `split`
	UWSGI   *UWSGI   `json:"uwsgi" null:"write {} for servers that speak uwsgi, or remove it for HTTP" switch:"absent"` // uses the uwsgi protocol to the servers; it needs `pool` or `split`

	// Variables expands variables such as ${client.address} in the paths, hosts and headers of `redirect`, `respond` and
	// `rewrite`, in the body of `respond`, and in the parameters of `fastcgi` and `uwsgi`. A literal `$` is then written as
	// `$$`, and a header whose value is empty is omitted. With false, these strings are used literally. The reference lists
	// all variables and filters. Default: true if one of these strings has a variable, or a new path has a query.
	Variables bool `json:"variables" role:"variables"`

	// LogFields are custom fields for each request's line in the access log, under `fields`. Their values can use variables,
	// regardless of the `variables` key.
	LogFields map[string]string `json:"log_fields" keys:"name" max:"32"`

	// Limits are rate limits and concurrency limits for each client of the route. One replaces a limit of an outer route
	// that counts the same requests by the same key. `[]` turns off all limits of outer routes.
	Limits []RouteLimit `json:"limits" max:"8" empty:"kept"`
	// Ban makes the route a honeypot, for paths that only scanners request. The route responds as usual, and for this long,
	// all nodes then respond with 403 to the client's address on this listener. The listener's client_limit.exempt and
	// client_limit.ipv6_prefix also apply to these bans. Any web page can make its visitors request such a path, and many
	// people can share one address, so keep the time short. Bans survive restarts and upgrades. All bans end when the
	// listener's longest ban is shortened or removed, or when ipv6_prefix changes.
	Ban time.Duration `json:"ban" range:"1s..168h"`
	// MaxBody is the maximum request body size (upload limit), and may be higher or lower than the listener's. 0 means no
	// limit. Default: the listener's limits.body, or the max_body of an outer route if that is lower.
	MaxBody *int64 `json:"max_body" range:"0..1099511627776" unit:"bytes"`
	// AddContentLength buffers request bodies of unknown length, and sends them with Content-Length. It needs `pool` or
	// `split`. Default: the listener's add_content_length.
	AddContentLength *bool `json:"add_content_length"`
	// Bandwidth limits the download speed of each response. It needs `pool`, `split` or `files`.
	Bandwidth *Bandwidth `json:"bandwidth"`

	// Needs makes the route respond with 503 while one of these pools has too few available servers, unless the first unmet
	// need sets another action. With `respond`, it makes a health endpoint that tells other systems whether the site should
	// get traffic.
	Needs []Need `json:"needs" max:"32"`

	// ErrorPages are custom error pages that replace the bodies of the servers' responses with these statuses.
	ErrorPages []ErrorPage `json:"error_pages" max:"100"`
	// FailurePages are custom error pages for the errors that the proxy generates when no server of the route responds: 502,
	// 503 or 504. They take precedence over the listener's error_pages.
	FailurePages []ErrorPage `json:"failure_pages" max:"3"`
	// FailureHeaders are headers to add to the errors that the proxy itself generates. They replace the listener's
	// failure_headers once the route is selected, so they are missing if the listener itself refuses a request, as
	// client_limit does. An owner's route only adds to those of a shared listener.
	FailureHeaders map[string]string `json:"failure_headers" keys:"response_header" max:"64"`
	// RetryOn are the statuses after which a request is retried once on another server. This applies to idempotent requests
	// without a body, such as GET, within the pool's retry budget. 504 also covers a server that sends nothing within the
	// pool's response timeout.
	RetryOn []int `json:"retry_on" range:"400..599" max:"200"`
	// ErrorPools are fallback pools that respond instead of the route's servers: for example, another application for
	// missing pages, or a sorry server for when no server works. They apply after retry_on.
	ErrorPools []ErrorPool `json:"error_pools" max:"8"`

	Mirror   *Mirror   `json:"mirror"`                    // traffic mirroring (shadowing): sends copies of requests to another pool; it needs `pool` or `split`
	Rewrite  *Rewrite  `json:"rewrite" role:"template"`   // rewrites URLs, headers and response bodies; it needs `pool` or `split`, or for responses, `files`
	Auth     *Auth     `json:"auth" switch:"enabled"`     // requires authentication, and replaces the auth of the listener and of outer routes; an owner's route adds to that of a shared listener
	Tracing  *Traced   `json:"tracing" switch:"enabled"`  // overrides the listener's tracing
	Compress *Compress `json:"compress" switch:"enabled"` // compresses responses, and inherits the other keys of the listener's compress; it needs `pool`, `split` or `files`
	Cache    *Cache    `json:"cache" switch:"absent"`     // caches responses in memory; it needs `pool` or `split`
	WAF      *WAF      `json:"waf" switch:"enabled"`      // the web application firewall, which inherits the other keys of an outer route's or the listener's waf, or in an owner's route adds to that of a shared listener; it needs `pool`, `split` or `files`
}

// Need requires a number of available servers in a pool, as seen by the node that handles the request. Only servers that
// get new requests count: backups only while no primary does, and none while the pool fails open.
type Need struct {
	Pool    string `json:"pool" required:"true" ref:"pools"`    // the pool whose servers are counted
	Servers int    `json:"servers" default:"1" range:"1..1000"` // how many of its servers must be available
	// Below inverts the need: it is met while fewer servers are available. Use it for a route that is a fallback for the
	// pool.
	Below bool `json:"below"`
	// SparePool gets the route's requests while the need is not met, instead of its pool or split. Unlike backups, its
	// servers have their own health check and balancing algorithm.
	SparePool string `json:"spare_pool" ref:"pools"`
	// Respond is the response while the need is not met, instead of 503: for example, a maintenance page. It cannot use
	// variables, and clients get it without authentication.
	Respond *Respond `json:"respond"`
}

// Bandwidth limits the download speed of one response body, after compression. Each response counts separately, so also
// limit the concurrent requests to bound a client. The connection to the server stays busy until the client has received
// nearly everything. Uploads and WebSockets are not limited.
type Bandwidth struct {
	Rate  int64 `json:"rate" required:"true" range:"1..1099511627776" unit:"bytes"` // the speed limit per second; the bytes of the first second are sent at once
	After int64 `json:"after" range:"0..1099511627776" unit:"bytes"`                // how much of each response is sent before the limit applies
}

// Share is one pool's part of a weighted traffic split, as for canary and blue/green deployments.
type Share struct {
	Pool   string `json:"pool" required:"true" ref:"pools"`                    // the pool that gets this part of the requests
	Weight int    `json:"weight" required:"true" always:"true" range:"0..256"` // the size of this part, relative to the sum of all weights; with 0, the pool gets none
}

// Redirect responds with an HTTP redirect. Parts of the URL that are not set are taken from the request.
type Redirect struct {
	Scheme string `json:"scheme" words:"http https"` // the scheme of the new URL; default: the request's
	Host   string `json:"host" format:"host"`        // the host of the new URL; default: the request's
	// Port is the port of the new URL. If it is not set and `scheme` or `host` differs from the request's, the scheme's
	// standard port is used.
	Port uint16 `json:"port" range:"1..65535"`
	// Path replaces the whole path, or with `prefix`, the part that the route's path matched. The query stays, unless the
	// new path has one, as in /user?id=$1. An empty query, as in /new?, removes it.
	Path   string `json:"path" format:"redirect_path"`
	Prefix bool   `json:"prefix"`                                           // makes `path` replace only the prefix that the route matched, and keeps the rest of the path
	Status int    `json:"status" default:"302" words:"301 302 303 307 308"` // the status of the redirect: 301 and 308 are permanent, and 307 and 308 keep the method
	// Headers are headers to add to the response.
	Headers map[string]string `json:"headers" keys:"response_header" format:"header_value" max:"64"`
}

// Respond sends a fixed response, such as a maintenance page, without contacting a server.
type Respond struct {
	Status      int               `json:"status" required:"true" range:"200..599"`                       // the HTTP status of the response
	ContentType string            `json:"content_type" format:"media_type"`                              // the Content-Type of the body; default: text/plain, if there is a body
	Body        string            `json:"body" max:"65536"`                                              // the body of the response
	Headers     map[string]string `json:"headers" keys:"response_header" format:"header_value" max:"64"` // headers to add to the response
	// Close closes the connection without any response, like `return 444` in nginx. With HTTP/2, it ends only the request.
	// The access log still records the status.
	Close bool `json:"close"`
}

// Refuses reports whether all requests of the route get an error.
func (r *Route) Refuses() bool {
	return r.Respond != nil && (r.Respond.Status >= 400 || r.Respond.Close)
}

// Serves reports whether the route's responses come from servers or from files.
func (r *Route) Serves() bool { return r.Pool != "" || len(r.Split) > 0 || r.Files != nil }

// sidePools returns the names of the pools that get requests besides those of Pool and Split.
func (r *Route) sidePools() []string {
	var names []string
	if r.Mirror != nil {
		names = append(names, r.Mirror.Pool)
	}
	for _, e := range r.ErrorPools {
		names = append(names, e.Pool)
	}
	for _, n := range r.Needs {
		if n.SparePool != "" {
			names = append(names, n.SparePool)
		}
	}
	return names
}

// Mirror is traffic mirroring (shadowing): it sends copies of requests to a pool, and discards its responses.
type Mirror struct {
	Pool    string  `json:"pool" required:"true" ref:"pools"`      // the pool that gets the copies
	Percent float64 `json:"percent" default:"100" range:"(0..100"` // the percentage of requests to copy
}

// ResolveDefaults sets the media type, if there is a body.
func (r *Respond) ResolveDefaults() {
	if r.Body != "" {
		orDefault(&r.ContentType, "text/plain")
	}
}

// Clone returns a copy that shares nothing with r.
func (r Route) Clone() Route { return schema.DeepCopy(r) }

// check checks the rules for several fields of a route together. There may be 10,000 routes, so it
// makes no paths for parts that a route does not have.
func (r Route) check(c *Checker, path string, listener string, paths PathNormalization) {
	c.Alone(path, &r, "path", "path_exact", "path_regex")
	if r.HostRegex != "" || r.PathRegex != "" {
		c.anchored(path+".host_regex", r.HostRegex)
		c.anchored(path+".path_regex", r.PathRegex)
	}
	r.checkConditions(c, path)
	acts := c.Alone(path, &r, "pool", "split", "redirect", "respond")
	switch {
	case c.Has(path, "redirect", &r):
		c.Alone(path, &r, "redirect", "files")
	case c.Has(path, "respond", &r):
		c.Alone(path, &r, "respond", "files")
	case !acts && !c.Has(path, "files", &r):
		c.Add(path, "does nothing: give it a pool, split, redirect, respond or files")
	}
	forwards := c.Has(path, "pool", &r) || c.Has(path, "split", &r)
	if !forwards {
		c.Useless(path, &r, "pool or split only", "mirror", "error_pages", "failure_pages", "retry_on", "error_pools", "cache", "add_content_length", "fastcgi", "uwsgi")
	} else if r.FastCGI != nil || r.UWSGI != nil {
		r.checkGateway(c, path)
	}
	if r.Auth != nil || r.Cache != nil || r.WAF != nil {
		r.Auth.check(c, path+".auth", authOwner{listener, r.Name})
		r.Cache.check(c, path+".cache")
		r.WAF.check(c, path+".waf")
	}
	if r.Files != nil {
		r.Files.check(c, path+".files")
		if !forwards {
			c.Useless(path+".files", *r.Files, "pool or split only", "scripts")
		}
		if forwards && (r.PassesMissingFiles() || len(r.Files.Scripts) == 0) && r.Files.Fallback != "" && formats.NotRoutePath(r.Files.Fallback) == "" {
			c.Add(path+".files.fallback", "has no effect with a pool, which gets the requests that match no file")
		}
	} else if !forwards {
		c.Useless(path, &r, "pool, split or files only", "rewrite", "compress", "waf", "bandwidth")
	}
	if len(r.Split) > 0 {
		checkSplit(c, path+".split", r.Split)
	}
	if r.Redirect != nil {
		r.Redirect.check(c, path+".redirect", r)
	}
	if r.Respond != nil {
		r.Respond.check(c, path+".respond")
	}
	for i, n := range r.Needs {
		at := diag.Element(path+".needs", i)
		c.Alone(at, &n, "spare_pool", "respond")
		n.Respond.check(c, at+".respond")
		if !forwards {
			c.Useless(at, n, "pool or split only", "spare_pool")
		}
	}
	switch {
	case r.Rewrite == nil:
	case forwards:
		r.Rewrite.check(c, path+".rewrite", r, paths)
	case r.Files != nil:
		c.Useless(path+".rewrite", *r.Rewrite, "pool or split only", "path", "host", "reverse", "title_case", "request_headers")
		r.Rewrite.check(c, path+".rewrite", r, paths)
	}
	if len(r.ErrorPages)+len(r.FailurePages)+len(r.ErrorPools) > 0 {
		r.checkErrorHandling(c, path)
	}
	for i, l := range r.Limits {
		l.check(c, diag.Element(path+".limits", i))
	}
	r.checkTemplates(c, path)
	if r.Variables && r.Redirect == nil && r.Respond == nil && r.Rewrite == nil && r.FastCGI == nil && r.UWSGI == nil {
		c.Useless(path, &r, "redirect, respond, rewrite, fastcgi or uwsgi only", "variables")
	}
}

// check checks a fixed response. r may be nil.
func (r *Respond) check(c *Checker, path string) {
	if r == nil {
		return
	}
	if !HasBody(r.Status) && r.Body != "" {
		c.Add(path+".body", "cannot be used with status %d, which has no body (RFC 9110 15)", r.Status)
	}
	if r.Body == "" && c.Sure(path+".body") {
		c.Useless(path, *r, "body only", "content_type")
	}
	if r.Close {
		c.Useless(path, *r, "a response only", "content_type", "body", "headers")
	}
}

func checkSplit(c *Checker, p string, shares []Share) {
	sum, seen := 0, map[string]bool{}
	for i, s := range shares {
		sum += s.Weight
		if seen[s.Pool] && s.Pool != "" {
			c.Add(diag.Element(p, i)+".pool", "%s has a share already", diag.Quote(s.Pool))
		}
		seen[s.Pool] = true
	}
	if sum == 0 && c.Sure(p) {
		c.Add(p, "gives every pool the weight 0: at least one must be higher")
	}
}

func (d Redirect) check(c *Checker, path string, r Route) {
	if !c.Has(path, "scheme", d) && !c.Has(path, "host", d) && !c.Has(path, "port", d) && !c.Has(path, "path", d) {
		c.Add(path, "redirects to the same URL: give it a scheme, host, port or path")
	}
	for name := range d.Headers {
		if strings.EqualFold(name, "Location") {
			c.Add(diag.Join(path+".headers", name), "is set by the redirect itself: write a host or a path")
		}
	}
	switch {
	case !d.Prefix:
	case d.Path == "" && c.Sure(path+".path"):
		c.Add(path+".prefix", "works with path only")
	case r.PathExact != "" || r.PathRegex != "":
		c.Add(path+".prefix", "works with the route's path only, which is a prefix")
	}
}

// QueryUses describes each way in which the query of a request decides whether the route takes it, or where it goes
// then. Equal descriptions mean the same. They are not for people.
func (r *Route) QueryUses() (uses []string) {
	add := func(use bool, what ...any) {
		if use {
			uses = append(uses, fmt.Sprintf("%#v", what))
		}
	}
	for _, c := range r.Query {
		add(true, c)
	}
	for _, c := range r.Raw {
		add(c.TargetRegex != "", c)
	}
	for _, w := range r.When {
		add(hasQuery(w.Text) || hasQuery(w.Equals), w)
	}
	add(r.QueryRegex != "", "query_regex", r.QueryRegex)
	for _, text := range r.destinationTexts() {
		add(hasQuery(text), "destination", text)
	}
	return uses
}

// CopiesQuery reports whether a part of the query can get into the new host or path of a request.
func (r *Route) CopiesQuery() bool {
	return slices.ContainsFunc(r.destinationTexts(), func(text string) bool {
		before, _, _ := strings.Cut(text, "?")
		return hasQuery(before) || strings.Count(before, "{") > strings.Count(before, "}") && hasQuery(text) // A filter may have a ?.
	})
}

// destinationTexts returns the texts with variables that say where a request goes.
func (r *Route) destinationTexts() (texts []string) {
	if r.Variables && r.Redirect != nil {
		texts = append(texts, r.Redirect.Host, r.Redirect.Path)
	}
	if r.Variables && r.Rewrite != nil {
		texts = append(texts, r.Rewrite.Host, r.Rewrite.Path)
	}
	return texts
}

// hasQuery reports whether a text may have a variable with a part of the query.
func hasQuery(text string) bool {
	pieces, err := variable.Parse(text)
	return err != nil || slices.ContainsFunc(pieces, func(p variable.Piece) bool {
		return p.Variable == variable.Query || p.Variable == variable.Parameter || p.Variable == variable.Target
	})
}
