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

// Route says what happens to the requests that it matches. Conditions left out match everything; all others
// must match; within a list, one must. It has one of Pool, Split, Redirect, Respond and Files. Files may also
// be combined with Pool or Split, which then gets the requests that match no file.
type Route struct {
	Name string `json:"name" required:"true" format:"name"`

	// Hosts are names, addresses (IPv6 in brackets), or wildcards such as *.example.com,
	// which stand for one label or more. A document may say "host" for one.
	Hosts []string `json:"hosts" alias:"host" format:"route_host" max:"100"`
	// HostRegex is matched against the whole host, in lower case and without its port: www\..*
	// for a prefix. It is RE2. Routes with Hosts come first; then it counts as one condition.
	HostRegex string      `json:"host_regex" format:"regexp"`
	Path      string      `json:"path" format:"route_path"`       // a prefix of whole segments; set at most one of path, path_exact and path_regex
	PathExact string      `json:"path_exact" format:"route_path"` // the whole path
	PathRegex string      `json:"path_regex" format:"regexp"`     // RE2, matched against the whole decoded path; a dot also matches a line feed
	Methods   []string    `json:"methods" format:"method" max:"16"`
	Headers   []Condition `json:"headers" max:"16"`
	Cookies   []Condition `json:"cookies" max:"16"`
	Query     []Condition `json:"query" max:"16"` // parameters, percent-decoded
	// QueryRegex is RE2, matched against the whole query as the client has sent it, without the question mark.
	QueryRegex string         `json:"query_regex" format:"regexp"`
	Raw        []RawCondition `json:"raw" max:"16"`  // conditions on the path and the query before they are decoded; all must hold
	When       []When         `json:"when" max:"16"` // conditions on texts with variables, such as the client's certificate, or on the health of pools; all must hold
	Sources    []netip.Prefix `json:"sources" max:"1000"`

	Pool     string    `json:"pool" ref:"pools"`
	Split    []Share   `json:"split" max:"64"`
	Redirect *Redirect `json:"redirect" role:"template"`
	Respond  *Respond  `json:"respond" role:"template"`
	Files    *Files    `json:"files"`

	FastCGI *FastCGI `json:"fastcgi"`                                                                   // the servers speak FastCGI; with Pool or Split
	UWSGI   *UWSGI   `json:"uwsgi" null:"write {} for servers that speak uwsgi, or remove it for HTTP"` // the servers speak uwsgi; with Pool or Split

	// Variables says that the paths, hosts and header fields of Redirect, Respond and Rewrite may have the
	// variables below, written as ${client.address}, and so may the body of Respond and the parameters of fastcgi and uwsgi. The character $ is then
	// written as $$, and a header field whose value is empty is left out. Default: true if one of these texts has a variable, or a new path has a query.
	// With false, the texts are used literally.
	// Filters change a value, as in ${host | field 1 '.' | upper}. The second list below has them. They leave an empty
	// value empty, except for count and default. Values of the pool, the server and the response cannot have filters.
	// If a filtered
	// path has . or .. as a segment, Rewrite answers 400. A value from outside the path, or after url_decode, loses its
	// slashes in a new path.
	Variables bool `json:"variables" lists:"Variable FilterName" role:"variables"`

	// LogFields are added to each request's line in the access log, under fields. Their values may have the
	// variables above, whatever Variables says.
	LogFields map[string]string `json:"log_fields" keys:"name" max:"32"`

	Limits []RouteLimit `json:"limits" max:"8"` // limits for each client of the route
	// Ban makes the route a trap, for paths that only scanners ask for. The route answers as usual. For this long, all nodes then answer
	// 403 to the client's address at this listener. The listener's client_limit.exempt and client_limit.ipv6_prefix also apply to these bans. Any web page can make its
	// visitors ask for such a path, and many people can share one address, so keep the time short. Bans survive restarts and upgrades.
	// All bans end when the listener's longest ban is shortened or removed, or when ipv6_prefix changes.
	Ban time.Duration `json:"ban" range:"1s..168h"`
	// MaxBody replaces the listener's limits.body, and may be higher or lower. It is in bytes, and 0 means unlimited.
	MaxBody *int64 `json:"max_body" range:"0..1099511627776" unit:"bytes"`
	// AddContentLength replaces the listener's add_content_length. It works with Pool or Split.
	AddContentLength *bool `json:"add_content_length"`
	// Bandwidth limits how fast each response is sent. It works with Pool, Split or Files.
	Bandwidth *Bandwidth `json:"bandwidth"`

	// Needs makes the route answer 503 while one of these pools has too few working servers, unless the first
	// unmet need sets another action. With Respond, it makes a health endpoint that tells other systems whether
	// the site should get clients.
	Needs []Need `json:"needs" max:"32"`

	// ErrorPages replace the bodies of the servers' responses with these statuses.
	ErrorPages []ErrorPage `json:"error_pages" max:"100"`
	// FailurePages replace the bodies of the errors that the proxy generates when no server of the route answers:
	// 502, 503 or 504. They take precedence over the listener's error_pages.
	FailurePages []ErrorPage `json:"failure_pages" max:"3"`
	// FailureHeaders replace the listener's failure_headers once the route is chosen. So they are missing if the
	// listener itself refuses a request, as client_limit does.
	FailureHeaders map[string]string `json:"failure_headers" keys:"response_header" max:"64"`
	// RetryOn are statuses after which a request is retried once on another server. This applies to idempotent
	// requests without a body, such as GET, while the pool's retry budget lasts. 504 also covers a server that sends
	// nothing within the pool's response timeout.
	RetryOn []int `json:"retry_on" range:"400..599" max:"200"`
	// ErrorPools are pools that answer instead of the route's servers: for example, another application for
	// missing pages, or a fallback site for when no server works. They apply after RetryOn.
	ErrorPools []ErrorPool `json:"error_pools" max:"8"`

	Mirror   *Mirror   `json:"mirror"`                  // sends copies of requests to another pool; with Pool or Split
	Rewrite  *Rewrite  `json:"rewrite" role:"template"` // changes requests and responses; with Pool or Split, and for responses also with Files
	Auth     *Auth     `json:"auth"`
	Tracing  *Traced   `json:"tracing"`  // overrides the listener's tracing
	Compress *Compress `json:"compress"` // compresses responses, in place of the listener's; with Pool, Split or Files
	Cache    *Cache    `json:"cache"`    // answers from memory; with Pool or Split
	WAF      *WAF      `json:"waf"`      // looks for attacks, in place of the listener's; with Pool, Split or Files
}

// Need is how many servers of a pool must work, as seen by the node that handles the request. Only servers
// that get new requests count: backups only while no primary does, and none while the pool fails open.
type Need struct {
	Pool    string `json:"pool" required:"true" ref:"pools"`
	Servers int    `json:"servers" default:"1" range:"1..1000"`
	// Below inverts the need: it is met while fewer servers work. Use it for a route that is a fallback for the pool.
	Below bool `json:"below"`
	// SparePool gets the route's requests while the need is not met, in place of its pool or split. Unlike backups, its
	// servers have their own health check and balance.
	SparePool string `json:"spare_pool" ref:"pools"`
	// Respond is the answer while the need is not met, in place of 503: for example, a maintenance page. Its texts
	// have no variables, and clients get it without auth.
	Respond *Respond `json:"respond"`
}

// Bandwidth limits how fast a client gets the body of one response, after compression. Each response counts by itself,
// so add a limit of requests in flight to bound a client. The server's connection stays busy until the client has nearly
// all. Uploads and WebSockets have no limit.
type Bandwidth struct {
	Rate  int64 `json:"rate" required:"true" range:"1..1099511627776" unit:"bytes"` // bytes a second; those of the first second are sent at once
	After int64 `json:"after" range:"0..1099511627776" unit:"bytes"`                // bytes at the beginning of a response that do not count
}

// Share is a pool's part of a split, by weight.
type Share struct {
	Pool   string `json:"pool" required:"true" ref:"pools"`
	Weight int    `json:"weight" required:"true" always:"true" range:"0..256"`
}

// Redirect answers with a redirect to another URL. Parts that are left out are taken from the request.
type Redirect struct {
	Scheme string `json:"scheme" words:"http https"`
	Host   string `json:"host" format:"host"`
	// Port is the port of the new URL. If it is not set and Scheme or Host differs from the request's, the
	// scheme's standard port is used.
	Port uint16 `json:"port" range:"1..65535"`
	// Path replaces the whole path, or with Prefix the part that the route's path matched. The query stays, unless
	// Path has one, as in /user?id=$1. An empty query, as in /new?,
	// removes it.
	Path   string `json:"path" format:"redirect_path"`
	Prefix bool   `json:"prefix"`
	Status int    `json:"status" default:"302" words:"301 302 303 307 308"`
	// Headers are added to the response.
	Headers map[string]string `json:"headers" keys:"response_header" format:"header_value" max:"64"`
}

// Respond answers with a fixed response.
type Respond struct {
	Status      int               `json:"status" required:"true" range:"200..599"`
	ContentType string            `json:"content_type" format:"media_type"` // default text/plain, if there is a body
	Body        string            `json:"body" max:"65536"`
	Headers     map[string]string `json:"headers" keys:"response_header" format:"header_value" max:"64"`
	// Close closes the connection instead, without any response, as return 444 does with nginx. With HTTP/2, it
	// ends only the request. The access log still records the status.
	Close bool `json:"close"`
}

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

// Mirror sends copies of requests to a pool and drops its answers.
type Mirror struct {
	Pool    string  `json:"pool" required:"true" ref:"pools"`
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
