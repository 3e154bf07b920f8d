package plan

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/inherit"
	"github.com/pharos-lb/pharos/proxy"
)

// blocking is a WAF that refuses q=attack. Its time limit is long enough for a busy machine.
const blocking = `waf: {mode: block, max_time: 1m, rules: 'SecRule ARGS:q "@contains attack" "id:1,phase:1,deny,status:403"'}`

func TestAnInnerRouteInheritsGuards(t *testing.T) {
	const once = "limits: [{rate: 0.001, burst: 1}]"
	long := strings.Repeat("a=b&", 500)
	form := func(body string) string {
		return fmt.Sprintf("Content-Type: application/x-www-form-urlencoded\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
	}
	for _, tt := range []struct {
		name, keys string
		routes     []string   // The outer routes are last, as the listed order needs.
		asked      [][]string // the answer, the request, and its header lines
	}{
		{"the login", "", []string{
			"path: /staff/a, pool: app", "path: /staff/b, pool: app, max_body: 1MiB", "path: /staff/c, pool: app, limits: [{rate: 100}]",
			"path_exact: /staff/d, respond: {status: 200, body: fixed}", "path: /staff/own, pool: app, BOB",
			"path: /staff/open/a, pool: app, max_body: 1MiB", "path: /staff/open, pool: app, auth: {enabled: false}",
			"path: /staff, headers: [{name: X-Release, value: green}], pool: app", "path: /staff, pool: app, ANN",
		}, [][]string{
			{"401", "GET x/staff/a"},
			{"401", "GET x/staff/b"},
			{"401", "GET x/staff/c"},
			{"401", "GET x/staff/d"},
			{"401", "GET x/staff", "X-Release: green"},
			{"/staff/b", "GET x/staff/b", "ANN"},
			{"/staff/own", "GET x/staff/own", "BOB"},
			{"401", "GET x/staff/own", "ANN"},
			{"/staff/open", "GET x/staff/open"},
			{"/staff/open/a", "GET x/staff/open/a"},
		}},
		{
			"the outer login, not the listener's", "pool: app, BOB,",
			[]string{"path: /staff/a, pool: app", "path: /staff, pool: app, ANN"},
			[][]string{
				{"/staff/a", "GET x/staff/a", "ANN"}, {"401", "GET x/staff/a", "BOB"}, {"/", "GET x/", "BOB"},
			},
		},
		{"the login of a route in between", "", []string{
			"path: /staff/a/b, pool: app", "path: /staff/a, pool: app, BOB", "path: /staff, pool: app, ANN",
		}, [][]string{{"/staff/a/b", "GET x/staff/a/b", "BOB"}, {"401", "GET x/staff/a/b", "ANN"}}},
		{
			"the login of a refusal, but not its limits", "",
			[]string{"path: /a/b, pool: app", "path: /a, respond: {status: 404}, ANN, " + once},
			[][]string{
				{"401", "GET x/a/b"}, {"/a/b", "GET x/a/b", "ANN"}, {"/a/b", "GET x/a/b", "ANN"},
			},
		},
		{"the limits that it does not replace", "", []string{
			"path: /a/plain, pool: app", "path: /a/more, pool: app, limits: [{rate: 1000}]", "path: /a/off, pool: app, limits: []",
			"path: /a/other, pool: app, limits: [{requests: 5}, {rate: 1000, key: header, name: X-Key}]", "path: /a, pool: app, " + once,
		}, [][]string{
			{"/a/plain", "GET x/a/plain"},
			{"429", "GET x/a"},
			{"429", "GET x/a/other"},
			{"/a/more", "GET x/a/more"},
			{"/a/off", "GET x/a/off"},
		}},
		{"a limit on failed logins", "", []string{
			"path: /b/a, pool: app, limits: [{rate: 1000}]", "path: /b, pool: app, ANN, limits: [{rate: 0.001, burst: 1, status: [401]}]",
		}, [][]string{{"401", "GET x/b/a"}, {"429", "GET x/b/a"}}},
		{"a login whose failures its own limit counts", "", []string{
			"path: /c/a, pool: app, limits: [{rate: 0.002, burst: 1, status: [401]}]", "path: /c, pool: app, ANN",
		}, [][]string{{"401", "GET x/c/a"}, {"429", "GET x/c/a"}}},
		{"a lower max_body", "", []string{
			"path: /a/plain, pool: app", "path: /a/more, pool: app, max_body: 1MiB",
			"path: /a, pool: app, max_body: 2",
		}, [][]string{
			{"413", "POST x/a/plain", form("a=b")}, {"/a/more", "POST x/a/more", form("a=b")},
		}},
		{"the WAF and its keys", "", []string{
			"path: /a/plain, pool: app", "path: /a/small/large, pool: app, waf: {max_body: 1MiB}",
			"path: /a/small, pool: app, waf: {max_body: 1KiB}",
			"path: /a/off, pool: app, waf: {enabled: false}", "path: /a/detect, pool: app, waf: {mode: detect}",
			"path: /a, pool: app, " + blocking,
		}, [][]string{
			{"403", "GET x/a/plain?q=attack"},
			{"403", "GET x/a/small?q=attack"},
			{"403", "GET x/a/small/large?q=attack"},
			{"413", "POST x/a/small", form(long)},
			{"/a/small/large", "POST x/a/small/large", "Accept: */*", "User-Agent: a", form(long)},
			{"/a/off?q=attack", "GET x/a/off?q=attack"},
			{"/a/detect?q=attack", "GET x/a/detect?q=attack"},
		}},
		{"the keys of the listener's WAF", "pool: app, " + blocking + ",", []string{
			"path: /a/b, pool: app", "path: /a, pool: app, waf: {exclude: [{rule: 1, path: /a/b}]}",
		}, [][]string{{"403", "GET x/a?q=attack"}, {"/a/b?q=attack", "GET x/a/b?q=attack", "Accept: */*", "User-Agent: a"}}},
		{
			"the WAF for one of its hosts", "",
			[]string{"hosts: [a, b], path: /a, pool: app, waf: {max_time: 1m}", "host: a, pool: app, " + blocking},
			[][]string{
				{"403", "GET a/a?q=attack"}, {"/a?q=attack", "GET b/a?q=attack"},
			},
		},
		{"guards that a rewritten path reaches", "", []string{
			"path: /api, pool: php, fastcgi: {root: /www}, rewrite: {path: /}", "path: /staff/a, pool: php, fastcgi: {root: /www}",
			"path: /staff, pool: app, ANN",
		}, [][]string{{"401", "GET x/api/staff/a"}}},
	} {
		for _, order := range []string{"", "route_order: listed,"} {
			t.Run(tt.name+" "+order, func(t *testing.T) {
				g := newGuardRig(t)
				if !g.listen(t, order+tt.keys, tt.routes...) {
					t.Fatal("the document is refused")
				}
				for _, row := range tt.asked {
					if got := g.ask(t, row[1], row[2:]...); got != row[0] {
						t.Errorf("%.100q: %s, want %s", row[1:], got, row[0])
					}
				}
			})
		}
	}
}

func TestAStoredPlainRouteStaysAnException(t *testing.T) {
	g := newGuardRig(t)
	g.edit = func(c *config.Config) { *c = inherit.Migrated(*c) }
	g.listen(t, "", "path: /staff, pool: app, ANN, max_body: 1, limits: [{rate: 0.001, burst: 2}], "+blocking,
		"path: /staff/help, pool: app", "path: /staff/export, pool: app, max_body: 1MiB")
	for range 3 {
		if got := g.ask(t, "POST x/staff/help?q=attack", "Content-Length: 2\r\n\r\n"); got != "/staff/help?q=attack" {
			t.Errorf("the plain route: %s", got)
		}
	}
	if got := g.ask(t, "GET x/staff/export"); got != "401" {
		t.Errorf("the route that only adds a max_body: %s", got)
	}
}

func TestARouteInheritsTheKeysOfCompress(t *testing.T) {
	c := config.Config{Listeners: []config.Listener{{
		Protocol: config.ProtocolHTTP, Compress: &config.Compress{Types: []string{"text/css"}},
		Routes: []config.Route{{Compress: &config.Compress{MinSize: 10}}},
	}}}
	full, _ := withHeritage(c)
	if got := full.Listeners[0].Routes[0].Compress; len(got.Types) != 1 || got.MinSize != 10 || !*got.Enabled {
		t.Errorf("got %+v", got)
	}
}

func TestAStoredGapBlocksNoOtherChange(t *testing.T) {
	c := config.Config{Listeners: []config.Listener{{Name: "web", RouteOrder: config.RouteOrderListed, Routes: []config.Route{
		{Name: "a", Path: "/a", Pool: "app"}, {Name: "b", Path: "/a/b", Respond: &config.Respond{Status: 403}},
	}}}}
	if fresh, stored := withGaps(nil, c, fsm.Desired{}),
		withGaps(nil, c, fsm.FromSnapshot(config.Snapshot{Config: c})); len(fresh) != 1 || len(stored) != 0 {
		t.Errorf("a new one: %v; a stored one: %v", fresh, stored)
	}
}

func TestOwnersLearnOnlyTheNameFromThePlatformsLogins(t *testing.T) {
	secret := rand.Text() + rand.Text()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.HS256, Key: []byte(secret)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(map[string]any{
		"sub": "ann", "role": secret,
		"exp": time.Now().Add(time.Hour).Unix(),
	}).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	// This server of the owner responds with the request's headers. As its authentication server, it passes them on.
	theirs := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Seen", fmt.Sprint(r.Header))
		_, _ = io.WriteString(w, fmt.Sprint(r.Header))
	}))
	defer theirs.Close()
	judge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Forwarded-User", "ann")
		w.Header().Set("X-Token", secret)
	}))
	defer judge.Close()
	g := newGuardRig(t)
	g.pools += fmt.Sprintf("  - {name: theirs, servers: [{name: s, address: %q}]}\n", theirs.Listener.Addr())
	_, password, _ := strings.Cut(g.credentials["ann"], "Basic ")
	for name, login := range map[string]struct {
		auth, sends string
		everywhere  bool // Browsers send it to all paths.
	}{
		"basic":  {"ANN", "ANN", true},
		"bearer": {"auth: {jwt: {secrets: " + secret + ", claim_headers: {X-Claim: role}}}", "Authorization: Bearer " + token, false},
		"cookie": {"auth: {jwt: {secrets: " + secret + ", cookie: sso}}", "Cookie: a=b; sso=" + token, true},
		"key": {fmt.Sprintf(`auth: {forward: {url: %q, request_headers: {X-Key: "${header.X-Api-Key}"}}}`, judge.URL), "X-Api-Key: " +
			secret, false},
		"forward": {
			fmt.Sprintf(`auth: {forward: {url: %q, headers: [X-Token], server_headers: {X-Key: %s, X-Copy: "${auth.X-Token}"}}}`,
				judge.URL, secret),
			"Authorization: Bearer " + token, false,
		},
	} {
		owners := []string{
			"shop: headers: [{name: Authorization, regex: '.{20,}'}], respond: {status: 418}",
			"shop: when: [{text: '${cookie.sso}${header.x-api-key}', regex: '.{20,}'}], respond: {status: 418}",
			"shop: pool: theirs, rewrite: {request_headers: {set: {X-Loot: 'a${header.authorization}${cookie.sso}'}}}",
			fmt.Sprintf("blog: pool: theirs, auth: {forward: {url: %q, headers: [X-Seen]}, user_header: X-Blogger}", theirs.URL),
		}
		for place, listen := range map[string]func() bool{
			"listener": func() bool { return g.listenShared(t, "pool: theirs, "+login.auth+",", owners...) },
			"route": func() bool {
				return g.listenShared(t, "", append(owners, "path: /staff, pool: theirs, "+login.auth)...)
			},
		} {
			if !listen() {
				t.Fatalf("%s on a %s is refused", name, place)
			}
			leaks := func(got string) bool {
				return strings.Contains(got, secret) || strings.Contains(got, token) || strings.Contains(got, password)
			}
			if got := g.ask(t, "GET other/staff", login.sends); !leaks(got) {
				t.Errorf("%s on a %s: the platform's server got only %s", name, place, got)
			}
			for _, host := range []string{"shop.example", "blog.example"} {
				got := g.ask(t, "GET "+host+"/staff", login.sends, "Cookie: own=1")
				if leaks(got) || !strings.Contains(got, "X-Forwarded-User:[ann]") || !strings.Contains(got, "own=1") {
					t.Errorf("%s on a %s: %s got %s", name, place, host, got)
				}
				if got := g.ask(t, "GET "+host+"/", login.sends); login.everywhere && leaks(got) {
					t.Errorf("%s on a %s: %s got %s beside the guarded path", name, place, host, got)
				}
			}
		}
	}
}

func TestAnOwnerGetsItsOwnCookiesButNoUnnamedSession(t *testing.T) {
	session, cart := rand.Text(), rand.Text()
	judge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.SetCookie(w, &http.Cookie{Name: "sso", Value: session, Path: "/"})
	}))
	defer judge.Close()
	theirs := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.SetCookie(w, &http.Cookie{Name: "__Host-cart", Value: cart, Path: "/", MaxAge: 60})
		http.SetCookie(w, &http.Cookie{Name: "sso", Value: "a-guess-of-the-owner", Path: "/staff"})
		_, _ = io.WriteString(w, r.Header.Get("Cookie"))
	}))
	defer theirs.Close()
	for _, h3 := range []bool{false, true} {
		g := newGuardRig(t)
		if h3 {
			g.useHTTP3()
		}
		g.pools += fmt.Sprintf("  - {name: theirs, servers: [{name: s, address: %q}]}\n", theirs.Listener.Addr())
		g.listenShared(t, "", "shop: when: [{text: '${cookie.sso}', regex: '^[A-Z2-7]+$'}], respond: {status: 418}", "shop: pool: theirs",
			fmt.Sprintf("path: /staff, pool: theirs, auth: {forward: {url: %q, client_headers: [Set-Cookie]}}", judge.URL))
		res, err := g.send("GET /staff HTTP/1.1\r\nHost: shop.example\r\n\r\n")
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		jar := "Cookie: theme=dark"
		for _, c := range res.Cookies() {
			jar += "; " + c.Name + "=" + c.Value
			if strings.HasPrefix(c.Name, "__Host-cart") && (c.MaxAge != 60 || c.Path != "/") {
				t.Errorf("%s does not last as long as the cart", c)
			}
		}
		if got := g.ask(t, "GET other/staff", jar); !strings.Contains(got, session) {
			t.Errorf("the platform's server got only %s", got)
		}
		for _, path := range []string{"/staff", "/"} {
			got := g.ask(t, "GET shop.example"+path, jar)
			if strings.Contains(got, session) || !strings.Contains(got, "__Host-cart="+cart) || !strings.Contains(got, "theme=dark") {
				t.Errorf("at %s, the owner's server got %s", path, got)
			}
		}
	}
}

func TestAnOwnerCanUseThePlatformsSingleSignOn(t *testing.T) {
	judge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := r.Cookie("sso"); err != nil {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer judge.Close()
	g := newGuardRig(t)
	g.listenShared(t, "", fmt.Sprintf(`path: /staff, pool: app, auth: {forward: {url: %q, request_headers: {Cookie: "sso=${cookie.sso}"}}}`, judge.URL),
		fmt.Sprintf("shop: pool: app, auth: {forward: {url: %q}}", judge.URL),
		fmt.Sprintf(`blog: pool: app, auth: {forward: {url: %q, server_headers: {X-Role: "${cookie.sso}"}}}`, judge.URL))
	for request, want := range map[string]string{"GET shop.example/": "/", "GET shop.example/staff": "/staff", "GET blog.example/": "401"} {
		if got := g.ask(t, request, "Cookie: sso=a"); got != want {
			t.Errorf("%s: got %s, want %s", request, got, want)
		}
	}
}

func TestTheListenersHeadersHoldForOwners(t *testing.T) {
	theirs := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Strict-Transport-Security", "max-age=0")
	}))
	defer theirs.Close()
	g := newGuardRig(t)
	g.pools += fmt.Sprintf("  - {name: theirs, servers: [{name: s, address: %q}]}\n", theirs.Listener.Addr())
	g.adapt = func(c *proxy.Config) { c.Listeners[0].HTTP.HSTS = []byte("max-age=60") }
	g.listenShared(t, "failure_headers: {X-Frame-Options: deny},", "shop: pool: theirs", "path: /staff, pool: app, BOB",
		"blog: pool: theirs, ANN, failure_headers: {x-frame-options: allow, X-Own: 'own${header.authorization}'}")
	for host, want := range map[string]http.Header{
		"shop.example": {"Strict-Transport-Security": {"max-age=60"}},
		"blog.example": {"X-Frame-Options": {"deny"}, "X-Own": {"own"}},
	} {
		res, err := g.send("GET / HTTP/1.1\r\nHost: " + host + "\r\n" + g.credentials["bob"] + "\r\n\r\n")
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		for name, values := range want {
			if !slices.Equal(res.Header[name], values) {
				t.Errorf("%s: %s is %q", host, name, res.Header[name])
			}
		}
	}
}
