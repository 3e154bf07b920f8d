package auth

import (
	"cmp"
	"encoding/base64"
	"strings"
	"sync/atomic"

	"github.com/go-jose/go-jose/v4"
)

// signedToken is a token in the compact form (RFC 7515 section 7.1), whose signature has not been verified yet.
type signedToken struct {
	header             *tokenHeader
	payload, signature []byte
}

// tokenHeader is the header of tokens, as go-jose has parsed it. It is never changed.
type tokenHeader struct {
	jose.Signature
	text string // as in the token
}

// signedWith reports whether a key has signed the header and the payload.
func (t signedToken) signedWith(key *jose.JSONWebKey) bool {
	signature := t.header.Signature
	signature.Signature = t.signature
	return jose.JSONWebSignature{Signatures: []jose.Signature{signature}}.DetachedVerify(t.payload, key) == nil
}

// tokenHeaders caches the headers of recent tokens. All tokens of one key have the same header, and parsing it takes
// longer than an HMAC. Only verified tokens add to it, so a stranger cannot evict a header.
type tokenHeaders struct {
	recent [8]atomic.Pointer[tokenHeader]
	added  atomic.Uint32
}

func (h *tokenHeaders) find(text string) *tokenHeader {
	for i := range h.recent {
		if header := h.recent[i].Load(); header != nil && header.text == text {
			return header
		}
	}
	return nil
}

// remember caches the header of a token whose signature is valid.
func (h *tokenHeaders) remember(t signedToken) {
	if h.find(t.header.text) == nil {
		h.recent[h.added.Add(1)%uint32(len(h.recent))].Store(t.header)
	}
}

// parse parses a token. Each call must have the same algorithms.
func (h *tokenHeaders) parse(token string, algorithms []jose.SignatureAlgorithm) (signedToken, error) {
	text, rest, _ := strings.Cut(token, ".")
	if payload, signature, ok := strings.Cut(rest, "."); ok {
		if t := (signedToken{header: h.find(text)}); t.header != nil {
			var errPayload, errSignature error
			t.payload, errPayload = base64.RawURLEncoding.DecodeString(payload)
			t.signature, errSignature = base64.RawURLEncoding.DecodeString(signature)
			return t, cmp.Or(errPayload, errSignature)
		}
	}
	parsed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return signedToken{}, err
	}
	header := &tokenHeader{Signature: parsed.Signatures[0], text: strings.Clone(text)}
	return signedToken{header, parsed.UnsafePayloadWithoutVerification(), header.Signature.Signature}, nil
}
