package haproxy

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/registry"
)

func TestRulesThatValidateTokens(t *testing.T) {
	const (
		claims = `http-request set-var(txn.bearer) http_auth_bearer
			http-request set-var(txn.alg) var(txn.bearer),jwt_header_query('$.alg')
			http-request set-var(txn.iss) http_auth_bearer,jwt_payload_query('$.iss')
			http-request set-var(txn.exp) http_auth_bearer,jwt_payload_query('$.exp','int')
			http-request set-var(txn.now) date()
`
		signed   = `{ var(txn.bearer),jwt_verify(txn.alg,"issuer.crt") -m int 1 }` + "\n"
		verified = claims + "http-request deny unless " + signed
		issuer   = "http-request deny unless { var(txn.iss) -m str login }\n"
		other    = "routes cannot match on http_auth_bearer"
	)
	checkWays(t, []way{
		{name: "the signature", rules: verified, has: "public_keys:", goes: map[string]string{"h/": "rest with a password"}},
		{name: "the issuer before it", rules: claims + issuer + "http-request deny unless " + signed, has: "issuer: login"},
		{name: "the algorithm", rules: verified + "http-request deny unless { var(txn.alg) ES256 }", note: "fits the key"},
		{name: "the audience", rules: verified + "http-request deny if !{ http_auth_bearer,jwt_payload_query('$.aud') a b }", has: "audience: [a, b]"},
		{name: "the expiry", rules: verified + "http-request deny if { var(txn.exp),sub(txn.now) -m int lt 0 }", note: "one more minute"},
		{name: "for some paths", rules: claims + "http-request deny if { path_beg /api } !" + signed, goes: map[string]string{"h/api": "rest with a password", "h/": "rest"}},
		{name: "a claim without the signature", rules: claims + issuer, lost: other},
		{name: "a claim for other requests", rules: verified + "http-request allow if { path /a }\n" + issuer, lost: other},
		{name: "an issuer that is refused", rules: verified + "http-request deny if { var(txn.iss) -m str login }", lost: other},
		{name: "another claim", rules: verified + "http-request deny unless { http_auth_bearer,jwt_payload_query('$.scope') admin }", lost: other},
		{name: "a token from elsewhere", rules: "http-request set-header Authorization %[urlp(token)]\n" + verified, lost: other},
	})
}

func TestASharedSecretIsNotShownAndLeavesNoRouteOpen(t *testing.T) {
	secret := rand.Text()
	document, draft, err := convertText(t, []byte("listen web\nmode http\nbind :80\nserver a 192.0.2.1:80\n"+
		"http-request deny unless { http_auth_bearer,jwt_verify(HS256,"+secret+") 1 }\n"+
		"http-request set-header X-Valid %[req.cook(token),jwt_verify(HS256,"+secret+")]"))
	if err != nil {
		t.Fatal(err)
	}
	if all := string(document) + fmt.Sprint(draft.Entries); strings.Contains(all, secret) || !strings.Contains(all, "shared secrets") {
		t.Errorf("the secret is shown, or the loss is not:\n%s", all)
	}
	if _, err := registry.Parse("document", document); err == nil || !strings.Contains(err.Error(), "give it keys or public_keys") {
		t.Errorf("the document is not refused for its missing key: %v", err)
	}
}
