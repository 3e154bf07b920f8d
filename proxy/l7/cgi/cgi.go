// Package cgi is the codec for servers that speak FastCGI or uwsgi. Both protocols carry the variables of CGI
// (RFC 3875 section 4.1) in place of an HTTP head. The package has no connections and no clock.
package cgi

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
)

// Variables collects the variables of one request. It keeps its memory for the next one.
type Variables struct {
	found []variable
	list  []http1.Field
	text  []byte // the buffer for names and values that are made here
}

type variable struct {
	name, value []byte
	source      source
}

// source says where a variable comes from. Of several variables with one name, those of the first source count.
type source uint8

const (
	omitted     source = iota // The configuration says that the server does not get it.
	given                     // The configuration or the proxy has set it.
	header                    // It is a header field.
	underscored               // It is a header field such as X_Real_IP, which must not pass for X-Real-IP.
)

// Collect returns the variables for a request. They are valid until the next call. The list own comes before the
// request's head, and of two variables in it with the same name, the first counts. Names in omit are left out.
// user is the name of the authenticated user, or empty.
func (v *Variables) Collect(req *http1.Request, own []http1.Field, omit []string, user string) []http1.Field {
	v.found, v.list, v.text = v.found[:0], v.list[:0], v.text[:0]
	var length, mediaType []byte
	if req.HasLength() {
		v.text = strconv.AppendInt(v.text, req.ContentLength, 10)
		length = v.text
	}
	for _, name := range omit {
		v.found = append(v.found, variable{v.keep(name), nil, omitted})
	}
	for _, f := range own {
		v.found = append(v.found, variable{f.Name, f.Value, given})
	}
	for _, f := range req.Fields {
		if mediaType == nil && http1.EqualFold(f.Name, "content-type") {
			mediaType = f.Value
		}
		v.addHeader(f)
	}
	v.found = append(v.found, variable{nameLength, length, given}, variable{nameType, mediaType, given})
	if user != "" {
		v.found = append(v.found, variable{nameUser, v.keep(user), given})
	}
	slices.SortStableFunc(v.found, func(a, b variable) int {
		return cmp.Or(bytes.Compare(a.name, b.name), cmp.Compare(a.source, b.source))
	})
	for rest := v.found; len(rest) > 0; {
		n := 1
		for n < len(rest) && bytes.Equal(rest[n].name, rest[0].name) {
			n++
		}
		if rest[0].source != omitted {
			v.list = append(v.list, http1.Field{Name: rest[0].name, Value: v.valueOf(rest[:n])})
		}
		rest = rest[n:]
	}
	return v.list
}

var (
	nameLength = []byte("CONTENT_LENGTH")
	nameType   = []byte("CONTENT_TYPE")
	nameUser   = []byte("REMOTE_USER")
)

func (v *Variables) keep(s string) []byte {
	at := len(v.text)
	v.text = append(v.text, s...)
	return v.text[at:]
}

// addHeader adds a header field as HTTP_NAME (RFC 3875 section 4.1.18).
func (v *Variables) addHeader(f http1.Field) {
	if http1.EqualFold(f.Name, "proxy") {
		return // Libraries would take HTTP_PROXY for the address of their own proxy (CVE-2016-5385).
	}
	at, from := len(v.text), header
	v.text = append(v.text, "HTTP_"...)
	for _, c := range f.Name {
		switch {
		case c >= 'a' && c <= 'z':
			c -= 'a' - 'A'
		case c == '-':
			c = '_'
		case c == '_':
			from = underscored
		case c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		default: // PHP turns a dot into an underscore, so X.User could pass for X-User.
			v.text = v.text[:at]
			return
		}
		v.text = append(v.text, c)
	}
	v.found = append(v.found, variable{v.text[at:], f.Value, from})
}

// valueOf returns the value of variables with one name. Repeated header fields become one list.
func (v *Variables) valueOf(same []variable) []byte {
	first := same[0]
	if len(same) == 1 || first.source == given {
		return first.value
	}
	separator := ", "
	if string(first.name) == "HTTP_COOKIE" {
		separator = "; " // RFC 9113 section 8.2.3
	}
	at := len(v.text)
	v.text = append(v.text, first.value...)
	for _, next := range same[1:] {
		if next.source == first.source {
			v.text = append(append(v.text, separator...), next.value...)
		}
	}
	return v.text[at:]
}
