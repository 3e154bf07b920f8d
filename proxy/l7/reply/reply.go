// Package reply builds the responses that the proxy sends itself: errors, error pages and gRPC statuses.
package reply

import (
	"bytes"
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Builder builds responses in its own memory. It belongs to one event loop.
type Builder struct {
	loop      loop.Loop
	answer    step.Answer
	dateText  []byte
	dateUntil time.Duration
}

// NewBuilder returns a builder for a loop.
func NewBuilder(l loop.Loop) Builder { return Builder{loop: l} }

var (
	nameDate = []byte("Date")
	nameHSTS = []byte("Strict-Transport-Security")
)

// Phrase returns the text of a status. Two statuses have newer names in RFC 9110 than in net/http.
func Phrase(status int) string {
	switch status {
	case 413:
		return "Content Too Large"
	case 414:
		return "URI Too Long"
	}
	return http.StatusText(status)
}

// New begins an answer that is valid until the next one.
func (b *Builder) New(status int, h *frontend.HTTP) *step.Answer {
	a := &b.answer
	a.Reset(status)
	a.Fields = append(a.Fields, http1.Field{Name: nameDate, Value: b.Date()})
	if len(h.HSTS) > 0 {
		a.Fields = append(a.Fields, http1.Field{Name: nameHSTS, Value: h.HSTS})
	}
	return a
}

// Failure builds an error response. The status and Proxy-Status (RFC 9209) give the reason. The body is the listener's
// error page, or a fixed text. retryAfter is in seconds, and id is the request's ID; each is left out if it is zero
// or empty. The caller adds the length with Sized.
func (b *Builder) Failure(status int, why *step.Reason, retryAfter int, id string, h *frontend.HTTP) *step.Answer {
	a := b.New(status, h)
	a.Add("Cache-Control", "no-store")
	addProxyStatus(a, why)
	if retryAfter > 0 {
		a.AddInt("Retry-After", retryAfter)
	}
	if page, ok := h.Pages[status]; ok {
		a.Add("Content-Type", page.Type)
		a.Page, a.Body = page, page.Body
		if bytes.Contains(page.Body, idInPage) {
			a.Body = bytes.ReplaceAll(page.Body, idInPage, []byte(cmp.Or(id, "-")))
		}
		return a
	}
	a.Add("Content-Type", "text/plain; charset=utf-8")
	var number [8]byte
	text := strconv.AppendInt(number[:0], int64(status), 10)
	if id != "" {
		a.Body = a.Text(string(text), " ", Phrase(status), "\nid: ", id, "\n")
		return a
	}
	a.Body = a.Text(string(text), " ", Phrase(status), "\n")
	return a
}

// idInPage stands in pages for the id of a request that was refused.
var idInPage = []byte("${request.id}")

// addProxyStatus adds the reason for a failure in a form that programs can read (RFC 9209).
func addProxyStatus(a *step.Answer, why *step.Reason) {
	if why != nil && why.Kind != "" {
		a.Add("Proxy-Status", "pharos; error=", why.Kind, "; details=\"", why.Word, "\"")
	}
}

// Sized finishes an answer, and adds the length of its body (RFC 9110 section 8.6).
func Sized(a *step.Answer) *step.Answer {
	if a.Finish(); a.Status == 204 || a.Status == 304 {
		a.Body = nil
		return a
	}
	a.AddInt("Content-Length", len(a.Body))
	a.Fields[len(a.Fields)-1].Kind = http1.ContentLength
	return a
}

// Date returns the current value of Date (RFC 9110 section 6.6.1). It formats the value only once a
// second.
func (b *Builder) Date() []byte {
	if now := b.loop.Now(); len(b.dateText) == 0 || now >= b.dateUntil {
		wall := time.Now().UTC()
		b.dateText = wall.AppendFormat(b.dateText[:0], http.TimeFormat)
		b.dateUntil = now + time.Second - time.Duration(wall.Nanosecond())
	}
	return b.dateText
}
