package proxy

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
)

// Two users ask for the same pages through a proxy that compresses and caches. Each must get its
// own page in a coding that it can read, and what is for all comes from the server once.
func TestACacheNeverConfusesUsers(t *testing.T) {
	long := strings.Repeat("for all ", 30_000) // longer than one chunk of the cache
	var asked atomic.Int64
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("ETag", `"1"`)
		user := r.Header.Get("Authorization")
		switch r.URL.Path {
		case "/all":
			w.Header().Set("Cache-Control", "public, max-age=600")
			_, _ = io.WriteString(w, long)
		case "/user":
			w.Header().Set("Cache-Control", "max-age=600") // not public: RFC 9111 section 3.5
			_, _ = io.WriteString(w, page(user))
		case "/vary":
			w.Header().Set("Cache-Control", "public, max-age=600")
			w.Header().Set("Vary", "Authorization")
			_, _ = io.WriteString(w, page(user))
		}
	})
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		config.Listeners[0].Steps = []step.Step{
			steptest.Step("compress: {encodings: [gzip], types: [text/*], min_size: 100}"),
			&cache.Step{MaxSize: 10 << 20, MaxObject: 1 << 20, Store: cache.NewStore(10 << 20)},
		}
		p := start(t, config)
		for _, tt := range []struct {
			path   string
			page   func(user string) string
			server int64 // how often it is asked
		}{
			{"/all", func(string) string { return long }, 1},
			{"/user", page, 12},
			{"/vary", page, 2},
		} {
			asked.Store(0)
			for range 3 {
				for _, user := range []string{"alice", "bob"} {
					for _, coding := range []string{"", "identity"} { // the client asks for gzip by itself, and decodes it
						r, err := http.NewRequest(http.MethodGet, "https://"+listening(p)+tt.path, nil)
						if err != nil {
							t.Fatal(err)
						}
						r.Header.Set("Authorization", user)
						if coding != "" {
							r.Header.Set("Accept-Encoding", coding)
						}
						res, err := c.Do(r)
						if err != nil {
							t.Fatal(err)
						}
						b, err := io.ReadAll(res.Body)
						_ = res.Body.Close()
						if err != nil || string(b) != tt.page(user) || res.Uncompressed != (coding == "") {
							t.Errorf("%s got %d bytes of %s (%v) with %v", user, len(b), tt.path, err, res.Header)
						}
					}
				}
			}
			if n := asked.Load(); n != tt.server {
				t.Errorf("the server was asked %d times for %s, want %d", n, tt.path, tt.server)
			}
		}
		for method, want := range map[string]string{http.MethodHead: fmt.Sprint(len(long)), http.MethodGet: ""} {
			r, err := http.NewRequest(method, "https://"+listening(p)+"/all", nil)
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Accept-Encoding", "identity")
			if method == http.MethodGet {
				r.Header.Set("If-None-Match", `"1"`)
			}
			res, err := c.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
			if got := res.Header.Get("Content-Length"); got != want || (res.StatusCode == 304) != (method == http.MethodGet) {
				t.Errorf("%s: %s with %v", method, res.Status, res.Header)
			}
			if !strings.HasPrefix(res.Header.Get("Cache-Status"), "pharos; hit; ttl=") || res.Header.Get("Age") == "" {
				t.Errorf("%s does not say that it was stored: %v", method, res.Header)
			}
		}
	})
}

// A server is asked, the response is purged, and only then does the server answer: the next client must not get
// that answer.
func TestAPurgeBeforeTheServerAnswers(t *testing.T) {
	var version atomic.Int64
	asked, goOn := make(chan struct{}), make(chan struct{})
	config := oneHTTPS(t, func(w http.ResponseWriter, _ *http.Request) {
		now := version.Add(1)
		if now%2 == 1 {
			asked <- struct{}{}
			<-goOn
		}
		w.Header().Set("Cache-Control", "max-age=600")
		fmt.Fprint(w, now)
	})
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		version.Store(0)
		store := cache.NewStore(10 << 20)
		config.Listeners[0].Steps = []step.Step{&cache.Step{MaxSize: 10 << 20, MaxObject: 1 << 20, Store: store}}
		p := start(t, config)
		get := func() string {
			res, err := c.Get("https://" + listening(p) + "/page")
			if err != nil {
				return err.Error()
			}
			defer func() { _ = res.Body.Close() }()
			b, _ := io.ReadAll(res.Body)
			return string(b)
		}
		first := make(chan string)
		go func() { first <- get() }()
		<-asked
		store.Purge(cache.Purge{Path: "/pag*"})
		goOn <- struct{}{}
		if got := <-first; got != "1" {
			t.Errorf("the first client gets %q", got)
		}
		for range 2 {
			if got := get(); got != "2" {
				t.Errorf("after the purge, a client gets %q, want what the server says now", got)
			}
		}
		if removed, _ := store.Purge(cache.Purge{Host: "127.0.0.1"}); removed != 1 {
			t.Errorf("%d responses are removed, want 1", removed)
		}
	})
}

// A stored response that is too old costs the server only a confirmation, and takes the place of an
// error once the server has gone.
func TestACacheAsksAgainAndOutlivesItsServer(t *testing.T) {
	var whole, confirmed atomic.Int64
	var down atomic.Bool
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Cache-Control", "max-age=600, stale-if-error=86400")
		w.Header().Set("Age", "599") // so it is stale after a second at most
		w.Header().Set("ETag", `"1"`)
		if r.Header.Get("If-None-Match") == `"1"` {
			confirmed.Add(1)
			w.WriteHeader(http.StatusNotModified)
			return
		}
		whole.Add(1)
		_, _ = io.WriteString(w, page("all"))
	})
	config.Listeners[0].Steps = []step.Step{&cache.Step{MaxSize: 10 << 20, MaxObject: 1 << 20, Store: cache.NewStore(10 << 20)}}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		down.Store(false)
		get := func() string {
			res, err := c.Get("https://" + listening(p) + "/")
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = res.Body.Close() }()
			if b, err := io.ReadAll(res.Body); err != nil || string(b) != page("all") {
				t.Fatalf("%s with %d bytes (%v), %v", res.Status, len(b), err, res.Header)
			}
			return res.Header.Get("Cache-Status")
		}
		before := confirmed.Load()
		proxytest.Eventually(t, "the server confirms the response", func() bool { return strings.Contains(get(), "fwd-status=304") })
		if confirmed.Load() == before || whole.Load() != 1 {
			t.Errorf("the server sent the page %d times, and confirmed it %d times", whole.Load(), confirmed.Load()-before)
		}
		down.Store(true)
		proxytest.Eventually(t, "the stored response takes the place of an error", func() bool { return strings.Contains(get(), "fwd=stale; ttl") })
	})
}

// The server holds the refresh back until the client has the stale range. A write then invalidates the page by its Location,
// which only the client knows by that name.
func TestACacheServesStaleRangesAndForgetsWhatIsWritten(t *testing.T) {
	long := strings.Repeat("0123456789", 30_000)
	var version atomic.Int64
	release := make(chan struct{}, 1)
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("Cache-Control", "max-age=600")
		if r.Method == http.MethodPost {
			w.Header().Set("Location", "http://inner/page")
			w.WriteHeader(http.StatusCreated)
			return
		}
		now := version.Add(1)
		switch now {
		case 1:
			w.Header().Set("Cache-Control", "max-age=0, stale-while-revalidate=600")
		case 2:
			<-release
		}
		fmt.Fprint(w, long, now)
	})
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		version.Store(0)
		config.Listeners[0].Steps = []step.Step{
			&step.Reverse{Host: "inner"},
			steptest.Step("compress: {encodings: [gzip], types: [text/*], min_size: 100}"),
			&cache.Step{MaxSize: 10 << 20, MaxObject: 1 << 20, Store: cache.NewStore(10 << 20)},
		}
		p := start(t, config)
		do := func(method, path string, header http.Header) string {
			r, err := http.NewRequest(method, "https://"+listening(p)+path, nil)
			if err != nil {
				t.Fatal(err)
			}
			r.Header = header
			res, err := c.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = res.Body.Close() }()
			b, err := io.ReadAll(res.Body)
			if err != nil {
				t.Fatal(err)
			}
			return string(b)
		}
		ranged := http.Header{"Range": {"bytes=100001-"}, "Accept-Encoding": {"gzip"}}
		do(http.MethodGet, "/page", http.Header{})
		if got := do(http.MethodGet, "/page", ranged); got != long[100001:]+"1" {
			t.Errorf("the stale range has %d other bytes", len(got))
		}
		release <- struct{}{}
		proxytest.Eventually(t, "the page is refreshed", func() bool { return do(http.MethodGet, "/page", ranged) != long[100001:]+"1" })
		before := do(http.MethodGet, "/page", http.Header{})
		do(http.MethodPost, "/new", http.Header{})
		if after := do(http.MethodGet, "/page", http.Header{}); !strings.HasPrefix(before, long) || after == before {
			t.Errorf("the page has %d bytes before the write, and has changed: %t", len(before), after != before)
		}
	})
}
