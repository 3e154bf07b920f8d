package dashboard

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/pharos-lb/pharos/lab/testkit/browser"
)

// logAnswer has a failed request with a client's text in each field, and a later TCP connection. n2 has lost entries, and n3 is down.
func logAnswer() object {
	entry := func(at, client string, status int, text string) object {
		return object{
			"time": at, "node": "n1", "listener": "web", "client": client, "protocol": "HTTP/1.1", "user": text, "method": text, "host": text, "target": text,
			"status": status, "route": "api", "pool": "pool0", "server": "s0", "tries": 2, "bytes_out": 1200, "total": "0.250s", "why": text, "detail": text,
			"request_id": text, "error": status >= 500,
		}
	}
	return object{
		"entries": list{entry("2026-12-22T12:00:00Z", "[2001:db8::7]:4711", 502, hostile), entry("2026-12-22T12:00:01Z", "192.0.2.7:4711", 0, "")}, "more": true,
		"gaps":    list{object{"node": "n2", "until": "2026-12-22T11:58:00Z", "message": "n2 lacks entries from before 2026-12-22T11:58:00.000Z, since it was started"}},
		"unasked": list{object{"node": "n3", "reason": "the node is down"}},
	}
}

func connectionsAnswer() object {
	return object{
		"connections": list{
			object{"node": "n1", "client": "192.0.2.7:4711", "protocol": "websocket", "state": "open", "age": "7200s", "listener": "web", "route": "chat", "pool": "pool0", "server": hostile, "bytes_in": 0, "bytes_out": 2500},
			object{"node": "n1", "client": "192.0.2.8:4711", "protocol": "tcp", "state": "open", "listener": "db", "kernel": true},
		},
		"total": 1000000, "unlisted": list{object{"node": "n1", "message": "3 are only counted"}}, "unasked": list{},
	}
}

// echoing answers with an entry whose detail is the request's query, with "since" in minutes before now.
func echoing(w http.ResponseWriter, r *http.Request) {
	query, answer := r.URL.Query(), logAnswer()
	if since, err := time.Parse(time.RFC3339, query.Get("since")); err == nil {
		query.Set("since", fmt.Sprint(int(time.Since(since).Minutes())/5*5)) // The page rounds down to a whole minute.
	}
	if query.Has("until") {
		query.Set("until", "set")
	}
	text, _ := url.QueryUnescape(query.Encode())
	answer["entries"].(list)[1].(object)["detail"] = "<" + text + ">"
	_ = json.NewEncoder(w).Encode(answer)
}

func TestEachErrorCountLinksToItsRequests(t *testing.T) {
	answers := large()
	answers["/v1/logs"] = http.HandlerFunc(echoing)
	answers["/v1/activity"] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := map[string]string{"server": "pool0/s0", "route": "vip7/(none)", "node": "n1", "listener": "vip7", "pool": "pool0"}[r.URL.Query().Get("kind")]
		figures := object{"requests": 10, "errors": 3, "client_errors": 7, "bytes_in": 1, "bytes_out": 1, "open": 4}
		_ = json.NewEncoder(w).Encode(object{"all": 1, "activities": list{object{"name": name, "figures": figures, "history": list{}}}})
	})
	ctx, address, _ := open(t, answers)
	for _, tt := range []struct{ view, link, query string }{
		{"", `a[@class="tile"][contains(., "errors/s")]`, "limit=100&since=60&status=error"},
		{"", `a[.="Show the requests"]`, "limit=100&pool=pool0&since=5&status=error"},
		{"servers", `td[@data-label="Errors/s"]/a`, "limit=100&server=pool0/s0&since=5&status=error"},
		{"traffic?last=5m", `figure//a[.="errors"]`, "limit=100&since=5&status=error"},
		{"traffic?kind=route", `td[@data-label="Errors/s"]/a`, "limit=100&route=vip7/(none)&since=60&status=error"},
		{"traffic?kind=node", `td[@data-label="4xx/s"]/a`, "limit=100&node=n1&since=60&status=4xx"},
		{"pool/pool0", `figure//a[.="4xx"]`, "limit=100&pool=pool0&since=60&status=4xx"},
		{"node/n1", `figure//a[.="errors"]`, "limit=100&node=n1&since=60&status=error"},
		{"listener/vip7", `figure//a[.="errors"]`, "limit=100&listener=vip7&since=60&status=error"},
	} {
		do(t, ctx, "follow "+tt.link+" in "+tt.view, chromedp.Navigate(address+"#/"+tt.view), browser.Click("//"+tt.link))
		sees(t, ctx, "main", "<"+tt.query+">")
	}
}

func TestTheLogSaysWhatItLacks(t *testing.T) {
	answers := small()
	answers["/v1/logs"] = http.HandlerFunc(echoing)
	ctx, address, node := open(t, answers)
	do(t, ctx, "open the log", chromedp.Navigate(address+"#/logs"))
	for _, text := range []string{"<limit=100>", "n2 lacks entries from before 2", ":00, since it was started", "n3 is not included: the node is down", "earlier ones match too", hostile, "250 ms", "2 tries"} {
		sees(t, ctx, "main", text)
	}
	if first := value[string](t, ctx, `document.querySelector("tbody a").textContent`); first != "192.0.2.7:4711" {
		t.Errorf("the first row is that of %s, want the latest", first)
	}
	do(t, ctx, "choose a client", browser.Click(`//a[.="[2001:db8::7]:4711"]`))
	sees(t, ctx, "main", "<client=2001:db8::7&limit=100>")
	do(t, ctx, "type a status", chromedp.SendKeys(`input[name="status"]`, " 502"+kb.Enter))
	click(t, ctx, "main", "Show more")
	click(t, ctx, "main", "Pause")
	sees(t, ctx, "main", "<client=2001:db8::7&limit=200&status=502&until=set>")
	click(t, ctx, "main", "Resume")
	sees(t, ctx, "main", "<client=2001:db8::7&limit=200&status=502>")

	// The entries of the last filter must not pass for those of a wrong one.
	node.set("/v1/logs", refusal(http.StatusNotFound, "not_found", "there is no node n9"))
	do(t, ctx, "type a node", chromedp.SendKeys(`input[name="node"]`, "n9"+kb.Enter))
	sees(t, ctx, "main", "there is no node n9")
	lacks(t, ctx, "250 ms")
	lacks(t, ctx, "No entry matches")
}

func TestTheConnectionsHaveTheirTotal(t *testing.T) {
	ctx, address, _ := open(t, small())
	do(t, ctx, "follow the count", chromedp.Navigate(address), browser.Click(`//a[@class="tile"][contains(., "open connections")]`))
	for _, text := range []string{"2 of 1,000,000 connections are shown.", "n1: 3 are only counted", "web/chat", "2 h", "2.5 kB", "in the kernel"} {
		sees(t, ctx, "main", text)
	}
	if cells := value[string](t, ctx, `[...document.querySelectorAll('[data-label="Received"]')].map((c) => c.textContent).join()`); cells != "0 B,–" {
		t.Errorf("no bytes and unknown bytes are shown as %q", cells)
	}
}
