package auth

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Sessions describes the cookies of the platform's logins in all listeners. Browsers send a cookie to every port of a host, and
// often to a whole domain.
type Sessions struct {
	cookies       []string
	servers       []string // the URLs of the platform's authentication servers
	unnamedCookie bool     // One of the servers gets all cookies, so any of them may be its session.
}

// SessionsOf returns the Sessions of the platform's logins.
func SessionsOf(listeners []config.Listener) (s Sessions) {
	seen := map[*config.Auth]bool{}
	add := func(a *config.Auth, owner string) {
		if owner != "" || !a.On() || seen[a] {
			return
		}
		seen[a] = true
		if a.JWT != nil && a.JWT.Cookie != "" {
			s.cookies = append(s.cookies, a.JWT.Cookie)
		}
		if f := a.Forward; f != nil {
			q := newQuestion(*f)
			s.cookies = append(s.cookies, variablesIn(f.RequestHeaders, variable.Cookie)...)
			s.servers = append(s.servers, f.URL)
			s.unnamedCookie = s.unnamedCookie || q.gets("cookie", f.RequestHeaders)
		}
	}
	for i := range listeners {
		l := &listeners[i]
		add(l.Auth, l.Owner)
		for j := range l.Routes {
			add(l.Routes[j].Auth, l.Routes[j].Owner)
		}
	}
	s.cookies = slices.Compact(slices.Sorted(slices.Values(s.cookies)))
	s.servers = slices.Compact(slices.Sorted(slices.Values(s.servers)))
	return s
}

// An authentication server does not say which cookie is its session. Unless the configuration names it, a guest therefore gets
// only the cookies that it knows anyway, since it has set them. Each of these comes with a receipt: a second cookie with the same
// attributes, and with a hash of the first. A receipt needs no key, because only those who know a cookie can compute it.

const (
	receiptSuffix = ".pharos"
	// shortestSession is the length of 64 bits in base64, the least entropy that OWASP allows for a session ID. Shorter values
	// need no receipt, so the preferences that scripts set still pass.
	shortestSession = 11
)

// cookie is one name and value of a Cookie or Set-Cookie field, without white space (RFC 6265 section 5.2).
type cookie struct{ name, value []byte }

func parseCookie(pair []byte) cookie {
	name, value, found := bytes.Cut(pair, []byte("="))
	if !found {
		name, value = nil, name
	}
	return cookie{bytes.Trim(name, " \t"), bytes.Trim(value, " \t")}
}

// isPartOf reports whether the cookie has a name, or is a numbered piece of that long cookie, such as NAME_0, NAME.1 or NAMEC2.
func (c cookie) isPartOf(name string) bool {
	rest, found := bytes.CutPrefix(c.name, []byte(name))
	separator := bytes.TrimRight(rest, "0123456789")
	return found && (len(separator) == 0 || len(separator) == 1 && len(rest) > 1)
}

func (c cookie) isReceipt() bool { return bytes.HasSuffix(c.name, []byte(receiptSuffix)) }

func (c cookie) needsReceipt() bool { return len(c.value) >= shortestSession && !c.isReceipt() }

// hash returns the value of the cookie's receipt.
func (c cookie) hash() string {
	sum := sha256.Sum256(slices.Concat(c.name, []byte("="), c.value))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// withReceipts removes the pairs of a Cookie field that lack their receipts.
func withReceipts(pairs [][]byte) [][]byte {
	hashes := map[string]bool{}
	for _, pair := range pairs {
		if c := parseCookie(pair); c.isReceipt() {
			hashes[string(c.value)] = true
		}
	}
	return slices.DeleteFunc(pairs, func(pair []byte) bool {
		c := parseCookie(pair)
		return c.needsReceipt() && !hashes[c.hash()]
	})
}

// AppendReceipts implements [step.Withholder].
func (s *Secrets) AppendReceipts(fields, foreign []http1.Field) []http1.Field {
	if !s.unnamedCookie {
		return fields
	}
	for _, f := range fields {
		if !http1.EqualFold(f.Name, "set-cookie") {
			continue
		}
		pair, _, _ := bytes.Cut(f.Value, []byte(";"))
		c := parseCookie(pair)
		if c.isReceipt() || slices.ContainsFunc(foreign, func(other http1.Field) bool { return bytes.Equal(other.Value, f.Value) }) {
			continue
		}
		f.Value = slices.Concat(c.name, []byte(receiptSuffix+"="+c.hash()), f.Value[len(pair):])
		if !c.needsReceipt() { // It may delete or replace a cookie that has one. The last Max-Age counts (RFC 6265 section 5.3).
			f.Value = append(f.Value, "; Max-Age=0"...)
		}
		fields = append(fields, f)
	}
	return fields
}
