package plan

import (
	"bufio"
	"crypto/rand"
	cryptotls "crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/fcgi"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go/http3"
	"golang.org/x/crypto/bcrypt"

	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// guardRig is a proxy whose pool app answers with the target that it got, and whose pool php with the script that it would run.
type guardRig struct {
	*rig
	logins      map[string]string // the key auth of a route, by its one user
	credentials map[string]string // the header line, by user
	at          netip.AddrPort
	send        func(request string) (*http.Response, error) // takes the text of HTTP/1.1
}

func newGuardRig(t *testing.T) *guardRig {
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "max-age=60")
		_, _ = io.WriteString(w, r.RequestURI+strings.Join(r.Header.Values("X-Role"), "")+r.Header.Get("X.Role")+r.Header.Get("X.Real.IP")+r.Header.Get("X-Original-URL"))
	}))
	t.Cleanup(app.Close)
	php, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = php.Close() })
	go func() {
		_ = fcgi.Serve(php, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, "runs "+filepath.Base(fcgi.ProcessEnv(r)["SCRIPT_FILENAME"]))
		}))
	}()
	g := &guardRig{logins: map[string]string{}, credentials: map[string]string{}}
	g.rig = &rig{t: t, Proxy: nodetest.ServeProxy(t, proxy.Options{Loops: 1}, proxy.Config{})}
	g.send = g.sendHTTP1
	g.pools = fmt.Sprintf("  - {name: app, servers: [{name: s, address: %q}]}\n  - {name: php, servers: [{name: s, address: %q}]}\n", app.Listener.Addr(), php.Addr())
	for _, user := range []string{"ann", "bob"} {
		password := rand.Text()
		hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
		if err != nil {
			t.Fatal(err)
		}
		g.logins[user] = fmt.Sprintf(`auth: {basic: {users: ["%s:%s"]}}`, user, hash)
		g.credentials[user] = "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	}
	return g
}

// listen serves a listener with more keys and with routes. It reports false if the cluster would refuse them.
func (g *guardRig) listen(t fatal, keys string, routes ...string) (accepted bool) {
	text := "  - {name: web, vip: web, port: 80, protocol: http, greedy_clients: serve, " + keys + " routes: [\n"
	for i, r := range routes {
		text += fmt.Sprintf("      {name: r%d, %s},\n", i, r)
	}
	_, g.at, accepted = g.apply(t, strings.NewReplacer("ANN", g.logins["ann"], "BOB", g.logins["bob"], "OPEN",
		"auth: {enabled: false}").Replace(text)+"    ]}\n")
	return accepted
}

// ask sends a request such as "GET www.example.com/a", with header lines. ANN and BOB stand for their credentials. It
// returns the body of a response with status 200, and otherwise the status.
func (g *guardRig) ask(t fatal, request string, fields ...string) string {
	method, url, _ := strings.Cut(request, " ")
	host, path, _ := strings.Cut(url, "/")
	lines := strings.NewReplacer("ANN", g.credentials["ann"], "BOB", g.credentials["bob"]).Replace(strings.Join(append([]string{"Host: " + host}, fields...), "\r\n"))
	res, err := g.send(fmt.Sprintf("%s /%s HTTP/1.1\r\n%s\r\n\r\n", method, path, lines))
	if err != nil {
		t.Fatalf("no answer to %s: %v", request, err)
	}
	defer func() { _ = res.Body.Close() }()
	if res.StatusCode != http.StatusOK {
		return fmt.Sprint(res.StatusCode)
	}
	body, _ := io.ReadAll(res.Body)
	return string(body)
}

func (g *guardRig) sendHTTP1(request string) (*http.Response, error) {
	conn, err := net.Dial("tcp", g.at.String())
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	_, _ = io.WriteString(conn, "PROXY TCP4 192.0.2.1 198.51.100.1 40000 80\r\n"+request)
	method, _, _ := strings.Cut(request, " ")
	res, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method})
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	res.Body = struct {
		io.Reader
		io.Closer
	}{res.Body, conn}
	return res, nil
}

// useHTTP3 makes the rig serve and ask by HTTP/3.
func (g *guardRig) useHTTP3() {
	chain, key := nodetest.Certificate(g.t)
	g.adapt = func(c *proxy.Config) {
		c.Certificates = []tls.Certificate{{Name: "web", Chain: chain, Key: key}}
		l := &c.Listeners[0]
		l.Protocol, l.HTTP3, l.TLS, l.AcceptProxy = proxy.HTTPS, true, &tls.ServerConfig{Certificates: []string{"web"}}, nil
	}
	transport := &http3.Transport{TLSClientConfig: &cryptotls.Config{InsecureSkipVerify: true}}
	g.t.Cleanup(func() { _ = transport.Close() })
	g.send = func(request string) (*http.Response, error) {
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(request)))
		if err != nil {
			return nil, err
		}
		r.URL.Scheme, r.URL.Host = "https", g.at.String()
		return transport.RoundTrip(r)
	}
}

// publicFiles returns a directory that everybody may read, with files that contain their names.
func publicFiles(t *testing.T, names ...string) string {
	root := t.TempDir()
	err := os.Chmod(filepath.Dir(root), 0o755)
	for _, name := range names {
		if err == nil {
			err = os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755)
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(root, name), []byte(name), 0o644)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return root
}

func TestGuardsHoldForEveryWayToAResource(t *testing.T) {
	const refuse = "respond: {status: 403}"
	root := publicFiles(t, "index.php", "admin.php", "up/index.php", "up/a.php", "up/a.jpg", "in/index.html")
	judge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.Header.Get("X-Original-URI"), "/open") || r.Header.Get("X-Original-Host") != "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		w.Header().Set("X-Role", "as guest"+r.Header.Get("X-Number"))
	}))
	defer judge.Close()
	g := newGuardRig(t)
	for _, tt := range []struct {
		name, keys string
		routes     []string
		asked      [][]string // the answer, the request, and its header lines
	}{
		{
			"the server gets the path that was matched", "pool: app,",
			[]string{"path: /staff, pool: app, ANN", "path: /staff/public, pool: app, OPEN"},
			[][]string{
				{"/open?a=/../", "GET x/staff/../open?a=/../"},
				{"/open", "GET x/staff/%2e%2E/open"},
				{"/", "GET x/staff/users/../.."},
				{"/staff/a", "GET x/open/../staff/a", "ANN"},
				{"400", "GET x/staff%2F..%2Fopen"},
				{"400", "GET x/staff;a/..;/open"},
				{"/staff/public", "GET x/staff/%70ublic"},
				{"/a%2Fb%2Erb/%7Ec//..d", "GET x/a%2Fb%2Erb/%7Ec//..d"},
				{"401", "GET x/STAFF"},
				{"401", "GET x/staff", "ANN", "BOB"},
			},
		},
		{"a route for a host keeps the guards of paths", "", []string{
			"path: /staff, pool: app, ANN", "path_exact: /internal, " + refuse, `path_regex: '.*\.env', ` + refuse, "methods: [GET], path: /export, " + refuse,
			"path: /login, pool: app, limits: [{rate: 0.001, burst: 2}]", "path: /small, pool: app, max_body: 5", "path: /shop, pool: app, waf: {mode: block}",
			"host: www, pool: app", "host: old, redirect: {host: www}", "host: www, path: /staff/open, pool: app, OPEN",
			"host: own, pool: app, BOB", "path: /shop/a, pool: app",
		}, [][]string{
			{"401", "GET www/staff"},
			{"/staff", "GET www/staff", "ANN"},
			{"/staff/open", "GET www/staff/open"},
			{"400", "GET www//staff"},
			{"400", "GET www/staff/%zz"},
			{"401", "GET own/staff", "BOB"},
			{"401", "GET own/staff", "ANN"},
			{"302", "GET old/staff"},
			{"403", "GET www/internal"},
			{"403", "GET www/internal/"},
			{"403", "GET x/shop/a/.env"},
			{"403", "HEAD www/export"},
			{"/export", "POST www/export"},
			{"/login", "GET www/login"},
			{"/login", "GET x/login"},
			{"429", "GET www/login"},
			{"413", "POST www/small", "Content-Length: 6"},
			{"403", "GET www/shop?a=2%27+or+%272%27%3D%272", "Accept: */*", "User-Agent: a"},
		}},
		{"the firewall judges the path that the server gets, and the dots that were sent", "pool: app, waf: {mode: block, exclude: [{tags: [attack-sqli, attack-lfi], path: '/search*'}]},", []string{"path: /a, pool: app"}, [][]string{
			{"/search?a=2%27+or+%272%27%3D%272", "GET x/search?a=2%27+or+%272%27%3D%272", "Accept: */*", "User-Agent: a"},
			{"403", "GET x/search/../a?a=2%27+or+%272%27%3D%272", "Accept: */*", "User-Agent: a"},
			{"403", "GET x/b/../../a", "Accept: */*", "User-Agent: a"},
		}},
		{"a shared limit counts a request once", "", []string{
			"path: /a, pool: app, limits: [{zone: z, rate: 0.001, burst: 2}, {rate: 1000}]", "host: www, pool: app, limits: [{zone: z, rate: 0.001, burst: 2}]",
		}, [][]string{{"/a", "GET www/a"}, {"/a", "GET www/a"}, {"429", "GET www/a"}}},
		{"a route inside a guarded one can be an exception", "", []string{
			refuse, "path: /in, " + refuse, "path: /in, sources: [192.0.2.0/24], pool: app", "path_regex: '/api/.*', pool: app, ANN",
			"path: /api/open, pool: app, OPEN",
			"host: '*.example.com', pool: app, ANN", "host: a.example.com, path: /a, pool: app, OPEN",
			"hosts: [b.example.com, '*.c.example.com', other], pool: app, OPEN",
		}, [][]string{
			{"/in", "GET x/in"},
			{"/api/open/a", "GET x/api/open/a"},
			{"/a", "GET a.example.com/a"},
			{"/", "GET b.example.com/"},
			{"/", "GET a.c.example.com./"},
			{"401", "GET c.example.com/"},
			{"401", "GET other/api/a"},
			{"/api/open", "GET other/api/open"},
			{"/in", "GET other/in"},
		}},
		{"a page for a pool that is down leaves other routes alone", "", []string{"when: [{pool: php, servers: 2, not: true}], respond: {status: 503}", "path: /a, pool: app"}, [][]string{
			{"503", "GET x/"},
			{"/a", "GET x/a"},
		}},
		{"a login for a pool that is down guards other routes", "", []string{"path: /staff, when: [{pool: php, servers: 2, not: true}], pool: app, ANN", "host: www, pool: app"}, [][]string{
			{"401", "GET www/staff"},
		}},
		{"the listed order names its exceptions", "route_order: listed,", []string{"host: www, pool: app", "path: /staff, " + refuse}, [][]string{{"/staff", "GET www/staff"}}},
		{"every value counts", "pool: app,", []string{
			"query: [{name: action, value: delete}], " + refuse, `headers: [{name: X-Debug, value: "1"}], ` + refuse, `cookies: [{name: debug, value: "1"}], ` + refuse,
			"query: [{name: page, regex: 'admin.*'}], pool: app, ANN", `when: [{text: "${query.do}", equals: drop}], ` + refuse,
			"headers: [{name: X-Hop, value: bad, compare: last}], " + refuse, "path: /in, " + refuse, "path: /in, query: [{name: mode, value: view}], pool: app",
		}, [][]string{
			{"403", "GET x/?action=view&action=delete"},
			{"403", "GET x/?action=view&%61ction=delete&action=view"},
			{"/?action=a&action=b", "GET x/?action=a&action=b"},
			{"403", "GET x/", "X-Debug: 0", "X-Debug: 1"},
			{"403", "GET x/", "X-Debug: 0, 1"},
			{"403", "GET x/", "Cookie: debug=0; debug=1"},
			{"403", "GET x/", `Cookie: debug="%31"`},
			{"401", "GET x/?page=home&page=admin"},
			{"/?page=home&page=admin", "GET x/?page=home&page=admin", "ANN"},
			{"403", "GET x/?do=list&do=drop"},
			{"403", "GET x/?do=%64rop"},
			{"/?do=list&do=show", "GET x/?do=list&do=show"},
			{"/", "GET x/", "X-Hop: bad", "X-Hop: good"},
			{"/in?mode=view&mode=view", "GET x/in?mode=view&mode=view"},
			{"403", "GET x/in?mode=view&mode=edit"},
		}},
		{"other spellings count", "pool: app,", []string{
			"methods: [DELETE], pool: app, ANN", `query: [{name: debug_mode, value: "1"}], ` + refuse, "cookies: [{name: su_do}], " + refuse,
			"path_regex: '/(status|debug)', " + refuse, "path: /admin, pool: app, ANN", "path: /in, " + refuse, "path: /in, query: [{name: edit, absent: true}], pool: app",
		}, [][]string{
			{"401", "delete x/items"},
			{"401", "POST x/items", "X-HTTP-Method-Override: delete"},
			{"/items", "POST x/items", "X-HTTP-Method-Override: PUT"},
			{"403", "GET x/?debug.mode=1"},
			{"403", "GET x/?debug_mode=0&+Debug_Mode=1"},
			{"403", "GET x/?debug_mode%5B%5D=1"},
			{"/?debug_modes=1&debug.mode=0", "GET x/?debug_modes=1&debug.mode=0"},
			{"403", "GET x/", "Cookie: a=b; su.do=1"},
			{"/in", "GET x/in"},
			{"403", "GET x/in?EDIT"},
			{"403", "GET x/status/"},
			{"/host/admin", "GET x//host/admin"},
			{"/host/admin", `GET x/\host/admin`},
			{"//host/open", "GET x//host/open"},
		}},
		{"a rewrite leads past no guard", "pool: app,", []string{
			"path: /admin, pool: app, ANN", "path: /internal, " + refuse, `path_regex: '.*\.php', ` + refuse, "path: /own, pool: php, fastcgi: {root: /www}, ANN",
			"path: /api, pool: app, rewrite: {path: /}", "path_regex: '/v1/(.*)', pool: app, rewrite: {path: '/${1}'}", "path: /download, pool: app, rewrite: {path: /internal}",
			"path_regex: '/static(.*)', pool: app, rewrite: {path: /public/$1}", "path_regex: '/v2(.*)', pool: app, variables: true, rewrite: {path: /public/$1}",
			"path_regex: '/page/(.*)', pool: app, rewrite: {path: /pages/$1.php}", "path: /app, pool: app, rewrite: {path: /index.php}",
		}, [][]string{
			{"401", "GET x/api/admin"},
			{"401", "GET x/api/%61dmin/a"},
			{"401", "GET x/api//admin"},
			{"/admin", "GET x/api/admin", "ANN"},
			{"403", "GET x/api/internal"},
			{"401", "GET x/v1/admin"},
			{"/own", "GET x/api/own"},
			{"/internal/a", "GET x/download/a"},
			{"/pages/a.php", "GET x/page/a"},
			{"/index.php/a", "GET x/app/a"},
			{"400", "GET x/static../a"},
			{"400", "GET x/static%2e%2e%2fa"},
			{"400", "GET x/v2../a"},
			{"/public/..a", "GET x/static..a"},
		}},
		{"another value does not end the listener's login", "pool: app, ANN,", []string{"query: [{name: a, value: open}], pool: app, auth: {enabled: false}"}, [][]string{
			{"/?a=open", "GET x/?a=open"},
			{"401", "GET x/?a=open&a=other"},
		}},
		{"a script does not run under a longer path", "", []string{
			"path_exact: /admin.php, " + refuse, "path_exact: /staff.php, pool: php, fastcgi: {root: /www}, ANN", "path_exact: /in/index.php, " + refuse,
			"path: /admin.php/status, pool: php, fastcgi: {root: /www}", "pool: php, fastcgi: {root: /www, index: index.php}",
			"path: /cgi, pool: php, fastcgi: {root: /www, path_info: '(/cgi/[^/]+)(/.*)'}", "path_exact: /cgi/reset, " + refuse,
		}, [][]string{
			{"403", "GET x/admin.php/x.php"},
			{"403", "GET x/admin.php/"},
			{"403", "GET x/%61dmin.php/x"},
			{"401", "GET x/staff.php/x.php"},
			{"403", "GET x/in/"},
			{"403", "GET x/cgi/reset/now"},
			{"runs status", "GET x/admin.php/status"},
			{"runs x.php", "GET x/index.php/x.php"},
			{"runs index.php", "GET x/"},
		}},
		{"an index or an ending leads past no guard", "", []string{
			`path_regex: '/up/.*\.php', ` + refuse, "path_exact: /in/index.html, files: {root: " + root + "}, ANN", "path_exact: /index.php, " + refuse,
			"pool: php, fastcgi: {root: " + root + "}, files: {root: " + root + ", other_indexes: [index.php], endings: [.php], scripts: [.php], fallback: /index.php}",
		}, [][]string{
			{"403", "GET x/up/"},
			{"403", "GET x/up/a"},
			{"up/a.jpg", "GET x/up/a.jpg"},
			{"401", "GET x/in/"},
			{"in/index.html", "GET x/in/", "ANN"},
			{"runs admin.php", "GET x/admin"},
			{"runs index.php", "GET x/"},
		}},
		{"a cache knows of the login of another route", "", []string{
			fmt.Sprintf("path: /open, pool: app, auth: {forward: {url: %q, headers: [X-Role]}}", judge.URL), "host: www, pool: app, cache: {}",
		}, [][]string{{"/openas guest1", "GET www/open", "X-Number: 1"}, {"/openas guest2", "GET www/open", "X-Number: 2"}}},
		{"a client supplies no identity", "pool: app,", []string{
			fmt.Sprintf("path_regex: '/(open|staff).*', pool: app, auth: {forward: {url: %q, headers: [X-Role]}}", judge.URL), "headers: [{name: X-Role}], respond: {status: 200, body: admin}",
		}, [][]string{
			{"/", "GET x/", "X-Role: admin", "X.Role: admin", "X-Original-URL: /staff", "X.Real.IP: 192.0.2.9"},
			{"/openas guest", "GET x/open", "X-Role: admin", "X-Original-Host: a"},
			{"401", "GET x/staff", "X-Original-URI: /open"},
			{"401", "GET x/open/../staff"},
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if !g.listen(t, tt.keys, tt.routes...) {
				t.Fatal("the document is refused")
			}
			for _, row := range tt.asked {
				if got := g.ask(t, row[1], row[2:]...); got != row[0] {
					t.Errorf("%q: %s, want %s", row[1:], got, row[0])
				}
			}
		})
	}
}
