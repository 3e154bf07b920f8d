package step

import (
	"cmp"
	"strconv"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
)

// Redirect is a step that redirects to another URL. Empty parts are taken from the request.
type Redirect struct {
	Status int    // 301, 302, 303, 307 or 308
	Scheme string // http or https
	Host   string
	// Port is the port of the new URL. With 0, the request's port is kept, unless the scheme or host changes: then
	// the URL has no port.
	Port   uint16
	Path   string // replaces the path, or only its Prefix
	Prefix string // the route's path, if Path replaces that alone

	Headers []http1.Field // added to the response

	Texts *Texts // texts with variables; nil: there are none
}

// Request implements [Step].
func (d *Redirect) Request(r Request) Result {
	a := r.Answer(d.Status)
	a.AddBytes("Location", d.appendLocation(r.Scratch(), r))
	a.Fields = append(a.Fields, d.Headers...)
	d.Texts.addTo(a, r)
	return Result{Answer: a}
}

// appendLocation appends the value of Location (RFC 9110 section 10.2.2).
func (d *Redirect) appendLocation(dst []byte, r Request) []byte {
	came, own, port := "http", "80", r.Port()
	if r.Secure() {
		came, own = "https", "443"
	}
	scheme := cmp.Or(d.Scheme, came)
	dst = append(dst, scheme...)
	dst = append(dst, "://"...)
	at := len(dst)
	dst = append(dst, d.Host...)
	var f filling
	if d.Texts != nil {
		f = d.Texts.filling(r)
		dst = f.appendHost(dst, d.Texts.Host)
	}
	other := len(dst) > at
	if !other {
		dst = append(dst, r.Host()...)
	}
	if len(dst) == at && scheme != came {
		dst = AppendVIP(dst, r)
	}
	switch {
	case len(dst) == at && scheme == came:
		dst = dst[:at-len(scheme)-len("://")] // the client names no host, as in HTTP/1.0, and stays where it is
	case d.Port != 0:
		dst = append(dst, ':')
		dst = strconv.AppendUint(dst, uint64(d.Port), 10)
	case !other && scheme == came && len(port) > 0 && string(port) != own:
		dst = append(dst, ':')
		dst = append(dst, port...)
	}
	if d.Texts != nil && len(d.Texts.Path) > 0 {
		return f.appendRewritten(dst, d.Texts.Path, d.Prefix)
	}
	switch {
	case d.Path == "":
		dst = append(dst, r.Path()...)
	case d.Prefix != "":
		dst = appendReplaced(dst, d.Prefix, d.Path, r)
	default:
		dst = append(dst, d.Path...)
	}
	if q := r.Query(); len(q) > 0 {
		dst = append(dst, '?')
		dst = append(dst, q...)
	}
	return dst
}

// AppendVIP appends the VIP in the form of a host. It stands for the host of a request that names none, as HTTP/1.0
// allows (RFC 9112 section 3.3).
func AppendVIP(dst []byte, r Request) []byte {
	vip := r.VIP()
	if vip.Is6() {
		return append(vip.AppendTo(append(dst, '[')), ']')
	}
	return vip.AppendTo(dst)
}
