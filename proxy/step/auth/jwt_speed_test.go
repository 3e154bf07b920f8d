package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	josejson "github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pharos-lb/pharos/cluster/config"
)

func TestRegisteredClaimsAreReadAsByGoJOSE(t *testing.T) {
	payloads := []string{
		`{}`, ` { "exp" : 1 , "iss" : "a" } `, `[]`, `"a"`, ``, `{`, `{"exp":1`, `{"exp":1}{}`, `{"exp":1}x`, `{"exp":1,}`, `{"EXP":1}`,
		`{"exp":1,"exp":2}`, `{"exp":1,"\u0065xp":2}`, `{"x":1,"x":2}`, `{"x":null,"x":2}`, `{"x":{"a":1,"a":2}}`, `{"x":[1,}`, `{"\u0065xp":1}`,
	}
	for _, name := range []string{"iss", "aud", "exp", "nbf", "iat", "x"} {
		for _, value := range []string{`null`, `true`, `1`, `-1.5e3`, `1e99`, `"1"`, `""`, `"a\u00e9\n"`, `"\ud800"`, "\"a\xff\"", `[]`, `["a","b"]`, `["a",1]`, `{}`} {
			payloads = append(payloads, fmt.Sprintf(`{"pad":%q,%q:%s}`, strings.Repeat("x", len(payloads)*50), name, value))
		}
	}
	for _, payload := range payloads {
		var want, got jwt.Claims
		wantErr := josejson.Unmarshal([]byte(payload), &want)
		var all claimSet
		err := all.UnmarshalJSON([]byte(payload))
		if err == nil {
			got, err = all.registered()
		}
		if (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v; want %+v, %v", payload[max(0, len(payload)-40):], got, err, want, wantErr)
		}
	}
}

func TestOnlyShortHMACTokensAreVerifiedOnTheEventLoop(t *testing.T) {
	secret := rand.Text() + rand.Text()
	j := NewJWT(config.JWTAuth{Secrets: map[string]config.Secret{"a": config.Secret(secret)}, Claim: "sub"}, "X-User")
	for pad, want := range map[int]bool{0: false, maxOnLoop: true} {
		claims := map[string]any{"sub": "ann", "exp": time.Now().Add(time.Hour).Unix(), "pad": strings.Repeat("x", pad)}
		if who, slow := ask(t, j, token(t, "", jose.HS256, []byte(secret), claims)); who != "ann" || slow != want {
			t.Errorf("with %d more bytes: %s, waited %v", pad, who, slow)
		}
	}
}

func TestOnlyQuickKeysAreTriedOnTheEventLoop(t *testing.T) {
	ec := func(c elliptic.Curve) crypto.Signer { return must(ecdsa.GenerateKey(c, rand.Reader)) }
	p256 := ec(elliptic.P256())
	for _, tt := range []struct {
		name      string
		algorithm jose.SignatureAlgorithm
		keys      []crypto.Signer // The last one signs.
		slow      bool
	}{
		{"RSA-2048", jose.RS256, []crypto.Signer{must(rsa.GenerateKey(rand.Reader, 2048))}, false},
		{"RSA-3072", jose.RS256, []crypto.Signer{must(rsa.GenerateKey(rand.Reader, 3072))}, true},
		{"P-256", jose.ES256, []crypto.Signer{p256}, false},
		{"P-384", jose.ES384, []crypto.Signer{ec(elliptic.P384())}, true},
		{"two keys", jose.ES256, []crypto.Signer{ec(elliptic.P256()), p256}, false},
		{"three keys", jose.ES256, []crypto.Signer{ec(elliptic.P256()), ec(elliptic.P256()), p256}, true},
	} {
		claims := map[string]any{"sub": "ann", "exp": time.Now().Add(time.Hour).Unix()}
		if who, slow := ask(t, trusting(tt.keys...), token(t, "", tt.algorithm, tt.keys[len(tt.keys)-1], claims)); who != "ann" || slow != tt.slow {
			t.Errorf("%s: %s, waited %v", tt.name, who, slow)
		}
	}
}

// Each token is a valid one with one byte changed, removed or added, or with a part of another valid token.
func TestACachedHeaderChangesNoVerdict(t *testing.T) {
	key, stranger := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	sign := func(id, user string, key any) string {
		return token(t, id, jose.ES256, key, map[string]any{"sub": user, "exp": time.Now().Add(time.Hour).Unix()})
	}
	ann, bob, forged := sign("a", "ann", key), sign("a", "bob", key), sign("b", "eve", stranger)
	a, b := strings.Split(ann, "."), strings.Split(bob, ".")
	tokens := []string{
		bob, forged, sign("a", "eve", stranger), a[0], a[0] + ".", a[0] + "..", a[0] + ".." + a[2], ann + ".", ann + "=",
		a[0] + "." + b[1], a[0] + "." + b[1] + ".", a[0] + "." + b[1] + "." + a[2], a[0] + "." + a[1] + "." + b[2],
	}
	for i := len("Bearer "); i < len(bob); i++ {
		tokens = append(tokens, bob[:i]+"A"+bob[i+1:], bob[:i]+bob[i+1:], bob[:i]+"."+bob[i:])
	}
	warm := trusting(key)
	if who, _ := ask(t, warm, ann); who != "ann" || warm.headers.added.Load() != 1 {
		t.Fatalf("%s, with %d cached headers", who, warm.headers.added.Load())
	}
	for _, text := range tokens {
		got, want := warm.Request(request{authorization: text}), trusting(key).Request(request{authorization: text})
		if !reflect.DeepEqual(got, want) || want.User != "" && want.User != "bob" {
			t.Errorf("%s: %+v, want %+v", text, got, want)
		}
	}
	if header, _, _ := strings.Cut(forged[len("Bearer "):], "."); warm.headers.find(header) != nil {
		t.Error("the header of a forged token is cached")
	}
}

func BenchmarkNewTokens(b *testing.B) {
	secret := rand.Text() + rand.Text()
	for _, bb := range []struct {
		algorithm jose.SignatureAlgorithm
		key       any
		groups    int
	}{
		{jose.HS256, []byte(secret), 0},
		{jose.HS256, []byte(secret), 50},
		{jose.RS256, must(rsa.GenerateKey(rand.Reader, 2048)), 0},
		{jose.ES256, must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), 0},
	} {
		b.Run(fmt.Sprintf("%s/%d groups", bb.algorithm, bb.groups), func(b *testing.B) {
			j := NewJWT(config.JWTAuth{Secrets: map[string]config.Secret{"a": config.Secret(secret)}, Claim: "sub", Audience: []string{"shop"}}, "X-User")
			if key, ok := bb.key.(crypto.Signer); ok {
				j = trusting(key)
				j.Audience = []string{"shop"}
			}
			signer := must(jose.NewSigner(jose.SigningKey{Algorithm: bb.algorithm, Key: bb.key}, (&jose.SignerOptions{}).WithType("JWT")))
			r := request{authorization: "Bearer " + must(jwt.Signed(signer).Claims(map[string]any{
				"iss": "https://login.example", "aud": "shop", "sub": "ann", "exp": time.Now().Add(time.Hour).Unix(),
				"groups": strings.Fields(strings.Repeat("/departments/team-10 ", bb.groups)),
			}).Serialize())}
			b.ReportAllocs()
			for b.Loop() {
				clear(j.proven)
				result := j.Request(r)
				if result.Wait != nil {
					result = result.Wait(b.Context())(r)
				}
				if result.User != "ann" {
					b.Fatal(result)
				}
			}
		})
	}
}

// trusting returns a step that has the public halves of some keys.
func trusting(keys ...crypto.Signer) *JWT {
	j := NewJWT(config.JWTAuth{Claim: "sub"}, "X-User")
	for _, key := range keys {
		j.configured = append(j.configured, jose.JSONWebKey{Key: key.Public()})
	}
	return j
}
