//test:norace
package resolve_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/haproxytest"
)

const frontend = "defaults\nmode http\nbackend app\nserver a 192.0.2.1:80\nbackend closed\nhttp-request deny\n" +
	"frontend web\nbind :80\ndefault_backend app\nacl private path_beg /private/\n"

// convert is like [haproxytest.CheckConversion] for a document that need not be valid.
func convert(t *testing.T, text, has, lost string) (string, *importer.Draft) {
	t.Helper()
	document, draft, err := haproxytest.ConvertText(t, []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	haproxytest.CheckResult(t, document, draft, has, lost)
	return string(document), draft
}

func TestFilesOfLua(t *testing.T) {
	const load = "\nglobal\nlua-load testdata/lua/"
	haproxytest.CheckCases(t, []haproxytest.Case{
		{Name: "no rule calls it", Rules: load + "action.lua", Note: "it does not run on its own"},
		{Name: "it acts by itself", Rules: load + "task.lua", Lost: "Pharos does not run Lua"},
		{Name: "no file", Rules: load + "missing.lua", Lost: "the import cannot check whether it also runs on its own"},
		{Name: "a rule calls it", Rules: "http-response lua.check" + load + "action.lua", Lost: "move the logic to a server"},
		{Name: "the file's name tells its job", Rules: "http-response lua.check" + load + "JWTverify.lua", Lost: "auth.jwt"},
	})
}

func TestALuaActionIsALossThatNamesItsReplacement(t *testing.T) {
	for rule, want := range map[string]struct {
		advice string
		warns  bool
	}{
		"http-request lua.auth-request a /check":           {"with auth.forward on the routes", true},
		"http-request lua.auth-intercept a / HEAD * - *":   {"with auth.forward on the routes", true},
		"http-request lua.jwtverify if { lua.private }":    {"auth.jwt", true},
		"http-request lua.cors GET * *":                    {"for CORS", true},
		"http-response lua.cors":                           {"for CORS", false},
		"http-request use-service lua.acme-http01 if TRUE": {"certificates.acme", true},
		"http-request use-service other":                   {"no equivalent of this HAProxy service", false},
		"http-request lua other":                           {"move the logic to a server", true},
	} {
		t.Run(rule, func(t *testing.T) {
			_, draft := convert(t, "listen a\nmode http\nbind :80\nserver a 192.0.2.1:80\n"+rule, "", want.advice)
			if warning := importer.AccessWarning(draft.Entries); (warning != "") != want.warns {
				t.Errorf("the warning about lost refusals is %q", warning)
			}
		})
	}
}

func TestServersGetNoClientValueInPlaceOfAScriptsResult(t *testing.T) {
	convert(t, frontend+"http-request lua.auth-request a /check\nhttp-request set-header X-User %[var(req.auth_response_header.x_user)]", "remove: [X-User]", "auth.forward")
}

func TestTheSecretOfAScriptStaysOutOfTheOutput(t *testing.T) {
	secret := "s" + rand.Text()
	document, draft := convert(t, strings.NewReplacer("NAME", "OAUTH_HMAC_SECRET", "VALUE", secret).Replace("global\n.if 0\nsetenv NAME VALUE\n.endif\n#setenv NAME VALUE\nsetenv NAME VALUE # It was VALUE\n"+
		"set-env NAME VALUE\n# NAME=VALUE\nlisten web\nmode http\nbind :80\nserver a 192.0.2.1:80\nhttp-request lua.jwtverify"), "", "auth.jwt")
	if all := document + fmt.Sprint(draft.Entries); strings.Contains(all, secret) {
		t.Errorf("the output has the secret:\n%s", all)
	}
}

func TestRoutesThatAScriptProtectsCannotBeAppliedAsTheyAre(t *testing.T) {
	const check, users = "http-request lua.check if private\n", "\nuserlist u\nuser a insecure-password b"
	for name, c := range map[string]struct {
		rules, field string
		everywhere   bool // Requests outside /private/ get the auth too.
	}{
		"auth-request":           {"http-request lua.auth-request app /check if private\nhttp-request deny if private !{ var(txn.auth_response_successful) -m bool }", "forward", false},
		"auth-intercept refuses": {"http-request lua.auth-intercept app / HEAD * - *", "forward", true},
		"jwtverify": {
			"http-request lua.jwtverify\nhttp-request deny unless { var(txn.authorized) -m bool }", "jwt",
			true,
		},
		"a call with an unknown test": {"http-request lua.auth-request app / if private { lua.needed }", "forward", false},
		"a call in tcp-request":       {"tcp-request content lua.auth", "forward", true},
		"a variable of any script":    {check + "http-request deny if private { var(txn.bad) -m bool }", "forward", false},
		"unless":                      {check + "http-request deny unless !private || { var(txn.ok) -m bool }", "forward", false},
		"a redirect by an ACL": {check +
			"acl known var(txn.user) -m found\nhttp-request redirect location /login if private !known", "forward", false},
		"the directive redirect": {"redirect location /login if private !{ lua.known }", "forward", false},
		"a converter":            {"http-request return status 401 if private !{ req.cook(s),lua.valid -m bool }", "forward", false},
		"a sample in a variable": {
			"http-request set-var(txn.ok) lua.valid\nhttp-request deny unless { var(txn.ok) -m bool }",
			"forward", true,
		},
		"a variable with a default": {"http-request set-var(txn.bad) int(0)\n" + check +
			"http-request deny if { var(txn.bad) -m int 1 }", "forward", true},
		"a backend that refuses":   {"use_backend closed if private !{ lua.valid }", "forward", false},
		"a rule of the backend":    {check + "use_backend b if private\nbackend b\nserver b 192.0.2.2:80\nhttp-request deny unless { var(txn.ok) -m bool }", "forward", false},
		"an action with any name":  {"http-request lua.gate", "forward", true},
		"a service":                {"http-request use-service lua.page if private", "forward", false},
		"a service in tcp-request": {"tcp-request content use-service lua.page", "forward", true},
		"a filter":                 {"filter lua.waf\nhttp-request allow", "forward", true},
		"SPOE": {
			"filter spoe engine waf config waf.cfg\nhttp-request deny if { var(txn.waf.block) -m bool }",
			"forward", true,
		},
		"SPOE in a backend": {
			"use_backend b if private\nbackend b\nserver b 192.0.2.2:80\nfilter spoe config a.cfg",
			"forward", false,
		},
		"a backend with a challenge":   {"use_backend b if private { lua.bot }\nbackend b\nserver b 192.0.2.2:80", "forward", false},
		"a script names the backend":   {"use_backend %[lua.choose] if private", "forward", false},
		"a variable names the backend": {"http-request set-var(txn.b) lua.choose\nuse_backend %[var(txn.b)]", "forward", true},
		"another path":                 {"http-request set-path /denied if private { lua.bad }", "forward", false},
		"a header that a rule tests": {
			"http-request set-header X-Bad %[lua.bad]\nhttp-request deny if { hdr(x-bad) 1 }", "forward",
			true,
		},
		"a counter":                      {"http-request sc-inc-gpc0(0) if { lua.bad }", "forward", true},
		"a refused response":             {"http-response deny if { lua.leaks }", "forward", true},
		"tcp-request":                    {"tcp-request content reject if { lua.bad }", "forward", true},
		"a password does not replace it": {"http-request lua.auth-request app /\nhttp-request auth unless { http_auth(u) }" + users, "forward", true},
	} {
		t.Run(name, func(t *testing.T) {
			document, draft := convert(t, frontend+c.rules, "", "incomplete auth")
			if err := haproxytest.CheckDocument([]byte(document)); err == nil || !strings.Contains(strings.Split(err.Error(), "\n")[0], ".auth."+c.field) {
				t.Errorf("the document's error is %v, want one about auth.%s:\n%s", err, c.field, document)
			}
			for request, want := range map[string]bool{"a/private/x": true, "a/public": c.everywhere} {
				if got := haproxytest.Follow(draft.Listeners[0], request); strings.HasSuffix(got, "with a password") != want {
					t.Errorf("%s: got %q:\n%s", request, got, document)
				}
			}
		})
	}
}

func TestRefusalsThatNoScriptDecidesNeedNoAuth(t *testing.T) {
	haproxytest.CheckCases(t, []haproxytest.Case{
		{
			Name:  "a variable of set-var",
			Rules: "http-response lua.cors\nhttp-request set-var(txn.p) path\nhttp-request deny if { var(txn.p) -m beg /private/ }",
			Goes:  map[string]string{"a/private/x": "403", "a/public": "rest"}, Lost: "CORS",
		},
		{Name: "a header for the servers", Rules: "http-request set-header X-Trace %[lua.trace]", Lost: "lua.trace"},
	})
}

func TestATCPListenerThatAScriptProtectsDeniesAllClients(t *testing.T) {
	const tcp, backend = "frontend f\nbind :22\ndefault_backend b\n", "\nbackend b\nserver a 192.0.2.1:22\n"
	for _, text := range []string{
		tcp + "tcp-request content lua.gate" + backend,
		tcp + "filter spoe config a.cfg" + backend,
		tcp + "use_backend %[lua.choose]" + backend,
		tcp + "tcp-request connection reject unless { src,lua.known -m bool }" + backend,
		tcp + "tcp-request content lua.check" + backend + "tcp-request content reject if { var(sess.bad) -m bool }",
	} {
		document, draft := convert(t, text, "", "deny all clients")
		if !slices.Equal(draft.Listeners[0].Deny, importer.Everyone()) || haproxytest.CheckDocument([]byte(document)) == nil {
			t.Errorf("the listener admits clients, or is valid:\n%s", document)
		}
	}
}

func TestAScriptsAuthCoversMoreRequestsWhereNoRouteCanHaveItsCondition(t *testing.T) {
	document, draft := convert(t, strings.Replace(frontend, ":80\ndefault", ":80 accept-proxy\ndefault", 1)+"http-request lua.auth-request app / if { dst 10.0.0.0/8 }", "", "incomplete auth")
	if got := haproxytest.Follow(draft.Listeners[0], "a/"); got != "app with a password" {
		t.Errorf("got %q:\n%s", got, document)
	}
}
