package auth

import (
	"bytes"
	"crypto"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/step"
)

// Tokens says which tokens are accepted, and which claim names the user.
type Tokens struct {
	Keys       string             // the address of the issuer's keys
	PublicKeys []crypto.PublicKey // the issuer's keys themselves, in place of Keys
	Secrets    [][]byte           // secrets that the issuer shares with us, in place of Keys and PublicKeys
	Cookie     string             // has the token; empty: Authorization has it
	Issuer     string             // empty: any issuer that signs with these keys
	Audience   []string           // one of them must be the token's, and * stands for any; empty: the token must have none
	Claim      string             // names the user
	Header     string             // tells the server the name
	Fields     []ClaimField       // tell the server other claims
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
	edits *step.Edits // tell the server about the user; never changed, since all requests with the token share them
	until time.Time
}

// provenFor is how long a verified token is cached. The time is limited because its key may be withdrawn.
const provenFor = 5 * time.Minute

// NewJWT returns the step for tokens.
func NewJWT(t Tokens) *JWT {
	return &JWT{Tokens: t, proven: map[credentials]identity{}, keys: keysAt(t.Keys)}
}

// A step accepts the algorithms of only one of these lists. Otherwise anyone could sign a token by HMAC, with a
// public key as the secret (RFC 8725 section 2.1).
var (
	withPublicKeys = []jose.SignatureAlgorithm{
		jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
	}
	withSecrets = []jose.SignatureAlgorithm{jose.HS256, jose.HS384, jose.HS512}
)

// RFC 6750 section 3.
var (
	noToken  = step.Refusal{Status: http.StatusUnauthorized, Reason: wrong, Challenge: "Bearer"}
	badToken = step.Refusal{Status: http.StatusUnauthorized, Reason: wrong, Challenge: `Bearer error="invalid_token"`}
)

// Request implements [step.Step].
func (j *JWT) Request(r step.Request) step.Result {
	token := j.tokenOf(r)
	if token == "" {
		return step.Result{Refusal: noToken}
	}
	c := proven.of("", token, "")
	j.mu.Lock()
	who, known := j.proven[c]
	j.mu.Unlock()
	if known && time.Now().Before(who.until) {
		return who.result()
	}
	return inTurn(func() (func() step.Result, step.Result) { return j.check(token, c) })
}

// tokenOf returns the token of a request, or "". It looks in only one place, which must occur only once: a server that
// reads the token again must not find one that was not verified.
func (j *JWT) tokenOf(r step.Request) string {
	if j.places(r.Fields()) > 1 {
		return ""
	}
	if j.Cookie != "" {
		value, _ := r.Cookie(j.Cookie)
		return string(value)
	}
	const scheme = "bearer "
	value, _ := r.Header("authorization")
	if len(value) <= len(scheme) || !http1.EqualFold(value[:len(scheme)], scheme) {
		return ""
	}
	return strings.Trim(string(value[len(scheme):]), " ")
}

// places counts the cookies or the header fields in which a token could be.
func (j *JWT) places(fields []http1.Field) (n int) {
	for i := range fields {
		switch f := &fields[i]; {
		case j.Cookie == "" && http1.EqualFold(f.Name, "authorization"):
			n++
		case j.Cookie != "" && http1.EqualFold(f.Name, "cookie"):
			for pair := range bytes.SplitSeq(f.Value, []byte(";")) {
				if name, _, _ := bytes.Cut(pair, []byte("=")); string(bytes.Trim(name, " \t")) == j.Cookie {
					n++
				}
			}
		}
	}
	return n
}

func (who identity) result() step.Result { return step.Result{User: who.user, RequestEdits: who.edits} }

// check fetches the key for a token if necessary, and returns the function that verifies the token.
func (j *JWT) check(token string, c credentials) (verify func() step.Result, refused step.Result) {
	algorithms := withPublicKeys
	if len(j.Secrets) > 0 {
		algorithms = withSecrets
	}
	parsed, err := jwt.ParseSigned(token, algorithms)
	if err != nil {
		return nil, step.Result{Refusal: badToken}
	}
	keys, err := j.keysFor(parsed.Headers[0].KeyID)
	if err != nil {
		return nil, noAnswer(err)
	}
	return func() step.Result {
		for _, k := range keys {
			if who, ok := j.verify(parsed, k); ok {
				j.remember(c, who)
				return who.result()
			}
		}
		return step.Result{Refusal: badToken}
	}, step.Result{}
}

// keysFor returns the keys that may have signed a token. Configured keys have no IDs, so all of them are tried.
func (j *JWT) keysFor(id string) ([]jose.JSONWebKey, error) {
	if j.Keys != "" {
		return j.keys.find(id)
	}
	var keys []jose.JSONWebKey
	for _, key := range j.PublicKeys {
		keys = append(keys, jose.JSONWebKey{Key: key})
	}
	for _, secret := range j.Secrets {
		keys = append(keys, jose.JSONWebKey{Key: secret})
	}
	return keys, nil
}

func (j *JWT) verify(token *jwt.JSONWebToken, key jose.JSONWebKey) (identity, bool) {
	var claims jwt.Claims
	var all claimSet
	if key.Algorithm != "" && key.Algorithm != token.Headers[0].Algorithm || token.Claims(key, &claims, &all) != nil {
		return identity{}, false
	}
	now := time.Now()
	expected := jwt.Expected{Issuer: j.Issuer, Time: now}
	if !j.isFor(claims.Audience) {
		return identity{}, false
	}
	user, _ := all.values[j.Claim].(string)
	if claims.Expiry == nil || claims.ValidateWithLeeway(expected, jwt.DefaultLeeway) != nil || user == "" || !arrivesUnchanged(user) {
		return identity{}, false
	}
	until := now.Add(provenFor)
	if end := claims.Expiry.Time(); end.Before(until) {
		until = end
	}
	edits := identified(user, j.Header).RequestEdits
	all.addTo(edits, j.Fields)
	return identity{user, edits, until}, true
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
