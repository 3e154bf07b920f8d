package proxy

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/compress"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Long texts of the configuration reach clients compressed, whether a route answers with them, or they
// are pages for errors: of the proxy's own, or in the place of a server's.
func TestTextsOfTheConfigurationAreCompressed(t *testing.T) {
	config := oneHTTPS(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.WriteHeader(http.StatusTeapot)
		_, _ = io.WriteString(w, "short")
	})
	l := &config.Listeners[0]
	long := func(name string) []byte { return []byte(strings.Repeat("<p>"+name, 1000)) }
	fixed := steptest.Step(fmt.Sprintf(`respond: {status: 200, content_type: text/html, body: %q, headers: {ETag: '"1"'}}`, long("fixed"))).(*step.Respond)
	lost, replaced := long("lost"), long("replaced")
	l.HTTP.Pages = map[int]step.Page{404: {Type: "text/html", Body: lost}}
	const compressed = "compress: {encodings: [gzip]}"
	l.Steps = []step.Step{steptest.Step(compressed).(*compress.Step).Answers(fixed.FixedBody(), lost)}
	paged := steptest.Steps(fmt.Sprintf(`%s, error_pages: [{status: [418], content_type: "text/html; charset=utf-8", body: %q}]`, compressed, replaced))
	l.Pool, l.Routes = "", []Route{
		{Name: "fixed", Match: route.Rule{Path: "/fixed", PathKind: route.Exact}, Steps: []step.Step{fixed}},
		{Name: "server", Match: route.Rule{Path: "/server", PathKind: route.Exact}, Steps: paged, Targets: []Target{{Pool: "web", Weight: 1}}},
	}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		_, disableCompression := settingsOf(c)
		*disableCompression = true
		get := func(method, path, accept string) (*http.Response, string) {
			r, err := http.NewRequestWithContext(t.Context(), method, "https://"+listening(p)+path, http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Accept-Encoding", accept)
			res, err := c.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = res.Body.Close() }()
			from := io.Reader(res.Body)
			if res.Header.Get("Content-Encoding") == "gzip" && method != http.MethodHead {
				if from, err = gzip.NewReader(res.Body); err != nil {
					t.Fatal(err)
				}
			}
			b, err := io.ReadAll(from)
			if err != nil {
				t.Error(err)
			}
			return res, string(b)
		}
		for _, tt := range []struct {
			path   string
			status int
			body   []byte
			etag   string
		}{
			{"/fixed", 200, fixed.FixedBody(), `W/"1"`}, {"/none", 404, lost, ""}, {"/server", http.StatusTeapot, replaced, ""},
		} {
			var res *http.Response
			var body string
			proxytest.Eventually(t, tt.path+" is compressed", func() bool { // the first client gets it as it is
				res, body = get(http.MethodGet, tt.path, "gzip")
				return res.Header.Get("Content-Encoding") == "gzip"
			})
			if res.StatusCode != tt.status || body != string(tt.body) || res.Header.Get("Vary") != "Accept-Encoding" || res.Header.Get("ETag") != tt.etag {
				t.Errorf("%s: %s, %d bytes, %v", tt.path, res.Status, len(body), res.Header)
			}
			if res, body := get(http.MethodGet, tt.path, "br"); body != string(tt.body) || res.Header.Get("Content-Encoding") != "" || res.Header.Get("Vary") != "Accept-Encoding" {
				t.Errorf("%s for a client without gzip: %d bytes, %v", tt.path, len(body), res.Header)
			}
			if head, _ := get(http.MethodHead, tt.path, "gzip"); tt.path != "/server" && head.ContentLength != res.ContentLength {
				t.Errorf("%s: HEAD says %d bytes, GET %d", tt.path, head.ContentLength, res.ContentLength)
			}
		}
	})
}

// The client gets no response at all, and the next request is served.
func TestARouteClosesTheConnection(t *testing.T) {
	config := oneHTTPS(t, func(http.ResponseWriter, *http.Request) {})
	config.Listeners[0].Routes = []Route{{Name: "closed", Match: route.Rule{Path: "/closed", PathKind: route.Exact}, Steps: []step.Step{&step.Respond{Status: 444, Close: true}}}}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		for path, served := range map[string]bool{"/": true, "/closed": false} {
			for range 2 {
				res, err := c.Get("https://" + listening(p) + path)
				if err == nil {
					_ = res.Body.Close()
				}
				if (err == nil) != served {
					t.Errorf("%s: %v, %v", path, res, err)
				}
			}
		}
	})
}

// A route's page is for what the proxy says when no server answers, and not for what a server says.
func TestARouteHasItsOwnPageForFailures(t *testing.T) {
	config := oneHTTPS(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, "server")
	})
	config.Pools = append(config.Pools, backend.Config{Name: "empty"})
	l := &config.Listeners[0]
	l.HTTP.Pages = map[int]step.Page{503: {Type: "text/plain", Body: []byte("listener")}}
	own := []step.Step{&step.FailurePages{Pages: map[int]step.Page{503: {Type: "text/html", Body: []byte("route")}}}}
	l.Pool, l.Routes = "empty", []Route{
		{Name: "route", Match: route.Rule{Path: "/route", PathKind: route.Exact}, Steps: own, Targets: []Target{{Pool: "empty", Weight: 1}}},
		{Name: "server", Match: route.Rule{Path: "/server", PathKind: route.Exact}, Steps: own, Targets: []Target{{Pool: "web", Weight: 1}}},
	}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		for _, who := range []string{"route", "server", "listener"} {
			if status, body := get(t, c, "https://"+listening(p)+"/"+who); status != http.StatusServiceUnavailable || body != who {
				t.Errorf("/%s: %d %q", who, status, body)
			}
		}
	})
}

func TestAPageHasItsOwnStatusAndFields(t *testing.T) {
	config := oneHTTPS(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Cache-Control", "private")
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	config.Pools = append(config.Pools, backend.Config{Name: "empty"})
	page := func(status int) step.Page {
		return step.Page{Type: "text/plain", Body: []byte("page"), Status: status, Fields: []http1.Field{step.Field("cache-control", fmt.Sprint("max-age=", status))}}
	}
	to := func(path, pool string, s step.Step) Route {
		return Route{Name: path[1:], Match: route.Rule{Path: path}, Steps: []step.Step{s}, Targets: []Target{{Pool: pool, Weight: 1}}}
	}
	l := &config.Listeners[0]
	ofServers := steptest.Step("error_pages: [{status: [503], content_type: text/plain, body: page, new_status: 410, headers: {cache-control: max-age=410}}]")
	l.HTTP.Pages = map[int]step.Page{503: page(200)}
	l.Pool, l.Routes = "empty", []Route{
		to("/route", "empty", &step.FailurePages{Pages: map[int]step.Page{503: page(404)}}),
		to("/plain", "empty", &step.FailurePages{Pages: map[int]step.Page{503: {Type: "text/plain", Body: []byte("plain")}}}),
		to("/server", "web", ofServers),
	}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		for path, want := range map[string]string{
			"/listener": "200 OK [max-age=200] page", "/route": "404 Not Found [max-age=404] page",
			"/plain": "503 Service Unavailable [no-store] plain", "/server": "410 Gone [max-age=410] page",
		} {
			res, err := c.Get("https://" + listening(p) + path)
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(res.Body)
			_ = res.Body.Close()
			if got := fmt.Sprintf("%s %s %s", res.Status, res.Header["Cache-Control"], body); err != nil || got != want {
				t.Errorf("%s got %q (error: %v), want %q", path, got, err, want)
			}
		}
	})
}

func TestAListenerLimitsNewConnectionsAndNotTheirRequests(t *testing.T) {
	config := oneHTTPS(t, named("web"))
	config.Listeners[0].Openings = &shed.ClientConfig{Rate: 0.001, Burst: 3, PrefixV6: 64}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		for range 3 {
			if status, _ := get(t, c, "https://"+listening(p)+"/"); status != http.StatusOK {
				t.Errorf("status %d", status)
			}
		}
	})
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		if res, err := c.Get("https://" + listening(p) + "/"); err == nil {
			_ = res.Body.Close()
			t.Error("a fourth connection was served")
		}
	})
}

func TestAListenerChoosesTheStatusForServersThatCannotBeReached(t *testing.T) {
	c := oneListener(HTTP, backend.Server{Name: "a", Address: deadAddress(t), Weight: 1})
	c.Listeners[0].HTTP.Unreachable = 503
	c.Listeners[0].HTTP.Pages = map[int]step.Page{503: {Type: "text/plain", Body: []byte("back soon")}}
	if status, body := get(t, client(t), "http://"+listening(start(t, c))+"/"); status != 503 || body != "back soon" {
		t.Errorf("got %d %q, want the page for 503", status, body)
	}
}
