package auth

import (
	"crypto"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/step"
)

// Tokens says which tokens are accepted, and which claim names the user.
type Tokens struct {
	Keys       string             // the address of the issuer's keys
	PublicKeys []crypto.PublicKey // the issuer's keys themselves, in place of Keys
	Issuer     string             // empty: any issuer that signs with these keys
	Audience   []string           // one of them must be the token's, and * stands for any; empty: the token must have none
	Claim      string             // names the user
	Header     string             // tells the server the name
}

// JWT lets requests pass that have a token of a known issuer (RFC 6750 section 2.1, RFC 7519).
type JWT struct {
	Tokens
	keys *keySet

	mu     sync.Mutex
	proven map[credentials]identity
}

// identity is the user that a token names.
type identity struct {
	user  string
	until time.Time
}

// provenFor is how long a verified token is cached. The time is limited because its key may be withdrawn.
const provenFor = 5 * time.Minute

// NewJWT returns the step for tokens.
func NewJWT(t Tokens) *JWT {
	return &JWT{Tokens: t, proven: map[credentials]identity{}, keys: keysAt(t.Keys)}
}

// signatures lists the algorithms that use a public key. The others would need a shared secret.
var signatures = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// RFC 6750 section 3.
var (
	noToken  = step.Refusal{Status: http.StatusUnauthorized, Reason: wrong, Challenge: "Bearer"}
	badToken = step.Refusal{Status: http.StatusUnauthorized, Reason: wrong, Challenge: `Bearer error="invalid_token"`}
)

// Request implements [step.Step].
func (j *JWT) Request(r step.Request) step.Result {
	const scheme = "bearer "
	value, _ := r.Header("authorization")
	if len(value) <= len(scheme) || !http1.EqualFold(value[:len(scheme)], scheme) {
		return step.Result{Refusal: noToken}
	}
	token := strings.Trim(string(value[len(scheme):]), " ")
	c := proven.of("", token, "")
	j.mu.Lock()
	who, known := j.proven[c]
	j.mu.Unlock()
	if known && time.Now().Before(who.until) {
		return identified(who.user, j.Header)
	}
	return inTurn(func() (func() step.Result, step.Refusal) { return j.check(token, c) })
}

// check fetches the key for a token if necessary, and returns the function that verifies the token.
func (j *JWT) check(token string, c credentials) (verify func() step.Result, refused step.Refusal) {
	parsed, err := jwt.ParseSigned(token, signatures)
	if err != nil {
		return nil, badToken
	}
	keys, err := j.keysFor(parsed.Headers[0].KeyID)
	if err != nil {
		return nil, step.Refusal{Status: http.StatusServiceUnavailable, Reason: unanswered, RetryAfter: 1}
	}
	return func() step.Result {
		for _, k := range keys {
			if who, ok := j.verify(parsed, k); ok {
				j.remember(c, who)
				return identified(who.user, j.Header)
			}
		}
		return step.Result{Refusal: badToken}
	}, step.Refusal{}
}

// keysFor returns the keys that may have signed a token. Configured keys have no IDs, so all of them are tried.
func (j *JWT) keysFor(id string) ([]jose.JSONWebKey, error) {
	if j.Keys != "" {
		return j.keys.find(id)
	}
	keys := make([]jose.JSONWebKey, len(j.PublicKeys))
	for i, key := range j.PublicKeys {
		keys[i].Key = key
	}
	return keys, nil
}

func (j *JWT) verify(token *jwt.JSONWebToken, key jose.JSONWebKey) (identity, bool) {
	var claims jwt.Claims
	all := map[string]any{}
	if key.Algorithm != "" && key.Algorithm != token.Headers[0].Algorithm || token.Claims(key, &claims, &all) != nil {
		return identity{}, false
	}
	now := time.Now()
	expected := jwt.Expected{Issuer: j.Issuer, Time: now}
	if !j.isFor(claims.Audience) {
		return identity{}, false
	}
	user, _ := all[j.Claim].(string)
	// Many issuers let users choose their names, and a name with a line break could add a header field to the server's request.
	if claims.Expiry == nil || claims.ValidateWithLeeway(expected, jwt.DefaultLeeway) != nil || user == "" || strings.ContainsFunc(user, unicode.IsControl) {
		return identity{}, false
	}
	until := now.Add(provenFor)
	if end := claims.Expiry.Time(); end.Before(until) {
		until = end
	}
	return identity{user, until}, true
}

// isFor reports whether a token with an audience is meant for us. One that names others must be refused (RFC 7519
// section 4.1.3), since an issuer signs the tokens for all of its applications with the same keys.
func (j *JWT) isFor(audience jwt.Audience) bool {
	if len(j.Audience) == 0 {
		return len(audience) == 0
	}
	return slices.Contains(j.Audience, "*") || slices.ContainsFunc(j.Audience, audience.Contains)
}

func (j *JWT) remember(c credentials, who identity) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.proven) >= maxProven {
		for any := range j.proven {
			delete(j.proven, any)
			break
		}
	}
	j.proven[c] = who
}
