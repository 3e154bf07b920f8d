package proxy

import (
	"bufio"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
)

// compressing returns a configuration whose responses are compressed.
func compressing(t *testing.T, h http.HandlerFunc) Config {
	config := oneHTTPS(t, h)
	config.Listeners[0].Steps = steptest.Steps("compress: {encodings: [zstd, gzip, br], types: [text/*], min_size: 100}")
	return config
}

// page is what a user gets: it is long, and nobody else's.
func page(user string) string { return strings.Repeat("This is for "+user+" alone.\n", 5000) }

func TestManyUsersGetTheirOwnPageCompressed(t *testing.T) {
	config := compressing(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("Etag", `"1"`)
		_, _ = io.WriteString(w, page(r.URL.Path))
	})
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		var users sync.WaitGroup
		for i := range 20 {
			users.Go(func() {
				for j := range 5 {
					user := fmt.Sprintf("/%d/%d", i, j)
					res, err := c.Get("https://" + listening(p) + user) // which asks for gzip, and decodes it
					if err != nil {
						t.Error(err)
						return
					}
					b, err := io.ReadAll(res.Body)
					_ = res.Body.Close()
					if err != nil || string(b) != page(user) || !res.Uncompressed || res.Header.Get("Etag") != `W/"1"` {
						t.Errorf("%s got %d bytes (%v) with %v, compressed %v", user, len(b), err, res.Header, res.Uncompressed)
					}
				}
			})
		}
		users.Wait()
		res, err := c.Head("https://" + listening(p) + "/head")
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		if res.StatusCode != 200 || res.Header.Get("Vary") != "Accept-Encoding" {
			t.Errorf("HEAD: %s with %v", res.Status, res.Header)
		}
	})
}

// Compression goes by the ETag and the Vary that the client gets, which need not be those of the server.
func TestCompressionFollowsTheFieldsOfARoute(t *testing.T) {
	tests := []struct {
		name         string
		edits        string
		accept, vary string // These are the client's Accept-Encoding and the server's Vary.
		known        string // This is the client's If-None-Match.
		want         string
	}{
		{"no change", "", "gzip", "Accept-Encoding", "", `200 [gzip] [W/"1"] [Accept-Encoding]`},
		{"a removed tag", "remove: [ETag]", "gzip", "Cookie", "", `200 [gzip] [] [Cookie Accept-Encoding]`},
		{"a removed tag in a 304", "remove: [ETag]", "gzip", "Cookie", `W/"1"`, `304 [] [] [Cookie Accept-Encoding]`},
		{"the route's own tag", `set: {ETag: '"2"'}`, "gzip", "Cookie", "", `200 [gzip] [W/"2"] [Cookie Accept-Encoding]`},
		{"the route's own Vary", "set: {Vary: Origin}", "gzip", "Accept-Encoding", "", `200 [gzip] [W/"1"] [Origin Accept-Encoding]`},
		{"the same without compression", "set: {Vary: Origin}", "identity", "Accept-Encoding", "", `200 [] ["1"] [Origin Accept-Encoding]`},
		{"a Vary that is complete", "set: {Vary: Accept-Encoding}", "gzip", "Cookie", "", `200 [gzip] [W/"1"] [Accept-Encoding]`},
	}
	config := compressing(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		w.Header().Set("Vary", r.Header.Get("X-Vary"))
		http.ServeContent(w, r, "a.html", time.Time{}, strings.NewReader(page("all")[:200]))
	})
	l := &config.Listeners[0]
	for i, tt := range tests {
		l.Routes = append(l.Routes, Route{
			Name: fmt.Sprint("r", i), Match: route.Rule{Path: fmt.Sprint("/", i), PathKind: route.Prefix}, Targets: []Target{{Pool: "web", Weight: 1}},
			Steps: []step.Step{steptest.Step("rewrite: {host: a, response_headers: {" + tt.edits + "}}"), l.Steps[0]},
		})
	}
	l.Steps = nil
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		for i, tt := range tests {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprint("https://", listening(p), "/", i), http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Accept-Encoding", tt.accept)
			req.Header.Set("X-Vary", tt.vary)
			if tt.known != "" {
				req.Header.Set("If-None-Match", tt.known)
			}
			res, err := c.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			_, err = io.Copy(io.Discard, res.Body)
			_ = res.Body.Close()
			got := fmt.Sprint(res.StatusCode, res.Header.Values("Content-Encoding"), res.Header.Values("ETag"), res.Header.Values("Vary"))
			if err != nil || got != tt.want {
				t.Errorf("%s: got %s (%v), want %s", tt.name, got, err, tt.want)
			}
		}
	})
}

// Each event comes when the server sends it, not when the stream ends.
func TestEventsAreNotHeldBackToBeCompressed(t *testing.T) {
	next := make(chan struct{})
	config := compressing(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for i := range 3 {
			_, _ = fmt.Fprintf(w, "data: %d\n", i)
			w.(http.Flusher).Flush()
			<-next // the client has got it
		}
	})
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+listening(p)+"/", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Accept-Encoding", "gzip")
		res, err := c.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = res.Body.Close() }()
		plain, err := gzip.NewReader(res.Body)
		if err != nil {
			t.Fatal(err)
		}
		lines := bufio.NewReader(plain)
		for i := range 3 {
			if got, err := lines.ReadString('\n'); err != nil || got != fmt.Sprintf("data: %d\n", i) {
				t.Errorf("event %d: %q, %v", i, got, err)
			}
			next <- struct{}{}
		}
		if rest, err := io.ReadAll(lines); err != nil || len(rest) > 0 {
			t.Errorf("after the events: %q, %v", rest, err)
		}
	})
}

func TestCurlReadsCompressedPages(t *testing.T) {
	config := compressing(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		_, _ = io.WriteString(w, page(r.Header.Get("Accept-Encoding")))
	})
	config.Listeners[0].Protocol, config.Listeners[0].TLS = HTTP, nil
	p := start(t, config)
	for _, version := range []string{"--http1.0", "--http1.1", "--http2-prior-knowledge"} {
		out := curl(t, version, "--compressed", "-w", "\n%{size_download}", "http://"+listening(p)+"/")
		body, size, _ := strings.Cut(out, "\n\n")
		if n, err := strconv.Atoi(size); err != nil || n > 5000 || !strings.HasPrefix(body, "This is for deflate, gzip") {
			t.Errorf("curl %s read %s bytes from the network, %.100q", version, size, body)
		}
	}
}
