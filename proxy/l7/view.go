package l7

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7/login"
	"github.com/pharos-lb/pharos/proxy/l7/transform"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// view is what policies and steps see of a request: a [step.Request]. A worker has one,
// and each request fills it again.
type view struct {
	x           *exchange
	req         *http1.Request
	host        []byte // It is stored in hostBuf, or allocated if it is longer.
	port        []byte // the port in the client's Host; empty: there is none
	path, query []byte
	hostBuf     [256]byte // a name has at most 253 characters (RFC 1035 section 2.3.4)

	added            []http1.Field // the fields that steps have added
	onward           []http1.Field
	veiled, unveiled []http1.Field // see Veil
	scratch          [8][512]byte
	lent             int // This many buffers of scratch are in use.
	tls              tls.ConnectionState
	counted          []poolCount // Conditions have asked for these pools.
}

type poolCount struct {
	pool    string
	working int
}

// Working implements [route.Pools].
func (v *view) Working(pool string) int {
	for _, c := range v.counted {
		if c.pool == pool {
			return c.working
		}
	}
	working := v.x.frontend.Watched[pool].Working()
	v.counted = append(v.counted, poolCount{pool, working})
	return working
}

// set fills v with req, the request of the exchange x.
func (v *view) set(req *http1.Request, x *exchange) {
	v.req, v.x, v.lent, v.counted = req, x, 0, v.counted[:0]
	v.path, v.query, _ = bytes.Cut(req.Target, question)
	var host []byte
	host, v.port = http1.SplitPort(req.Host)
	v.host = http1.AppendHost(v.hostBuf[:0], host)
}

var question = []byte("?")

func (v *view) Method() []byte     { return v.req.Method }
func (v *view) Host() []byte       { return v.host }
func (v *view) Path() []byte       { return v.path }
func (v *view) Query() []byte      { return v.query }
func (v *view) Client() netip.Addr { return v.x.request.client }

func (v *view) Target() []byte                 { return v.req.Target }
func (v *view) Port() []byte                   { return v.port }
func (v *view) Fields() []http1.Field          { return v.req.Fields }
func (v *view) HasBody() bool                  { return v.req.Body != http1.NoBody }
func (v *view) Protocol() string               { return v.x.request.spoken }
func (v *view) Now() time.Duration             { return v.x.w.loop.Now() }
func (v *view) Answer(status int) *step.Answer { return v.x.w.replies.New(status, &v.x.frontend.HTTP) }

// Scratch lends a buffer of the worker. If the caller needs more room, append allocates it.
func (v *view) Scratch() []byte {
	if v.lent == len(v.scratch) {
		return nil
	}
	v.lent++
	return v.scratch[v.lent-1][:0]
}

// Normalization implements [step.Request].
func (v *view) Normalization() route.Normalization { return v.x.frontend.HTTP.Paths }

// ClientPort implements [step.Request].
func (v *view) ClientPort() uint16 {
	if v.x.request.client != v.x.peer.Addr() {
		return 0
	}
	return v.x.peer.Port()
}

// VIP implements [step.Request].
func (v *view) VIP() netip.Addr { return v.x.localAddress().Addr().WithZone("") }

// VIPPort implements [step.Request].
func (v *view) VIPPort() uint16 { return v.x.localAddress().Port() }

// Names implements [step.Request].
func (v *view) Names() step.Names {
	n := step.Names{Node: v.x.w.node, Listener: v.x.l.Name, Owner: ownerOf(v.x)}
	if v.x.rule != nil {
		n.Route = v.x.rule.Name
	}
	return n
}

// ownerOf returns whose request it is: that of its route, or else of its listener.
func ownerOf(x *exchange) string {
	if x.rule != nil {
		return x.rule.Owner
	}
	return x.frontend.Owner
}

// TLS implements [step.Request].
func (v *view) TLS() *tls.ConnectionState {
	c, encrypted := v.x.front.(interface{ ConnectionState() tls.ConnectionState })
	if !encrypted {
		return nil
	}
	v.tls = c.ConnectionState()
	return &v.tls
}

// CertificateError implements [step.Request].
func (v *view) CertificateError() (int, [][]*x509.Certificate) {
	if c, encrypted := v.x.front.(interface {
		CertificateError() (int, [][]*x509.Certificate)
	}); encrypted {
		return c.CertificateError()
	}
	return 0, nil
}

// Trusted implements [step.Request].
func (v *view) Trusted() bool {
	h := &v.x.frontend.HTTP
	return len(h.Trusted) > 0 && h.Trusts(v.x.peer.Addr())
}

// maxID limits the length of a request ID that comes from another proxy.
const maxID = 128

// ID implements [step.Request]. A request from a trusted source keeps its ID. Other requests keep theirs only if the
// frontend allows that.
func (v *view) ID() []byte {
	p := v.x.steps.wants()
	if len(p.id) > 0 {
		return p.id
	}
	if v.x.frontend.HTTP.KeepID || v.Trusted() {
		if id, named := v.Header("x-request-id"); named && isID(id) {
			p.id = append(p.id, id...)
		}
	}
	if len(p.id) == 0 {
		var id [16]byte
		binary.BigEndian.PutUint64(id[:8], rand.Uint64())
		binary.BigEndian.PutUint64(id[8:], rand.Uint64())
		p.id = hex.AppendEncode(p.id, id[:])
	}
	return p.id
}

// isID reports whether a text can name a request: letters, digits and the other characters of base64, UUIDs and
// the like, so that it is safe in logs, header fields and URLs.
func isID(id []byte) bool {
	for _, c := range id {
		if (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && bytes.IndexByte(otherInID, c) < 0 {
			return false
		}
	}
	return len(id) > 0 && len(id) <= maxID
}

var otherInID = []byte("-_.~+/=:@")

// Edits implements [step.Request].
func (v *view) Edits() *step.EditBuffer {
	p := v.x.steps.wants()
	if p.lent == len(p.made) {
		p.made = append(p.made, &step.EditBuffer{})
	}
	p.lent++
	return p.made[p.lent-1]
}

// Onward implements [step.Request].
func (v *view) Onward() step.Onward {
	out := step.Onward{Host: v.req.Host, Target: v.req.Target}
	var edits transform.Edits
	if p := v.x.steps.effects; p != nil {
		edits = p.requestEdits
		out.OtherLogin = slices.ContainsFunc(p.checks, func(c route.Check) bool {
			return c.Kind == route.Login || c.Kind == route.PlatformLogin
		})
		if len(p.target) > 0 {
			out.Target = p.target
		}
		if p.host != "" {
			out.Host = []byte(p.host)
		}
	}
	v.onward = v.onward[:0]
	trusted := v.Trusted()
	for i := range v.req.Fields {
		f := &v.req.Fields[i]
		switch f.Kind { // as appendRequestHead does
		case http1.Dropped:
			continue
		case http1.Underscore:
			if v.x.frontend.HTTP.Underscores != frontend.KeepUnderscores {
				continue
			}
		case http1.ForwardedProto, http1.ForwardedHost, http1.ForwardedOther, http1.Forwarded:
			if !trusted {
				continue
			}
		}
		if !edits.Drops(f.Name) {
			v.onward = append(v.onward, *f)
		}
	}
	v.onward = edits.AppendAdded(v.x.request.appendAdded(v.onward, edits))
	out.Fields = v.onward
	out.ConnectionLogin = v.x.request.login.Bound || login.In(out.Fields) != login.None
	return out
}

func (v *view) Header(lower string) ([]byte, bool) {
	for i := range v.req.Fields {
		if f := &v.req.Fields[i]; http1.EqualFold(f.Name, lower) {
			return f.Value, true
		}
	}
	if lower == "host" && len(v.req.Host) > 0 {
		return v.req.Host, true // HTTP/2 has it as :authority (RFC 9113 section 8.3.1)
	}
	return nil, false
}

// NextHeader implements [route.Request].
func (v *view) NextHeader(lower string, from int) (value []byte, next int, ok bool) {
	for i := from; i < len(v.req.Fields); i++ {
		if f := &v.req.Fields[i]; http1.EqualFold(f.Name, lower) {
			return f.Value, i + 1, true
		}
	}
	return nil, len(v.req.Fields), false
}

// Cookie finds the first cookie of a name (RFC 6265 section 4.2.1).
func (v *view) Cookie(name string) ([]byte, bool) {
	for i := range v.req.Fields {
		f := &v.req.Fields[i]
		if f.Kind != http1.Cookie {
			continue
		}
		for rest := f.Value; len(rest) > 0; {
			var pair []byte
			pair, rest, _ = bytes.Cut(rest, []byte(";"))
			key, value, found := bytes.Cut(bytes.TrimLeft(pair, " \t"), []byte("="))
			if found && string(key) == name {
				return bytes.TrimRight(value, " \t"), true
			}
		}
	}
	return nil, false
}

// reportedOrigin is the origin of a request from a trusted proxy. It has its own memory, which the next request reuses.
type reportedOrigin struct {
	step.Origin
	authority []byte // for the server's X-Forwarded-Host; empty: the request's Host
}

// Origin implements [step.Request].
func (v *view) Origin() step.Origin {
	if r := &v.x.request; r.reported {
		return r.origin.Origin
	}
	return step.Origin{Secure: v.x.frontend.HTTP.Secure, Host: v.host, Port: v.port}
}

// secure reports whether the client's URL has the scheme https. Unlike a view, it is valid until the request ends.
func (r *request) secure(h *frontend.HTTP) bool {
	if r.reported {
		return r.origin.Secure
	}
	return h.Secure
}

// deriveOrigin sets the origin of the request in view, which has come from a trusted source.
func (v *view) deriveOrigin() {
	said := http1.ReadOrigin(v.req.Fields)
	if said.Scheme == "" && said.Authority == nil && said.Port == 0 {
		return
	}
	r := &v.x.request
	if r.origin == nil {
		r.origin = new(reportedOrigin)
	}
	o := r.origin
	o.Reported, o.authority = true, append(o.authority[:0], said.Authority...)
	o.Secure = said.Scheme == "https" || said.Scheme == "" && v.x.frontend.HTTP.Secure

	host, port := http1.SplitPort(said.Authority)
	o.Host = http1.AppendHost(o.Host[:0], host)
	if len(host) == 0 || !bytes.Equal(o.Host, v.host) && !v.routedAlikeAs(o.authority) {
		o.Host, port = append(o.Host[:0], v.host...), v.port
		if said.Port != 0 {
			port = nil // The port in Host may be that of this node.
		}
	}
	if o.Port = append(o.Port[:0], port...); len(port) == 0 && said.Port != 0 {
		o.Port = strconv.AppendUint(o.Port, uint64(said.Port), 10)
	}
	// https with port 80 comes from a proxy that names its own port, behind another one that terminates TLS.
	if string(o.Port) == "80" || string(o.Port) == "443" {
		o.Port = o.Port[:0]
	}
	r.reported = true
}

// routedAlikeAs reports whether the request in view would have the same route and guards with another Host. Many
// proxies pass on a client's X-Forwarded-Host. The client must not use that to reach one virtual host under the name of another.
func (v *view) routedAlikeAs(authority []byte) bool {
	at, req := v.x.frontend, v.req
	if at.Table == nil {
		return true
	}
	own, _, _ := at.Decide(v)

	host := req.Host
	v.replaceHost(authority)
	other, _, _ := at.Decide(v)
	v.replaceHost(host)

	return other.Rule == own.Rule && len(other.Checks) == len(own.Checks) &&
		!slices.ContainsFunc(other.Checks, func(c route.Check) bool { return !slices.Contains(own.Checks, c) })
}

// replaceHost gives the request in view another Host.
func (v *view) replaceHost(authority []byte) {
	v.req.Host = authority
	for i := range v.req.Fields {
		if f := &v.req.Fields[i]; f.Kind == http1.Host {
			f.Value = authority
		}
	}
	v.set(v.req, v.x)
}

// defaultHost returns the host that a server gets for a request of HTTP/1.0 that names none. nginx serves such requests,
// but refuses HTTP/1.1 with an empty host. The result is empty if the VIP's host has another route, since the request
// would get past the rules of that route.
func (v *view) defaultHost() []byte {
	req := *v.req
	req.Host = step.AppendVIP(nil, v)
	if port, secure := v.VIPPort(), v.x.frontend.HTTP.Secure; port != 0 && (secure && port != 443 || !secure && port != 80) {
		req.Host = strconv.AppendUint(append(req.Host, ':'), uint64(port), 10)
	}
	req.Fields = append(http1.Without(slices.Clone(req.Fields), nameHost), http1.Field{Name: nameHost, Value: req.Host})
	var named view
	named.set(&req, v.x)
	var passed []route.Check
	if p := v.x.steps.effects; p != nil {
		passed = p.checks
	}
	d, rule, fine := v.x.frontend.Decide(&named)
	if !fine || rule != v.x.rule || slices.ContainsFunc(d.Checks, func(c route.Check) bool { return !slices.Contains(passed, c) }) {
		return nil
	}
	return req.Host
}

var nameHost = []byte("Host")
