package proxy

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	model "github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// refusing is a step that refuses each request with a status.
type refusing int

func (s refusing) Request(step.Request) step.Result {
	return step.Result{Refusal: step.Refusal{Status: int(s), Reason: &step.Reason{Word: "test"}}}
}

func TestEveryResponseHasTheRenewedSession(t *testing.T) {
	judge := authServer(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["Set-Cookie"], w.Header()["X-Token"] = []string{"a=new", "b=new"}, []string{"new"}
	})
	renew := auth.NewForward(model.ForwardAuth{URL: "http://" + judge.String(), Timeout: patience, ClientHeaders: []string{"set-cookie", "X-Token"}}, "X-User")
	second := auth.NewForward(model.ForwardAuth{URL: "http://" + authServer(t, http.NotFound).String(), Timeout: patience}, "X-User")
	logout := []http1.Field{step.Field("Set-Cookie", "a=")}
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/broken" {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Set-Cookie", "a=")
	})
	tests := []struct {
		path   string
		steps  []step.Step
		status int
		last   []string // the response's own cookies
	}{
		{"/logout", nil, 200, []string{"a="}},
		{"/broken", nil, 502, nil},
		{"/grpc", []step.Step{refusing(503)}, 200, nil},
		{"/limit", []step.Step{refusing(429)}, 429, nil},
		{"/second", []step.Step{second}, 404, nil},
		{"/page", []step.Step{&step.FailurePages{Pages: map[int]step.Page{403: {Type: "text/html", Fields: logout}}}, refusing(403)}, 403, []string{"a="}},
		{"/redirect", steptest.Steps("redirect: {path: /, headers: {Set-Cookie: a=}}"), 302, []string{"a="}},
		{"/stripped", steptest.Steps("rewrite: {response_headers: {remove: [Set-Cookie], set: {Cache-Control: max-age=60}}}"), 200, nil},
	}
	for _, tt := range tests {
		config.Listeners[0].Routes = append(config.Listeners[0].Routes, Route{
			Name: tt.path[1:], Match: route.Rule{Path: tt.path}, Steps: append([]step.Step{renew}, tt.steps...), Targets: []Target{{Pool: "web", Weight: 1}},
		})
	}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		for _, tt := range tests {
			res, err := c.Post("https://"+listening(p)+tt.path, "application"+tt.path, http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
			h := res.Header
			if res.StatusCode != tt.status || !slices.Equal(h["Set-Cookie"], append([]string{"a=new", "b=new"}, tt.last...)) ||
				h.Get("X-Token") != "new" || !slices.Contains(h["Cache-Control"], "private") {
				t.Errorf("%s: got %d with %v", tt.path, res.StatusCode, h)
			}
		}
	})
}

func TestALoginPageIsSentWholeOrNotAtAll(t *testing.T) {
	judge := authServer(t, func(w http.ResponseWriter, r *http.Request) {
		number := func(name string) int { n, _ := strconv.Atoi(r.Header.Get(name)); return n }
		w.Header().Set("Set-Cookie", "a=new")
		w.Header().Set("Content-Length", strconv.Itoa(number("X-Size")+number("X-Missing")))
		w.WriteHeader(number("X-Status"))
		_, _ = io.WriteString(w, strings.Repeat("x", number("X-Size")))
	})
	config := oneListener(HTTP, backend.Server{Name: "a", Weight: 1, Address: webServer(t, telling)})
	config.Listeners[0].Unrouted = []step.Step{
		auth.NewForward(model.ForwardAuth{URL: "http://" + judge.String(), Timeout: patience, ClientHeaders: []string{"Set-Cookie"}}, "X-User"),
	}
	p := start(t, config)
	for _, tt := range []struct{ status, size, missing, want string }{
		{"401", "1048576", "0", "401 1048576"},
		{"401", "1048577", "0", "503 24"},
		{"401", "10", "1", "503 24"},
		{"200", "1048577", "0", "200 0"}, // Nobody needs this body.
	} {
		got := curl(t, "-H", "X-Status: "+tt.status, "-H", "X-Size: "+tt.size, "-H", "X-Missing: "+tt.missing,
			"-o", "/dev/null", "-w", "%{http_code} %{size_download} %header{set-cookie}", "http://"+listening(p))
		if got != tt.want+" a=new" {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
