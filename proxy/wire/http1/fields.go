package http1

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// EmptyLine returns the length of an empty line at the beginning of b, or 0 if there is
// none. Some clients send an empty line after a body. It must be skipped before the next
// request (RFC 9112 section 2.2).
func EmptyLine(b []byte) int {
	if len(b) >= 2 && b[0] == '\r' && b[1] == '\n' {
		return 2
	}
	return 0
}

// findHead returns the length of the head at the beginning of b, including the empty
// line, or 0 if it is incomplete.
func findHead(b []byte, limits *Limits) (int, *Error) {
	end := bytes.Index(b, []byte("\r\n\r\n"))
	if end < 0 {
		if len(b) > limits.Head {
			return 0, ErrTooLarge
		}
		// Report a bare LF at once instead of waiting for the rest. A client that sends
		// bare LFs may believe that its request is complete.
		for at := 0; ; {
			i := bytes.IndexByte(b[at:], '\n')
			if i < 0 {
				return 0, nil
			}
			at += i
			if at == 0 || b[at-1] != '\r' {
				return 0, ErrLine
			}
			at++
		}
	}
	if end > limits.Head {
		return 0, ErrTooLarge
	}
	return end + 4, nil
}

// findLooseHead is like findHead, for responses, whose lines may end in a bare LF.
func findLooseHead(b []byte, limits *Limits) (int, *Error) {
	end := len(b) + 1
	if i := bytes.Index(b, []byte("\n\r\n")); i >= 0 {
		end = i + 3
	}
	if i := bytes.Index(b[:min(end, len(b))], []byte("\n\n")); i >= 0 {
		end = i + 2
	}
	switch {
	case min(end, len(b)) > limits.Head+4:
		return 0, ErrTooLarge
	case end > len(b):
		return 0, nil
	}
	return end, nil
}

// nextLine returns the first line of b without its CRLF, and the rest of b. If bare is
// true, the line may also end in a bare LF. b must end with a complete line.
func nextLine(b []byte, limits *Limits, bare bool) (line, rest []byte, err *Error) {
	i := bytes.IndexByte(b, '\n')
	if bare && (i == 0 || i > 0 && b[i-1] != '\r') {
		if i > limits.Line {
			return nil, nil, ErrTooLarge
		}
		return b[:i], b[i+1:], nil
	}
	if i < 1 || b[i-1] != '\r' {
		return nil, nil, ErrLine
	}
	if i-1 > limits.Line {
		return nil, nil, ErrTooLarge
	}
	return b[:i-1], b[i+1:], nil
}

// parseField reads one field line.
func parseField(line []byte) (Field, *Error) {
	colon := 0
	every := inPlainName
	for colon < len(line) && class[line[colon]]&inToken != 0 {
		every &= class[line[colon]]
		colon++
	}
	// The name or the colon is missing, there is white space before the colon, or the
	// line continues the previous one (obs-fold).
	if colon == 0 || colon == len(line) || line[colon] != ':' {
		return Field{}, ErrField
	}
	value := trim(line[colon+1:])
	if !ValidValue(value) {
		return Field{}, ErrField
	}
	f := Field{Name: line[:colon], Value: value}
	if every == 0 {
		// Servers that make variables of fields (CGI) cannot distinguish X_Y or X.Y from X-Y.
		f.Kind = Underscore
	} else {
		f.Kind = kindOf(f.Name)
	}
	return f, nil
}

func trim(b []byte) []byte {
	for len(b) > 0 && (b[0] == ' ' || b[0] == '\t') {
		b = b[1:]
	}
	for len(b) > 0 && (b[len(b)-1] == ' ' || b[len(b)-1] == '\t') {
		b = b[:len(b)-1]
	}
	return b
}

// KindOf returns the kind of a field by its name, regardless of case.
func KindOf(name []byte) Kind { return kindOf(name) }

func kindOf(name []byte) Kind {
	const forwarded = "x-forwarded-"
	k := knownKind(name)
	if k == Other && len(name) > len(forwarded) && name[0]|0x20 == 'x' && EqualFold(name[:len(forwarded)], forwarded) {
		return ForwardedOther
	}
	return k
}

func knownKind(name []byte) Kind {
	is := func(lower string, k Kind) Kind {
		if EqualFold(name, lower) {
			return k
		}
		return Other
	}
	switch len(name) {
	case 2:
		return is("te", HopByHop)
	case 4:
		if EqualFold(name, "date") {
			return Date
		}
		return is("host", Host)
	case 6:
		if EqualFold(name, "cookie") {
			return Cookie
		}
		return is("expect", Expect)
	case 7:
		return is("upgrade", Upgrade)
	case 9:
		if EqualFold(name, "x-real-ip") {
			return RealIP
		}
		return is("forwarded", Forwarded)
	case 10:
		if EqualFold(name, "set-cookie") {
			return SetCookie
		}
		if EqualFold(name, "keep-alive") {
			return HopByHop
		}
		return is("connection", Connection)
	case 12:
		return is("max-forwards", MaxForwards)
	case 13:
		return is("x-rewrite-url", ForwardedOther)
	case 14:
		if EqualFold(name, "x-original-url") {
			return ForwardedOther
		}
		return is("content-length", ContentLength)
	case 15:
		return is("x-forwarded-for", ForwardedFor)
	case 16:
		if EqualFold(name, "proxy-connection") {
			return HopByHop
		}
		return is("x-forwarded-host", ForwardedHost)
	case 17:
		if EqualFold(name, "transfer-encoding") {
			return TransferEncoding
		}
		return is("x-forwarded-proto", ForwardedProto)
	}
	return Other
}

// message is the common part of requests and responses.
type message struct {
	// Fields are the field lines in their order.
	Fields []Field
	// Minor is the minor version: 0 or 1.
	Minor int
	// HTTP2 is true if the message was received by HTTP/2 or HTTP/3, and converted.
	HTTP2 bool
	// KeepAlive reports whether the sender allows another message on the
	// connection (RFC 9112 section 9.3).
	KeepAlive bool

	length            int64 // value of Content-Length; -1: none
	chunked           bool
	hosts             int
	host              []byte
	close, keep, upgr bool // options of Connection
}

// parseFields parses field lines until the empty line at the end of b. In responses, it
// accepts some deviations that are not ambiguous: see [Response.Parse].
func (m *message) parseFields(b []byte, limits *Limits, response bool) *Error {
	m.Fields = m.Fields[:0]
	m.HTTP2 = false
	m.length, m.chunked, m.hosts, m.host = -1, false, 0, nil
	m.close, m.keep, m.upgr = false, false, false
	codings, options := 0, false
	for {
		line, rest, err := nextLine(b, limits, response)
		if err != nil {
			return err
		}
		if len(line) == 0 {
			break
		}
		b = rest
		if len(m.Fields) == limits.Fields {
			return ErrTooLarge
		}
		f, err := parseField(line)
		if err != nil {
			return err
		}
		switch f.Kind {
		case Host:
			m.hosts++
			m.host = f.Value
		case ContentLength:
			length, err := parseLength(f.Value)
			switch {
			case err != nil:
				return err
			case m.length < 0:
				m.length = length
			case response && length == m.length:
				f.Kind = Dropped
			default:
				return ErrLength // requests must not repeat the field, even with the same value
			}
		case TransferEncoding:
			codings++
			if codings > 1 || !EqualFold(f.Value, "chunked") {
				return ErrCoding
			}
			m.chunked = true
		case Connection:
			options = true
		}
		m.Fields = append(m.Fields, f)
	}
	if m.chunked && m.length >= 0 {
		if !response {
			return ErrLength
		}
		m.forgetLength()
	}
	if m.chunked && m.Minor == 0 {
		return ErrCoding10
	}
	if options {
		m.readConnection()
	}
	m.KeepAlive = !m.close && (m.Minor == 1 || m.keep)
	return nil
}

// forgetLength drops Content-Length, which is ignored if there is a Transfer-Encoding
// (RFC 9112 section 6.3). The connection must be closed after the message, since the
// sender may have another opinion about where the next one begins.
func (m *message) forgetLength() {
	m.length, m.close = -1, true
	for i := range m.Fields {
		if m.Fields[i].Kind == ContentLength {
			m.Fields[i].Kind = Dropped
		}
	}
}

// parseLength parses a Content-Length, which must have only digits (RFC 9110 section
// 8.6). It accepts at most 18 digits, so that the value fits.
func parseLength(v []byte) (int64, *Error) {
	if len(v) == 0 || len(v) > 18 {
		return 0, ErrLength
	}
	n := int64(0)
	for _, c := range v {
		if class[c]&isDigit == 0 {
			return 0, ErrLength
		}
		n = n*10 + int64(c-'0')
	}
	return n, nil
}

// readConnection reads the options of all Connection fields, and marks the fields named
// in them as Dropped (RFC 9110 section 7.6.1). Fields for framing or routing are not
// dropped.
func (m *message) readConnection() {
	for i := range m.Fields {
		if m.Fields[i].Kind != Connection {
			continue
		}
		rest := m.Fields[i].Value
		for len(rest) > 0 {
			option := rest
			if c := bytes.IndexByte(rest, ','); c >= 0 {
				option, rest = rest[:c], rest[c+1:]
			} else {
				rest = nil
			}
			option = trim(option)
			switch {
			case len(option) == 0:
			case EqualFold(option, "close"):
				m.close = true
			case EqualFold(option, "keep-alive"):
				m.keep = true
			case EqualFold(option, "upgrade"):
				m.upgr = true
			default:
				for j := range m.Fields {
					switch f := &m.Fields[j]; f.Kind {
					case Other, Underscore, Expect, ForwardedFor, ForwardedHost, ForwardedProto, ForwardedOther, Forwarded, RealIP, MaxForwards, Cookie, SetCookie, Date:
						if EqualNames(f.Name, option) {
							f.Kind = Dropped
						}
					}
				}
			}
		}
	}
}

// upgrade returns the protocol that is requested or switched to (RFC 9110 section 7.8),
// or nil if there is none.
func (m *message) upgrade() []byte {
	if !m.upgr || m.Minor == 0 {
		return nil
	}
	var protocol []byte
	for i := range m.Fields {
		if m.Fields[i].Kind == Upgrade {
			if protocol != nil {
				return nil
			}
			protocol = m.Fields[i].Value
		}
	}
	return protocol
}

// ValidValue reports whether a field value has no control characters except tabs (RFC 9110 section 5.5). It tests eight
// bytes at a time, since cookies and tokens are long.
func ValidValue(b []byte) bool {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	for len(b) >= 8 {
		x := binary.LittleEndian.Uint64(b)
		del := x ^ 0x7f*ones
		// The condition is true if a byte is below 0x20 or equal to 0x7f. The
		// rest is then checked byte by byte, since tabs are allowed.
		if ((x-0x20*ones)&^x|(del-ones)&^del)&highs != 0 {
			break
		}
		b = b[8:]
	}
	return all(b, inValue)
}

// CloneFields appends deep copies of fields to dst.
func CloneFields(dst, fields []Field) []Field {
	for _, f := range fields {
		dst = append(dst, Field{Name: bytes.Clone(f.Name), Value: bytes.Clone(f.Value), Kind: f.Kind})
	}
	return dst
}

// CopyFields is like [CloneFields], but overwrites dst, and stores all bytes in text, which it overwrites too. It returns both.
func CopyFields(dst, fields []Field, text []byte) (copied []Field, used []byte) {
	dst, text = append(dst[:0], fields...), slices.Grow(text[:0], textSize(fields))
	for i := range dst {
		f := &dst[i]
		f.Name, text = store(text, f.Name)
		f.Value, text = store(text, f.Value)
	}
	return dst, text
}

func textSize(fields []Field) (n int) {
	for i := range fields {
		n += len(fields[i].Name) + len(fields[i].Value)
	}
	return n
}

// store appends b to text, and returns the copy, which is nil if b is.
func store(text, b []byte) (copied, longer []byte) {
	if b == nil {
		return nil, text
	}
	longer = append(text, b...)
	return longer[len(text):len(longer):len(longer)], longer
}

// Without takes the fields of a name out of a list.
func Without(fields []Field, name []byte) []Field {
	return slices.DeleteFunc(fields, func(f Field) bool { return EqualNames(f.Name, name) })
}

// AppendMissing appends each field of more that has a value, unless the list already has a field with that name.
func AppendMissing(fields, more []Field) []Field {
	for _, f := range more {
		if len(f.Value) > 0 && !slices.ContainsFunc(fields, func(have Field) bool { return EqualNames(have.Name, f.Name) }) {
			fields = append(fields, f)
		}
	}
	return fields
}

// Capitalize writes a name as in Content-Type.
func Capitalize(name []byte) {
	for i, c := range name {
		if c >= 'a' && c <= 'z' && (i == 0 || name[i-1] == '-') {
			name[i] = c - 'a' + 'A'
		}
	}
}
