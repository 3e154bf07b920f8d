package http2

import "github.com/pharos-lb/pharos/proxy/wire/http1"

// Section checks decoded fields for HTTP/3, whose rules for them are those of HTTP/2 (RFC 9114 sections 4.2 and 4.3).
// Its results are valid until the next Reset.
type Section struct{ b block }

// Reset begins a new section.
func (s *Section) Reset() {
	clear(s.b.fields)
	s.b = block{fields: s.b.fields[:0], crumbs: s.b.crumbs[:0], length: -1, cookie: -1}
}

// Add adds a field, and reports whether the section is still valid.
func (s *Section) Add(name, value string, limits *http1.Limits) bool {
	s.b.add(name, value, limits)
	return s.b.err == nil
}

// Request returns the section as the head of a request. end says that nothing follows it.
func (s *Section) Request(end bool, limits *http1.Limits) (*Request, *Error) {
	if s.b.end = end; s.b.err == nil {
		s.b.makeRequest(limits)
	}
	return &s.b.request, s.b.err
}

// Trailers returns the section as trailers.
func (s *Section) Trailers() ([]http1.Field, *Error) {
	if s.b.err == nil && s.b.any {
		return nil, ErrPseudo
	}
	return lateFields(s.b.fields), s.b.err
}

// Detach ends the calls that the handler would pass on to User.
func (s *Stream) Detach() { s.User = nil }

// Flush does nothing: [Shared.Flush] sends the frames of all streams together.
func (s *Stream) Flush() {}
