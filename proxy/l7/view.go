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
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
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

	added   []http1.Field // the fields that steps have added
	onward  []http1.Field
	scratch [8][512]byte
	lent    int // This many buffers of scratch are in use.
	tls     tls.ConnectionState
	counted []poolCount // Conditions have asked for these pools.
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
		out.OtherLogin = slices.ContainsFunc(p.checks, func(c route.Check) bool { return c.Kind == route.Login })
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
