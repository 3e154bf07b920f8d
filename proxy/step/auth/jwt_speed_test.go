package auth

import (
	"crypto/rand"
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

func BenchmarkNewTokens(b *testing.B) {
	secret := rand.Text() + rand.Text()
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: []byte(secret)}, (&jose.SignerOptions{}).WithType("JWT")))
	for _, groups := range []int{0, 50} {
		b.Run(fmt.Sprint(groups, " groups"), func(b *testing.B) {
			j := NewJWT(config.JWTAuth{Secrets: map[string]config.Secret{"a": config.Secret(secret)}, Claim: "sub", Audience: []string{"shop"}}, "X-User")
			r := request{authorization: "Bearer " + must(jwt.Signed(signer).Claims(map[string]any{
				"iss": "https://login.example", "aud": "shop", "sub": "ann", "exp": time.Now().Add(time.Hour).Unix(),
				"groups": strings.Fields(strings.Repeat("/departments/team-10 ", groups)),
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
