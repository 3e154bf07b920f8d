package auth

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"slices"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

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
		if c.needsReceipt() && !slices.ContainsFunc(foreign, func(other http1.Field) bool { return bytes.Equal(other.Value, f.Value) }) {
			f.Value = slices.Concat(c.name, []byte(receiptSuffix+"="+c.hash()), f.Value[len(pair):])
			fields = append(fields, f)
		}
	}
	return fields
}
