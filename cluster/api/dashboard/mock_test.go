package dashboard

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/pharos-lb/pharos/lab/testkit/browser"
	"github.com/pharos-lb/pharos/lab/testkit/priority"
)

// patience limits each step of the browser.
var patience = priority.Stretch(time.Minute)

type (
	object = map[string]any
	list   = []any
)

// hostile is what a server, a router or an operator could have the page show.
const hostile = `<img src="x" onerror="document.title='taken over'">`

// large returns the answers for a cluster with 200 VIPs and 1,000 servers: n2 is drained, n3 is down, n1 does not announce vip7,
// and s777 fails.
func large() map[string]any {
	const at = "2026-12-22T12:00:00Z"
	reasons := list{object{"reasons": list{}}, object{"reasons": list{object{"code": "draining", "message": "the node is drained", "since": at}}}, object{"reasons": list{object{"code": "check_failed", "message": hostile, "since": at}}}}
	var vips, listeners, pools, servers, first, second list
	for i := range 200 {
		vip, pool := fmt.Sprintf("vip%d", i), fmt.Sprintf("pool%d", i%100)
		vips = append(vips, object{"name": vip, "addresses": list{fmt.Sprintf("203.0.113.%d", i)}, "mode": "bgp"})
		listeners = append(listeners, object{"name": vip, "vip": vip, "port": 443, "protocol": "https", "routes": list{object{"pool": pool}}})
		if i < 100 {
			pools = append(pools, object{"name": pool})
		}
		route := func(why int) object {
			return object{"vip": vip, "prefix": fmt.Sprintf("203.0.113.%d/32", i), "neighbors": list{0}, "announced": list{why == 0}, "reasons": list{why}}
		}
		ill := 0
		if i == 7 {
			ill = 2
		}
		first, second = append(first, route(ill)), append(second, route(1))
	}
	for i := range 1000 {
		status := object{"healthy": i != 777, "state": "HEALTHY", "failures": 0, "in_flight": 0, "last_reason": "ok", "last_check": at}
		if i == 777 {
			status["last_reason"], status["failures"] = hostile, 3
		}
		servers = append(servers, object{
			"pool": fmt.Sprintf("pool%d", i%100), "name": fmt.Sprintf("s%d", i), "address": "192.0.2.1", "port": 80, "weight": 1, "configured_weight": 1, "operator_state": "READY",
			"nodes": list{object{"node": "n1", "status": status}},
		})
	}
	member := func(name string, alive, draining bool) object {
		return object{"name": name, "control_address": "192.0.2.9:7443", "alive": alive, "ready": alive && !draining, "draining": draining, "applied_version": 3, "load": 0.5, "clock_offset": "0s"}
	}
	brief := func(name string, routes list) object {
		return object{"node": name, "error": "", "sessions": list{object{"neighbor": "tor1", "state": "established", "announced": list{}, "asn": 65000, "address": "192.0.2.8", "since": at, "bfd": object{"state": "down"}}}, "brief": object{"neighbors": list{"tor1"}, "reasons": reasons, "addresses": routes}}
	}
	figures := object{"requests": 10, "errors": 0, "refusals": 0, "connections": 1, "bytes_in": 1, "bytes_out": 1, "median_ms": 1, "p95_ms": 2, "p99_ms": 3, "open": 4, "client_errors": 7}
	members := list{member("n1", true, false), member("n2", true, true), member("n3", false, false)}
	return map[string]any{
		"/v1/members":         object{"members": members},
		Path + "session":      object{"name": "ann", "role": "admin", "by": "token", "node": "n1"},
		"/v1/status":          object{"node": object{"name": "n1"}, "version": 3},
		"/v1/config":          object{"vips": vips, "listeners": listeners, "pools": pools, "neighbors": list{object{"name": "tor1", "asn": 65000, "address": "192.0.2.8", "nodes": list{"n1", "n2", "n3"}}}},
		"/v1/servers":         object{"servers": servers, "unasked": list{}},
		"/v1/routing":         object{"nodes": list{brief("n1", first), brief("n2", second), object{"node": "n3", "error": "the node is down", "sessions": list{}}}},
		"/v1/activity":        object{"all": 100, "activities": list{object{"name": "pool0", "figures": figures, "history": list{object{"time": at, "figures": figures}, object{"time": "2026-12-22T12:01:00Z", "figures": figures}}}}},
		"/v1/trial":           object{"trial": object{"state": "taken_back", "undecided": true, "by": "operator ann", "reason": "undecided: n2 had too few requests"}},
		"/v1/history":         object{"records": list{object{"version": 3, "revision": 9, "time": at, "by": "operator ann", "comment": hostile, "changes": list{object{"kind": "pool", "name": "pool0", "action": "change", "fields": list{"balance: random -> latency"}}}}}, "version": 3, "oldest_version": 1, "drains": list{}},
		"/v1/faults":          object{"faults": list{}, "unasked": list{}, "drill": "", "drill_id": ""},
		"/v1/audit":           object{"records": list{}},
		"/v1/logs":            logAnswer(),
		"/v1/connections":     connectionsAnswer(),
		"/v1/vips/vip7":       object{"nodes": list{}},
		"/v1/node:drain":      object{"finished": 3, "cut": 1},
		"/v1/removal:explain": object{"remaining": list{"pool0/s100"}, "unasked": list{}},
		"/v1/servers:operate": object{"nodes": list{}},
	}
}

// small returns the answers for a healthy cluster of one node, with one pool of two servers.
func small() map[string]any {
	answers := large()
	servers := answers["/v1/servers"].(object)["servers"].(list)
	answers["/v1/servers"] = object{"servers": list{servers[0], servers[100]}, "unasked": list{}}
	answers["/v1/members"] = object{"members": answers["/v1/members"].(object)["members"].(list)[:1]}
	answers["/v1/config"] = object{"pools": list{object{"name": "pool0"}}}
	answers["/v1/routing"] = object{"nodes": list{}}
	return answers
}

// mockNode stands in for the API of a node, for states that a lab cannot be brought into at will. lab/endtoend has the
// tests with real nodes.
type mockNode struct {
	mu      sync.Mutex
	answers map[string]any // by path: a value for JSON, or an http.HandlerFunc
	silent  bool           // No request of the API is answered.
}

func (n *mockNode) set(path string, answer any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.answers[path] = answer
}

func (n *mockNode) setSilent(silent bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.silent = silent
}

// hang answers never.
func hang(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // Only then does the server notice that the client has gone.
	<-r.Context().Done()
}

// refusal answers with a problem, which has a remedy for programs.
func refusal(status int, code, detail string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(object{"code": code, "detail": detail, "remedy": "see /v1/openapi.json"})
	}
}

// open opens the dashboard in a browser, with answers in place of a node's API. An exception in the page fails the test.
func open(t *testing.T, answers map[string]any) (ctx context.Context, address string, node *mockNode) {
	t.Helper()
	node = &mockNode{answers: answers}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node.mu.Lock()
		answer, known := node.answers[r.URL.Path]
		silent := node.silent
		node.mu.Unlock()
		switch handler, handles := answer.(http.HandlerFunc); {
		case known && silent:
			hang(w, r)
		case handles:
			handler(w, r)
		case known:
			_ = json.NewEncoder(w).Encode(answer)
		case !Serve(w, r):
			t.Errorf("the page asks for %s", r.URL)
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	ctx = browser.Start(t, server.Certificate().RawSubjectPublicKeyInfo, nil, 3*patience)
	said := chromedp.Console(ctx)
	watching.Go(func() {
		for m, err := range said {
			if err != nil {
				return
			}
			if m.Type == chromedp.ConsoleException {
				t.Errorf("the page fails: %s", m.Text)
			}
		}
	})
	return ctx, server.URL + Path, node
}

// await waits until an expression is true in the page.
func await(t *testing.T, ctx context.Context, expression string) {
	t.Helper()
	if _, err := chromedp.Run(ctx, chromedp.Poll[bool](expression, chromedp.WithPollingTimeout(patience))); err != nil {
		t.Fatalf("%s: %v; the page:\n%.3000s", expression, err, value[string](t, ctx, "document.body.innerText"))
	}
}

// sees waits until the element with an ID has a text.
func sees(t *testing.T, ctx context.Context, id, text string) {
	t.Helper()
	await(t, ctx, fmt.Sprintf("document.getElementById(%q).innerText.includes(%q)", id, text))
}

// lacks fails if the page has a text now.
func lacks(t *testing.T, ctx context.Context, text string) {
	t.Helper()
	if page := value[string](t, ctx, "document.body.innerText"); strings.Contains(page, text) {
		t.Errorf("the page says %q:\n%.3000s", text, page)
	}
}

// click clicks on the first button with a text in the element with an ID.
func click(t *testing.T, ctx context.Context, id, text string) {
	t.Helper()
	do(t, ctx, "click on "+text, browser.Click(fmt.Sprintf(`(//*[@id=%q]//button[.=%q])[1]`, id, text)))
}

func do(t *testing.T, ctx context.Context, what string, steps ...chromedp.Action[chromedp.Void]) {
	t.Helper()
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := chromedp.Do(limited, steps...); err != nil {
		t.Fatalf("%s: %v; the page:\n%.3000s", what, err, value[string](t, ctx, "document.body.innerText"))
	}
}

func value[T any](t *testing.T, ctx context.Context, expression string) T {
	t.Helper()
	v, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	return v
}
