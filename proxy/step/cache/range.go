package cache

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// part returns the part of e that the client asks for. It reports false if the client gets all of e.
func (q *query) part(e *entry) (step.Span, bool) {
	if q.ranges == nil || e.status != http.StatusOK || e.indivisible || e.body.length == 0 || q.ifRange != nil && !e.identifiedBy(q.ifRange) {
		return step.Span{}, false
	}
	return step.ParseRange(q.ranges, e.body.length)
}

// identifiedBy reports whether the value of If-Range is a strong validator of e (RFC 9110 sections 13.1.5 and 8.8.2.2).
func (e *entry) identifiedBy(validator []byte) bool {
	if bytes.HasPrefix(validator, []byte(`"`)) {
		return bytes.Equal(validator, e.tag)
	}
	at, valid := date(validator)
	sent, _ := date(valueOf(e.fields, "date"))
	return valid && at.Equal(e.modified) && sent.Sub(at) >= time.Second
}

// divides reports whether ranges may be served from a response. A later step cannot replace text in a range.
func (s *Step) divides(fields []http1.Field) bool {
	if http1.EqualFold(valueOf(fields, "accept-ranges"), "none") {
		return false
	}
	return !slices.ContainsFunc(s.Changed, func(pattern string) bool {
		mediaType, _, _ := strings.Cut(strings.ToLower(string(valueOf(fields, "content-type"))), ";")
		return step.Like(strings.TrimSpace(mediaType), pattern)
	})
}

// fillRange makes c the response with a part of e (RFC 9110 sections 15.3.7 and 15.5.17).
func (e *entry) fillRange(c *step.Content, part step.Span) {
	if part.Length == 0 { // Without the stored fields, no other cache stores this response for the whole resource.
		c.Status = http.StatusRequestedRangeNotSatisfiable
		c.Fields = append(c.Fields, step.Field("Content-Range", fmt.Sprintf("bytes */%d", e.body.length)))
		return
	}
	c.Status = http.StatusPartialContent
	for _, f := range e.fields {
		if !http1.EqualFold(f.Name, "content-range") && !http1.EqualFold(f.Name, "content-digest") && !http1.EqualFold(f.Name, "content-md5") {
			c.Fields = append(c.Fields, f)
		}
	}
	c.Fields = append(c.Fields, part.ContentRange(e.body.length))
	e.body.fill(c, part)
}

// completeLength returns the length of the whole body by the fields of a 206 response, and reports whether they state it.
func completeLength(fields []http1.Field) (int64, bool) {
	_, length, _ := bytes.Cut(valueOf(fields, "content-range"), []byte("/"))
	return step.BytePosition(length)
}

// valueOf returns the value of the first field with a name, which is given in lower case; nil: there is none.
func valueOf(fields []http1.Field, name string) []byte {
	for i := range fields {
		if http1.EqualFold(fields[i].Name, name) {
			return fields[i].Value
		}
	}
	return nil
}
