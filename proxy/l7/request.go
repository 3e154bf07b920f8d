package l7

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/l7/login"
	"github.com/pharos-lb/pharos/proxy/l7/transform"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// request is what a client asked for. Its buffers are used again.
type request struct {
	// head is the request's head for the server. It has the syntax of HTTP/1.1, even if the server speaks HTTP/2. It
	// is kept until the end, since it may be sent again.
	head  []byte
	again []byte // the part of the body that was sent, as long as it may have to be sent again
	added []byte // the value of addedName

	origin *reportedOrigin // valid only if reported is set
	requestFacts
}

// requestFacts holds the fields of a request that are cleared for the next one.
type requestFacts struct {
	client     netip.Addr // the address of the client that sent it
	spoken     string     // protocol and version that the client speaks
	method     meter.Method
	isHead     bool   // the method is HEAD
	replayable bool   // it may be sent twice: it is idempotent and has no body
	protocol   []byte // the protocol that the client asks to switch to, as a part of head; nil: none
	chunked    bool   // the body has no length in advance
	withBody   bool
	expects    bool // the server is asked for 100 (Continue), for which the client may wait
	grpc       bool // it is a call of gRPC
	reported   bool // a trusted proxy has reported its origin

	addedName []byte // a field for the server that a step has added; nil: none

	login login.Request

	key       uint64        // the hash by which a server is chosen
	announced int64         // the length of the body that the client has announced; not positive: none
	bytes     int64         // length of the body so far, as the client sent it
	done      bool          // all of the request was passed on
	forgot    bool          // the buffer again lacks a part of the body that was sent
	late      []http1.Field // the trailers that were sent
}

// begin records the properties of a new request.
func (r *request) begin(req *http1.Request, client netip.Addr, spoken string) {
	r.again = r.again[:0]
	r.requestFacts = requestFacts{}
	r.client, r.spoken = client, spoken
	r.method = meter.MethodOf(req.Method)
	r.isHead = r.method == meter.Head
	r.chunked, r.withBody = req.Body == http1.Chunked, req.Body != http1.NoBody
	r.announced = req.ContentLength
	r.done = !r.withBody
	r.replayable = !r.withBody && http1.Idempotent(req.Method)
	r.grpc = http1.IsGRPC(req)
}

// add adds a header field for the server.
func (r *request) add(f *http1.Field) {
	r.addedName, r.added = f.Name, append(r.added[:0], f.Value...)
}

// appendAdded appends the field that was passed to add to a list of fields.
func (r *request) appendAdded(fields []http1.Field, e transform.Edits) []http1.Field {
	if r.addedName == nil || e.Drops(r.addedName) {
		return fields
	}
	return append(fields, http1.Field{Name: r.addedName, Value: r.added})
}

// write builds the head for the server from the request in view.
func (r *request) write(v *view, p *headChanges) {
	r.head = appendRequestHead(slices.Grow(r.head[:0], 256), v, p) // otherwise, append would grow the buffer five times on each new connection
	if n := len(p.protocol); n > 0 {
		end := len(r.head) - len("\r\n\r\n")
		r.protocol = r.head[end-n : end]
	}
}

// maxAgain limits the bytes of a body that are kept to be sent again, in case an HTTP/2 server refuses the stream.
const maxAgain = 64 << 10

// remember keeps a piece of the body that is being sent.
func (r *request) remember(b []byte, trailer []http1.Field) {
	if r.forgot || len(r.again)+len(b) > maxAgain {
		r.forgot = true
		r.again = reclaim(r.again)
		return
	}
	r.again = append(r.again, b...)
	r.late = http1.CloneFields(r.late[:0], trailer)
}

// copied returns a copy of the request for a mirror.
func (r *request) copied() request {
	facts := r.requestFacts
	facts.protocol, facts.key, facts.bytes, facts.forgot, facts.late = nil, 0, 0, false, nil
	facts.reported, facts.login.Bound = false, false
	return request{head: bytes.Clone(r.head), requestFacts: facts}
}

// ask replaces the path in the head. The method becomes GET, unless it is HEAD.
func (r *request) ask(path string) {
	method := "GET "
	if r.isHead {
		method = "HEAD "
	}
	_, rest, _ := bytes.Cut(r.head, []byte("\r\n"))
	r.head = append([]byte(method+path+" HTTP/1.1\r\n"), rest...)
}

// serverName is for pools whose servers get the host of each request as the TLS server name. A connection then carries only
// requests for its name: the server may have chosen a virtual host by it, and the certificate was verified for it alone.
//
// It returns the host that the server gets, or "" if that cannot be a server name (RFC 6066 section 3).
func (r *request) serverName() string {
	_, rest, _ := bytes.Cut(r.head, []byte("\r\nHost: "))
	authority, _, _ := bytes.Cut(rest, []byte("\r\n"))
	host, _ := http1.SplitPort(authority)
	name := strings.ToLower(string(host))
	if _, err := netip.ParseAddr(name); err == nil || len(name) > 253 || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-_") != "" {
		return ""
	}
	return name
}

// multiplexed reports whether the client speaks HTTP/2 or HTTP/3, which have trailers and can reset one stream.
func (r *request) multiplexed() bool { return r.spoken == http2Name || r.spoken == http3Name }
