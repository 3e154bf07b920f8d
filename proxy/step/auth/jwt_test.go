package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pharos-lb/pharos/cluster/config"
)

// issuer signs tokens, and publishes the keys for them.
type issuer struct {
	t      *testing.T
	public atomic.Pointer[[]any]
	asked  atomic.Int64
	down   atomic.Bool
	url    string
}

func newIssuer(t *testing.T, keys ...any) *issuer {
	i := &issuer{t: t}
	i.public.Store(&keys)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		i.asked.Add(1)
		if i.down.Load() {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"keys": *i.public.Load()})
	}))
	t.Cleanup(s.Close)
	i.url = s.URL + "/" + rand.Text() // An earlier test may have had the port, and its keys may still be known.
	return i
}

// published is a key as its issuer publishes it.
func published(id string, algorithm jose.SignatureAlgorithm, private crypto.Signer) jose.JSONWebKey {
	return jose.JSONWebKey{Key: private.Public(), KeyID: id, Algorithm: string(algorithm), Use: "sig"}
}

// token returns the value of Authorization for claims.
func token(t *testing.T, id string, algorithm jose.SignatureAlgorithm, key any, claims map[string]any) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, (&jose.SignerOptions{}).WithHeader("kid", id))
	if err != nil {
		t.Fatal(err)
	}
	text, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return "Bearer " + text
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// RFC 7519 sections 4.1 and 7.2, RFC 6750 section 2.1.
func TestTokens(t *testing.T) {
	one, other := must(rsa.GenerateKey(rand.Reader, 2048)), must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	_, third, _ := ed25519.GenerateKey(rand.Reader)
	forged := must(rsa.GenerateKey(rand.Reader, 2048))
	secret := []byte("a shared secret of 32 characters")
	i := newIssuer(
		t, published("one", jose.RS256, one), published("two", jose.ES256, other), published("three", jose.EdDSA, third),
		jose.JSONWebKey{Key: secret, KeyID: "shared"}, map[string]any{"kty": "new kind", "kid": "four"},
	)
	j := NewJWT(config.JWTAuth{Keys: i.url, Issuer: "https://login.example", Audience: []string{"api", "app"}, Claim: "sub"}, "X-User")
	soon := time.Now().Add(time.Hour).Unix()
	// with returns good claims with changes; nil: without it.
	with := func(changes map[string]any) map[string]any {
		c := map[string]any{"iss": "https://login.example", "aud": "api", "sub": "alice", "exp": soon}
		for name, value := range changes {
			if c[name] = value; value == nil {
				delete(c, name)
			}
		}
		return c
	}
	good := token(t, "one", jose.RS256, one, with(nil))
	changed, at := []byte(good), len(good)-9
	if changed[at] = 'A'; good[at] == 'A' {
		changed[at] = 'B'
	}
	for _, tt := range []struct {
		name, authorization, want string
		slow                      bool
	}{
		{"no token", "", "unauthorized", false},
		{"a password", basic("alice", "a"), "unauthorized", false},
		{"RS256", good, "alice", true},
		{"it is remembered", good, "alice", false},
		{"ES256", token(t, "two", jose.ES256, other, with(map[string]any{"aud": []string{"x", "app"}})), "alice", false},
		{"EdDSA", token(t, "three", jose.EdDSA, third, with(nil)), "alice", false},
		{"another's signature", token(t, "one", jose.RS256, forged, with(nil)), "unauthorized", true},
		{"another algorithm than the key's", token(t, "one", jose.PS256, one, with(nil)), "unauthorized", true},
		{"a secret that is published", token(t, "shared", jose.HS256, secret, with(nil)), "unauthorized", false},
		{"no signature (alg none)", "Bearer eyJhbGciOiJub25lIn0." + strings.Split(good, ".")[1] + ".", "unauthorized", false},
		{"a changed token", string(changed), "unauthorized", true},
		{"nonsense", "Bearer x", "unauthorized", false},
		{"an expired one (4.1.4)", token(t, "one", jose.RS256, one, with(map[string]any{"exp": time.Now().Add(-time.Hour).Unix()})), "unauthorized", false},
		{"one that never expires", token(t, "one", jose.RS256, one, with(map[string]any{"exp": nil})), "unauthorized", false},
		{"a later one (4.1.5)", token(t, "one", jose.RS256, one, with(map[string]any{"nbf": soon})), "unauthorized", false},
		{"of another issuer (4.1.1)", token(t, "one", jose.RS256, one, with(map[string]any{"iss": "https://evil.example"})), "unauthorized", false},
		{"for another audience (4.1.3)", token(t, "one", jose.RS256, one, with(map[string]any{"aud": "shop"})), "unauthorized", false},
		{"for a name that would add a field", token(t, "one", jose.RS256, one, with(map[string]any{"sub": "alice\r\nX-Role: admin"})), "unauthorized", false},
		{"for a name that a server takes for another", token(t, "one", jose.RS256, one, with(map[string]any{"sub": "admin "})), "unauthorized", false},
		{"for a name with a space in it", token(t, "one", jose.RS256, one, with(map[string]any{"sub": "Ann Lee"})), "Ann Lee", false},
		{"for nobody", token(t, "one", jose.RS256, one, with(map[string]any{"sub": nil})), "unauthorized", false},
	} {
		if got, slow := ask(t, j, tt.authorization); got != tt.want || slow != tt.slow {
			t.Errorf("%s: %s, checked %v, want %s, %v", tt.name, got, slow, tt.want, tt.slow)
		}
	}
	if n := i.asked.Load(); n > 2 {
		t.Errorf("the keys were fetched %d times", n)
	}
}

func TestKeysAreRotated(t *testing.T) {
	old, fresh := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	claims := map[string]any{"sub": "alice", "exp": time.Now().Add(time.Hour).Unix()}
	i := newIssuer(t, published("old", jose.ES256, old))
	j := NewJWT(config.JWTAuth{Keys: i.url, Claim: "sub"}, "X-User")
	// later lets the time pass in which the keys are not fetched again.
	later := func() { j.keys.pass(fetchEvery) }
	i.down.Store(true)
	if got, _ := ask(t, j, token(t, "old", jose.ES256, old, claims)); got != "auth-unanswered" {
		t.Errorf("without any keys: %s", got)
	}
	i.down.Store(false)
	later()
	if got, _ := ask(t, j, token(t, "old", jose.ES256, old, claims)); got != "alice" {
		t.Errorf("with the first key: %s", got)
	}
	i.public.Store(&[]any{published("new", jose.ES256, fresh)})
	later()
	if got, _ := ask(t, j, token(t, "new", jose.ES256, fresh, claims)); got != "alice" {
		t.Errorf("with a new key: %s", got)
	}
	if got, _ := ask(t, j, token(t, "old", jose.ES256, old, claims)); got != "unauthorized" {
		t.Errorf("with a key that was withdrawn: %s", got)
	}
	i.down.Store(true)
	later()
	if got, _ := ask(t, j, token(t, "none", jose.ES256, old, claims)); got != "unauthorized" {
		t.Errorf("with a key that nobody knows: %s", got)
	}
	if got, _ := ask(t, j, token(t, "new", jose.ES256, fresh, claims)); got != "alice" {
		t.Errorf("while the issuer is down: %s", got)
	}
}

// Each change of a listener makes its steps again.
func TestKeysOutlastAChangeWhileTheIssuerIsDown(t *testing.T) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	good := token(t, "a", jose.ES256, key, map[string]any{"sub": "alice", "exp": time.Now().Add(time.Hour).Unix()})
	i := newIssuer(t, published("a", jose.ES256, key))
	before := NewJWT(config.JWTAuth{Keys: i.url, Claim: "sub"}, "X-User")
	ask(t, before, good)
	i.down.Store(true)
	for _, j := range []*JWT{NewJWT(before.JWTAuth, "X-User"), before} {
		if got, _ := ask(t, j, good); got != "alice" {
			t.Errorf("the result is %s", got)
		}
	}
}

func TestConfiguredKeysVerifyTokensWithAnyKeyID(t *testing.T) {
	first, forged := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	public, second, _ := ed25519.GenerateKey(rand.Reader)
	j := NewJWT(config.JWTAuth{PublicKeys: inPEM(first.Public(), public), Claim: "sub"}, "X-User")
	claims := map[string]any{"sub": "alice", "exp": time.Now().Add(time.Hour).Unix()}
	for _, tt := range []struct{ name, authorization, want string }{
		{"the first key", token(t, "", jose.ES256, first, claims), "alice"},
		{"the second key, with an ID", token(t, "2026", jose.EdDSA, second, claims), "alice"},
		{"another key", token(t, "", jose.ES256, forged, claims), "unauthorized"},
		{"the public key as a shared secret", token(t, "", jose.HS256, []byte(public), claims), "unauthorized"},
	} {
		if got, _ := ask(t, j, tt.authorization); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func inPEM(keys ...crypto.PublicKey) (text string) {
	for _, key := range keys {
		text += string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: must(x509.MarshalPKIXPublicKey(key))}))
	}
	return text
}
