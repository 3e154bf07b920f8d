package bench

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"golang.org/x/sync/errgroup"
)

// jwtCases returns the cases in which each request has another token. Only the commercial nginx verifies tokens.
func jwtCases() (all []benchCase) {
	for _, t := range []*tokens{
		{name: "hs256", algorithm: jose.HS256},
		{name: "hs256-large", algorithm: jose.HS256, groups: 50},
		{name: "rs256", algorithm: jose.RS256},
		{name: "es256", algorithm: jose.ES256},
	} {
		all = append(all, benchCase{
			name: "http-jwt-" + t.name, unit: "requests", cores: 2, only: withoutNginx, prepare: t.write, configure: t.settings,
			load: wrk{port: httpPort, path: "/small", connections: 64, script: "tokens.lua"},
		})
	}
	return all
}

// tokens describes the tokens of a case.
type tokens struct {
	name      string
	algorithm jose.SignatureAlgorithm
	groups    int    // number of items in the claim groups
	key       string // the secret, or the public key in PEM; write sets it
}

const (
	// tokenCount is four times what Pharos caches, so that it has to verify nearly all tokens.
	tokenCount    = 16384
	tokenIssuer   = "https://login.example"
	tokenAudience = "shop"
)

// tokenScript gives each of wrk's two threads its own half of the tokens. It starts at a random one, since the first are
// still cached after the warm-up.
const tokenScript = `local threads, all, n = 0, {}, 0
function setup(thread) thread:set("half", threads); threads = threads + 1 end
function init()
  for token in io.lines(%q) do
    n = n + 1
    if n %% 2 == half then all[#all + 1] = wrk.format(nil, nil, {Host = wrk.headers.Host, Authorization = "Bearer " .. token}) end
  end
  math.randomseed(os.time())
  n = math.random(#all)
end
function request() n = n %% #all + 1; return all[n] end
`

// newKey sets t.key, and returns the key that signs.
func (t *tokens) newKey() (any, error) {
	var private crypto.Signer
	var err error
	switch t.algorithm {
	case jose.RS256:
		private, err = rsa.GenerateKey(rand.Reader, 2048)
	case jose.ES256:
		private, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	default:
		t.key = rand.Text() + rand.Text()
		return []byte(t.key), nil
	}
	if err != nil {
		return nil, err
	}
	public, err := x509.MarshalPKIXPublicKey(private.Public())
	t.key = string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}))
	return private, err
}

// write writes the tokens, their key and the script that sends them.
func (t *tokens) write(_ context.Context, b *box) error {
	key, err := t.newKey()
	if err != nil {
		return err
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: t.algorithm, Key: key}, (&jose.SignerOptions{}).WithType("JWT"))
	if err != nil {
		return err
	}
	groups := make([]string, t.groups)
	for i := range groups {
		groups[i] = fmt.Sprintf("/departments/team-%d", i)
	}
	all, now := make([]string, tokenCount), time.Now().Unix()
	var signing errgroup.Group
	signing.SetLimit(runtime.GOMAXPROCS(0))
	for i := range all {
		signing.Go(func() (err error) {
			all[i], err = jwt.Signed(signer).Claims(map[string]any{
				"iss": tokenIssuer, "aud": tokenAudience, "sub": fmt.Sprint("user", i), "jti": rand.Text(),
				"iat": now, "exp": now + 86400, "scope": "read write", "groups": groups,
			}).Serialize()
			return err
		})
	}
	if err := signing.Wait(); err != nil {
		return err
	}
	list, errList := b.file("tokens", strings.Join(all, "\n"))
	_, errScript := b.file("tokens.lua", fmt.Sprintf(tokenScript, list))
	_, errKey := b.file("tokens.pem", t.key)
	return errors.Join(errList, errScript, errKey)
}

// settings makes both proxies check the signature, issuer, audience and expiry, and tell the server the user.
func (t *tokens) settings(b *box) (s settings) {
	field, key := "public_keys", filepath.Join(b.dir, "tokens.pem")
	if t.algorithm == jose.HS256 {
		field, key = "secrets", t.key
	}
	s.pharos.routes = fmt.Sprintf("      - {name: api, path: /small, pool: p0, auth: {jwt: {%s: %q, issuer: %q, audience: [%s]}}}\n", field, t.key, tokenIssuer, tokenAudience)
	s.haproxy.frontend = fmt.Sprintf(`  http-request set-var(txn.token) http_auth_bearer
  http-request set-var(txn.now) date
  http-request deny unless { var(txn.token),jwt_header_query('$.alg') -m str %[1]s }
  http-request deny unless { var(txn.token),jwt_verify(%[1]s,%[2]q) -m int 1 }
  http-request deny unless { var(txn.token),jwt_payload_query('$.iss') -m str %[3]s }
  http-request deny unless { var(txn.token),jwt_payload_query('$.aud') -m str %[4]s }
  http-request deny unless { var(txn.token),jwt_payload_query('$.exp','int'),sub(txn.now) -m int gt 0 }
  http-request set-header X-Forwarded-User %%[var(txn.token),jwt_payload_query('$.sub')]
`, t.algorithm, key, tokenIssuer, tokenAudience)
	return s
}
