package proxy

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	model "github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
	"github.com/pharos-lb/pharos/proxy/step/waf"
	"github.com/pharos-lb/pharos/proxy/tls"
)

const injected = "1' or '1'='1' union select password from users--"

// firewalled returns a configuration whose listener blocks attacks, with a route that only reports them.
func firewalled(t *testing.T, h http.HandlerFunc) Config {
	config := oneHTTPS(t, h)
	c := model.WAF{Paranoia: 1, MaxBody: 8 << 10, Responses: new(true), Mode: model.WAFBlock, MaxTime: time.Minute}
	watching := c
	watching.Mode = model.WAFDetect
	l := &config.Listeners[0]
	l.HTTP.Log = true
	l.HTTP.Pages = map[int]step.Page{403: {Type: "text/html", Body: []byte("<p>Sorry. Tell us ${request.id}.</p>")}}
	l.Unrouted = []step.Step{waf.New(c, "waf")}
	l.Routes = []Route{{
		Name: "watched", Match: route.Rule{Path: "/watched", PathKind: route.Prefix}, Targets: []Target{{Pool: "web", Weight: 1}},
		Steps: []step.Step{waf.New(watching, "rules[0].waf")},
	}}
	return config
}

// echoing answers with what it was sent. Some paths leak what no page should have.
func echoing(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/html")
	if strings.HasSuffix(r.URL.Path, "/leak") {
		_, _ = io.WriteString(w, "<b>Warning</b>: You have an error in your SQL syntax; check the manual that corresponds to your MySQL server version")
		return
	}
	body, _ := io.ReadAll(r.Body)
	_, _ = fmt.Fprint(w, r.ContentLength, " ", string(body))
}

func TestFirewall(t *testing.T) {
	config := firewalled(t, echoing)
	out := new(lockedBuffer)
	p := startWith(t, Options{AccessLog: accesslog.New(out)}, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		// send returns the status and the body of the answer to a form.
		send := func(path, q string) (int, string) {
			t.Helper()
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+listening(p)+path, strings.NewReader(url.Values{"q": {q}}.Encode()))
			if err != nil {
				t.Error(err)
				return 0, ""
			}
			req.Host = "www.example.com"
			req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			req.Header.Set("User-Agent", "Mozilla/5.0")
			req.Header.Set("Accept", "text/html")
			req.Header.Set("Expect", "100-continue") // as curl does for long bodies
			res, err := c.Do(req)
			if err != nil {
				t.Error(err)
				return 0, ""
			}
			defer func() { _ = res.Body.Close() }()
			b, err := io.ReadAll(res.Body)
			if err != nil {
				t.Error(err)
			}
			return res.StatusCode, string(b)
		}
		var users sync.WaitGroup
		for i := range 6 {
			users.Go(func() {
				for j := range 4 {
					text := strings.Repeat(fmt.Sprintf("user %d says %d. ", i, j), []int{1, 40, 200, 400}[j])
					sent := url.Values{"q": {text}}.Encode()
					if status, body := send("/", text); status != 200 || body != fmt.Sprint(len(sent), " ", sent) {
						t.Errorf("user %d got %d and %d bytes", i, status, len(body))
					}
					if status, _ := send("/", strings.Repeat("a", 9000)+injected); status != 413 {
						t.Errorf("a form that is longer than what the rules see got %d", status)
					}
					if status, _ := send("/", injected); status != 403 {
						t.Errorf("an attack got %d", status)
					}
				}
			})
		}
		users.Wait()
		for _, path := range []string{"/", "/leak"} {
			q := injected
			if path == "/leak" {
				q = "shoes"
			}
			status, body := send(path, q)
			m := regexp.MustCompile(`^<p>Sorry. Tell us ([0-9a-f]{32})\.</p>$`).FindStringSubmatch(body)
			if status != 403 || m == nil {
				t.Fatalf("%s: %d %q", path, status, body)
			}
			event, known := waf.Shared().Event(m[1])
			if !known || !event.Blocked || event.Path != path || event.Listener != config.Listeners[0].Name || len(event.Hits) == 0 {
				t.Errorf("the report has %+v", event)
			}
			proxytest.Eventually(t, "the id is in the access log", func() bool {
				return slices.ContainsFunc(out.lines(t), func(line map[string]any) bool {
					fields, _ := line["fields"].(map[string]any)
					return line["why"] == "waf-blocked" && fields["waf_id"] == m[1]
				})
			})
		}
		for _, path := range []string{"/watched", "/watched/leak"} {
			count := func() (n uint64) {
				for _, f := range waf.Shared().Findings() {
					if f.Route == "watched" && f.Path == path {
						n += f.Count
					}
				}
				return n
			}
			q := injected
			if path != "/watched" {
				q = "shoes"
			}
			before := count()
			if status, _ := send(path, q); status != 200 {
				t.Errorf("%s got %d, although it is only watched", path, status)
			}
			proxytest.Eventually(t, "the report has what was watched", func() bool { return count() > before })
		}
	})
	config.Listeners[0].Unrouted = []step.Step{waf.New(model.WAF{Paranoia: 1, MaxBody: 1000, Rules: "SecRule ARGS"}, "waf")}
	faults := config.FieldErrors()
	if len(faults) != 1 || faults[0].Field != "listeners[0].waf.rules" || !strings.HasPrefix(faults[0].Reason, "line 1: ") {
		t.Errorf("faults: %v", faults)
	}
}

// New ticket keys have all listeners made again. Their steps are in use meanwhile, so they must not be changed.
func TestAStepInUseKeepsItsRules(t *testing.T) {
	config := firewalled(t, echoing)
	p := start(t, config)
	rules := func() (all []*waf.Rules) {
		for _, s := range firewalls(&config.Listeners[0]) {
			all = append(all, s.Loaded())
		}
		return all
	}
	before := rules()
	next := config
	next.TicketKeys = []tls.TicketKey{{ID: "next", Key: [32]byte{7}, Encrypt: true}}
	if err := p.Apply(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	if after := rules(); len(before) != 2 || !slices.Equal(before, after) {
		t.Errorf("the steps had %v, and have %v", before, after)
	}
}

// The system sends most of a long file by itself. It must not begin before the rules have let the beginning pass.
func TestALongFileWaitsForTheFirewall(t *testing.T) {
	dir, want := publicDir(t), strings.Repeat("nothing special\n", 1<<16)
	if err := os.WriteFile(filepath.Join(dir, "long.txt"), []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
	config := oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, named("a")), Weight: 1})
	config.Listeners[0].Unrouted = []step.Step{
		steptest.Step("waf: {mode: block, responses: true, max_time: 1m}"),
		steptest.Step("files: {root: " + dir + "}"),
	}
	p := start(t, config)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+listening(p)+"/long.txt", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Host = "www.example.com"
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	if got, err := io.ReadAll(res.Body); err != nil || res.StatusCode != http.StatusOK || string(got) != want {
		t.Errorf("status %d and %d bytes of %d: %v", res.StatusCode, len(got), len(want), err)
	}
}
