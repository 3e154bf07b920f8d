package auth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// What RFC 9110 section 11, which took the place of RFC 7235, asks of a server that lets only known users
// pass. Basic is in RFC 7617, and Bearer in RFC 6750.
func TestAuthenticationAsRFC9110HasIt(t *testing.T) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	i := newIssuer(t, published("k", jose.ES256, key))
	tokens := NewJWT(config.JWTAuth{Keys: i.url, Claim: "sub"}, "X-User")
	staff := NewBasic(config.BasicAuth{Realm: `a "quoted\" realm`, Users: []string{"alice:" + hashOf(t, "secret")}}, "X-User")
	good := token(t, "k", jose.ES256, key, map[string]any{"sub": "carol", "exp": time.Now().Add(time.Hour).Unix()})
	old := token(t, "k", jose.ES256, key, map[string]any{"sub": "carol", "exp": time.Now().Add(-time.Hour).Unix()})
	pair := base64.StdEncoding.EncodeToString([]byte("alice:secret"))
	const challenge = `Basic realm="a \"quoted\\\" realm", charset="UTF-8"`
	for _, tt := range []struct {
		name, authorization string
		step                step.Step
		user                string // empty: refused
		challenge           string
	}{
		{"11.1, RFC 7235 2.1: the name of a scheme is without case", "BASIC " + pair, staff, "alice", ""},
		{"11.1, RFC 7235 2.1: that of Bearer, too", "bEARER " + strings.TrimPrefix(good, "Bearer "), tokens, "carol", ""},
		{"15.5.2, RFC 7235 3.1: 401 has a challenge", "", staff, "", challenge},
		{"11.4, RFC 7235 2.1: credentials may have several spaces before them", "Basic   " + pair, staff, "alice", ""},
		{"11.4, RFC 7235 2.1: wrong credentials get a challenge", "Basic " + base64.StdEncoding.EncodeToString([]byte("alice:wrong")), staff, "", challenge},
		{"11.4, RFC 7235 2.1: partial credentials get one", "Basic", staff, "", challenge},
		{"11.4, RFC 7235 2.1: credentials for another scheme get one", good, staff, "", challenge},
		{"11.5, RFC 7235 2.2: the realm is a quoted string", "Digest x", staff, "", challenge},
		{"RFC 7617, 2: the first colon ends the name", "Basic " + base64.StdEncoding.EncodeToString([]byte("alice:secret:more")), staff, "", challenge},
		{"RFC 6750, 3: no error without a token", "", tokens, "", "Bearer"},
		{"RFC 6750, 3: nor with another scheme", "Basic " + pair, tokens, "", "Bearer"},
		{"RFC 6750, 3.1: a token that has expired", old, tokens, "", `Bearer error="invalid_token"`},
		{"RFC 6750, 3.1: no token at all", "Bearer x y", tokens, "", `Bearer error="invalid_token"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := request{authorization: tt.authorization}
			result := tt.step.Request(r)
			if result.Wait != nil {
				result = result.Wait(t.Context())(r)
			}
			refused := result.Refusal
			if result.User != tt.user || refused.Challenge != tt.challenge || (tt.user == "") != (refused.Status == http.StatusUnauthorized) {
				t.Errorf("user %q, refused by %+v, want user %q or the challenge %s", result.User, refused, tt.user, tt.challenge)
			}
			if e := result.RequestEdits; e != nil {
				edited := e.Remove
				for _, f := range slices.Concat(e.Set, e.Add) {
					edited = append(edited, string(f.Name))
				}
				if slices.ContainsFunc(edited, func(name string) bool { return strings.EqualFold(name, "Authorization") }) {
					t.Error("11.6.2, RFC 7235 4.2: a proxy must not change Authorization")
				}
			}
		})
	}
}

// answering is a request that can be answered.
type answering struct{ step.Request }

func (answering) Answer(status int) *step.Answer {
	a := &step.Answer{}
	a.Reset(status)
	return a
}

// RFC 9110 section 11.6.1, RFC 7235 section 4.1: the client gets the challenges of the server that refuses it, also several.
func TestForwardedChallengesReachTheClient(t *testing.T) {
	want := []string{`Newauth realm="apps", type=1, title="Login to \"apps\""`, `Basic realm="simple"`}
	from := step.Reply{Status: http.StatusUnauthorized, Fields: []http1.Field{step.Field("WWW-Authenticate", want[0]), step.Field("WWW-Authenticate", want[1])}}
	a := NewForward(config.ForwardAuth{}, "X-User").Answered(answering{}, &from).Answer
	var got []string
	for _, f := range a.Fields {
		if strings.EqualFold(string(f.Name), "WWW-Authenticate") {
			got = append(got, string(f.Value))
		}
	}
	if a.Status != http.StatusUnauthorized || !slices.Equal(got, want) {
		t.Errorf("%d %q, want %q", a.Status, got, want)
	}
}
