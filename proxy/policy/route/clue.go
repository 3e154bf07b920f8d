package route

import (
	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/policy/dfa"
)

// requestPart is a part of a request.
type requestPart uint8

const (
	inPath requestPart = iota
	inHost
	inQuery
	inHeader
	inCookie
	inParameter
)

// subject is the text of a request at which a condition looks.
type subject struct {
	part requestPart
	name string // This is the name of the header field, the cookie or the parameter.
}

// of returns the text. It is empty if the request lacks it, and a parameter is not decoded yet.
func (s subject) of(path []byte, r policy.Request) (text []byte) {
	switch s.part {
	case inPath:
		text = path
	case inHost:
		text = r.Host()
	case inQuery:
		text = r.Query()
	case inHeader:
		text, _ = r.Header(s.name)
	case inCookie:
		text, _ = r.Cookie(s.name)
	case inParameter:
		text, _ = Parameter(r.Query(), s.name)
	}
	return text
}

// clue is a text without which a rule does not match.
type clue struct {
	subject subject
	text    string
	whole   bool // The subject must be this text, and not only contain it.
}

// appendClues appends the clues of a regex, which may be nil.
func appendClues(all []clue, s subject, regex *dfa.Regexp) []clue {
	if regex != nil {
		for _, text := range regex.Required() {
			all = append(all, clue{subject: s, text: text})
		}
	}
	return all
}

// clues appends the clues of a condition, which may be nil.
func (c *condition) clues(all []clue) []clue {
	if c == nil {
		return all
	}
	all = appendClues(all, subject{part: inHost}, c.host)
	all = appendClues(all, subject{part: inQuery}, c.wholeQuery)
	for in, fields := range [...][]field{inHeader: c.headers, inCookie: c.cookies, inParameter: c.query} {
		for _, f := range fields {
			s := subject{requestPart(in), f.name}
			if all = appendClues(all, s, f.regex); f.value != "" {
				all = append(all, clue{s, f.value, true})
			}
		}
	}
	return all
}

// trigram has three folded bytes of a text. Before the text begins, the bytes are zero.
type trigram uint32

// next returns the trigram that ends with the next byte.
func (t trigram) next(c byte) trigram { return (t<<8 | trigram(c)) & 0xffffff }

// trigrams yields trigrams that the subject must have. Of a long clue, those near its ends suffice.
func (c clue) trigrams(yield func(trigram) bool) {
	const near = 24
	t, n := trigram(0), 0
	for b := range dfa.Folded([]byte(c.text)) {
		t, n = t.next(b), n+1
		if (n >= 3 || c.whole) && (n <= near || n > len(c.text)-near) && !yield(t) {
			return
		}
	}
}
