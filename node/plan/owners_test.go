package plan

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/explain"
)

// listenShared is like listen. A route that begins with "shop:" or "blog:" belongs to that owner and has its host. Each
// route with APP makes the server append its owner to the response.
func (g *guardRig) listenShared(t fatal, keys string, routes ...string) bool {
	owners, texts := make([]string, len(routes)), make([]string, len(routes))
	for i, r := range routes {
		if owner, rest, _ := strings.Cut(r, ":"); owner == "shop" || owner == "blog" {
			owners[i], r = owner, "host: "+owner+".example,"+rest
		}
		texts[i] = strings.ReplaceAll(r, "APP", fmt.Sprintf(`pool: app, rewrite: {request_headers: {set: {X-Role: "@%s"}}}`, owners[i]))
	}
	g.edit = func(c *config.Config) {
		for i, owner := range owners {
			c.Listeners[0].Routes[i].Owner = owner
		}
	}
	return g.listen(t, keys, texts...)
}

func TestOwnersOnASharedListener(t *testing.T) {
	const forbid = "respond: {status: 403}"
	type asks map[string]string // the answer by request, whose header lines follow after commas
	g := newGuardRig(t)
	for _, c := range []struct {
		name, keys string
		routes     []string
		want       asks
	}{
		{
			"a route inside a guard is no exception", "",
			[]string{"path: /staff, APP, ANN", "shop: path: /staff/help, APP", "shop: APP"},
			asks{
				"shop.example/staff/help": "401", "shop.example/staff/help, ANN": "/staff/help@shop", "shop.example/STAFF/": "401", "shop.example/x": "/x@shop",
				"shop.example/x/../staff": "401", "shop.example//staff": "400", "shop.example/%73taff": "401",
			},
		},
		{
			"nor is an exception of the platform", "",
			[]string{"path: /api, APP", `path_regex: '.*\.env', ` + forbid, `shop: path_exact: /api/.env, APP`, "shop: path: /r, redirect: {path: /}"},
			asks{"shop.example/api/.env": "403", "shop.example/r/.env": "403", "shop.example/r": "302"},
		},
		{
			"nor a rewrite into the guarded path", "",
			[]string{"path: /admin, " + forbid, "shop: path: /in, pool: app, rewrite: {path: /admin}", "shop: path: /api, pool: app, rewrite: {path: /}"},
			asks{"shop.example/in": "403", "shop.example/api/admin": "403", "shop.example/api/x": "/x"},
		},
		{
			"nor a repeated parameter or a script", "",
			[]string{"query: [{name: debug, value: '1'}], " + forbid, "path_exact: /a.php, " + forbid, "shop: APP"},
			asks{"shop.example/?debug=0&debug=1": "403", "shop.example/a.php/x": "403", "shop.example/?debug=0": "/?debug=0@shop"},
		},
		{
			"the guard of a default route applies", "",
			[]string{"APP, ANN", "shop: APP"},
			asks{"shop.example/": "401", "shop.example/, ANN": "/@shop", "other.example/, ANN": "/@"},
		},
		{
			"the listener's login cannot be switched off", "ANN,",
			[]string{"shop: path: /open, APP, auth: {enabled: false}", "shop: APP, BOB"},
			asks{"shop.example/open": "401", "shop.example/open, ANN": "/open@shop", "shop.example/, BOB": "401", "shop.example/, ANN": "401"},
		},
		{
			"nor its WAF", `waf: {mode: block, rules: 'SecRule ARGS "@contains attack" "id:1,phase:1,deny,status:403"'},`,
			[]string{"shop: APP, waf: {enabled: false}"},
			asks{"shop.example/?q=attack": "403", "shop.example/": "/@shop"},
		},
		{
			"the platform keeps the requests of a host that it names", "",
			[]string{"host: shop.example, path: /login, APP", "shop: path: /login/x, APP", "shop: APP"},
			asks{"shop.example/login/x": "/login/x@", "shop.example/x": "/x@shop", "shop.example//login": "400"},
		},
		{
			"a granted host wins over a wildcard, under its guards", "",
			[]string{
				"host: '*.example', path: /login, APP, ANN", "host_regex: '.*', path: /sso, APP", "host: '*.example', APP",
				"shop: APP",
			},
			asks{
				"shop.example/login": "401", "shop.example/login, ANN": "/login@shop", "shop.example/sso": "/sso@shop",
				"shop.example/":            "/@shop",
				"other.example/login, ANN": "/login@",
			},
		},
		{
			"only the office may enter", "",
			[]string{"path: /open, APP", "headers: [{name: X-Office, value: a}], APP", forbid, "shop: APP"},
			asks{
				"shop.example/": "403", "shop.example/open": "403", "shop.example/, X-Office: a": "/@shop",
				"shop.example/, X-Office: a, X-Office: b": "403",
			},
		},
		{
			"only the office may enter some hosts", "",
			[]string{"host: '*.example', sources: [192.0.2.0/24], methods: [GET], cookies: [{name: a}], APP", "host: '*.example', " +
				forbid, "shop: APP"},
			asks{"shop.example/": "403", "shop.example/, Cookie: a=b": "/@shop"},
		},
		{
			"an office rule for another host or one path closes nothing", "",
			[]string{"host: www, sources: [10.0.0.0/8], APP", "path: /metrics, sources: [10.0.0.0/8], APP", forbid, "shop: APP"},
			asks{"shop.example/": "/@shop", "other.example/": "403"},
		},
		{
			"a maintenance page for all hosts applies", "",
			[]string{"host_regex: '.*', respond: {status: 503}", "shop: APP"},
			asks{"shop.example/": "503"},
		},
		{
			"an owner's routes inherit from each other", "",
			[]string{"shop: path: /a/open, APP, OPEN", "shop: path: /a/b, APP", "shop: path: /a, APP, BOB"},
			asks{"shop.example/a/b": "401", "shop.example/a/b, BOB": "/a/b@shop", "shop.example/a/open": "/a/open@shop"},
		},
		{
			"a maintenance page hides routes without being refused", "",
			[]string{"host: shop.example, respond: {status: 503}", "shop: APP", "blog: APP"},
			asks{"shop.example/": "503", "blog.example/": "/@blog"},
		},
		{
			"a catch-all gets only what is left", "",
			[]string{"respond: {status: 404}, ban: 1h", "shop: path: /a, APP"},
			asks{"shop.example/a": "/a@shop"},
		},
		{
			"a default route gets only what is left", "",
			[]string{"path: /, APP", "shop: path_regex: /a.*, APP"},
			asks{"shop.example/a": "/a@shop", "shop.example/b": "/b@", "other.example/a": "/a@", "SHOP.example./a": "/a@shop"},
		},
		{
			"an owner's guards and paths stay on its hosts", "",
			[]string{"shop: path: /admin, " + forbid, "shop: APP, BOB", "blog: APP"},
			asks{"shop.example/admin": "403", "shop.example//admin": "400", "blog.example/admin": "/admin@blog", "blog.example//admin": "//admin@blog", "other.example/": "404"},
		},
		{
			"an owner's login removes headers only from its own requests", "",
			[]string{
				"headers: [{name: X-Role, value: bad}], " + forbid, "shop: headers: [{name: X-Role}], respond: {status: 418}", "shop: path: /a, pool: app",
				"shop: path: /b, pool: app, " + strings.Replace(g.logins["ann"], "{", "{user_header: X-Role, ", 1), "blog: pool: app",
			},
			asks{"blog.example/, X-Role: x": "/x", "shop.example/a, X-Role: x": "/a", "shop.example/c, X-Role: x": "404", "shop.example/a, X-Role: bad": "403"},
		},
		{
			"a trusted proxy cannot report another owner's host", "trusted_sources: [192.0.2.0/24],",
			[]string{"shop: respond: {status: 200, body: 'shop ${host}'}", "blog: respond: {status: 200, body: 'blog ${host}'}"},
			asks{"shop.example/, X-Forwarded-Host: blog.example": "shop shop.example"},
		},
	} {
		for _, order := range []string{"", "route_order: listed,"} {
			t.Run(c.name+" "+order, func(t *testing.T) {
				if !g.listenShared(t, order+c.keys, c.routes...) {
					t.Fatal("the routes are refused")
				}
				for request, want := range c.want {
					lines := strings.Split(request, ", ")
					if got := g.ask(t, "GET "+lines[0], lines[1:]...); got != want {
						t.Errorf("%s: got %q, want %q", request, got, want)
					}
				}
			})
		}
	}
}

func TestAnOwnersUnreachableRouteIsNamedByItsIndex(t *testing.T) {
	c := config.Config{
		VIPs: []config.VIP{{Name: "web", Addresses: []netip.Addr{netip.MustParseAddr("198.51.100.1")}}},
		Listeners: []config.Listener{{Name: "web", VIP: "web", Port: 80, Protocol: config.ProtocolHTTP, Routes: []config.Route{
			{Name: "a"}, {Name: "b", Owner: "shop", Hosts: []string{"shop.example"}}, {Name: "c", Owner: "shop", Hosts: []string{"shop.example"}},
		}}},
	}
	if got := Refusals(c); len(got) != 1 || got[0].Path != "listeners[0].routes[2].hosts[0]" || !strings.Contains(got[0].Message, "routes[1]") {
		t.Errorf("got %v", got)
	}
}

func TestExplainSaysWhyAnOwnersRouteWinsOrLoses(t *testing.T) {
	g := newGuardRig(t)
	g.listenShared(t, "", "host: shop.example, path: /login, APP", "path: /staff, APP, limits: [{rate: 100}]", "shop: path: /login/x, APP", "shop: APP", "blog: APP")
	for path, want := range map[string]struct{ route, other, why string }{
		"/login/x": {"r0", "r2", "its routes that name the host come first"},
		"/staff":   {"r3", "r1", "the guards of this one apply too"},
	} {
		got, err := g.Explain(explain.Request{To: g.at, From: netip.MustParseAddr("192.0.2.1"), Head: []byte("GET " + path + " HTTP/1.1\r\nHost: shop.example\r\n\r\n")})
		whys := map[string]string{}
		for _, r := range got.Routes {
			whys[r.Name] = r.Why
		}
		if _, foreign := whys["r4"]; err != nil || got.Route != want.route || !strings.Contains(whys[want.other], want.why) || foreign {
			t.Errorf("%s: route %s, %v, %v", path, got.Route, whys, err)
		}
	}
}
