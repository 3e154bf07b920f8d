package nginx

import (
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

func TestRoutesThatAScriptCanRefuseAwaitADecision(t *testing.T) {
	const pass = " proxy_pass http://192.0.2.8; "
	// The pool 192.0.2.8 and the root /secret are behind the script. The pool 192.0.2.9 is public.
	admin := func(text string) string {
		return "server { location / { proxy_pass http://192.0.2.9; } location /admin { " + text + " } }"
	}
	for _, text := range []string{
		admin("access_by_lua_file gate.lua;" + pass),
		admin("rewrite_by_lua_block { ngx.exit(403) }" + pass),
		admin("js_access gate.check; root /secret;"),
		admin("js_content gate.serve;" + pass),
		admin("perl Gate::handler; root /secret; try_files $uri =404;"),
		admin("access_by_lua 'gate()'; location /admin/inner {" + pass + "}"),
		admin("access_by_lua_file gate.lua; limit_except GET { allow 10.0.0.0/8; deny all; }" + pass),
		admin("access_by_lua_file gate.lua; satisfy any; allow 10.0.0.0/8; deny all; auth_basic x; auth_basic_user_file a.htpasswd;" +
			pass),
		admin("if ($unknown) { access_by_lua_file gate.lua; }" + pass),
		admin("set_by_lua_block $bad { return 1 } if ($bad) { return 403; }" + pass),
		"js_set $Token gate.token; map $token $bad { default 0; no 1; } " + admin("set $deny ${bad}; if ($deny = 1) { return 403; }"+pass),
		"perl_set $ok Gate::ok; server { if ($ok != 1) { return 403; } location / {" + pass + "} }",
		"access_by_lua_file gate.lua; server { location / {" + pass + "} }",
		"server { server_rewrite_by_lua_file gate.lua; root /secret; }",
		"server { location / { access_by_lua_file gate.lua; try_files /none @app; } location @app {" + pass + "} }",
		"server { location / { root /srv; try_files $uri @app; } location @app { access_by_lua_file gate.lua;" + pass + "} }",
		"server { location / { access_by_lua_file gate.lua; error_page 418 = @app; return 418; } location @app {" + pass + "} }",
		"server { location / { rewrite ^ /in last; } location /in { internal; js_access gate.check;" + pass + "} }",
		"upstream app { server 192.0.2.8; balancer_by_lua_file pick.lua; } " + admin("proxy_pass http://app;"),
	} {
		document, report := documentOf(t, text)
		if _, err := config.Parse("", []byte(document)); err == nil || !strings.Contains(err.Error(), "auth") ||
			!strings.Contains(report, "incomplete auth") {
			t.Errorf("%s: the document's error is %v:\n%s\n%s", text, err, document, report)
		}
		d := config.ReadDocument("", []byte(document))
		d.Decode()
		l := d.Config.Listeners[0]
		for _, r := range l.Routes {
			guarded := slices.ContainsFunc([]*config.Auth{r.Auth, l.Auth},
				func(a *config.Auth) bool { return a != nil && a.Forward != nil })
			secret := r.Pool == "192.0.2.8" || r.Pool == "app" || r.Files != nil && r.Files.Root == "/secret"
			if secret && !guarded || r.Pool == "192.0.2.9" && guarded {
				t.Errorf("%s: route %s has the wrong auth:\n%s", text, r.Name, document)
			}
		}
	}
}

func TestAStreamThatAScriptCanRefuseAwaitsADecision(t *testing.T) {
	for _, text := range []string{
		"js_access gate.check; server { listen 22; proxy_pass 192.0.2.8:22; }",
		"server { listen 53 udp; js_preread gate.check; proxy_pass 192.0.2.8:53; }",
		"server { listen 22; allow 10.0.0.0/8; deny all; preread_by_lua_block { ngx.exit(403) } proxy_pass 192.0.2.8:22; }",
		"upstream app { server 192.0.2.8:22; balancer_by_lua_file pick.lua; } server { listen 22; proxy_pass app; }",
	} {
		document, _ := documentOf(t, "stream { "+text+" }")
		if _, err := config.Parse("", []byte(document)); err == nil || !strings.Contains(document, `deny: ["0.0.0.0/0", "::/0"]`) {
			t.Errorf("%s: the document's error is %v:\n%s", text, err, document)
		}
	}
}

func TestScriptsThatCannotRefuseNeedNoDecision(t *testing.T) {
	document, _ := documentOf(t, "js_set $id a.id; server { log_by_lua_file a.lua; add_header X-Id $id; location / { proxy_pass http://192.0.2.9; } }")
	if _, err := config.Parse("", []byte(document)); err != nil {
		t.Errorf("%v:\n%s", err, document)
	}
}
