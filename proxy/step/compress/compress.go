// Package compress is the step that compresses responses, as their client asks for it.
package compress

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Step compresses the responses of servers. Package l7 compresses long bodies outside the event loops.
type Step struct {
	config.Compress // Its Types are patterns for [step.Like].
	codings         []Coding
	pages           map[int]page // These describe, by status, the pages with which earlier steps replace the servers' bodies.
}

// page describes a body that is not the server's.
type page struct {
	mediaType []byte
	size      int64
}

// New returns the step for a listener or a route.
func New(c config.Compress) *Step {
	c.Types = step.MediaPatterns(c.Types)
	return &Step{Compress: c, codings: Parse(c.Encodings)}
}

// WithPages returns the step for a route with these error_pages.
func (s *Step) WithPages(pages []config.ErrorPage) *Step {
	if len(pages) == 0 {
		return s
	}
	own := *s
	own.pages = map[int]page{}
	for _, p := range pages {
		mediaType, _, _ := strings.Cut(p.ContentType, ";")
		for _, status := range p.Status {
			own.pages[status] = page{mediaType: []byte(strings.TrimSpace(mediaType)), size: int64(len(p.Body))}
		}
	}
	return &own
}

// Request implements [step.Step].
func (s *Step) Request(r step.Request) step.Result {
	coding := s.choose(r)
	if coding == 0 {
		return step.Result{Responder: (*asIs)(s)}
	}
	known, _ := r.Header("if-none-match")
	one := &response{Step: s, coding: coding, weak: bytes.Contains(known, []byte("W/"))}
	return step.Result{Responder: one, Ender: one}
}

// choose returns the coding for the response to a request; 0: none.
func (s *Step) choose(r step.Request) Coding {
	accept, _ := r.Header("accept-encoding")
	if asked, ok := r.Header("cache-control"); ok && lists(asked, "no-transform") { // RFC 9111 section 5.2.1.6
		return 0
	}
	return Choose(accept, s.codings)
}

// asIs is the step for a client that gets no compressed response.
type asIs Step

// Response implements [step.Responder]. It adds Vary, since other clients may get a compressed response.
func (s *asIs) Response(head *http1.Response) step.Response {
	f := (*Step)(s).facts(head)
	if !(*Step)(s).takes(head.Status, &f) {
		return step.Response{}
	}
	return step.Response{Edits: uncompressed}
}

// response is a response that may be compressed.
type response struct {
	*Step
	coding Coding
	body   body
	weak   bool // the request names an entity tag that is weak
	open   bool // its encoder counts toward the memory budget
}

// These edits change the head of a response that may be compressed. Vary and ETag are amended, since earlier
// steps may have replaced or removed those of the server.
var (
	uncompressed = &step.Edits{Amend: vary}
	notModified  = &step.Edits{Amend: weakenAndVary}
	compressed   = func() (all [codings]step.Edits) {
		for c := Gzip; c < codings; c++ {
			all[c] = step.Edits{Set: []http1.Field{step.Field("Content-Encoding", c.String())}, Remove: acceptRanges, Amend: weakenAndVary}
		}
		return all
	}()
)

// Response implements [step.Responder].
func (r *response) Response(head *http1.Response) step.Response {
	if head.Status == 304 && r.weak {
		// The client has the weak tag of the compressed response, so the 304 must have that tag too (RFC 9110 section 15.4.5).
		return step.Response{Edits: notModified}
	}
	f := r.facts(head)
	if !r.takes(head.Status, &f) {
		return step.Response{}
	}
	if !budget.Memory.Allows(budget.Compression, encoders.open.Add(r.coding.memory())) {
		encoders.open.Add(-r.coding.memory())
		return step.Response{Edits: uncompressed}
	}
	r.open = true
	// For a short body, the way to another thread and back would cost as much as the compression.
	slow := f.length < 0 || f.length > short || r.coding == Brotli
	r.body = body{coding: r.coding, left: f.length}
	return step.Response{Edits: &compressed[r.coding], Body: &r.body, Slow: slow}
}

// acceptRanges is removed, since the server's ranges refer to the uncompressed body.
var acceptRanges = []string{"Accept-Ranges"}

// End implements [step.Ender].
func (r *response) End(step.Outcome) {
	if r.open {
		encoders.open.Add(-r.coding.memory())
	}
}

var varyField = step.Field("Vary", "Accept-Encoding")

// vary adds Accept-Encoding to Vary, unless that covers it already (RFC 9110 section 12.5.5).
func vary(fields []http1.Field) []http1.Field {
	for i := range fields {
		if f := &fields[i]; http1.EqualFold(f.Name, "vary") && (lists(f.Value, "accept-encoding") || lists(f.Value, "*")) {
			return fields
		}
	}
	return append(fields, varyField)
}

// weaken makes a strong entity tag weak, for a response whose bytes are no longer those that the tag
// stands for (RFC 9110 section 8.8.1).
func weaken(fields []http1.Field) {
	for i := range fields {
		if f := &fields[i]; http1.EqualFold(f.Name, "etag") && len(f.Value) > 0 && f.Value[0] == '"' {
			f.Value = slices.Concat([]byte("W/"), f.Value)
		}
	}
}

func weakenAndVary(fields []http1.Field) []http1.Field {
	weaken(fields)
	return vary(fields)
}

// facts has the properties of a response that decide whether it is compressed.
type facts struct {
	mediaType []byte
	length    int64 // -1: unknown
	fixed     bool  // the body must stay as it is
}

// facts returns the facts of the response that the client would get.
func (s *Step) facts(head *http1.Response) facts {
	if p, replaced := s.pages[head.Status]; replaced {
		return facts{mediaType: p.mediaType, length: p.size}
	}
	return read(head.Fields)
}

func read(fields []http1.Field) facts {
	f := facts{length: -1}
	for i := range fields {
		name, value := fields[i].Name, fields[i].Value
		switch {
		case fields[i].Kind == http1.ContentLength:
			if n, err := strconv.ParseInt(string(value), 10, 64); err == nil {
				f.length = n
			}
		case http1.EqualFold(name, "content-type"):
			f.mediaType, _, _ = bytes.Cut(value, semicolon)
			f.mediaType = bytes.TrimRight(f.mediaType, " \t")
			f.fixed = f.fixed || matches(f.mediaType, "application/grpc*") // gRPC has its own compression, and its clients ignore Content-Encoding.
		case http1.EqualFold(name, "content-encoding"):
			f.fixed = f.fixed || !http1.EqualFold(value, "identity")
		case http1.EqualFold(name, "cache-control"):
			f.fixed = f.fixed || lists(value, "no-transform") // RFC 9110 section 7.7
		case http1.EqualFold(name, "content-range"),
			// These fields have digests of the uncompressed body (RFC 9530).
			http1.EqualFold(name, "content-digest"), http1.EqualFold(name, "repr-digest"), http1.EqualFold(name, "digest"), http1.EqualFold(name, "content-md5"):
			f.fixed = true
		}
	}
	return f
}

// takes reports whether a response is one that the step compresses, if its client wants that.
func (s *Step) takes(status int, f *facts) bool {
	switch status {
	case 204, 205, 206, 304:
		return false
	}
	if f.fixed || f.length >= 0 && f.length < s.MinSize || f.length == 0 {
		return false
	}
	for _, pattern := range s.Types {
		if matches(f.mediaType, pattern) {
			return true
		}
	}
	return false
}

// matches reports whether a media type is one that pattern stands for, such as text/html, text/*
// or application/*+json.
func matches(mediaType []byte, pattern string) bool {
	before, after, wild := strings.Cut(pattern, "*")
	if !wild {
		return http1.EqualFold(mediaType, pattern)
	}
	if strings.Contains(after, "*") { // This is rare, and may allocate.
		return step.Like(strings.ToLower(string(mediaType)), strings.ToLower(pattern))
	}
	n := len(mediaType) - len(after)
	return n >= len(before) && http1.EqualFold(mediaType[:len(before)], before) && http1.EqualFold(mediaType[n:], after)
}

// lists reports whether a list of tokens has one, which is given in lower case.
func lists(value []byte, token string) bool {
	for len(value) > 0 {
		var element []byte
		element, value, _ = bytes.Cut(value, comma)
		if http1.EqualFold(bytes.Trim(element, " \t"), token) {
			return true
		}
	}
	return false
}
