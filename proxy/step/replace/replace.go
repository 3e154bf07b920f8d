// Package replace is the step that replaces texts in the bodies of responses.
package replace

import (
	"bytes"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Step replaces texts. Make one with [New].
type Step struct {
	types   []string // media types in lower case, in which * stands for any text
	texts   []text
	longest int       // bytes, of the texts to be replaced
	begins  [256]bool // An element is true if a text to be replaced can begin with that byte.
	short   int64     // A body of up to this many bytes is changed on the event loop.
	anyCase bool      // the case of some texts does not matter
}

// text is a compiled [config.Replacement]. If case does not matter, from is in lower case.
type text struct {
	from, to      []byte
	anyCase, once bool
}

// ChangedTypes returns the media types whose bodies a route changes, as patterns for [step.Like].
func ChangedTypes(r *config.Route) []string {
	if r.Rewrite == nil || r.Rewrite.ResponseBody == nil {
		return nil
	}
	return step.MediaPatterns(r.Rewrite.ResponseBody.Types)
}

// New returns the step for the response_body of a rewrite.
func New(c config.BodyEdit) *Step {
	s := &Step{types: step.MediaPatterns(c.Types)}
	growth := 1 // A body can become at most this many times as long.
	for _, t := range c.Replace {
		if !t.Once {
			growth = max(growth, 1+len(t.To)/len(t.From))
		}
		one := text{from: []byte(t.From), to: []byte(t.To), anyCase: t.IgnoreCase, once: t.Once}
		if one.anyCase {
			one.from = lower(nil, one.from)
			s.begins[upper(one.from[0])] = true
			s.anyCase = true
		}
		s.begins[one.from[0]] = true
		s.longest = max(s.longest, len(one.from))
		s.texts = append(s.texts, one)
	}
	s.short = int64(loopWork / (len(s.texts) + growth))
	return s
}

// loopWork limits the bytes that are searched and written for a response on the event loop. For so few,
// the way to another thread and back would cost more than the work.
const loopWork = 128 << 10

// Request implements [step.Step]. It asks the server not to compress, since a compressed body cannot be changed.
func (s *Step) Request(step.Request) step.Result {
	return step.Result{Responder: s, RequestEdits: plain}
}

var plain = &step.Edits{Set: []http1.Field{step.Field("Accept-Encoding", "identity")}}

// Response implements [step.Responder].
func (s *Step) Response(head *http1.Response) step.Response {
	switch head.Status {
	case 204, 205, 206, 304: // there is no body, or only a part of one
		return step.Response{}
	}
	fits := false
	for i := range head.Fields {
		name, value := head.Fields[i].Name, head.Fields[i].Value
		switch {
		case http1.EqualFold(name, "content-type"):
			value, _, _ = bytes.Cut(value, []byte(";"))
			fits = s.has(strings.ToLower(string(bytes.TrimSpace(value))))
		case http1.EqualFold(name, "content-encoding") && !http1.EqualFold(value, "identity"):
			return step.Response{} // the server has compressed the body anyway
		}
	}
	if !fits {
		return step.Response{}
	}
	return step.Response{Edits: changed, Body: &body{step: s}, Slow: head.Body != http1.Length || head.ContentLength > s.short}
}

func (s *Step) has(mediaType string) bool {
	for _, pattern := range s.types {
		if step.Like(mediaType, pattern) {
			return true
		}
	}
	return false
}

// changed removes the fields that describe the server's original body. With its validators, clients would
// keep a copy from before the replacement was configured.
var changed = &step.Edits{Remove: []string{"ETag", "Last-Modified", "Accept-Ranges", "Content-MD5", "Digest", "Content-Digest", "Repr-Digest"}}
