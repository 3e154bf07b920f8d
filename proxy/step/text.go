package step

import (
	"bytes"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/proxy/policy/dfa"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Template is a text without groups in a condition of a route.
type Template struct {
	source string // The configuration has the text in this form.
	text   Text
}

// NewTemplate compiles a text of a condition. It returns nil for an empty one.
func NewTemplate(s string) route.Template {
	if s == "" {
		return nil
	}
	return &Template{source: s, text: ParseText(s)}
}

// Append implements [route.Template]. r must be a [Request].
func (t *Template) Append(dst []byte, r route.Request, n int) []byte {
	f := evaluator{r: r.(Request), nth: n}
	return f.appendField(dst, t.text)
}

// Names implements [route.Template].
func (t *Template) Names() (all []route.Name) {
	for i := range t.text {
		if name, has := t.text[i].name(); has {
			all = append(all, name)
		}
	}
	return all
}

// name returns the header field, cookie or parameter that a piece stands for.
func (p *Piece) name() (name route.Name, has bool) {
	switch p.variable {
	case variable.Header:
		return route.HeaderName(p.text), p.text != "host"
	case variable.Cookie:
		return route.CookieName(p.text), true
	case variable.Parameter:
		return route.ParameterName(p.text), true
	}
	return name, false
}

func (t *Template) String() string { return t.source }

// groups has the regexes of a route whose groups its texts can use. Each is nil if the route has none.
type groups struct{ pathRegex, hostRegex *dfa.Regexp }

func groupsOf(r *config.Route) groups {
	return groups{pathRegex: compileWhole(r.PathRegex), hostRegex: compileWhole(r.HostRegex)}
}

// compileWhole compiles a validated regex that must match a whole text. It returns nil for an empty one.
func compileWhole(regex string) *dfa.Regexp {
	if regex == "" {
		return nil
	}
	return dfa.MustCompile(route.Whole(regex))
}

// evaluator starts to fill in the texts of a route for a request.
func (g groups) evaluator(r Request) evaluator { return evaluator{r: r, groups: g, value: r.Scratch()} }

// evaluator is one request, whose values are filled in for variables.
type evaluator struct {
	r Request
	groups
	read  route.Reading // the normalized path
	match []int         // the match of the path's expression in read; nil: not computed yet
	value []byte        // a reused buffer for the value of one variable
	nth   int           // the index of the value that counts if a name is repeated; if it is not 0, r is a route.Request

	answer []http1.Field // It has the values of ${auth.NAME}.
	dotted bool          // The new path, or a filtered part of it, has . or .. as a segment.
}

// Field returns a text without groups as the value of a header field. It leaves out the question mark before an empty
// query at its end.
func (t Text) Field(r Request) string { return t.FieldWith(r, nil) }

// FieldWith is like Field, for a text that can also have the header fields of an authentication server's answer.
func (t Text) FieldWith(r Request, answer []http1.Field) string {
	f := evaluator{r: r, answer: answer}
	value := string(f.appendTrimmed(nil, t))
	if len(t) > 0 && t[len(t)-1].variable == variable.Query && len(r.Query()) == 0 {
		return strings.TrimSuffix(value, "?")
	}
	return value
}

// appendField appends the text as the value of a header field. Whatever a client sends, it cannot
// end the line (RFC 9110 section 5.5).
func (f *evaluator) appendField(dst []byte, t Text) []byte {
	for i := range t {
		p := &t[i]
		at := len(dst)
		dst = f.appendValue(dst, p)
		if p.literal {
			continue
		}
		for ; at < len(dst); at++ {
			if c := dst[at]; c < ' ' && c != '\t' || c == 0x7f {
				dst[at] = ' '
			}
		}
	}
	return dst
}

// appendTrimmed is like appendField, but leaves out white space at both ends (RFC 9113 section 8.2.1).
func (f *evaluator) appendTrimmed(dst []byte, t Text) []byte {
	at := len(dst)
	dst = f.appendField(dst, t)
	if len(dst) == at || dst[at] > ' ' && dst[len(dst)-1] > ' ' {
		return dst
	}
	return append(dst[:at], bytes.Trim(dst[at:], " \t")...)
}

// appendHost appends the text as a host, with or without a port.
func (f *evaluator) appendHost(dst []byte, t Text) []byte {
	keep := ""
	if len(t) == 1 { // One variable chooses the whole host anyway, so it may have a port or an IPv6 address.
		keep = ":[]"
	}
	for i := range t {
		p := &t[i]
		if p.literal || (p.variable == variable.Host || p.variable == variable.HostGroup) && len(p.filters) == 0 {
			dst = f.appendValue(dst, p)
			continue
		}
		f.value = f.appendValue(f.value[:0], p)
		if p.variable == variable.VIPAddress && f.r.VIP().Is6() && len(p.filters) == 0 { // RFC 3986 section 3.2.2
			dst = append(append(append(dst, '['), f.value...), ']')
			continue
		}
		dst = appendEscaped(dst, f.value, keep)
	}
	return dst
}

// appendTarget appends the text as a path, or with a question mark in it as a path and a query, and reports
// which of the two. Client data from outside the path cannot lead to another directory, and no variable but Query
// can add a parameter. A server must not get the result if it sets f.dotted.
func (f *evaluator) appendTarget(dst []byte, t Text) (out []byte, query bool) {
	at := len(dst)
	for i := range t {
		p := &t[i]
		if p.literal {
			dst = append(dst, p.text...)
			query = query || strings.Contains(p.text, "?")
			continue
		}
		f.value = f.appendValue(f.value[:0], p)
		fromPath := p.isOfPath()
		switch {
		case len(p.filters) > 0:
			dst = f.appendFiltered(dst, f.value, p, query)
		case query && p.variable == variable.Query:
			dst = append(dst, f.value...)
		case query && p.variable == variable.Parameter:
			dst = appendEscaped(dst, f.value, inQuery+"+")
		case query && fromPath:
			dst = appendEscaped(dst, f.value, inQuery)
		case query:
			dst = appendEscaped(dst, f.value, "")
		case p.variable == variable.Path: // without dot segments, which could lead out of the preceding prefix
			read := route.Read(f.value)
			dst = append(dst, read.Sent(0)...)
		case fromPath:
			dst = append(dst, f.value...)
		default:
			if p.variable == variable.Parameter {
				f.value = route.AppendDecoded(f.value[:0], f.value)
			}
			dst = appendEscaped(dst, withoutDirectories(f.value), "")
		}
	}
	if n := len(dst); query && emptyEnd(t, f.value) && (dst[n-1] == '?' || dst[n-1] == '&') {
		dst = dst[:n-1]
	}
	if len(dst) == at || dst[at] != '/' {
		dst = append(dst, 0)
		copy(dst[at+1:], dst[at:])
		dst[at] = '/'
	}
	return dst, query
}

func (p *Piece) isOfPath() bool {
	return p.variable == variable.Path || p.variable == variable.NormalizedPath || p.variable == variable.Group
}

// appendFiltered appends a value to a path or a query after filters, which can have put any byte into it. It may
// overwrite the value.
func (f *evaluator) appendFiltered(dst, value []byte, p *Piece, query bool) []byte {
	encoded := p.isOfPath() || p.variable == variable.Query || p.variable == variable.Parameter
	structured := encoded // The client's own slashes and ampersands still mean what they did.
	for i := range p.filters {
		switch kind := p.filters[i].name; kind {
		case variable.FilterURLDecode, variable.FilterBase64, variable.FilterURLEncode:
			encoded, structured = kind == variable.FilterURLEncode, false
		}
	}
	switch {
	case query && structured && p.variable == variable.Query:
		return appendEscaped(dst, value, inQuery+"+&=;?[]")
	case query && encoded && p.variable == variable.Parameter:
		return appendEscaped(dst, value, inQuery+"+")
	case query && encoded:
		return appendEscaped(dst, value, inQuery)
	case query:
		return appendEscaped(dst, value, "")
	case structured && p.isOfPath():
		f.dotted = f.dotted || hasDotSegment(value)
		return appendEscaped(dst, value, inQuery+"+&=;[]")
	case encoded:
		value = route.AppendDecoded(value[:0], value)
	}
	return appendEscaped(dst, withoutDirectories(value), "")
}

// hasDotSegment reports whether a server could find a segment of dots in a part of a path. One dot counts too, since the
// neighboring text could have the second one.
func hasDotSegment(path []byte) bool {
	var buffer [256]byte
	for rest, more := route.AppendDecoded(buffer[:0], path), true; more; {
		var segment []byte
		if segment, rest, more = cutAtAny(rest, `/\;`, false); string(segment) == ".." || string(segment) == "." {
			return true
		}
	}
	return false
}

// emptyEnd reports whether nothing follows the last question mark or ampersand of a target: a text such as
// /new? has no query, and /new?${query} has none if the request has none. value is that of the last variable.
func emptyEnd(t Text, value []byte) bool {
	last := t[len(t)-1]
	return last.literal && strings.HasSuffix(last.text, "?") || last.variable == variable.Query && len(value) == 0
}

// inQuery are the characters of a path that mean the same in the value of a parameter.
const inQuery = "%/:@!$'()*,"

// appendEscaped appends a value with all characters percent-encoded but letters, digits, "-._~"
// (RFC 3986 section 2.3), and those in keep.
func appendEscaped(dst, value []byte, keep string) []byte {
	const digits = "0123456789ABCDEF"
	for _, c := range value {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '-', c == '.', c == '_', c == '~', strings.IndexByte(keep, c) >= 0:
			dst = append(dst, c)
		default:
			dst = append(dst, '%', digits[c>>4], digits[c&15])
		}
	}
	return dst
}

// withoutDirectories removes the characters of a value that could lead to another directory, whether encoded or not:
// slashes, backslashes and the dots at its beginning.
func withoutDirectories(value []byte) []byte {
	out := value[:0]
	for _, c := range value {
		if c == '/' || c == '\\' || c < ' ' || c == '.' && len(out) == 0 {
			continue
		}
		out = append(out, c)
	}
	return out
}

// reading returns the request's path as routes read it.
func (f *evaluator) reading() *route.Reading {
	if f.read.Text == nil {
		f.read = f.r.Normalization().Read(f.r.Path())
	}
	return &f.read
}

// group returns what a group of the route's regular expression has matched, as the client sent it.
func (f *evaluator) group(n int) []byte {
	if f.pathRegex == nil {
		return nil
	}
	read := f.reading()
	if f.match == nil {
		f.match = f.pathRegex.Standard().FindSubmatchIndex(read.Text)
	}
	return read.Group(f.match, n)
}

// hostGroup returns what a group of the route's regular expression for the host has matched.
func (f *evaluator) hostGroup(n int) []byte {
	if f.hostRegex == nil {
		return nil
	}
	if match := f.hostRegex.Standard().FindSubmatch(f.r.Host()); n < len(match) {
		return match[n]
	}
	return nil
}
