package status

import (
	"bufio"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/api/inquiry"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/step"
)

// explained is a proxy whose servers say what they get.
type explained struct {
	*proxy.Proxy
	t     *testing.T
	pools string // their part of a document
}

func newExplained(t *testing.T) *explained {
	e := &explained{t: t, Proxy: nodetest.ServeProxy(t, proxy.Options{Loops: 1}, proxy.Config{})}
	for _, pool := range []string{"a", "b", "c"} {
		var servers [2]*httptest.Server
		for i := range servers {
			servers[i] = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("X-Got", r.Method+" "+r.Host+r.RequestURI)
			}))
			t.Cleanup(servers[i].Close)
		}
		keeps := ""
		if pool == "b" {
			keeps = ", persistence: {cookie: SERVERID}"
		}
		e.pools += fmt.Sprintf("  - {name: %s, servers: [{name: s1, address: %q}, {name: s2, address: %q}]%s}\n", pool, servers[0].Listener.Addr(), servers[1].Listener.Addr(), keeps)
	}
	return e
}

// fatal is a test, or a part of one.
type fatal interface{ Fatalf(string, ...any) }

// apply runs a configuration, given by its listeners, and returns where the first one is. It reports false if the
// cluster would refuse it.
func (e *explained) apply(t fatal, listeners string) (config.Config, netip.AddrPort, bool) {
	text := "vips: [{name: web, addresses: [198.51.100.1], mode: bgp}]\nlisteners:\n" + listeners + "pools:\n" + e.pools
	c, err := config.Parse("test.yaml", []byte(text))
	if err != nil || len(plan.Refusals(c)) > 0 {
		return c, netip.AddrPort{}, false
	}
	pc := plan.ProxyConfig(c)
	pc.CookieKeys = []sticky.Key{{1}}
	origin := step.NewRewrite(&config.Route{Variables: true, Rewrite: &config.Rewrite{
		ResponseHeaders: config.HeaderEdit{Set: map[string]string{"X-Origin": "${pool}/${server}"}},
	}})
	here := netip.MustParseAddr("127.0.0.1")
	for i := range pc.Listeners {
		l := &pc.Listeners[i]
		l.Addresses, l.AcceptProxy = []netip.AddrPort{netip.AddrPortFrom(here, 0)}, []netip.Prefix{netip.PrefixFrom(here, 32)}
		for k := range l.Routes {
			l.Routes[k].Steps = append([]step.Step{origin}, l.Routes[k].Steps...)
		}
	}
	if err := e.Apply(e.t.Context(), pc); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return c, e.Summary().Listeners[0].Addresses[0], true
}

// send really sends the request of an inquiry.
func (e *explained) send(t fatal, at netip.AddrPort, q inquiry.Request) *http.Response {
	conn, err := net.Dial("tcp", at.String())
	if err != nil {
		t.Fatalf("%v", err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	_, _ = fmt.Fprintf(conn, "PROXY TCP4 %s 198.51.100.1 40000 80\r\n%s", q.From, q.Head)
	method, _, _ := strings.Cut(string(q.Head), " ")
	res, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method}) // that of HEAD has no body
	if err != nil {
		t.Fatalf("no answer to %q: %v", q.Head, err)
	}
	_ = res.Body.Close()
	return res
}

// taken returns how many requests each route has taken.
func (e *explained) taken() map[string]uint64 {
	all := map[string]uint64{}
	for _, r := range e.Traffic().Listeners[0].Routes {
		for _, classes := range r.Responses {
			for _, n := range classes {
				all[r.Name] += n
			}
		}
	}
	return all
}

// drawRoute draws a route that shares much with others, so that several match a request.
func drawRoute(t *rapid.T, i int) string {
	one := func(label string, values ...string) string { return rapid.SampledFrom(values).Draw(t, label) }
	keys := []string{fmt.Sprintf("name: r%d", i)}
	for _, key := range []string{
		one("host", "", "host: api.example.com", `host: "*.example.com"`, "host: other.net"),
		one("path", "", "path: /v1", "path: /v1/users", "path: /", "path_exact: /v1/users", `path_regex: "/v1/([a-z]+)/(.*)"`),
		one("condition", "", "", "methods: [POST]", `headers: [{name: X-Beta, value: "1"}]`, "headers: [{name: X-Beta, absent: true}]", `cookies: [{name: beta, regex: "[0-9]"}]`, "query: [{name: q, value: a b}]", "sources: [192.0.2.0/24]"),
		one("limit", "", "", "", "limits: [{rate: 0.001, burst: 2}]"),
		one("action", "pool: a", "pool: b", "pool: a, rewrite: {path: /new}", "pool: c, rewrite: {host: inside, request_headers: {set: {X-A: b}}}", "split: [{pool: a, weight: 1}, {pool: b, weight: 0}]",
			"split: [{pool: a, weight: 1}, {pool: b, weight: 1}]", "redirect: {path: /moved}", "respond: {status: 410}"),
	} {
		if key != "" {
			keys = append(keys, key)
		}
	}
	return "      - {" + strings.Join(keys, ", ") + "}\n"
}

func drawListener(t *rapid.T) string {
	text := "  - name: web\n    vip: web\n    port: 80\n    protocol: http\n" + rapid.SampledFrom([]string{"", "    pool: c\n"}).Draw(t, "pool") +
		rapid.SampledFrom([]string{"", "    route_order: listed\n"}).Draw(t, "order") + rapid.SampledFrom([]string{"", "    deny: [203.0.113.0/24]\n    trusted_sources: [192.0.2.7/32]\n"}).Draw(t, "sources") +
		rapid.SampledFrom([]string{"", "    path_normalization: keep_slashes\n", "    path_normalization: merge_slashes\n"}).Draw(t, "paths") + "    routes:\n"
	for i := range rapid.IntRange(1, 5).Draw(t, "routes") {
		text += drawRoute(t, i)
	}
	return text
}

func drawRequest(t *rapid.T) *pharosv1.ExplainPathRequest {
	one := func(label string, values ...string) string { return rapid.SampledFrom(values).Draw(t, label) }
	r := &pharosv1.ExplainPathRequest{
		Method: one("method", "GET", "POST", "HEAD"), From: one("from", "192.0.2.7", "198.51.100.9"),
		Url: "http://" + one("to", "api.example.com", "www.example.com", "other.net") + one("target", "/", "/v1", "/v1/users", "/v1/users/7", "/v1//users", "/v1/users/..%2F", "/v1/%75sers", "/%zz", "/x?q=a+b"),
	}
	for _, field := range []string{
		one("beta", "", "X-Beta: 1", "X-Beta: 2"), one("cookie", "", "Cookie: beta=1", "Cookie: beta=x; SERVERID=s2"), one("for", "", "X-Forwarded-For: 203.0.113.9"),
	} {
		if field != "" {
			r.Headers = append(r.Headers, field)
		}
	}
	return r
}

// What is explained is what then happens: the route, the pool, the server of a session, and what the server or the client
// gets. Limits are used up by the requests alone.
func TestWhatIsExplainedHappens(t *testing.T) {
	e := newExplained(t)
	reached, answered := 0, 0
	rapid.Check(t, func(rt *rapid.T) {
		listener := drawListener(rt)
		_, at, ok := e.apply(rt, listener)
		if !ok {
			return // two routes are for the same requests, for example
		}
		for range 6 {
			request := drawRequest(rt)
			q, err := inquiry.Parse(request)
			if err != nil {
				rt.Fatalf("%v", err)
			}
			q.To = at
			for range 2 { // nothing changes by asking
				explainPath(e.Proxy, q)
			}
			said := explainPath(e.Proxy, q)
			before := e.taken()
			got := e.send(rt, at, q)
			pool, server, _ := strings.Cut(got.Header.Get("X-Origin"), "/")
			route := ""
			for name, n := range e.taken() {
				if n > before[name] {
					route = name
				}
			}
			wrong := func(what string, is, want any) {
				rt.Errorf("%s: explained as %v, and is %v\n%s%s\n%v", what, is, want, listener, q.Head, said)
			}
			if said.GetRoute() != route {
				wrong("the route", said.GetRoute(), route)
			}
			if said.GetPool() == "" {
				answered++
				if int(said.GetStatus()) != got.StatusCode || said.GetLocation() != got.Header.Get("Location") {
					wrong("the answer", fmt.Sprint(said.GetStatus(), said.GetLocation()), fmt.Sprint(got.StatusCode, got.Header.Get("Location")))
				}
				continue
			}
			reached++
			if is := said.GetMethod() + " " + said.GetHost() + said.GetTarget(); is != got.Header.Get("X-Got") && !strings.Contains(is, "%zz") { // which net/http refuses
				wrong("what the server gets", is, got.Header.Get("X-Got"))
			}
			if route == "" {
				continue // the header says the pool for routes only
			}
			if !slices.ContainsFunc(said.GetPools(), func(p *pharosv1.PathPool) bool { return p.GetPool() == pool && p.GetShare() > 0 }) {
				wrong("the pool", said.GetPools(), pool)
			}
			if said.GetSession() != "" && said.GetSession() != server {
				wrong("the session", said.GetSession(), server)
			}
		}
	})
	if reached == 0 || answered == 0 {
		t.Errorf("%d requests reached a server, and %d were answered by the proxy", reached, answered)
	}
	for _, l := range e.Summary().Listeners {
		if int(l.Requests) != reached+answered {
			t.Errorf("the listener counted %d requests, and got %d", l.Requests, reached+answered)
		}
	}
}

// A new document is compared by what the requests of the last hour would do with it, and nothing is sent.
func TestWhichRequestsADocumentWouldSendElsewhere(t *testing.T) {
	e := newExplained(t)
	const before = `  - name: web
    vip: web
    port: 80
    protocol: http
    routes:
      - {name: users, host: api.example.com, path: /v1/users, pool: a}
      - {name: beta, host: api.example.com, cookies: [{name: beta, regex: "secret-.*"}], pool: b}
      - {name: all, pool: c}
`
	const after = `  - name: renamed
    vip: web
    port: 80
    protocol: http
    routes:
      - {name: beta, host: api.example.com, cookies: [{name: beta, regex: "secret-.*"}], pool: b}
      - {name: gone, path: /old, respond: {status: 410}}
      - {name: canary, host: shop.example.com, headers: [{name: X-Canary}], pool: a}
      - {name: all, pool: c}
`
	is, at, ok := e.apply(t, before)
	if !ok {
		t.Fatal("the document is refused")
	}
	ask := func(n int, url string, headers ...string) {
		q, err := inquiry.Parse(&pharosv1.ExplainPathRequest{Url: url, Headers: headers})
		if err != nil {
			t.Fatal(err)
		}
		for range n {
			e.send(t, at, q)
		}
	}
	ask(3, "http://api.example.com/v1/users/7?a=b")
	ask(2, "http://api.example.com/v1/users/8")
	ask(4, "http://api.example.com/v2", "Cookie: beta=secret-1")
	ask(1, "http://www.example.com/old")
	ask(2, "http://shop.example.com/cart")
	next, err := config.Parse("next.yaml", []byte("vips: [{name: web, addresses: [198.51.100.1], mode: bgp}]\nlisteners:\n"+after+"pools:\n"+e.pools))
	if err != nil {
		t.Fatal(err)
	}
	requests := e.Summary().Listeners[0].Requests
	present := plan.ProxyConfig(is)
	present.CookieKeys = []sticky.Key{{1}}
	if err := e.Apply(t.Context(), present); err != nil { // with the addresses of the VIP, by which listeners are found
		t.Fatal(err)
	}
	moves, looked, err := compareRequests(e.Proxy, next, "")
	if err != nil || looked != 12 {
		t.Errorf("%d requests were compared, want 12: %v", looked, err)
	}
	var got []string
	for _, m := range inquiry.GroupMoves(moves) {
		got = append(got, fmt.Sprintf("%d %s %s%s %t: %s %s%s -> %s %s%s %t", m.GetRequests(), m.GetMethod(), m.GetHost(), m.GetPath(), m.GetBelow(),
			m.GetBefore().GetRoute(), m.GetBefore().GetPools(), m.GetBefore().GetAnswer(), m.GetAfter().GetRoute(), m.GetAfter().GetPools(), m.GetAfter().GetAnswer(), m.GetUnsure()))
	}
	want := []string{
		"5 GET api.example.com/v1/users/ true: users a -> all c false",
		"2 GET shop.example.com/cart false: all c -> canary a true",
		"1 GET www.example.com/old false: all c -> gone 410 false",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if now := e.Summary().Listeners[0].Requests; now != requests {
		t.Errorf("comparing has sent %d requests", now-requests)
	}
}

// Every listener of the configuration that has all keys can be explained, whatever its protocol is. A step that answers a
// request has a name for people.
func TestTheWholeConfigurationIsExplained(t *testing.T) {
	whole := nodetest.EveryKey(t)
	for i := range whole.Listeners { // the rules of a firewall take seconds to load
		whole.Listeners[i].WAF = nil
		for k := range whole.Listeners[i].Routes {
			whole.Listeners[i].Routes[k].WAF = nil
		}
	}
	pc := nodetest.OnLoopback(t, plan.ProxyConfig(whole))
	p := nodetest.ServeProxy(t, proxy.Options{Loops: 1}, pc)
	protocols := map[string]string{}
	for _, l := range p.Summary().Listeners {
		protocols[l.Name] = string(l.Protocol)
		for _, url := range []string{"http://api.example.com/v1/payments", "https://www.example.com/", "wss://shop.example.com/socket?a=b"} {
			q, err := inquiry.Parse(&pharosv1.ExplainPathRequest{Url: url, To: l.Addresses[0].String(), From: "10.1.2.3"})
			if err != nil {
				t.Fatal(err)
			}
			said := explainPath(p, q)
			switch {
			case l.Protocol == proxy.UDP:
				if said.GetListener() != "" || said.GetRefusal() == "" {
					t.Errorf("%s does not serve requests: %v", l.Name, said)
				}
				continue
			case said.GetListener() == "":
				t.Errorf("%s at %s: %v", url, l.Name, said)
			case said.GetRefusal() == "" && said.GetPool() == "" && said.GetStatus() == 0:
				t.Errorf("%s at %s: it is not said what the client gets: %v", url, l.Name, said)
			}
			for _, s := range said.GetSteps() {
				if strings.Contains(s.GetStep(), ".") {
					t.Errorf("the step %s has no name: implement step.Describer", s.GetStep())
				}
			}
		}
	}
	for _, protocol := range []string{"http", "https", "tcp", "tls", "udp"} {
		if !slices.Contains(slices.Collect(maps.Values(protocols)), protocol) {
			t.Errorf("no listener for %s was explained", protocol)
		}
	}
}
