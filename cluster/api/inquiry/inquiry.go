// Package inquiry parses the HTTP request that "pharos explain" asks about, and groups the requests that a
// configuration would send elsewhere. It does no I/O.
package inquiry

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/idna"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// Request describes a request. The caller wants to know what the nodes would do with it.
type Request struct {
	Scheme string // http or https; empty: whatever the listener speaks
	Name   string // the host, as the client names it in its TLS handshake
	From   netip.Addr
	// To is what the client connects to. The zero address stands for any. Port 0 stands for 443, or for 80 if no
	// listener has that.
	To    netip.AddrPort
	Head  []byte // This is the head of the request in HTTP/1.1 format.
	Owner string // The answer has only what this owner may see. Empty: everything.
}

// nobody is a client that does not exist (RFC 5737).
var nobody = netip.AddrFrom4([4]byte{192, 0, 2, 1})

// Parse reads a request as people type it: with or without a scheme, and with any characters in its host and path.
func Parse(r *pharosv1.ExplainPathRequest) (Request, error) {
	q, err := parse(r)
	if err != nil {
		return Request{}, status.Error(codes.InvalidArgument, err.Error())
	}
	q.Owner = r.GetOwner()
	return q, nil
}

func parse(r *pharosv1.ExplainPathRequest) (q Request, err error) {
	scheme, rest, said := strings.Cut(strings.TrimSpace(r.GetUrl()), "://")
	if !said || strings.ContainsAny(scheme, "/?#") { // an address may also stand in a parameter
		scheme, rest = "", strings.TrimSpace(r.GetUrl())
	}
	switch q.Scheme = strings.ToLower(scheme); q.Scheme {
	case "", "http", "https":
	case "ws", "wss":
		q.Scheme = "http" + strings.TrimPrefix(q.Scheme, "ws")
	default:
		return q, fmt.Errorf("the URL %s has the scheme %q: it must be http or https", r.GetUrl(), scheme)
	}
	rest, _, _ = strings.Cut(rest, "#") // clients keep it to themselves
	authority, target := rest, "/"
	if i := strings.IndexAny(rest, "/?"); i >= 0 {
		authority, target = rest[:i], rest[i:]
	}
	if target[0] != '/' {
		target = "/" + target
	}
	user := ""
	if i := strings.LastIndexByte(authority, '@'); i >= 0 {
		user, authority = authority[:i], authority[i+1:]
	}
	host, port, err := hostAndPort(authority)
	if err != nil {
		return q, fmt.Errorf("the URL %q %w", r.GetUrl(), err)
	}
	if q.From, err = clientAddress(r.GetFrom()); err != nil {
		return q, err
	}
	if q.To, err = connectedTo(r.GetTo(), host, port, q.Scheme); err != nil {
		return q, err
	}
	q.Name = strings.Trim(host, "[]")
	if port != 0 && port != defaultPort(q.Scheme) {
		host += ":" + strconv.Itoa(int(port))
	}
	q.Head, err = headOf(r, host, target, user)
	return q, err
}

func defaultPort(scheme string) uint16 {
	switch scheme {
	case "http":
		return 80
	case "https":
		return 443
	}
	return 0
}

// hostAndPort reads an authority. IPv6 addresses need no brackets if they have no port, and names may have any letters
// (RFC 5891).
func hostAndPort(authority string) (host string, port uint16, err error) {
	if a, err := netip.ParseAddr(authority); err == nil && a.Is6() {
		return "[" + a.String() + "]", 0, nil
	}
	host, text := authority, ""
	if i := strings.LastIndexByte(authority, ':'); i >= 0 && !strings.Contains(authority[i:], "]") {
		host, text = authority[:i], authority[i+1:]
	}
	if text != "" {
		n, err := strconv.ParseUint(text, 10, 16)
		if err != nil || n == 0 {
			return "", 0, fmt.Errorf("has the port %q: it must be 1 to 65535", text)
		}
		port = uint16(n)
	}
	if inner, bracketed := strings.CutPrefix(host, "["); bracketed {
		a, err := netip.ParseAddr(strings.TrimSuffix(inner, "]"))
		if err != nil || !a.Is6() || !strings.HasSuffix(inner, "]") {
			return "", 0, fmt.Errorf("has the host %s, which is not an IPv6 address", host)
		}
		return host, port, nil
	}
	if host == "" {
		return "", 0, fmt.Errorf("has no host: write it as in https://api.example.com/v1/x")
	}
	if slices.ContainsFunc([]byte(host), func(c byte) bool { return c >= 0x80 }) {
		ascii, err := idna.Lookup.ToASCII(host)
		if err != nil {
			return "", 0, fmt.Errorf("has the host %s, which is not a valid name: %w", host, err)
		}
		host = ascii
	}
	if strings.ContainsFunc(host, func(c rune) bool { return c <= ' ' || c == 0x7f || strings.ContainsRune("\"<>\\^`{|}", c) }) {
		return "", 0, fmt.Errorf("has the host %q, which is not a valid name", host)
	}
	return host, port, nil
}

func clientAddress(text string) (netip.Addr, error) {
	if text == "" {
		return nobody, nil
	}
	a, err := netip.ParseAddr(strings.Trim(text, "[]"))
	if err != nil {
		if ap, portErr := netip.ParseAddrPort(text); portErr == nil {
			return ap.Addr().Unmap(), nil // The port does not matter.
		}
		return a, fmt.Errorf("the client %q is not an IP address: write it as in 192.0.2.7", text)
	}
	return a.Unmap().WithZone(""), nil
}

// connectedTo returns what the client connects to.
func connectedTo(text, host string, port uint16, scheme string) (netip.AddrPort, error) {
	port = cmp.Or(port, defaultPort(scheme))
	if text == "" {
		a, _ := netip.ParseAddr(strings.Trim(host, "[]")) // zero for a name, whose address may be that of any VIP
		return netip.AddrPortFrom(a, port), nil
	}
	if a, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return netip.AddrPortFrom(a, port), nil
	}
	to, err := netip.ParseAddrPort(text)
	if err != nil || to.Port() == 0 {
		return to, fmt.Errorf("%q is not the address of a VIP: write it as in 198.51.100.1:443", text)
	}
	return to, nil
}

// usualMethods are also understood in lower case.
var usualMethods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"}

// headOf writes the head of the request.
func headOf(r *pharosv1.ExplainPathRequest, host, target, user string) ([]byte, error) {
	method := cmp.Or(strings.TrimSpace(r.GetMethod()), http.MethodGet)
	if upper := strings.ToUpper(method); slices.Contains(usualMethods, upper) {
		method = upper
	}
	if strings.ContainsFunc(method, func(c rune) bool { return c <= ' ' || c >= 0x7f }) {
		return nil, fmt.Errorf("%q is not an HTTP method, such as GET or POST", method)
	}
	var fields strings.Builder
	authorized := false
	for _, line := range r.GetHeaders() {
		name, value, found := strings.Cut(line, ":")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		switch {
		case !found || name == "":
			return nil, fmt.Errorf("%q is not a header field: write it as in \"Cookie: beta=1\"", line)
		case strings.ContainsAny(line, "\r\n\x00"):
			return nil, fmt.Errorf("the header field %q has a line break in it: give each field separately", name)
		case strings.EqualFold(name, "host"):
			host = value
			continue
		}
		authorized = authorized || strings.EqualFold(name, "authorization")
		fmt.Fprintf(&fields, "%s: %s\r\n", name, value)
	}
	if user != "" && !authorized {
		if plain, err := url.PathUnescape(user); err == nil { // as browsers and curl do
			user = plain
		}
		fmt.Fprintf(&fields, "Authorization: Basic %s\r\n", base64.StdEncoding.EncodeToString([]byte(user)))
	}
	return fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: %s\r\n%s\r\n", method, escaped(target), host, &fields), nil
}

// escaped encodes what no client sends in a target as it is.
func escaped(target string) string {
	var b strings.Builder
	for _, c := range []byte(target) {
		if c <= ' ' || c >= 0x7f || c == '"' || c == '<' || c == '>' {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}
