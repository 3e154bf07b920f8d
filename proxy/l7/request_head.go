package l7

import (
	"net/netip"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7/transform"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// headChanges is how a request's head changes on its way to a server.
type headChanges struct {
	http    *frontend.HTTP
	steps   *effects      // the steps' changes to the head; nil: none
	codec   *sticky.Codec // the server does not get this codec's cookie; nil: there is none
	peer    netip.Addr    // the other end of the client's connection
	client  netip.Addr    // the real client, which a trusted proxy may have named
	chunked bool          // the body has no length in advance
	// protocol is the value of the client's Upgrade. It is nil if no upgrade is forwarded.
	protocol []byte
}

// appendRequestHead appends the head of the request in view as it goes to a
// server (RFC 9110 section 7.6): fields of this hop are left out, the framing
// is written again, and the client is named.
//
// The reference for trusted_sources says which forwarding fields of the client are passed on.
func appendRequestHead(dst []byte, v *view, p *headChanges) []byte {
	req, h := v.req, p.http
	dst = append(dst, req.Method...)
	dst = append(dst, ' ')
	at := len(dst)
	host := req.Host
	target := req.Target
	var edits transform.Edits
	titleCase := false
	if p.steps != nil {
		titleCase = p.steps.titleCase && req.HTTP2
		edits = p.steps.requestEdits
		if len(p.steps.target) > 0 {
			target = p.steps.target
		}
		if p.steps.host != "" {
			host = []byte(p.steps.host)
		}
	}
	dst = append(dst, target...)
	if h.Limits.UTF8 && slices.ContainsFunc(target, func(c byte) bool { return c >= utf8.RuneSelf }) {
		dst = http1.AppendTarget(dst[:at], append([]byte(nil), dst[at:]...))
	}
	dst = append(dst, " HTTP/1.1\r\nHost: "...)
	dst = append(dst, host...)
	if len(host) == 0 && req.Minor == 0 {
		dst = append(dst, v.defaultHost()...)
	}
	dst = append(dst, '\r', '\n')
	trusted := len(h.Trusted) > 0 && h.Trusts(p.peer)
	forwardedFor, forwarded := false, false
	for i := range req.Fields {
		f := &req.Fields[i]
		pass := false
		switch f.Kind {
		case http1.Other, http1.Cookie, http1.SetCookie, http1.Date:
			pass = true
		case http1.Expect:
			pass = req.Continue
		case http1.Underscore:
			pass = h.Underscores == frontend.KeepUnderscores
		case http1.ForwardedFor:
			forwardedFor = true
		case http1.Forwarded:
			forwarded = trusted
			pass = trusted && !h.Forwarded
		case http1.MaxForwards:
			if n, err := strconv.ParseUint(string(f.Value), 10, 31); err == nil && string(req.Method) == "OPTIONS" {
				dst = append(dst, "Max-Forwards: "...)
				dst = append(strconv.AppendUint(dst, max(n, 1)-1, 10), '\r', '\n')
				continue
			}
			pass = true
		case http1.ForwardedOther:
			// The server must not build https://host:80 from a port that deriveOrigin has ignored.
			pass = trusted && !(string(f.Value) == "80" && v.x.request.secure(h) && http1.EqualFold(f.Name, "x-forwarded-port"))
		}
		if pass && (len(edits) == 0 || !edits.Drops(f.Name)) {
			if p.codec != nil && f.Kind == http1.Cookie {
				dst = appendCookies(dst, f, p.codec)
				continue
			}
			at := len(dst)
			dst = http1.AppendField(dst, f.Name, f.Value)
			if titleCase {
				http1.Capitalize(dst[at : at+len(f.Name)])
			}
		}
	}
	own := len(dst)
	dst = append(dst, "X-Forwarded-For: "...)
	if forwardedFor {
		dst = appendList(dst, req, http1.ForwardedFor)
	}
	dst = p.peer.AppendTo(dst)
	dst = append(dst, "\r\nX-Real-IP: "...)
	dst = p.client.AppendTo(dst)
	if v.x.request.secure(h) {
		dst = append(dst, "\r\nX-Forwarded-Proto: https\r\n"...)
	} else {
		dst = append(dst, "\r\nX-Forwarded-Proto: http\r\n"...)
	}
	forHost := req.Host
	if r := &v.x.request; r.reported && len(r.origin.authority) > 0 {
		forHost = r.origin.authority
	}
	if len(forHost) > 0 {
		dst = append(dst, "X-Forwarded-Host: "...)
		dst = append(dst, forHost...)
		dst = append(dst, '\r', '\n')
	}
	if h.Forwarded {
		dst = appendForwarded(dst, req, p, forwarded)
	}
	if h.Via != "" {
		dst = append(dst, "Via: "...)
		if v.x.request.spoken == http3Name {
			dst = append(append(dst, "3.0 "...), h.Via...)
		} else {
			dst = http1.AppendVia(dst, h.Via, req.Minor, req.HTTP2)
		}
		dst = append(dst, '\r', '\n')
	}
	if len(edits) > 0 {
		dst = dst[:own+len(edits.DropLines(dst[own:]))]
	}
	if r := &v.x.request; r.addedName != nil && !edits.Drops(r.addedName) {
		dst = http1.AppendField(dst, r.addedName, r.added)
	}
	if len(edits) > 0 {
		v.added = edits.AppendAdded(v.added[:0])
		for _, f := range v.added {
			dst = http1.AppendField(dst, f.Name, f.Value)
		}
	}
	switch {
	case p.chunked:
		dst = append(dst, chunkedField...)
	case req.HasLength():
		dst = append(dst, "Content-Length: "...)
		dst = strconv.AppendInt(dst, req.ContentLength, 10)
		dst = append(dst, '\r', '\n')
	}
	if p.protocol != nil {
		dst = append(dst, "Connection: Upgrade\r\nUpgrade: "...)
		dst = append(dst, p.protocol...)
		dst = append(dst, '\r', '\n')
	}
	return append(dst, '\r', '\n')
}

// appendList appends the values of all fields of a kind, each with a comma
// behind it.
func appendList(dst []byte, req *http1.Request, kind http1.Kind) []byte {
	for i := range req.Fields {
		if f := &req.Fields[i]; f.Kind == kind && len(f.Value) > 0 {
			dst = append(dst, f.Value...)
			dst = append(dst, ',', ' ')
		}
	}
	return dst
}

// appendForwarded appends the field of RFC 7239 section 4, after the elements that a trusted source
// has sent.
func appendForwarded(dst []byte, req *http1.Request, p *headChanges, began bool) []byte {
	dst = append(dst, "Forwarded: "...)
	if began {
		dst = appendList(dst, req, http1.Forwarded)
	}
	if p.peer.Is6() {
		dst = append(dst, "for=\"["...)
		dst = p.peer.AppendTo(dst)
		dst = append(dst, "]\""...)
	} else {
		dst = append(dst, "for="...)
		dst = p.peer.AppendTo(dst)
	}
	if len(req.Host) > 0 {
		dst = append(dst, ";host=\""...) // a host's characters need no escape
		dst = append(dst, req.Host...)
		dst = append(dst, '"')
	}
	if p.http.Secure {
		return append(dst, ";proto=https\r\n"...)
	}
	return append(dst, ";proto=http\r\n"...)
}

// switchable reports whether the client's Upgrade is passed on to the server. Upgrades to TLS or to another version
// of HTTP are not, since they would hide later requests from the proxy. Any method may upgrade: kubectl exec and
// docker attach use POST.
func switchable(req *http1.Request) bool {
	p := req.Upgrade
	if len(p) == 0 || len(p) > 32 {
		return false
	}
	for _, c := range p {
		if c <= ' ' || c == ',' || c >= 0x7f {
			return false
		}
	}
	return !http1.EqualFold(p, "h2c") && !(len(p) >= 4 && (http1.EqualFold(p[:4], "http") || http1.EqualFold(p[:4], "tls/")))
}
