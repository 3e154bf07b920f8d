package route

import (
	"net/netip"
	"strings"
)

// request is a Request with plain values.
type request struct {
	method, host, path, query, target []byte
	headers, cookies                  map[string][]byte
	repeated                          map[string][][]byte // These values follow the one in headers.
	client                            netip.Addr
}

var _ Request = (*request)(nil)

func (r *request) Method() []byte { return r.method }
func (r *request) Host() []byte   { return r.host }
func (r *request) Path() []byte   { return r.path }
func (r *request) Query() []byte  { return r.query }
func (r *request) Header(lower string) ([]byte, bool) {
	v, ok := r.headers[lower]
	return v, ok
}

func (r *request) Cookie(name string) ([]byte, bool) {
	v, ok := r.cookies[name]
	return v, ok
}
func (r *request) Client() netip.Addr { return r.client }

func (r *request) Target() []byte { return r.target }

func (r *request) NextHeader(lower string, from int) ([]byte, int, bool) {
	if v, ok := r.headers[lower]; ok && from == 0 {
		return v, 1, true
	}
	if all := r.repeated[lower]; from > 0 && from <= len(all) {
		return all[from-1], from + 1, true
	}
	return nil, from, false
}

// get returns a GET request for a URL without its scheme.
func get(url string) *request {
	i := strings.IndexByte(url, '/')
	path, query, _ := strings.Cut(url[i:], "?")
	return &request{
		method: []byte("GET"), host: []byte(url[:i]), path: []byte(path), query: []byte(query), target: []byte(url[i:]),
		headers: map[string][]byte{}, cookies: map[string][]byte{}, client: netip.MustParseAddr("192.0.2.1"),
	}
}

func (r *request) with(change func(*request)) *request {
	change(r)
	return r
}

func header(name, value string) func(*request) {
	return func(r *request) { r.headers[name] = []byte(value) }
}

func cookie(name, value string) func(*request) {
	return func(r *request) { r.cookies[name] = []byte(value) }
}

func from(client string) func(*request) {
	return func(r *request) { r.client = netip.MustParseAddr(client) }
}
func method(m string) func(*request) { return func(r *request) { r.method = []byte(m) } }
