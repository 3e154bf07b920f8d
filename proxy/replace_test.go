package proxy

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
)

// Texts are replaced before a response is compressed, and in what a cache has stored. What has no
// body, or only a part of one, stays as it is.
func TestTextsInResponsesAreReplaced(t *testing.T) {
	line := "<a href=http://old.example/>old</a>\n"
	var asked atomic.Int64
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		if got := r.Header.Get("Accept-Encoding"); got != "identity" {
			t.Errorf("the server is asked for %q", got)
		}
		w.Header().Set("Content-Type", "text/html")
		switch r.URL.Path {
		case "/part", "/file":
			w.Header().Set("ETag", `"1"`)
			http.ServeContent(w, r, "a.html", time.Time{}, strings.NewReader(line))
		case "/long":
			w.Header().Set("ETag", `"1"`)
			http.ServeContent(w, r, "a.html", time.Time{}, strings.NewReader(strings.Repeat(line, 100)))
		case "/pieces":
			w.Header().Set("Cache-Control", "max-age=600")
			for range 1000 {
				for _, piece := range []string{line[:12], line[12:20], line[20:]} {
					_, _ = io.WriteString(w, piece)
					_ = http.NewResponseController(w).Flush()
				}
			}
		}
	})
	changed := strings.ReplaceAll(line, "http://old.example/", "https://www.example.com/")
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		config.Listeners[0].Steps = []step.Step{
			steptest.Steps(`rewrite: {response_body: {replace: [{from: "http://old.example/", to: "https://www.example.com/"}]}}`)[1],
			steptest.Step("compress: {encodings: [gzip], types: [text/*], min_size: 1000}"),
			&cache.Step{MaxSize: 10 << 20, MaxObject: 1 << 20, Store: cache.NewStore(10 << 20)},
		}
		p := start(t, config)
		asked.Store(0)
		for _, tt := range []struct {
			method, path, field, value string
			status                     int
			body                       string
		}{
			{"GET", "/pieces", "", "", 200, strings.Repeat(changed, 1000)},
			{"GET", "/pieces", "", "", 200, strings.Repeat(changed, 1000)}, // from the cache
			{"GET", "/file", "", "", 200, changed},
			{"GET", "/long", "", "", 200, strings.Repeat(changed, 100)}, // This one is long enough to be compressed.
			{"HEAD", "/file", "", "", 200, ""},
			{"GET", "/file", "If-None-Match", `"1"`, 304, ""},
			{"GET", "/part", "Range", "bytes=3-6", 206, line[3:7]},
		} {
			r, err := http.NewRequestWithContext(t.Context(), tt.method, "https://"+listening(p)+tt.path, http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			if tt.field != "" {
				r.Header.Set(tt.field, tt.value)
			}
			res, err := c.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			b, err := io.ReadAll(res.Body)
			_ = res.Body.Close()
			what := fmt.Sprint(tt.method, " ", tt.path, " ", tt.value)
			if err != nil || res.StatusCode != tt.status || string(b) != tt.body {
				t.Errorf("%s: %s with %d bytes (%v), want %d with %d", what, res.Status, len(b), err, tt.status, len(tt.body))
			}
			if res.StatusCode == 200 && (res.ContentLength > 0 && res.ContentLength != int64(len(tt.body)) || res.Header.Get("ETag") != "") {
				t.Errorf("%s: a changed response has %v and the length %d", what, res.Header, res.ContentLength)
			}
		}
		if n := asked.Load(); n != 6 {
			t.Errorf("the server was asked %d times, want 6", n)
		}
	})
}
