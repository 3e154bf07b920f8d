package nginx

import (
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/allowed"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// cache converts proxy_cache.
func (s *site) cache(at *scope, r *registry.Route) {
	d := at.get("proxy_cache")
	if d == nil || d.Arg(1) == "off" {
		return
	}
	zone := s.zones[d.Arg(1)]
	if zone == nil || zone.Name() != "proxy_cache_path" {
		s.Say(d, convert.Lost, "there is no proxy_cache_path with this zone")
		return
	}
	s.Say(d, convert.Converted, "Pharos caches in memory, not on disk")
	s.Say(zone, convert.Converted, "Pharos caches in memory, not on disk")
	s.cacheRules(at)
	if !s.sharedKey(at) {
		return
	}
	s.differences(at, whereCached)
	r.Cache = &registry.Cache{DefaultTTL: s.defaultTTL(at.list("proxy_cache_valid"))}
	for _, word := range zone.Args() {
		if v, found := option(word, "max_size"); found {
			if n, ok := size(v); ok && n > 0 {
				r.Cache.MaxSize = allowed.CacheSize.Clamp(min(n, 1<<30)) // nginx has its cache on disk, and Pharos in memory.
			}
		}
	}
}

// byDefaultTTL has the statuses that get default_ttl (RFC 9110 section 15.1).
var byDefaultTTL = []string{"200", "203", "204", "300", "301", "308", "404", "405", "410", "414", "501"}

// validFor returns the first proxy_cache_valid that has a status, with its time. nginx ignores the later ones.
func validFor(all []*directive.Directive, status string) (*directive.Directive, time.Duration) {
	for _, d := range all {
		if n := len(d.Words); n == 2 && slices.Contains([]string{"200", "301", "302"}, status) || slices.Contains(d.Words[:n-1], status) || slices.Contains(d.Words, "any") {
			t, _ := duration(d.Arg(n - 1))
			return d, t
		}
	}
	return nil, 0
}

// defaultTTL converts proxy_cache_valid. A route has one lifetime, which is that of status 200.
func (s *site) defaultTTL(all []*directive.Directive) time.Duration {
	_, ttl := validFor(all, "200")
	if ttl < time.Second {
		for _, d := range all {
			s.Say(d, convert.Converted, "status 200 has no lifetime, so Pharos caches only responses that state their own")
		}
		return 0
	}
	for _, d := range all {
		s.Say(d, convert.Converted, "the time for status 200 becomes default_ttl, which also applies to 301, 404 and 410, but not to 302 or to requests with cookies")
	}
	for _, status := range byDefaultTTL {
		if d, t := validFor(all, status); d != nil && t < ttl {
			s.Say(d, convert.Lost, "Pharos caches status "+status+" for as long as status 200: lower cache.default_ttl, or make the servers send Cache-Control")
		}
	}
	return allowed.CacheTTL.Clamp(ttl)
}

// inEachKey are the variables that Pharos tells stored responses apart by, or that are the same for a route.
var inEachKey = []string{"", "scheme", "host", "http_host", "proxy_host", "server_name", "server_port", "request_method", "request_uri", "uri", "is_args", "args", "query_string", "proxy_port", "slice_range"}

// cacheRules reports what nginx stores otherwise than servers say.
func (s *site) cacheRules(at *scope) {
	for _, d := range at.list("proxy_ignore_headers") {
		if slices.ContainsFunc(d.Args(), func(name string) bool { return !strings.HasPrefix(strings.ToLower(name), "x-accel-") }) {
			s.Say(d, convert.Lost, "the cache always follows the servers' headers (RFC 9111): make the servers allow caching")
		}
	}
	if d := at.get("proxy_cache_use_stale"); d != nil && slices.ContainsFunc(d.Args(), func(word string) bool { return word != "off" && word != "updating" }) {
		s.Say(d, convert.Lost, "Pharos serves a stale response after an error only if the server allowed it: make the servers send stale-if-error in Cache-Control")
	}
}

// sharedKey reports whether Pharos keeps apart all responses that proxy_cache_key does. If it does not, the route must have
// no cache, since one client could get the response that was meant for another.
func (s *site) sharedKey(at *scope) bool {
	d := at.get("proxy_cache_key")
	if d == nil {
		return true
	}
	for _, one := range pieces(d.Arg(1)) {
		if !slices.Contains(inEachKey, one.variable) && !strings.HasPrefix(one.variable, "arg_") {
			s.Say(d, convert.Lost, "the cache key consists only of the URL and the headers in Vary: make the servers list in Vary the header that $"+one.variable+" comes from, and set cache on the route; until then, nothing is cached")
			return false
		}
	}
	s.Say(d, convert.Converted, "the cache key always has the host, the path and the whole query")
	return true
}

// exception is one argument of proxy_cache_bypass or proxy_no_cache.
type exception struct {
	from *directive.Directive
	text string
}

// exceptions returns what keeps requests of a location from its cache.
func (s *site) exceptions(at *scope) []exception {
	if name := at.value("proxy_cache"); name == "" || name == "off" {
		return nil
	}
	var all []exception
	for _, d := range slices.Concat(at.list("proxy_cache_bypass"), at.list("proxy_no_cache")) {
		s.Say(d, convert.Converted, "these requests get a separate route without a cache")
		for _, text := range d.Args() {
			// No tunnel is stored anyway.
			if text != "$http_upgrade" && !slices.ContainsFunc(all, func(e exception) bool { return e.text == text }) {
				all = append(all, exception{d, text})
			}
		}
	}
	return all
}

// byExceptions calls each for parts of a place, and says whether their requests may use the cache.
func (s *site) byExceptions(p place, all []exception, each func(p place, cached bool)) {
	if len(all) == 0 {
		each(p, true)
		return
	}
	if s.budget < 0 {
		return
	}
	taken, negated, f, why := s.condition(p, &directive.Directive{Words: []string{"if", all[0].text}})
	switch {
	case f == uncertain:
		if strings.Contains(all[0].text, "$") {
			s.Say(all[0].from, convert.Lost, why+"; until then, nothing is cached")
		}
		each(p, false)
	case f == every && !negated, f == never && negated:
		each(p, false)
	case f != some:
		s.byExceptions(p, all[1:], each)
	case negated:
		for _, t := range taken {
			s.byExceptions(t, all[1:], each)
		}
		each(p, false)
	default:
		for _, t := range taken {
			each(t, false)
		}
		s.byExceptions(p, all[1:], each)
	}
}
