package route

import "bytes"

// maxNormal is the maximum length of a path that is normalised. It equals the
// default limit of a request line. A path that needs no normalising may have
// any length.
const maxNormal = 8 << 10

// The classes of bytes that plain distinguishes.
const (
	ordinary = iota
	slash
	special // may differ between the readings
)

var pathClass = [256]uint8{'/': slash, '%': special, ';': special, '\\': special, 0: special}

// plain reports whether a path is in normal form already, in both readings.
func plain(p []byte) bool {
	if len(p) == 0 || p[0] != '/' {
		return false
	}
	for i, c := range p {
		switch pathClass[c] {
		case special:
			return false
		case slash:
			if dotted(p[i+1:]) {
				return false
			}
		}
	}
	return true
}

// dotted reports whether what follows a slash begins with an empty segment
// that is not the last, or with a dot segment.
func dotted(rest []byte) bool {
	if len(rest) == 0 {
		return false
	}
	if rest[0] == '/' {
		return true
	}
	if rest[0] != '.' {
		return false
	}
	rest = rest[1:]
	if len(rest) > 0 && rest[0] == '.' {
		rest = rest[1:]
	}
	return len(rest) == 0 || rest[0] == '/'
}

// manner says what a reading does beyond the strict one.
type manner uint8

const (
	decoding    manner = 1 << iota // %2F is a slash
	merging                        // several slashes are one
	cutting                        // what follows a semicolon is no part of its segment
	backslashes                    // a backslash is a slash
	rooted                         // a path that leads above the root has no reading
	unresolved                     // dot segments stay
	literal                        // letters, digits and "-._~" stay percent-encoded

	strict manner = 0
	lax           = decoding | merging | cutting | backslashes
)

// subsets yields each combination of the steps of a manner, down to strict.
func (all manner) subsets(yield func(manner) bool) {
	for m := all; yield(m) && m != strict; {
		m = (m - 1) & all
	}
}

// normalise appends a reading of the path to dst, which
// must be empty; see the package's comment. The reading is never longer than
// the path. ok is false if the path has no reading.
func normalise(dst, path []byte, m manner) (reading []byte, ok bool) {
	if len(path) == 0 || path[0] != '/' {
		return dst, false
	}
	dst = append(dst, '/')
	segment := 1 // position in dst at which the present segment begins
	parameter := false
	for i := 1; i < len(path); i++ {
		c, encoded := path[i], false
		if c == '%' {
			if c, encoded = decoded(path[i:]); !encoded {
				return dst, false
			}
			i += 2
		}
		if c == 0 {
			return dst, false
		}
		if separator := c == '/' && !encoded; separator || c == '/' && m&decoding != 0 || c == '\\' && m&backslashes != 0 {
			if parameter && !separator {
				// Some servers treat it as a part of the parameter, others as
				// its end.
				return dst, false
			}
			if dst, ok = endSegment(dst, segment, m, false); !ok {
				return dst, false
			}
			segment, parameter = len(dst), false
			continue
		}
		switch {
		case c == ';' && m&cutting != 0:
			parameter = true
		case parameter:
		case encoded && m&literal != 0 && unreserved(c):
			dst = append(dst, path[i-2:i+1]...)
		case encoded && c == '/':
			dst = append(dst, "%2F"...)
		case encoded && c == '%':
			dst = append(dst, "%25"...)
		default:
			dst = append(dst, c)
		}
	}
	return endSegment(dst, segment, m, true)
}

// endSegment ends the segment that begins at dst[begin], according to RFC 3986
// section 5.2.4, and begins the next one unless it was the last.
func endSegment(dst []byte, begin int, m manner, last bool) (out []byte, ok bool) {
	switch s := dst[begin:]; {
	case m&unresolved == 0 && string(s) == ".":
		return dst[:begin], true
	case m&unresolved == 0 && string(s) == "..":
		if begin == 1 {
			return dst[:1], m&rooted == 0 // the parent of the root is the root
		}
		return dst[:bytes.LastIndexByte(dst[:begin-1], '/')+1], true
	case last, len(s) == 0 && m&merging != 0:
		return dst, true
	}
	return append(dst, '/'), true
}

// traitsOf returns the manners that can make a difference for a path that has a reading.
func traitsOf(path []byte) (has manner) {
	afterSlash := false
	for i := 0; i < len(path); i++ {
		c, encoded := decoded(path[i:])
		if encoded {
			i += 2
		} else {
			c = path[i]
		}
		switch {
		case c == ';':
			has |= cutting | merging // A segment can become empty.
		case c == '\\':
			has |= backslashes | merging
		case c == '/' && afterSlash:
			has |= merging
		case c == '.' && afterSlash:
			has |= unresolved
		}
		switch {
		case encoded && c == '/':
			has |= decoding
		case encoded && unreserved(c):
			has |= literal
		}
		afterSlash = c == '/' || c == '\\'
	}
	return has
}

// afterAuthority returns what a server finds in //host/path if it reads the target as a reference to a URL, as many
// programs for Node.js do (URL Standard, "special authority ignore slashes state").
func afterAuthority(path []byte) (rest []byte, has bool) {
	host := bytes.TrimLeft(path, `/\`)
	if len(path)-len(host) < 2 {
		return nil, false
	}
	if i := bytes.IndexAny(host, `/\`); i >= 0 {
		return append([]byte("/"), host[i+1:]...), true
	}
	return path[:1], true
}

// unreserved reports whether a character means the same with and without percent-encoding (RFC 3986 section 2.3).
func unreserved(c byte) bool {
	return 'a' <= c && c <= 'z' || isUpper(c) || '0' <= c && c <= '9' || c == '-' || c == '.' || c == '_' || c == '~'
}

// needlesslyEncoded reports whether a text has an unreserved character that is percent-encoded.
func needlesslyEncoded(text []byte) bool {
	return bytes.IndexByte(text, '%') >= 0 && traitsOf(text)&literal != 0
}

// decodeUnreserved returns a copy of a text in which no unreserved character is percent-encoded.
func decodeUnreserved(path []byte) []byte {
	out := make([]byte, 0, len(path))
	for i := 0; i < len(path); i++ {
		if c, encoded := decoded(path[i:]); encoded && unreserved(c) {
			out, i = append(out, c), i+2
		} else {
			out = append(out, path[i])
		}
	}
	return out
}

// decoded decodes the percent-encoded octet at the beginning of b.
func decoded(b []byte) (octet byte, ok bool) {
	if len(b) < 3 || b[0] != '%' {
		return 0, false
	}
	high, low := hexValue[b[1]], hexValue[b[2]]
	return high<<4 | low, high != noHex && low != noHex
}

const noHex = 0xff

// hexValue has the value of each hexadecimal digit, and noHex for other bytes.
var hexValue = func() (t [256]uint8) {
	for i := range t {
		t[i] = noHex
	}
	for i := range uint8(10) {
		t['0'+i] = i
	}
	for i := range uint8(6) {
		t['a'+i], t['A'+i] = 10+i, 10+i
	}
	return t
}()
