package waf

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// request has the parts of a request that the rules inspect. It is a copy, since the client's buffer is reused before they run.
type request struct {
	// sent is the client's target if the server gets another one. Only REQUEST_URI_RAW has it, so that exclusions and rules
	// for a path go by what the server gets.
	sent string

	at                         time.Time
	id, listener, route, owner string
	client, vip                string
	port, vipPort              int
	method, target, protocol   string
	host                       string
	origin                     netip.Addr // the client's network
	fields                     []field

	body  []byte
	whole bool // No limit has cut the body.
	lost  bool // The body is missing, since there was no memory for it.
	again bool // An earlier part of the body was inspected before.

	response *response // nil: the rules inspect the request, not a response
}

type field struct{ name, value string }

// response has the parts of a response that the rules inspect.
type response struct {
	status int
	fields []field
	body   []byte
}

// responseOf copies the head of a response.
func responseOf(head *http1.Response) *response {
	r := &response{status: head.Status, fields: make([]field, 0, len(head.Fields))}
	for i := range head.Fields {
		f := &head.Fields[i]
		r.fields = append(r.fields, field{string(f.Name), string(f.Value)})
	}
	return r
}

// readableTypes are the types of responses whose bodies the rules look at. Others, such as a stream of events, must not
// wait for them.
var readableTypes = []string{"text/plain", "text/html", "text/xml", "application/json"}

// readable reports whether the rules look at the body: it has one of their types, and is not compressed.
func (r *response) readable() bool {
	text := false
	for _, f := range r.fields {
		switch {
		case strings.EqualFold(f.name, "Content-Encoding"):
			return false
		case strings.EqualFold(f.name, "Content-Type"):
			kind, _, _ := strings.Cut(strings.ToLower(f.value), ";")
			text = slices.Contains(readableTypes, strings.TrimSpace(kind))
		}
	}
	return text
}

// ask copies a request.
func ask(r step.Request) *request {
	names := r.Names()
	q := &request{
		at: time.Now(), id: string(r.ID()), listener: names.Listener, route: names.Route, owner: names.Owner,
		client: r.Client().String(), port: int(r.ClientPort()), vip: r.VIP().String(), vipPort: int(r.VIPPort()),
		method: string(r.Method()), target: string(r.Target()), protocol: r.Protocol(), host: string(r.Host()),
		origin: shed.Origin(r.Client()), whole: true,
	}
	if sent := r.SentTarget(); string(sent) != q.target {
		q.sent = string(sent)
	}
	fields := r.Fields()
	q.fields = make([]field, 0, len(fields)+1)
	named := false
	for i := range fields {
		f := &fields[i]
		if f.Kind == http1.Expect {
			continue // The rule set forbids it, since some servers mishandle it. The proxy allows only 100-continue.
		}
		name := string(f.Name)
		named = named || strings.EqualFold(name, "Host")
		q.fields = append(q.fields, field{name, string(f.Value)})
	}
	if host, ok := r.Header("host"); ok && !named {
		q.fields = append(q.fields, field{"Host", string(host)}) // HTTP/2 sends the host as :authority, but the rules expect Host
	}
	return q
}

// header returns the first field of a name.
func (q *request) header(name string) string {
	for _, f := range q.fields {
		if strings.EqualFold(f.name, name) {
			return f.value
		}
	}
	return ""
}

// path is the target without its query.
func (q *request) path() string {
	path, _, _ := strings.Cut(q.target, "?")
	return path
}

// decodedPath is the path as the rules have it in REQUEST_FILENAME, with which exclusions are compared.
func (q *request) decodedPath() string {
	path, _, _ := strings.Cut(q.path(), "#")
	if !strings.Contains(path, "%") {
		return path
	}
	if u, err := url.ParseRequestURI(path); err == nil {
		return u.Path
	}
	return path
}

// long reports whether the inspection is likely to take more than one turn.
func (q *request) long() bool {
	size := len(q.target) + len(q.body)
	if q.response != nil {
		size += len(q.response.body)
	}
	return size > 4<<10
}

// inspectable reports whether the rules can read the body, if there is one. Others, such as the calls of
// gRPC and uploads of a single file, need not wait until their body has come.
func (q *request) inspectable() bool {
	kind := strings.ToLower(strings.TrimSpace(q.header("Content-Type")))
	if end := strings.IndexAny(kind, ";, "); end >= 0 { // PHP ends the type at each of these.
		kind = strings.TrimSpace(kind[:end])
	}
	switch kind {
	case "application/x-www-form-urlencoded", "multipart/form-data", "multipart/related", "application/json", "application/xml":
		return true
	}
	if kind == "" || strings.HasPrefix(kind, "text/") {
		return true
	}
	return strings.HasPrefix(kind, "application/") && (strings.HasSuffix(kind, "+json") || strings.HasSuffix(kind, "+xml"))
}
