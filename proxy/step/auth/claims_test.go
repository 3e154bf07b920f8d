package auth

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

func newSecret() []byte { return []byte(rand.Text() + rand.Text() + rand.Text()) }

// RFC 7518 section 3.2.
func TestSharedSecretsVerifyTokens(t *testing.T) {
	old, fresh := newSecret()[:32], newSecret()
	_, private, _ := ed25519.GenerateKey(rand.Reader)
	j := NewJWT(config.JWTAuth{Secrets: secrets(old, fresh), Claim: "sub"}, "X-User")
	claims := map[string]any{"sub": "alice", "exp": time.Now().Add(time.Hour).Unix()}
	good := token(t, "", jose.HS256, old, claims)
	for _, tt := range []struct{ name, authorization, want string }{
		{"the first secret", good, "alice"},
		{"the second secret, with a longer hash", token(t, "2027", jose.HS512, fresh, claims), "alice"},
		{"another secret", token(t, "", jose.HS256, newSecret(), claims), "unauthorized"},
		{"a private key", token(t, "", jose.EdDSA, private, claims), "unauthorized"},
		{"no signature", "Bearer eyJhbGciOiJub25lIn0." + strings.Split(good, ".")[1] + ".", "unauthorized"},
	} {
		if got, _ := ask(t, j, tt.authorization); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// withCookie is a request with one cookie.
type withCookie struct {
	request
	name, value string
}

func (r withCookie) Cookie(name string) ([]byte, bool) {
	if name != r.name {
		return nil, false
	}
	first, _, _ := strings.Cut(r.value, ";")
	return []byte(first), true
}

func (r withCookie) Fields() []http1.Field {
	return append(r.request.Fields(), step.Field("Cookie", r.name+"="+r.value))
}

func TestATokenInACookieIsTheOnlyOneThatCounts(t *testing.T) {
	secret := newSecret()
	j := NewJWT(config.JWTAuth{Secrets: secrets(secret), Cookie: "session", Claim: "sub"}, "X-User")
	bearer := token(t, "", jose.HS256, secret, map[string]any{"sub": "alice", "exp": time.Now().Add(time.Hour).Unix()})
	for r, want := range map[withCookie]string{
		{request{}, "session", bearer[len("Bearer "):]}:                       "alice",
		{request{}, "session", bearer[len("Bearer "):] + "; a=session"}:       "alice",
		{request{}, "session", bearer[len("Bearer "):] + "; session =forged"}: "",
		{request{}, "other", bearer[len("Bearer "):]}:                         "",
		{request{authorization: bearer}, "session", "forged"}:                 "",
		{request{authorization: bearer}, "", ""}:                              "",
	} {
		result := j.Request(r)
		if result.Wait != nil {
			result = result.Wait(t.Context())(r)
		}
		if result.User != want || (result.Refusal.Status == 0) != (want != "") {
			t.Errorf("%+v: the user is %q and the status %d, want the user %q", r, result.User, result.Refusal.Status, want)
		}
	}
}

func TestClaimsBecomeHeaderFields(t *testing.T) {
	const removed = "(removed)"
	secret := newSecret()
	for _, tt := range []struct{ claim, json, want string }{
		{"role", `{"role": "admin"}`, "admin"},
		{"id", `{"id": 9007199254740993}`, "9007199254740993"},
		{"staff", `{"staff": false}`, "false"},
		{"access.roles", `{"access": {"roles": ["a", "b"]}}`, "a,b"},
		{"https://a.example/role", `{"https://a.example/role": "x"}`, "x"},
		{"role", `{}`, removed},
		{"role", `{"role": []}`, removed},
		{"role", `{"role": {"a": 1}}`, removed},
		{"role.name", `{"role": "a"}`, removed},
		{"role", `{"role": "a\r\nX-Admin: 1"}`, removed},
		{"role", `{"role": " admin"}`, removed},
		{"role", `{"role": ["guest,admin"]}`, removed},
	} {
		var claims map[string]any
		d := json.NewDecoder(strings.NewReader(tt.json))
		d.UseNumber()
		if err := d.Decode(&claims); err != nil {
			t.Fatal(err)
		}
		claims["sub"], claims["exp"] = "alice", time.Now().Add(time.Hour).Unix()
		j := NewJWT(config.JWTAuth{Secrets: secrets(secret), Claim: "sub", ClaimHeaders: map[string]string{"X-Claim": tt.claim}}, "X-User")
		r := request{authorization: token(t, "", jose.HS256, secret, claims)}
		j.Request(r)
		edits, got := j.Request(r).RequestEdits, "" // The second request gets what the step has remembered.
		if slices.Contains(edits.Remove, "X-Claim") {
			got = removed
		} else if last := edits.Set[len(edits.Set)-1]; string(last.Name) == "X-Claim" {
			got = string(last.Value)
		}
		if got != tt.want || !edits.AnySpelling {
			t.Errorf("%s of %s is %q, want %q in place of any spelling of the client's field", tt.claim, tt.json, got, tt.want)
		}
	}
}

func secrets(all ...[]byte) map[string]config.Secret {
	byName := map[string]config.Secret{}
	for i, secret := range all {
		byName[strconv.Itoa(i)] = config.Secret(secret)
	}
	return byName
}
