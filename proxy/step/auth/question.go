package auth

import (
	"bytes"
	"cmp"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/idna"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// question makes the request that [Forward] sends to the authentication server.
type question struct {
	remote   step.Remote
	start    string       // the request line and Host
	facts    []*fact      // those that no configured header replaces; pointers, since reflect.DeepEqual tells all functions apart
	own      []textHeader // the configured headers
	reserved []string     // The client must not supply these fields, in any spelling.
}

// fact is a header that describes the client's request.
type fact struct {
	name   string
	append func(dst []byte, r step.Request) []byte
}

var facts = []*fact{
	{"X-Forwarded-Method", appendMethod},
	{"X-Forwarded-Proto", func(dst []byte, r step.Request) []byte { return append(dst, r.Origin().Scheme()...) }},
	{"X-Forwarded-Host", func(dst []byte, r step.Request) []byte { return r.Origin().AppendAuthority(dst) }},
	{"X-Forwarded-Uri", appendTarget},
	{"X-Forwarded-For", func(dst []byte, r step.Request) []byte { return r.Client().AppendTo(dst) }},
	// These are the names that examples for nginx use.
	{"X-Original-Method", appendMethod},
	{"X-Original-Uri", appendTarget},
	{"X-Original-Url", func(dst []byte, r step.Request) []byte {
		o := r.Origin()
		return appendTarget(o.AppendAuthority(append(append(dst, o.Scheme()...), "://"...)), r)
	}},
}

func appendMethod(dst []byte, r step.Request) []byte { return append(dst, r.Method()...) }
func appendTarget(dst []byte, r step.Request) []byte { return append(dst, r.Target()...) }

// withheld lists the client's fields that do not apply to the question. The answer's body is passed to the client without
// decoding, conditions refer to the client's resource, and the question has no body.
var withheld = []string{"accept-encoding", "if-none-match", "if-modified-since", "range", "trailer"}

// ofMessage lists the fields that frame the question or control its connection. The configuration cannot set them.
var ofMessage = []string{"host", "content-length", "transfer-encoding", "trailer", "connection", "keep-alive", "proxy-connection", "upgrade", "te"}

func newQuestion(c config.ForwardAuth) question {
	q := question{remote: step.Remote{Timeout: c.Timeout}}
	if u, err := url.Parse(c.URL); err == nil { // The configuration has been validated. Otherwise, no server can be reached.
		q.aim(u)
	}
	configured := slices.Sorted(maps.Keys(c.RequestHeaders))
	q.reserved = slices.Concat(c.Headers, configured, []string{"x-rewrite-url", "x-scheme"})
	for _, f := range facts {
		q.reserved = append(q.reserved, f.name)
		if !resembles([]byte(f.name), configured) {
			q.facts = append(q.facts, f)
		}
	}
	q.own = slices.DeleteFunc(parseHeaders(c.RequestHeaders), func(h textHeader) bool { return hasHeader(ofMessage, h.name) })
	return q
}

// aim sets the server and the beginning of the head.
func (q *question) aim(u *url.URL) {
	host, port := cmp.Or(u.Hostname(), "localhost"), "80"
	if ascii, err := idna.Lookup.ToASCII(host); err == nil && strings.ContainsFunc(host, func(c rune) bool { return c > '~' }) {
		host = ascii
	}
	if q.remote.TLS = u.Scheme == "https"; q.remote.TLS {
		port = "443"
	}
	if n, err := strconv.ParseUint(cmp.Or(u.Port(), port), 10, 16); err == nil {
		q.remote.Host, q.remote.Port = host, uint16(n)
	}
	host, _, _ = strings.Cut(host, "%") // A zone has no meaning for the server (RFC 6874 section 4).
	q.start = "GET " + u.RequestURI() + " HTTP/1.1\r\nHost: " + strings.TrimSuffix(net.JoinHostPort(host, u.Port()), ":") + "\r\n"
}

// Remote implements [step.Subrequest].
func (q *question) Remote() step.Remote { return q.remote }

// AppendHead implements [step.Subrequest]. The head has the client's fields, and fields that describe its request.
func (q *question) AppendHead(dst []byte, r step.Request) []byte {
	dst = append(dst, q.start...)
	for _, f := range r.Fields() {
		if (f.Kind == http1.Other || f.Kind == http1.Cookie) && q.passes(f.Name) {
			dst = appendCapitalized(dst, f)
		}
	}
	// Only the listener knows whether fields with underscores are passed on. The client must not use that spelling for
	// a field that proxies write.
	for _, f := range r.Onward().Fields {
		if f.Kind == http1.Underscore && http1.KindOf(bytes.Map(hyphenated, f.Name)) == http1.Other && q.passes(f.Name) {
			dst = appendCapitalized(dst, f)
		}
	}
	for _, f := range q.facts {
		dst = append(append(dst, f.name...), ": "...)
		dst = append(f.append(dst, r), "\r\n"...)
	}
	for _, h := range q.own {
		if value := h.value.Field(r); value != "" {
			dst = appendCapitalized(dst, step.Field(h.name, value))
		}
	}
	return append(dst, "\r\n"...)
}

// passes reports whether the authentication server gets a field of the client. Such servers take X-Original-* for facts
// that come from the proxy.
func (q *question) passes(name []byte) bool {
	const original = "x-original-"
	if len(name) >= len(original) && http1.SameVariable(name[:len(original)], original) {
		return false
	}
	return !isAmong(name, withheld) && !resembles(name, q.reserved)
}

func appendCapitalized(dst []byte, f http1.Field) []byte {
	at := len(dst)
	dst = http1.AppendField(dst, f.Name, f.Value)
	http1.Capitalize(dst[at : at+len(f.Name)])
	return dst
}

// isAmong reports whether a field has one of the names, which are in lower case.
func isAmong(name []byte, names []string) bool {
	return slices.ContainsFunc(names, func(one string) bool { return len(one) == len(name) && http1.EqualFold(name, one) })
}

// resembles reports whether a server may take a field for one of the names.
func resembles(name []byte, names []string) bool {
	return slices.ContainsFunc(names, func(one string) bool { return len(one) == len(name) && http1.SameVariable(one, name) })
}

func hyphenated(c rune) rune {
	if http1.IsPunctuation(c) {
		return '-'
	}
	return c
}
