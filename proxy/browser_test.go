package proxy

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/pharos-lb/pharos/lab/testkit/browser"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
)

// chromium starts a browser that can reach nothing but some addresses on loopback, each by the name
// given for it.
func chromium(t *testing.T, config Config, addresses map[string]string, more ...chromedp.ExecAllocatorOption) context.Context {
	t.Helper()
	block, _ := pem.Decode(config.Certificates[0].Chain)
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	// The limit is for the start of the browser and all of its pages together, on a machine that may be busy.
	return browser.Start(t, certificate.RawSubjectPublicKeyInfo, addresses, 12*patience, more...)
}

// surfer is a user with a tab and cookies of its own.
type surfer struct {
	ctx      context.Context
	answers  chan *network.EventResponseReceived          // as the page gets them
	statuses chan *network.EventResponseReceivedExtraInfo // as they came over the network
}

func newSurfer(t *testing.T, browser context.Context) *surfer {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)
	s := &surfer{ctx: ctx, answers: make(chan *network.EventResponseReceived, 100), statuses: make(chan *network.EventResponseReceivedExtraInfo, 100)}
	err := chromedp.Listen(ctx, func(event any) {
		switch e := event.(type) {
		case *network.EventResponseReceived:
			if e.Type == network.ResourceTypeDocument {
				s.answers <- e
			}
		case *network.EventResponseReceivedExtraInfo:
			s.statuses <- e
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := chromedp.Call(ctx, network.Enable, network.EnableParams{}); err != nil {
		t.Fatal(err)
	}
	return s
}

// see loads a page, and returns its text, the answer as the page got it, and the status that the
// proxy sent.
func (s *surfer) see(t *testing.T, load chromedp.Action[chromedp.Void]) (text string, answer *network.Response, status int64) {
	t.Helper()
	if err := chromedp.Do(s.ctx, load); err != nil {
		t.Fatal(err)
	}
	text, err := chromedp.Run(s.ctx, chromedp.Evaluate[string]("document.body.textContent"))
	if err != nil {
		t.Fatal(err)
	}
	var got *network.EventResponseReceived
	select {
	case got = <-s.answers:
	case <-s.ctx.Done():
		t.Fatal("the browser tells of no answer")
	}
	for {
		select {
		case e := <-s.statuses: // it may also be of an icon
			if e.RequestID == got.RequestID {
				return text, got.Response, e.StatusCode
			}
		case <-s.ctx.Done():
			t.Fatal("the browser does not tell the status of the answer")
		}
	}
}

func header(r *network.Response, name string) string {
	for key, value := range r.Headers {
		if strings.EqualFold(key, name) {
			return fmt.Sprint(value)
		}
	}
	return ""
}

// Two users look at pages that are compressed and stored, in a real browser, over HTTP/2.
func TestABrowserReadsWhatIsCompressedAndStored(t *testing.T) {
	var mu sync.Mutex
	asked := map[string]int{}
	long := strings.Repeat("Für alle. ", 20_000)
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		asked[r.URL.Path]++
		mu.Unlock()
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("ETag", `"1"`)
		user := "nobody"
		if c, err := r.Cookie("user"); err == nil {
			user = c.Value
		}
		text := page(user)
		switch r.URL.Path {
		case "/login":
			http.SetCookie(w, &http.Cookie{Name: "user", Value: r.URL.RawQuery})
			w.Header().Set("Cache-Control", "no-store")
		case "/all":
			w.Header().Set("Cache-Control", "public, max-age=600")
			text = long
		case "/private":
			w.Header().Set("Cache-Control", "private, max-age=600")
		case "/vary":
			w.Header().Set("Cache-Control", "public, max-age=600")
			w.Header().Set("Vary", "Cookie")
		}
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(text)) // knows conditional requests
	})
	codings, addresses := []string{"gzip", "br", "zstd"}, map[string]string{}
	for _, name := range codings {
		config.Listeners[0].Steps = []step.Step{
			steptest.Step("compress: {encodings: [" + name + "], types: [text/*], min_size: 100}"),
			&cache.Step{MaxSize: 10 << 20, MaxObject: 1 << 20, Store: cache.NewStore(10 << 20)},
		}
		addresses[name+".web.example"] = listening(start(t, config))
	}
	tabs := chromium(t, config, addresses)
	for _, name := range codings {
		t.Run(name, func(t *testing.T) {
			mu.Lock()
			clear(asked)
			mu.Unlock()
			for _, user := range []string{"alice", "bob"} {
				s := newSurfer(t, tabs)
				frontend := "https://" + name + ".web.example"
				s.see(t, chromedp.Navigate(frontend+"/login?"+user))
				for path, want := range map[string]string{"/all": long, "/private": page(user), "/vary": page(user)} {
					text, answer, _ := s.see(t, chromedp.Navigate(frontend+path))
					if text != want || answer.Protocol != "h2" || header(answer, "Content-Encoding") != name {
						t.Errorf("%s sees %d bytes of %s by %s, encoded by %q: %.50q", user, len(text), path, answer.Protocol, header(answer, "Content-Encoding"), text)
					}
					text, _, status := s.see(t, chromedp.Reload())
					if text != want || status != http.StatusNotModified {
						t.Errorf("after a reload of %s, %s sees %.50q, and the proxy answered %d, not 304", path, user, text, status)
					}
				}
			}
			mu.Lock()
			defer mu.Unlock()
			// What is for all came from the cache when bob first saw it. Each reload asks the server
			// whether it is still so.
			want := map[string]int{"/login": 2, "/all": 3, "/private": 4, "/vary": 4}
			if delete(asked, "/favicon.ico"); !maps.Equal(asked, want) {
				t.Errorf("the server was asked %v, want %v", asked, want)
			}
		})
	}
}
