package cache

import (
	"bytes"
	"cmp"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// entry is a stored response. It does not change once it is in the store.
type entry struct {
	names    []string // These are the field names that Vary lists, in lower case.
	variant  string   // their values in the request
	status   int
	fields   []http1.Field // without hop-by-hop fields and without Age
	tag      []byte
	modified time.Time // zero: unknown
	body     body
	born     time.Time // when its age was 0
	lifetime time.Duration
	// late is how long after its lifetime the entry is still served while the server is asked in the background.
	late time.Duration
	// onError is how long after its lifetime the entry is still served in place of an error.
	onError     time.Duration
	guessed     bool // the server said nothing of the lifetime
	forUsers    bool // it may be shown to users that the server knows
	indivisible bool // requests for a range get all of it

	// refused marks an entry that holds no response. It records that the response to this class of requests could not be shared.
	refused bool
	failed  bool // it was an error of the server
	// fits reverses the meaning: the response was a range of a body that could be stored.
	fits  bool
	class byte

	place // in the store
}

// judge returns the entry for a response, given the time at which its request was sent. It returns
// nil if the response must not be stored (sections 3 and 3.5).
func (s *Step) judge(head *http1.Response, q *query, sent, now time.Time) *entry {
	e := &entry{status: head.Status}
	c := noControl()
	age := int64(unsaid)
	var expires []byte
	var dated time.Time
	allowed := longest // by the headers for other caches, from now
	expiring, validator := false, false
	for i := range head.Fields {
		f := &head.Fields[i]
		switch f.Kind {
		case http1.SetCookie: // the response is private
			if !s.ignores(config.IgnoreSetCookie) {
				return nil
			}
		case http1.Date:
			dated, _ = date(f.Value)
		}
		switch name := f.Name; {
		case http1.EqualFold(name, "cache-control") && !s.ignores(config.IgnoreCacheControl):
			c.add(f.Value)
		case http1.EqualFold(name, "cdn-cache-control") && !s.ignores(config.IgnoreCacheControl):
			allowed = min(allowed, cdnLifetime(f.Value))
		case http1.EqualFold(name, "x-accel-expires"): // Applications that were written for nginx protect their pages with it.
			allowed = min(allowed, accelLifetime(f.Value, now))
		case http1.EqualFold(name, "age") && age == unsaid: // Only the first of several values counts (section 5.1).
			first, _ := cutElement(f.Value)
			age = seconds(first)
		case http1.EqualFold(name, "expires") && !s.ignores(config.IgnoreExpires):
			if expires = f.Value; expiring {
				expires = nil // A repeated field is invalid, so the response is stale (section 4.2.1).
			}
			expiring = true
		case http1.EqualFold(name, "etag"), http1.EqualFold(name, "last-modified"):
			validator = true
		case http1.EqualFold(name, "vary"):
			if !e.vary(f.Value, s.ignores(config.IgnoreVary)) {
				return nil
			}
		}
	}
	if age == unsaid {
		age = 0
	}
	if dated.IsZero() {
		dated = now // RFC 9110 section 6.6.1
	}
	// This is stricter than section 3.5, which ignores cookies and also accepts must-revalidate. Many frameworks
	// send that directive with the pages of one user.
	e.forUsers = c.public || c.sharedMaxAge != unsaid
	switch {
	case c.noStore, c.private, c.noCache, allowed <= 0, (q.personal || q.session) && !e.forUsers,
		head.Status < 200, head.Status == 206, head.Status == 304, head.Status == 416,
		c.mustUnderstand && http.StatusText(head.Status) == "",
		head.Body == http1.UntilEOF: // a truncated body could not be detected (section 3.3)
		return nil
	}
	switch { // section 4.2.1
	case c.sharedMaxAge != unsaid:
		e.lifetime = time.Duration(c.sharedMaxAge) * time.Second
	case c.maxAge != unsaid:
		e.lifetime = time.Duration(c.maxAge) * time.Second
	case q.cookies && s.ignores(config.IgnoreCacheControl): // The server may have called it private, which Expires does not show.
	case expiring:
		if at, fine := date(expires); fine {
			e.lifetime = at.Sub(dated)
		}
	case !q.cookies && !q.personal && (validator || !s.NeedsValidator):
		e.lifetime, e.guessed = s.guess(head.Status), true
	}
	e.late, e.onError = c.staleFor(c.staleWhile, s.StaleWhileRevalidate), c.staleFor(c.staleOnError, s.StaleIfError)
	// Section 4.2.3.
	e.born = now.Add(-max(now.Sub(dated), time.Duration(age)*time.Second+now.Sub(sent), 0))
	if e.guessed && s.ignores(config.IgnoreCacheControl) {
		e.born = now // The Age of a cache behind this one would use up the route's lifetime.
	}
	usable := e.lifetime
	if c.staleWhile != unsaid && min(c.maxAge, c.sharedMaxAge) != unsaid { // as in "max-age=0, stale-while-revalidate=60"
		usable += e.late
	}
	if now.Sub(e.born) >= usable {
		return nil
	}
	if e.lifetime-now.Sub(e.born) > allowed {
		e.lifetime = now.Sub(e.born) + allowed
	}
	if s.MaxTTL > 0 {
		oldest := now.Sub(e.born) + s.MaxTTL
		e.lifetime = min(e.lifetime, oldest)
		e.late, e.onError = min(e.late, oldest-e.lifetime), min(e.onError, oldest-e.lifetime)
	}
	e.indivisible = !s.divides(head.Fields)
	e.keep(head.Fields, now)
	return e
}

// vary parses a Vary field, and reports whether the response suits other requests at all.
func (e *entry) vary(value []byte, ignored bool) bool {
	for one := range strings.SplitSeq(strings.ToLower(string(value)), ",") {
		if one = strings.TrimSpace(one); ignored && one != "accept-encoding" {
			continue
		}
		switch one {
		case "":
		case "*", "x-forwarded-for", "x-real-ip", "forwarded", "via":
			return false // the proxy writes these fields, with a different value for each client
		default:
			e.names = append(e.names, one)
		}
	}
	return true
}

// keep copies the fields that are stored (section 3.1).
func (e *entry) keep(fields []http1.Field, now time.Time) {
	size := 0
	for _, f := range fields {
		size += len(f.Name) + len(f.Value)
	}
	text := make([]byte, 0, size)
	clone := func(b []byte) []byte {
		text = append(text, b...)
		return text[len(text)-len(b) : len(text) : len(text)]
	}
	dated := false
	for _, f := range fields {
		switch f.Kind {
		case http1.Connection, http1.HopByHop, http1.Dropped, http1.TransferEncoding, http1.ContentLength, http1.Upgrade, http1.SetCookie:
			continue
		case http1.Date:
			dated = true
		}
		if http1.EqualFold(f.Name, "age") || len(f.Name) > 6 && http1.EqualFold(f.Name[:6], "proxy-") {
			continue
		}
		f = http1.Field{Name: clone(f.Name), Value: clone(f.Value), Kind: f.Kind}
		switch {
		case http1.EqualFold(f.Name, "etag"):
			e.tag = f.Value
		case http1.EqualFold(f.Name, "last-modified"):
			e.modified, _ = date(f.Value)
		}
		e.fields = append(e.fields, f)
	}
	if !dated {
		e.fields = append(e.fields, http1.Field{Name: []byte("Date"), Value: now.UTC().AppendFormat(nil, http.TimeFormat), Kind: http1.Date})
	}
	e.size = int64(size) + overhead
}

// content returns the response for a client. If a server was asked, forwarded gives the reason in
// the words of RFC 9211 section 2. Otherwise it is empty.
func (e *entry) content(q *query, now time.Time, forwarded string) *step.Content {
	age := now.Sub(e.born)
	c := &step.Content{Cached: forwarded == "", Status: e.status, Fields: make([]http1.Field, 0, len(e.fields)+2)}
	if q.has(e) {
		c.Status = http.StatusNotModified
		for i := range e.fields {
			if describes(e.fields[i].Name) {
				c.Fields = append(c.Fields, e.fields[i])
			}
		}
	} else if part, partial := q.part(e); partial {
		e.fillRange(c, part)
	} else {
		c.Fields = append(c.Fields, e.fields...)
		e.body.fill(c, step.Span{Length: e.body.length})
	}
	text := make([]byte, 0, 64)
	text = appendSeconds(text, age)
	n := len(text)
	text = append(append(text, "pharos; "...), cmp.Or(forwarded, "hit")...)
	text = appendSeconds(append(text, "; ttl="...), e.lifetime-age)
	c.Fields = append(c.Fields, http1.Field{Name: nameAge, Value: text[:n:n]}, http1.Field{Name: nameStatus, Value: text[n:]})
	return c
}

func appendSeconds(dst []byte, d time.Duration) []byte {
	return strconv.AppendInt(dst, int64(d/time.Second), 10)
}

var nameAge, nameStatus = []byte("Age"), []byte("Cache-Status")

// describes reports whether a field belongs to a response with status 304 (RFC 9110 section
// 15.4.5).
func describes(name []byte) bool {
	for _, one := range [...]string{"cache-control", "content-location", "date", "etag", "expires", "vary", "last-modified"} {
		if http1.EqualFold(name, one) {
			return true
		}
	}
	return false
}

// suits reports whether the entry was made for the values that a request has.
func (e *entry) suits(fields []http1.Field) bool {
	if len(e.names) == 0 {
		return true
	}
	var memory [256]byte
	return bytes.Equal(appendVariant(memory[:0], e.names, fields), []byte(e.variant))
}
