package proxy

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/quic-go/quic-go"
	quichttp "github.com/quic-go/quic-go/http3"

	model "github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// uploadServer answers by the path, and counts the requests for each URL.
type uploadServer struct {
	gate chan struct{} // Paths that start with /late wait until it is closed.

	mu   sync.Mutex
	seen map[string]int
}

func newUploadServer() *uploadServer {
	return &uploadServer{gate: make(chan struct{}), seen: map[string]int{}}
}

func (s *uploadServer) count(url string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen[url]
}

func (s *uploadServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.seen[r.URL.RequestURI()]++
	s.mu.Unlock()
	path, late := strings.CutPrefix(r.URL.Path, "/late")
	if late {
		<-s.gate
	}
	size, _ := strconv.ParseInt(r.URL.Query().Get("size"), 10, 64)
	switch path {
	case "/refuse", "/skip":
		_ = http.NewResponseController(w).EnableFullDuplex() // Otherwise net/http would read a part of the body first.
		if r.ProtoMajor == 1 {
			w.Header().Set("Connection", "close")
		}
		http.Error(w, "no", map[string]int{"/refuse": 403, "/skip": 202}[path])
	case "/download":
		_, _ = io.CopyN(w, noise(size), size)
	default:
		_, _ = io.WriteString(w, digest(r.Body))
	}
}

// noise returns endless bytes.
func noise(seed int64) io.Reader { return rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}) }

func digest(r io.Reader) string {
	sum := crc32.NewIEEE()
	n, err := io.Copy(sum, r)
	return fmt.Sprint(n, sum.Sum32(), err)
}

// cancelling cancels its request when it is read.
type cancelling context.CancelFunc

func (cancel cancelling) Read([]byte) (int, error) {
	cancel()
	return 0, context.Canceled
}

// mixedStream is one request of TestMixedStreamsOnOneConnection.
type mixedStream struct {
	kind    string
	size    int64
	chunked bool
}

// waits reports whether the stream cannot end before the server's gate opens.
func (m mixedStream) waits() bool { return strings.HasPrefix(m.kind, "/late") || m.kind == "/download" }

func (m mixedStream) run(ctx context.Context, c *http.Client, url string, gate <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	body, want := io.LimitReader(noise(m.size), m.size), "200 "+digest(io.LimitReader(noise(m.size), m.size))
	switch m.kind {
	case "/refuse", "/late/refuse":
		want = "403 " + digest(strings.NewReader("no\n"))
	case "/limited":
		want = "413 " + digest(strings.NewReader("413 Content Too Large\n"))
	case "/cancel":
		body = io.MultiReader(io.LimitReader(body, m.size/2), cancelling(cancel))
	case "/download":
		body = nil
	default:
		want = "200 " + digest(strings.NewReader(strings.TrimPrefix(want, "200 ")))
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, body)
	if err != nil {
		return err
	}
	if body != nil && !m.chunked {
		req.ContentLength = m.size
	}
	res, err := c.Do(req)
	if m.kind == "/cancel" && err != nil && ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if m.kind == "/download" {
		<-gate
	}
	if got := fmt.Sprint(res.StatusCode, " ", digest(res.Body)); got != want {
		return fmt.Errorf("got %s, want %s", got, want)
	}
	return nil
}

// The streams that wait do so until all others have ended. With odd seeds, they also go to the server by HTTP/2.
func TestMixedStreamsOnOneConnection(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			eachMultiplexed(t, func(t *testing.T, serve func(Config) (*Proxy, *http.Client)) {
				server := newUploadServer()
				config := pooled(func(p *backend.Config) { p.HTTP2 = seed%2 == 1 }, one(plain2(t, server.ServeHTTP, nil)))
				limited := Route{Name: "limited", Match: route.Rule{Path: "/limited"}, Targets: []Target{{Pool: config.Pools[0].Name}}}
				limited.MaxBody = new(int64(100_000))
				config.Listeners[0].Routes = []Route{limited}
				p, c := serve(config)
				c.Timeout = bulkPatience
				if s, ok := c.Transport.(alwaysSecure); ok { // The unread downloads must not use up the client's own window.
					s.RoundTripper.(*quichttp.Transport).QUICConfig = &quic.Config{InitialConnectionReceiveWindow: 1 << 30}
				}
				get(t, c, "http://"+listening(p)+"/") // opens the connection
				random := rand.New(rand.NewPCG(seed, 0))
				kinds := []string{"/late", "/late", "/late/refuse", "/download", "/", "/refuse", "/limited", "/cancel"}
				var waiting, moving sync.WaitGroup
				for _, i := range random.Perm(3 * len(kinds)) {
					m := mixedStream{kind: kinds[i%len(kinds)], size: 200_000 + random.Int64N(6<<20), chunked: random.IntN(2) == 0}
					group := &moving
					if m.waits() {
						group = &waiting
					}
					group.Go(func() {
						target := fmt.Sprintf("%s?size=%d&n=%d", m.kind, m.size, i)
						if err := m.run(t.Context(), c, "http://"+listening(p)+target, server.gate); err != nil ||
							server.count(target) > 1 {
							t.Errorf("%+v has reached the server %d times: %v", m, server.count(target), err)
						}
					})
				}
				moving.Wait()
				close(server.gate)
				waiting.Wait()
				proxytest.Eventually(t, "no request is left", func() bool { return p.Status().InFlight == 0 })
				if n := p.Status().Listeners[0].Accepted; n != 1 {
					t.Errorf("the client has needed %d connections", n)
				}
			})
		})
	}
}

// Chromium shows a response only after its upload has ended.
func TestABrowserGetsTheRefusalOfAnUpload(t *testing.T) {
	for _, protocol := range []string{"http/1.1", "h2", "h3"} {
		t.Run(protocol, func(t *testing.T) {
			server := newUploadServer()
			open := sync.OnceFunc(func() { close(server.gate) })
			defer open()
			config := firewalled(t, server.ServeHTTP)
			config.Pools = append(config.Pools, backend.Config{Name: "empty"},
				backend.Config{Name: "dead", Servers: []backend.Server{one(deadAddress(t))}})
			l := &config.Listeners[0]
			l.HTTP.NoHTTP2, l.HTTP.Log, l.Routes = protocol == "http/1.1", false, nil
			add := func(path, pool string, r Route) {
				r.Name, r.Match, r.Targets = path, route.Rule{Path: path}, []Target{{Pool: pool, Weight: 1}}
				l.Routes = append(l.Routes, r)
			}
			for _, path := range []string{"/page", "/refuse", "/late/refuse", "/skip"} {
				add(path, "web", Route{})
			}
			add("/login", "web", Route{Steps: []step.Step{auth.NewBasic(model.BasicAuth{Realm: "staff"}, "X-User")}})
			add("/small", "web", Route{Overrides: frontend.Overrides{MaxBody: new(int64(1000))}})
			add("/rare", "web", Route{Limits: []shed.ClientConfig{{Rate: 0.001, Burst: 1}}})
			add("/dead", "dead", Route{})
			add("/empty", "empty", Route{})
			address := listening(start(t, config))
			var options []chromedp.ExecAllocatorOption
			if protocol == "h3" {
				options = append(options, chromedp.Flag("origin-to-force-quic-on", "web.example:443"))
			}
			s := newSurfer(t, chromium(t, config, map[string]string{"web.example": address}, options...))
			if _, page, _ := s.see(t, chromedp.Navigate("https://web.example/page")); page.Protocol != protocol {
				t.Fatalf("the browser speaks %s", page.Protocol)
			}
			send := func(url string, size int) {
				script := fmt.Sprintf(`window[%[1]q] =
					fetch(%[1]q, {method: "POST", credentials: "omit", body: new Blob([new Uint8Array(%d)])})
					.then(r => r.text().then(() => r.status))`, url, size)
				if _, err := chromedp.Run(s.ctx, chromedp.Evaluate[bool](script+"; true")); err != nil {
					t.Fatal(err)
				}
			}
			expect := func(url string, want int) {
				status, err := chromedp.Run(s.ctx, chromedp.Evaluate[int](fmt.Sprintf("window[%q]", url), chromedp.EvalAwaitPromise))
				if err != nil || status != want {
					t.Fatalf("%s: status %d (%v), want %d", url, status, err, want)
				}
			}
			const size = 12 << 20
			send("/rare?first", 0)
			expect("/rare?first", 200)
			send("/late/refuse", size) // It fills all windows and buffers while the others run.
			for url, status := range map[string]int{
				"/refuse": 403, "/login": 401, "/small": 413, "/rare": 429, "/dead": 502, "/empty": 503, "/skip": 202,
				"/inspected?q=<script>alert(1)</script>": 403,
			} {
				send(url, size)
				expect(url, status)
			}
			open()
			expect("/late/refuse", 403)
			for _, url := range []string{"/refuse", "/late/refuse", "/skip"} {
				if n := server.count(url); n != 1 {
					t.Errorf("the server got %s %d times", url, n)
				}
			}
		})
	}
}

func TestTheRestOfARefusedHTTP3UploadIsNotAwaitedForever(t *testing.T) {
	config := oneHTTPS(t, named("a"))
	config.Listeners[0].HTTP.MaxBody, config.Listeners[0].HTTP.Exchange = 10, 200*time.Millisecond
	c := dialRaw3(t, start(t, config), "127.0.0.1", nil)
	silent, endless := c.open(head3("POST", "/", "content-length", "1000")), c.open(head3("POST", "/"))
	for err := error(nil); err == nil; {
		_, err = io.WriteString(endless, data3(strings.Repeat("x", 1000)))
	}
	for _, s := range []*quic.Stream{silent, endless} {
		<-s.Context().Done()
		if got, why := outcome3(s), error3(context.Cause(s.Context())); !strings.HasPrefix(got, "[413]") || why != reset3(http3.NoError) {
			t.Errorf("stream %d got %q, and was stopped with %s", s.StreamID(), got, why)
		}
	}
}
