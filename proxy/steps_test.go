package proxy

import (
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// compressed is a step that has responses compressed, for clients that ask for it.
type compressed struct{}

func (compressed) Request(r step.Request) step.Result {
	if accepted, _ := r.Header("accept-encoding"); !strings.Contains(string(accepted), "gzip") {
		return step.Result{}
	}
	return step.Result{Responder: compressed{}}
}

func (compressed) Response(*http1.Response) step.Response {
	c := &compressor{}
	c.gzip = gzip.NewWriter(&c.out)
	return step.Response{Body: c, Edits: &step.Edits{Set: []http1.Field{step.Field("Content-Encoding", "gzip")}}}
}

type compressor struct {
	out  strings.Builder
	gzip *gzip.Writer
}

func (c *compressor) Next(dst, piece []byte, last bool) ([]byte, *step.Refusal) {
	c.out.Reset()
	_, _ = c.gzip.Write(piece)
	if last {
		_ = c.gzip.Close()
	}
	return append(dst, c.out.String()...), nil
}

// authenticated is a step that asks a server who the client is.
type authenticated struct {
	authority string
	client    *http.Client
}

func (a *authenticated) Request(r step.Request) step.Result {
	token, _ := r.Header("authorization")
	request, _ := http.NewRequest(http.MethodGet, a.authority, nil)
	request.Header.Set("Authorization", string(token))
	return step.Result{Wait: func(ctx context.Context) func(step.Request) step.Result {
		res, err := a.client.Do(request.WithContext(ctx))
		if err == nil {
			_ = res.Body.Close()
		}
		return func(step.Request) step.Result {
			if err != nil || res.StatusCode != 200 {
				return step.Result{Refusal: step.Refusal{Status: 401}}
			}
			return step.Result{RequestEdits: &step.Edits{Set: []http1.Field{step.Field("X-User", res.Header.Get("X-User"))}}}
		}
	}}
}

// One step serves clients and servers of all versions.
func TestStepsForAllVersionsOfHTTP(t *testing.T) {
	authority := webServer(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer x" {
			w.WriteHeader(http.StatusForbidden)
		}
		w.Header().Set("X-User", "alice")
	})
	asker := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	text := strings.Repeat("long ", 100_000)
	serve := func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		_, _ = io.WriteString(w, r.Header.Get("X-User")+" "+string(b)+" "+text)
	}
	servers := map[string]Config{
		"HTTP/1.1": oneListener(HTTP, one(webServer(t, serve))),
		"HTTP/2":   pooled(func(p *backend.Config) { p.HTTP2 = true }, one(plain2(t, serve, nil))),
	}
	for version, config := range servers {
		t.Run("to "+version, func(t *testing.T) {
			config.Listeners[0].Steps = []step.Step{&authenticated{"http://" + authority.String(), asker}, compressed{}}
			p := start(t, withHTTP3(t, config))
			url := "http://" + listening(p) + "/"
			for name, c := range clients(t, p) {
				if status, _ := get(t, c, url); status != 401 {
					t.Errorf("%s without a token: %d, want 401", name, status)
				}
				request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("sent"))
				if err != nil {
					t.Fatal(err)
				}
				request.Header.Set("Authorization", "Bearer x")
				res, err := c.Do(request)
				if err != nil {
					t.Fatal(err)
				}
				got, err := io.ReadAll(res.Body)
				_ = res.Body.Close()
				if want := "alice sent " + text; err != nil || string(got) != want || !res.Uncompressed {
					t.Errorf("%s: %s, %d bytes (%v), compressed: %v, want %d bytes", name, res.Status, len(got), err, res.Uncompressed, len(want))
				}
			}
		})
	}
}
