package proxy

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

func TestMultiplexedManyStreamsOnOneConnection(t *testing.T) {
	eachMultiplexed(t, func(t *testing.T, serve func(Config) (*Proxy, *http.Client)) {
		p, c := serve(oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, func(w http.ResponseWriter, r *http.Request) {
			b, _ := io.ReadAll(r.Body)
			_, _ = fmt.Fprintf(w, "%s %s %s %d %s", r.Proto, r.Host, r.Header.Get("X-Forwarded-For"), len(b), r.URL.Query().Get("n"))
		}), Weight: 1}))
		get(t, c, "http://"+listening(p)+"/") // opens the connection that the other requests share
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() {
				body := strings.Repeat("x", i*100)
				res, err := c.Post(fmt.Sprintf("http://%s/p?n=%d", listening(p), i), "text/plain", strings.NewReader(body))
				if err != nil {
					t.Error(err)
					return
				}
				defer func() { _ = res.Body.Close() }()
				got, err := io.ReadAll(res.Body)
				if want := fmt.Sprintf("HTTP/1.1 %s 127.0.0.1 %d %d", listening(p), i*100, i); err != nil || string(got) != want || !strings.HasSuffix(t.Name(), res.Proto) {
					t.Errorf("%s: %q (%v), want %q", res.Proto, got, err, want)
				}
			})
		}
		all.Wait()
		proxytest.Eventually(t, "101 requests on 1 connection are counted, none in flight", func() bool {
			s := p.Status()
			return s.Listeners[0].Accepted == 1 && s.Listeners[0].Requests == 101 && s.InFlight == 0
		})
	})
}

// The bodies are far larger than every window, and go both ways at once.
func TestMultiplexedLargeBodies(t *testing.T) {
	eachMultiplexed(t, func(t *testing.T, serve func(Config) (*Proxy, *http.Client)) {
		const size = 20 << 20
		p, c := serve(oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, func(w http.ResponseWriter, r *http.Request) {
			h := sha256.New()
			_, _ = io.Copy(h, r.Body)
			w.Header().Set("X-Sum", fmt.Sprintf("%x", h.Sum(nil)))
			for range size / 4096 {
				_, _ = w.Write(bytes.Repeat([]byte("y"), 4096))
			}
		}), Weight: 1}))
		c.Timeout = bulkPatience
		body := bytes.Repeat([]byte("0123456789abcdef"), size/16)
		res, err := c.Post("http://"+listening(p)+"/", "", bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = res.Body.Close() }()
		if got, want := res.Header.Get("X-Sum"), fmt.Sprintf("%x", sha256.Sum256(body)); got != want {
			t.Errorf("the server got a body of sum %s, want %s", got, want)
		}
		got, err := io.ReadAll(res.Body)
		if err != nil || len(got) != size || bytes.Count(got, []byte("y")) != size {
			t.Errorf("%d bytes came (%v), want %d", len(got), err, size)
		}
	})
}

func TestMultiplexedTrailers(t *testing.T) {
	eachMultiplexed(t, func(t *testing.T, serve func(Config) (*Proxy, *http.Client)) {
		p, c := serve(oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, func(w http.ResponseWriter, r *http.Request) {
			b, _ := io.ReadAll(r.Body)
			w.Header().Set("Trailer", "X-Got")
			_, _ = w.Write(b)
			w.Header().Set("X-Got", r.Trailer.Get("X-Sent"))
		}), Weight: 1}))
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+listening(p)+"/", io.MultiReader(strings.NewReader("hello")))
		if err != nil {
			t.Fatal(err)
		}
		req.Trailer = http.Header{"X-Sent": {"there"}}
		res, err := c.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = res.Body.Close() }()
		if b, err := io.ReadAll(res.Body); err != nil || string(b) != "hello" || res.Trailer.Get("X-Got") != "there" {
			t.Errorf("body %q (%v), trailers %v", b, err, res.Trailer)
		}
	})
}

// If a client cancels one stream, the proxy also cancels its request at the
// server, and no other one.
func TestMultiplexedCancelEndsOneStream(t *testing.T) {
	eachMultiplexed(t, func(t *testing.T, serve func(Config) (*Proxy, *http.Client)) {
		ended := make(chan struct{})
		release := make(chan struct{})
		p, c := serve(oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/cancel" {
				_ = http.NewResponseController(w).Flush()
				<-r.Context().Done()
				close(ended)
				return
			}
			<-release
			_, _ = io.WriteString(w, "ok")
		}), Weight: 1}))
		other := make(chan string, 1)
		go func() {
			_, body := get(t, c, "http://"+listening(p)+"/stays")
			other <- body
		}()
		ctx, cancel := context.WithCancel(t.Context())
		req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+listening(p)+"/cancel", nil)
		res, err := c.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		cancel()
		_, _ = io.Copy(io.Discard, res.Body)
		_ = res.Body.Close()
		select {
		case <-ended:
		case <-time.After(patience):
			t.Fatal("the server did not learn that the client had gone")
		}
		close(release)
		if got := <-other; got != "ok" {
			t.Errorf("the other stream got %q", got)
		}
	})
}

// A drain sends GOAWAY. Requests in flight are completed, and the next ones use
// a new connection.
func TestMultiplexedDrain(t *testing.T) {
	eachMultiplexed(t, func(t *testing.T, serve func(Config) (*Proxy, *http.Client)) {
		arrived, release := make(chan struct{}, 1), make(chan struct{})
		p, c := serve(oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, func(w http.ResponseWriter, _ *http.Request) {
			arrived <- struct{}{}
			<-release
			_, _ = io.WriteString(w, "ok")
		}), Weight: 1}))
		answer := make(chan string, 1)
		go func() {
			_, body := get(t, c, "http://"+listening(p)+"/")
			answer <- body
		}()
		<-arrived
		report := make(chan DrainReport, 1)
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			report <- p.FinishDrain(ctx)
		}()
		proxytest.Eventually(t, "the drain has begun", func() bool { return !p.Status().Listeners[0].Accepting })
		close(release)
		if got := <-answer; got != "ok" {
			t.Errorf("the request in flight got %q", got)
		}
		if r := <-report; r.Finished != 1 || r.Cut != 0 {
			t.Errorf("drain: %+v, want 1 finished", r)
		}
	})
}

// A fault of the server affects only its stream.
func TestMultiplexedServerThatBreaks(t *testing.T) {
	eachMultiplexed(t, func(t *testing.T, serve func(Config) (*Proxy, *http.Client)) {
		p, c := serve(oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/before":
				panic(http.ErrAbortHandler)
			case "/within":
				w.Header().Set("Content-Length", "10")
				_, _ = io.WriteString(w, "abc")
				_ = http.NewResponseController(w).Flush()
				panic(http.ErrAbortHandler)
			}
			_, _ = io.WriteString(w, "ok")
		}), Weight: 1}))
		if status, _ := get(t, c, "http://"+listening(p)+"/before"); status != 502 {
			t.Errorf("status %d, want 502", status)
		}
		res, err := c.Get("http://" + listening(p) + "/within")
		if err == nil { // A reset in QUIC may overtake the head.
			_, err = io.ReadAll(res.Body)
			_ = res.Body.Close()
		}
		if err == nil || errors.Is(err, io.EOF) {
			t.Errorf("a broken body ended with %v", err)
		}
		if _, body := get(t, c, "http://"+listening(p)+"/"); body != "ok" {
			t.Errorf("the next request got %q", body)
		}
		if n := p.Status().Listeners[0].Accepted; n != 1 && res != nil { // Without a response, quic-go's client drops the connection.
			t.Errorf("%d connections, want 1: a stream's failure is not the connection's", n)
		}
	})
}
