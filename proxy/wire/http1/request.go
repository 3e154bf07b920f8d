package http1

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"
)

// Request is a request's head (RFC 9112 section 3). Its slices refer to the bytes that
// it was parsed from. It may be reused for another request.
type Request struct {
	message
	// Method is any method except CONNECT and TRACE.
	Method []byte
	// Target is the path and query (origin-form), or "*" with OPTIONS. A target in
	// absolute-form is converted.
	Target []byte
	// Host is the authority for routing. It is empty if an HTTP/1.0 client sent none,
	// or if a client sent an empty one.
	Host []byte
	// Body says how the length of the body is determined. If it is Length,
	// ContentLength is the length.
	Body          Framing
	ContentLength int64
	// Continue is true if the client waits for a response with status 100 before it
	// sends the body.
	Continue bool
	// Upgrade is the protocol that the client wants to switch to, or nil.
	Upgrade []byte
}

// Parse parses the head at the beginning of b, and returns its length. If the head is
// incomplete, it returns 0 and no error. After an error, the rest of the connection's
// input must not be used, since it is unknown where the next request begins. The error
// has the status for the answer.
func (r *Request) Parse(b []byte, limits *Limits) (int, *Error) {
	n, err := findHead(b, limits)
	if n == 0 {
		return 0, ofLine(err, b, limits)
	}
	line, rest, err := nextLine(b[:n], limits, false)
	if err != nil {
		return 0, ofLine(err, b, limits)
	}
	absolute, err := r.parseLine(line, limits)
	if err != nil {
		return 0, err
	}
	if err := r.parseFields(rest, limits, false); err != nil {
		return 0, err
	}
	if err := r.route(absolute); err != nil {
		return 0, err
	}
	if err := r.frame(); err != nil {
		return 0, err
	}
	return n, nil
}

// ofLine replaces ErrTooLarge by ErrTargetLength if the request line alone is too
// long.
func ofLine(err *Error, b []byte, limits *Limits) *Error {
	if err != ErrTooLarge {
		return err
	}
	if i := bytes.IndexByte(b, '\n'); i < 0 || i-1 > limits.Line {
		return ErrTargetLength
	}
	return err
}

// parseLine reads "method SP request-target SP HTTP-version".
func (r *Request) parseLine(line []byte, limits *Limits) (authority []byte, err *Error) {
	i := bytes.IndexByte(line, ' ')
	if i < 1 || !all(line[:i], inToken) {
		return nil, ErrRequestLine
	}
	r.Method = line[:i]
	rest := line[i+1:]
	j := bytes.IndexByte(rest, ' ')
	if j < 1 {
		return nil, ErrRequestLine
	}
	if r.Minor, err = version(rest[j+1:]); err != nil {
		return nil, err
	}
	if is(r.Method, "CONNECT") || is(r.Method, "TRACE") {
		return nil, ErrMethod
	}
	return r.parseTarget(rest[:j], limits)
}

// ValidUTF8Target reports whether a target with non-ASCII characters is acceptable
// (see [Limits.UTF8]). It must be valid UTF-8 without control characters, which also
// exist outside of ASCII.
func ValidUTF8Target(t []byte) bool {
	for _, c := range t {
		if c < utf8.RuneSelf && class[c]&inTarget == 0 {
			return false
		}
	}
	return utf8.Valid(t) && !bytes.ContainsFunc(t, unicode.IsControl)
}

// AppendTarget appends a target, and percent-encodes its non-ASCII bytes.
func AppendTarget(dst, t []byte) []byte {
	const hex = "0123456789ABCDEF"
	for {
		i := slices.IndexFunc(t, func(c byte) bool { return c >= utf8.RuneSelf })
		if i < 0 {
			return append(dst, t...)
		}
		dst = append(append(dst, t[:i]...), '%', hex[t[i]>>4], hex[t[i]&15])
		t = t[i+1:]
	}
}

func is(b []byte, s string) bool { return string(b) == s }

func version(b []byte) (minor int, err *Error) {
	switch {
	case is(b, "HTTP/1.1"):
		return 1, nil
	case is(b, "HTTP/1.0"):
		return 0, nil
	case len(b) == 8 && is(b[:5], "HTTP/") && class[b[5]]&isDigit != 0 && b[6] == '.' && class[b[7]]&isDigit != 0:
		return 0, ErrVersion
	}
	return 0, ErrRequestLine
}

// parseTarget sets Target. It returns the authority of a target in absolute-form (RFC
// 9112 section 3.2.2), and nil for the other forms.
func (r *Request) parseTarget(t []byte, limits *Limits) (authority []byte, err *Error) {
	if !all(t, inTarget) && !(limits.UTF8 && ValidUTF8Target(t)) {
		return nil, ErrTarget
	}
	if t[0] == '/' {
		r.Target = t
		return nil, nil
	}
	if is(t, "*") && is(r.Method, "OPTIONS") {
		r.Target = t
		return nil, nil
	}
	switch {
	case len(t) > 7 && EqualFold(t[:7], "http://"):
		t = t[7:]
	case len(t) > 8 && EqualFold(t[:8], "https://"):
		t = t[8:]
	default:
		return nil, ErrTarget
	}
	end := bytes.IndexAny(t, "/?")
	switch {
	case end < 0 && is(r.Method, "OPTIONS"):
		authority, r.Target = t, []byte("*") // RFC 9112 section 3.2.4
	case end < 0:
		authority, r.Target = t, []byte("/")
	case t[end] == '?':
		authority, r.Target = t[:end], append([]byte("/"), t[end:]...)
	default:
		authority, r.Target = t[:end], t[end:]
	}
	if len(authority) == 0 {
		return nil, ErrTarget
	}
	return authority, nil
}

// route sets Host (RFC 9112 section 3.2).
func (r *Request) route(authority []byte) *Error {
	if r.hosts > 1 || r.hosts == 0 && r.Minor == 1 {
		return ErrHost
	}
	r.Host = r.host
	if !validHost(r.Host) {
		return ErrHost
	}
	if authority == nil {
		return nil
	}
	if !validHost(authority) || r.hosts == 1 && !EqualNames(authority, r.host) {
		return ErrHost
	}
	r.Host = authority
	return nil
}

// validHost reports whether h has the form uri-host [":" port], without userinfo, or
// is empty.
func validHost(h []byte) bool {
	if !all(h, inHost) {
		return false
	}
	if len(h) == 0 {
		return true
	}
	port := -1
	if h[0] == '[' {
		end := bytes.IndexByte(h, ']')
		if end < 0 || bytes.IndexByte(h[1:], '[') >= 0 || bytes.IndexByte(h[end+1:], ']') >= 0 {
			return false
		}
		if rest := h[end+1:]; len(rest) > 0 {
			if rest[0] != ':' {
				return false
			}
			port = end + 2
		}
	} else {
		if bytes.IndexByte(h, '[') >= 0 || bytes.IndexByte(h, ']') >= 0 {
			return false
		}
		if c := bytes.IndexByte(h, ':'); c >= 0 {
			port = c + 1
			if c == 0 {
				return false
			}
		}
	}
	return port < 0 || len(h)-port <= 5 && all(h[port:], isDigit)
}

// frame determines the length of the body (RFC 9112 section 6.3).
func (r *Request) frame() *Error {
	r.Body, r.ContentLength = NoBody, 0
	switch {
	case r.chunked:
		r.Body = Chunked
	case r.length > 0:
		r.Body, r.ContentLength = Length, r.length
		if r.Minor == 0 && (is(r.Method, "GET") || is(r.Method, "HEAD") || is(r.Method, "DELETE")) {
			return ErrBody10
		}
	}
	r.Continue = false
	for i := range r.Fields {
		if r.Fields[i].Kind == Expect && len(r.Fields[i].Value) > 0 { // The list of expectations may be empty (RFC 9110 10.1.1).
			if !EqualFold(r.Fields[i].Value, "100-continue") {
				return ErrExpect
			}
			r.Continue = r.Minor == 1 && r.Body != NoBody
		}
	}
	r.Upgrade = r.upgrade()
	return nil
}

// LastHop reports whether the request is for the proxy itself and must not be
// forwarded (RFC 9110 section 7.6.2).
func (r *Request) LastHop() bool {
	if !is(r.Method, "OPTIONS") {
		return false
	}
	for i := range r.Fields {
		if f := &r.Fields[i]; f.Kind == MaxForwards && is(f.Value, "0") {
			return true
		}
	}
	return false
}

// HasLength reports whether there was a Content-Length, 0 included.
func (r *Request) HasLength() bool { return r.length >= 0 }

// Make fills r for a request that was received by another version of HTTP. The codec
// of that version must have validated it. length is the value of Content-Length, or -1
// if there is none. ended says that there is no body.
func (r *Request) Make(method, target, host []byte, fields []Field, length int64, ended, wait bool) {
	r.message = message{Fields: fields, Minor: 1, HTTP2: true, KeepAlive: true, length: length}
	r.Method, r.Target, r.Host = method, target, host
	r.Body, r.ContentLength = Chunked, 0
	switch {
	case ended:
		r.Body = NoBody
	case length >= 0:
		r.Body, r.ContentLength = Length, length
	}
	r.Continue, r.Upgrade = wait && r.Body != NoBody, nil
}

// Clone returns a copy that shares no memory with r.
func (r *Request) Clone() (c Request) {
	r.CopyTo(&c, nil)
	return c
}

// CopyTo makes c a copy of r. It reuses the list of c's fields, and stores all bytes in text, which it overwrites and returns.
func (r *Request) CopyTo(c *Request, text []byte) []byte {
	fields := c.Fields
	*c = *r
	parts := [...]*[]byte{&c.Method, &c.Target, &c.Host, &c.Upgrade, &c.host}
	size := textSize(r.Fields)
	for _, p := range parts {
		size += len(*p)
	}
	c.Fields, text = CopyFields(fields, r.Fields, slices.Grow(text[:0], size))
	for _, p := range parts {
		*p, text = store(text, *p)
	}
	return text
}

// Idempotent reports whether two requests with this method have the same effect as one (RFC 9110 section 9.2.2).
func Idempotent(method []byte) bool {
	switch string(method) {
	case "GET", "HEAD", "OPTIONS", "PUT", "DELETE":
		return true
	}
	return false
}

// GRPCType is the content type of gRPC calls.
const GRPCType = "application/grpc"

// IsGRPC reports whether a request is a call of gRPC, or of gRPC-Web, by its
// content type.
func IsGRPC(req *Request) bool {
	if string(req.Method) != "POST" {
		return false
	}
	for i := range req.Fields {
		f := &req.Fields[i]
		if len(f.Name) != len("content-type") || !EqualFold(f.Name, "content-type") {
			continue
		}
		if len(f.Value) < len(GRPCType) || !EqualFold(f.Value[:len(GRPCType)], GRPCType) {
			return false
		}
		rest := f.Value[len(GRPCType):]
		return len(rest) == 0 || rest[0] == '+' || rest[0] == ';' || rest[0] == '-'
	}
	return false
}
