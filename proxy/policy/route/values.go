package route

import (
	"bytes"

	"github.com/pharos-lb/pharos/proxy/policy"
)

// Request is what rules see of a request.
type Request interface {
	policy.Request
	// Target is the path with the query, as the client has sent them.
	Target() []byte
	// NextHeader is like Header, but begins at a position among the fields. next is the position after the result.
	NextHeader(lower string, from int) (value []byte, next int, ok bool)
}

// Veiler is a Request that may have credentials for the platform, which the rules of an owner must not test: the owner
// could guess them piece by piece.
type Veiler interface {
	// Veil hides them until Unveil is called.
	Veil()
	Unveil()
}

// Compare says which values count if a request has several header fields, cookies or parameters of one name.
type Compare string

// The values of Compare. An item is an element of a header field's comma-separated list (RFC 9110 section 5.6.1).
const (
	First     Compare = "first" // The empty text means the same.
	Last      Compare = "last"
	Any       Compare = "any"
	FirstItem Compare = "first_item"
	LastItem  Compare = "last_item"
	AnyItem   Compare = "any_item"
)

// choice is a compiled Compare. Its zero value is First.
type choice struct{ last, any, items bool }

func (c Compare) choice() choice {
	return choice{last: c == Last || c == LastItem, any: c == Any || c == AnyItem, items: c == FirstItem || c == LastItem || c == AnyItem}
}

// has reports whether one of the chosen values of a header field, cookie or parameter passes a test. Parameters are not
// decoded yet.
func (s subject) has(r Request, passes func(value []byte) bool) bool {
	if s.choice == (choice{}) {
		value, ok := s.first(r)
		return ok && passes(value)
	}
	var chosen []byte
	found := false
	for all := (values{subject: s, request: r}); ; {
		value, ok := all.next()
		switch {
		case !ok:
			return found && passes(chosen)
		case s.choice.last:
			chosen, found = value, true
		case passes(value):
			return true
		case !s.choice.any:
			return false
		}
	}
}

func (s subject) first(r Request) (value []byte, ok bool) {
	switch s.testedCondition {
	case inHeader:
		return r.Header(s.name)
	case inCookie:
		return r.Cookie(s.name)
	}
	return Parameter(r.Query(), s.name)
}

// values goes through the values of a subject, in the order in which the client has sent them.
type values struct {
	subject  subject
	request  Request
	position int    // The search for the next header field begins here.
	rest     []byte // This part of the present field, or of the query, has not been read.
	more     bool   // It says that rest has another element, which may be empty.
}

func (v *values) next() (value []byte, ok bool) {
	for v.more || v.fill() {
		switch s := v.subject; {
		case s.testedCondition == inParameter:
			value, v.rest, ok = nextParameter(v.rest, s.name)
			v.more = ok
			return value, ok
		case s.testedCondition == inCookie:
			value, v.rest, v.more = bytes.Cut(v.rest, []byte(";"))
			if name, value, found := bytes.Cut(bytes.Trim(value, " \t"), []byte("=")); found && string(name) == s.name {
				return value, true
			}
		case s.choice.items:
			value, v.rest, v.more = CutItem(v.rest)
			return bytes.Trim(value, " \t"), true
		default:
			v.more = false
			return v.rest, true
		}
	}
	return nil, false
}

// fill goes on to the next header field, or to the query. It reports whether there is one.
func (v *values) fill() bool {
	switch v.subject.testedCondition {
	case inParameter:
		v.rest, v.position, v.more = v.request.Query(), 1, v.position == 0
	case inCookie:
		v.rest, v.position, v.more = v.request.NextHeader("cookie", v.position)
	default:
		v.rest, v.position, v.more = v.request.NextHeader(v.subject.name, v.position)
	}
	return v.more
}

// CutItem cuts a list at its first comma that is outside a quoted string (RFC 9110 section 5.6.4).
func CutItem(list []byte) (item, rest []byte, found bool) {
	if bytes.IndexByte(list, ',') < 0 {
		return list, nil, false
	}
	quoted := false
	for i := 0; i < len(list); i++ {
		switch c := list[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\' && quoted:
			i++
		case c == ',' && !quoted:
			return list[:i], list[i+1:], true
		}
	}
	return list, nil, false
}
