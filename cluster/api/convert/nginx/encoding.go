package nginx

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// nginx decodes a path and merges its slashes before anything else, and encodes it anew if it changes it. Pharos hands on
// the bytes of the client, and no route can say otherwise. So the report says it where it matters.
const (
	asSentNote    = "what comes from the client's path stays as it was sent, where nginx merges doubled slashes and decodes %2F and the like"
	ambiguousNote = `a path with //, ;, \ or %2F gets 400 if a server could take it for that of another route`
)

var (
	// percentEncoded finds an encoded character in a text or an expression.
	percentEncoded = regexp.MustCompile(`%(?:[0-9A-Fa-f]{2}|[0-9]?[\[(])`)
	// fromElsewhere finds what a client has written outside its path. In a path, Pharos keeps it from naming a folder.
	fromElsewhere = regexp.MustCompile(`\$\{(?:query|header|cookie)[.}]`)
)

// sayOfPath reports how a path that is put together for a server differs from that of nginx.
func (s *site) sayOfPath(d *directive.Directive, target string) {
	path, _, _ := strings.Cut(target, "?")
	switch at := fromElsewhere.FindStringIndex(path); {
	case at != nil && at[0] == 0:
		s.Say(d, convert.Lost, "a parameter, a header field or a cookie can be a part of a name, and no whole path: write a route for each value")
	case at != nil:
		s.Say(d, convert.Converted, "a parameter, a header field or a cookie loses its slashes in a path, so that it cannot lead to another folder")
	case strings.Contains(target, "${path}") || groupText.MatchString(target):
		s.asSent[d] = true
	}
}

// encodedPath returns the text of a rewrite with its path as nginx sends it to a server.
func encodedPath(text string) string {
	path, _, _ := strings.Cut(text, "?")
	var b strings.Builder
	for _, c := range []byte(path) {
		if c <= ' ' || c >= 0x7f || c == '%' || c == '#' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String() + text[len(path):]
}
