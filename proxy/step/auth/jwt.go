package auth

import (
	"bytes"
	"crypto/sha256"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// JWT lets requests pass that have a token of a known issuer (RFC 6750 section 2.1, RFC 7519).
type JWT struct {
	config.JWTAuth
	login
	keys       *keySet           // the issuer's keys at the address Keys
	configured []jose.JSONWebKey // the PublicKeys or the Secrets

	headers tokenHeaders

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
func NewJWT(c config.JWTAuth, userHeader string) *JWT {
	j := &JWT{JWTAuth: c, userHeader: userHeader, proven: map[credentials]identity{}, keys: keysAt(c.Keys)}
	public, _ := pemtext.PublicKeys(c.PublicKeys) // The cluster has accepted them. There are none with Keys.
	for _, key := range public {
		j.configured = append(j.configured, jose.JSONWebKey{Key: key})
	}
	for _, name := range slices.Sorted(maps.Keys(c.Secrets)) {
		j.configured = append(j.configured, jose.JSONWebKey{Key: []byte(c.Secrets[name])})
	}
	return j
}

// A step accepts the algorithms of only one of these lists. Otherwise anyone could sign a token by HMAC, with a
// public key as the secret (RFC 8725 section 2.1).
var (
	withPublicKeys = []jose.SignatureAlgorithm{
		jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
	}
	withSecrets = []jose.SignatureAlgorithm{jose.HS256, jose.HS384, jose.HS512}
)

// Request implements [step.Step].
func (j *JWT) Request(r step.Request) step.Result {
	if j.places(r.Fields()) > 1 { // A server that reads the token again must not find one that was not verified.
		return tokenRepeated.result()
	}
	token := j.tokenOf(r)
	if len(token) == 0 {
		return tokenMissing.result()
	}
	c := credentials(sha256.Sum256(token)) // Unlike a password, a token cannot be guessed from its hash.
	j.mu.Lock()
	who, known := j.proven[c]
	j.mu.Unlock()
	if known && time.Now().Before(who.until) {
		return who.result()
	}
	v := &verification{step: j, text: string(token), credentials: c}
	if len(token) <= maxOnLoop {
		if result, done := v.onLoop(); done {
			return result
		}
	}
	return await(v.offLoop)
}

// tokenOf returns a view of the token of a request, if it has one. It looks in only one place.
func (j *JWT) tokenOf(r step.Request) []byte {
	if j.Cookie != "" {
		value, _ := r.Cookie(j.Cookie)
		return value
	}
	const scheme = "bearer "
	value, _ := r.Header("authorization")
	if len(value) <= len(scheme) || !http1.EqualFold(value[:len(scheme)], scheme) {
		return nil
	}
	return bytes.Trim(value[len(scheme):], " ")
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

// identify checks the claims of a token whose signature has been verified, and returns its user.
func (j *JWT) identify(payload []byte) (identity, tokenError) {
	var all claimSet
	if all.UnmarshalJSON(payload) != nil {
		return identity{}, tokenMalformed
	}
	claims, err := all.registered()
	if err != nil {
		return identity{}, tokenMalformed
	}
	now := time.Now()
	if err := claims.ValidateWithLeeway(jwt.Expected{Issuer: j.Issuer, Time: now}, jwt.DefaultLeeway); err != nil {
		return identity{}, tokenErrorOf(err)
	}
	user := all.user(j.Claim)
	switch {
	case claims.Expiry == nil:
		return identity{}, noExpiry
	case !j.isFor(claims.Audience):
		return identity{}, wrongAudience
	case user == "":
		return identity{}, noUser
	case !arrivesUnchanged(user):
		return identity{}, unsafeUser
	}
	until := now.Add(provenFor)
	if end := claims.Expiry.Time(); end.Before(until) {
		until = end
	}
	edits := identified(user, j.userHeader).RequestEdits
	if j.forGuests && j.Cookie == "" { // Secrets removes a cookie.
		edits.Remove = slices.Clone(authorization)
	}
	all.addTo(edits, j.ClaimHeaders)
	return identity{user, edits, until}, ""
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
