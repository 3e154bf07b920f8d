package proxy

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/lab/freeport"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
)

// Both applications answer /sum with the hash of the body, /many with 3 MB, and other paths with the request's URI.
const (
	phpApplication = `<?php
switch ($_SERVER['REQUEST_URI']) {
case '/sum': echo hash('sha256', file_get_contents('php://input')); break;
case '/many': for ($i = 0; $i < 300; $i++) echo str_repeat('0123456789', 1000); break;
case '/measured': header('Content-Length: 3000000'); echo str_repeat('0123456789', 300000); break;
case '/fields': echo strlen($_SERVER['HTTP_X_A'] . $_SERVER['HTTP_X_B'] . $_SERVER['HTTP_X_C']); break;
case '/name': echo $_SERVER['SERVER_NAME']; break;
case '/origin': header('Cache-Control: max-age=600'); echo "$_SERVER[REQUEST_SCHEME] $_SERVER[SERVER_NAME] $_SERVER[SERVER_PORT] $_SERVER[HTTP_HOST] ", $_SERVER['HTTPS'] ?? 'off'; break;
case '/die': echo 'half'; flush(); exec('kill -9 ' . getmypid()); break;
case '/complain': error_log('the disk is full'); break;
default: header('Cache-Control: max-age=600'); echo $_SERVER['REQUEST_URI'];
}`
	wsgiApplication = `
import hashlib, uwsgi
def application(env, start):
    path = env['PATH_INFO']
    if path == '/socket':
        uwsgi.websocket_handshake(env['HTTP_SEC_WEBSOCKET_KEY'], '')
        uwsgi.websocket_send(uwsgi.websocket_recv().upper())
        return []
    start('200 OK', [('Content-Length', '3000000')] if path == '/measured' else [('Cache-Control', 'max-age=600')])
    if path == '/sum':
        return [hashlib.sha256(env['wsgi.input'].read()).hexdigest().encode()]
    if path == '/scheme':
        return [env['wsgi.url_scheme'].encode()]
    if path in ('/many', '/measured'):
        return [b'0123456789' * 1000] * 300
    return [env['REQUEST_URI'].encode()]
`
)

// application starts a real server, and returns a configuration whose HTTP listener sends all requests to it.
func application(t *testing.T, protocol step.GatewayProtocol, before ...step.Step) Config {
	t.Helper()
	s := proxytest.NewService(t, freeport.Local(t))
	keys := "uwsgi: {}"
	if protocol == step.UWSGI {
		s.StartUWSGI(wsgiApplication)
	} else {
		s.WriteFiles(map[string]string{"index.php": phpApplication})
		s.StartPHP()
		keys = "fastcgi: {root: " + s.Dir + "}"
		before = append(steptest.Steps("path_exact: /, rewrite: {path: /index.php}"), before...)
	}
	return throughGateway(s.Address, append(before, steptest.Step(keys))...)
}

func throughGateway(server netip.AddrPort, steps ...step.Step) Config {
	c := oneListener(HTTP, backend.Server{Name: "a", Address: server, Weight: 1})
	c.Listeners[0].Routes = []Route{{Name: "app", Targets: []Target{{Pool: "web", Weight: 1}}, Steps: steps}}
	return c
}

func eachGateway(t *testing.T, test func(*testing.T, step.GatewayProtocol)) {
	t.Run("PHP-FPM", func(t *testing.T) { test(t, step.FastCGI) })
	t.Run("uWSGI", func(t *testing.T) { test(t, step.UWSGI) })
}

func post(t *testing.T, c *http.Client, url string, body io.Reader) string {
	t.Helper()
	res, err := c.Post(url, "application/octet-stream", body)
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

func TestBodiesPassAGatewayWhole(t *testing.T) {
	upload := make([]byte, 700_000)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(upload)
	eachGateway(t, func(t *testing.T, protocol step.GatewayProtocol) {
		config := application(t, protocol)
		eachEngine(t, func(t *testing.T, options Options) {
			p := startWith(t, options, withHTTP3(t, config))
			address := "http://" + listening(p)
			for _, c := range clients(t, p) {
				for _, n := range []int{0, 1, 65535, 65536, len(upload)} {
					// net/http knows no length of a MultiReader, so it sends none.
					for _, body := range []io.Reader{bytes.NewReader(upload[:n]), io.MultiReader(bytes.NewReader(upload[:n]))} {
						if got, want := post(t, c, address+"/sum", body), fmt.Sprintf("%x", sha256.Sum256(upload[:n])); got != want {
							t.Errorf("%d bytes of a %T: the answer is %q", n, body, got)
						}
					}
				}
				for _, path := range []string{"/many", "/measured"} {
					if status, body := get(t, c, address+path); status != 200 || body != strings.Repeat("0123456789", 300_000) {
						t.Errorf("%s: status %d with %d bytes", path, status, len(body))
					}
				}
			}
		})
	})
}

func TestAnApplicationNeedNotReadTheBody(t *testing.T) {
	eachGateway(t, func(t *testing.T, protocol step.GatewayProtocol) {
		address := "http://" + listening(start(t, application(t, protocol)))
		for _, n := range []int{10_000, 300_000} {
			if got := post(t, client(t), address+"/a", bytes.NewReader(make([]byte, n))); got != "/a" {
				t.Errorf("the answer to %d bytes is %q", n, got)
			}
		}
	})
}

func TestAClientOfAGatewayKeepsItsConnection(t *testing.T) {
	eachGateway(t, func(t *testing.T, protocol step.GatewayProtocol) {
		c := dial(t, listening(start(t, application(t, protocol))))
		answers := bufio.NewReader(c)
		expect := func(method string, status int, body string) {
			t.Helper()
			res, err := http.ReadResponse(answers, &http.Request{Method: method})
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(res.Body); err != nil || res.StatusCode != status || string(got) != body {
				t.Fatalf("status %d with %q (%v), want %d with %q", res.StatusCode, got, err, status, body)
			}
		}
		_, _ = io.WriteString(c, "HEAD /a HTTP/1.1\r\nHost: a\r\n\r\nGET /b?c HTTP/1.1\r\nHost: a\r\n\r\nPUT /sum HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n")
		expect("HEAD", 200, "")
		expect("GET", 200, "/b?c")
		expect("PUT", 100, "")
		_, _ = io.WriteString(c, "xPUT /sum HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\nX-Sum: 1\r\n\r\n")
		for range 2 {
			expect("PUT", 200, fmt.Sprintf("%x", sha256.Sum256([]byte("x"))))
		}
		_, _ = fmt.Fprintf(c, "PUT /sum HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s", 16<<20+1, make([]byte, 16<<20+1))
		if res, err := http.ReadResponse(answers, nil); err != nil || res.StatusCode != 411 {
			t.Errorf("a long body without a length gets %v (%v)", res, err)
		}
	})
}

func TestHeadsThatExceedOneRecord(t *testing.T) {
	eachGateway(t, func(t *testing.T, protocol step.GatewayProtocol) {
		config := application(t, protocol)
		limits := &config.Listeners[0].HTTP.Limits
		limits.Fields, limits.Line, limits.Head = 100, 100_000, 300_000
		address := listening(start(t, config))
		ask := func(length int) string {
			value := strings.Repeat("x", length)
			return raw(t, address, fmt.Sprintf("GET /fields HTTP/1.0\r\nX-A: %[1]s\r\nX-B: %[1]s\r\nX-C: %[1]s\r\n\r\n", value))
		}
		if got := ask(30_000); protocol == step.FastCGI && !strings.HasSuffix(got, "\r\n\r\n90000") || protocol == step.UWSGI && !strings.HasPrefix(got, "HTTP/1.1 431 ") {
			t.Errorf("three long fields get %q", got)
		}
		if got := ask(70_000); !strings.HasPrefix(got, "HTTP/1.1 431 ") {
			t.Errorf("fields that fit no record get %q", got)
		}
	})
}

func TestARequestWithoutAHostHasAServerName(t *testing.T) {
	if got := raw(t, listening(start(t, application(t, step.FastCGI))), "GET /name HTTP/1.0\r\n\r\n"); !strings.Contains(got, "\r\n\r\n127.") {
		t.Errorf("the answer is %q", got)
	}
}

// lineWriter sends each line of a log to a channel.
type lineWriter chan string

func (w lineWriter) Write(b []byte) (int, error) {
	select {
	case w <- string(b):
	default:
	}
	return len(b), nil
}

func TestFailuresOfPHPAreNotHidden(t *testing.T) {
	lines := make(lineWriter, 100)
	logger := slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelWarn}))
	address := "http://" + listening(startWith(t, Options{Logger: logger}, application(t, step.FastCGI)))
	if status, _ := get(t, client(t), address+"/complain"); status != 200 || len(lines) == 0 || !strings.Contains(<-lines, "the disk is full") {
		t.Errorf("the status is %d, or the log lacks the script's message", status)
	}
	res, err := client(t).Get(address + "/die")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	if body, err := io.ReadAll(res.Body); err == nil {
		t.Errorf("the output %q of a killed worker looks complete", body)
	}
}

func TestAServerThatSpeaksHTTPInPlaceOfFastCGI(t *testing.T) {
	config := throughGateway(webServer(t, named("a")), &step.Gateway{Protocol: step.FastCGI})
	// The line feed in the body ends what the server takes for a request line.
	if got := raw(t, listening(start(t, config)), "POST / HTTP/1.0\r\nContent-Length: 1\r\n\r\n\n"); !strings.HasPrefix(got, "HTTP/1.1 502 ") {
		t.Errorf("the answer is %q", got)
	}
}

func TestErrorPoolsOfAGatewayGetHTTP(t *testing.T) {
	config := throughGateway(deadAddress(t), &step.Gateway{Protocol: step.FastCGI})
	config.Pools = append(config.Pools, backend.Config{Name: "sorry", Servers: []backend.Server{{Name: "b", Address: webServer(t, named("b")), Weight: 1}}})
	config.Listeners[0].Routes[0].ErrorPools = []ErrorPool{{Status: []int{502}, Pool: "sorry"}}
	if status, body := get(t, client(t), "http://"+listening(start(t, config))); status != 200 || body != "b" {
		t.Errorf("status %d with %q", status, body)
	}
}

// One script gets all paths, so the path after the rewrite cannot tell its pages apart.
func TestACacheKeepsThePagesOfOneScriptApart(t *testing.T) {
	config := application(t, step.FastCGI, &cache.Step{MaxSize: 1 << 20, MaxObject: 1 << 10, BySentTarget: true, Store: cache.NewStore(1 << 20)})
	address := "http://" + listening(start(t, config))
	for i, path := range []string{"/a", "/b", "/a", "/b"} {
		res, err := client(t).Get(address + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		if _ = res.Body.Close(); err != nil || string(body) != path || (res.Header.Get("Age") != "") != (i >= 2) {
			t.Errorf("request %d for %s gets %q with the age %q (%v)", i, path, body, res.Header.Get("Age"), err)
		}
	}
}

// uWSGI also takes the scheme from the proxy's X-Forwarded-Proto, so the order of the variables matters.
func TestUWSGIUsesTheConfiguredScheme(t *testing.T) {
	config := application(t, step.UWSGI)
	config.Listeners[0].Routes[0].Steps = steptest.Steps("uwsgi: {parameters: {UWSGI_SCHEME: https}}")
	if _, body := get(t, client(t), "http://"+listening(start(t, config))+"/scheme"); body != "https" {
		t.Errorf("the scheme is %q", body)
	}
}

func TestAWebSocketOfUWSGI(t *testing.T) {
	c := dial(t, listening(start(t, application(t, step.UWSGI))))
	_, _ = io.WriteString(c, "GET /socket HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
	answers := bufio.NewReader(c)
	if res, err := http.ReadResponse(answers, nil); err != nil || res.StatusCode != 101 {
		t.Fatalf("the answer is %v (%v)", res, err)
	}
	_, _ = io.WriteString(c, "\x81\x82\x00\x00\x00\x00hi") // This is a text frame with a mask of zeros.
	if got, err := io.ReadAll(answers); err != nil || string(got) != "\x81\x02HI" {
		t.Errorf("the frame is %q (%v)", got, err)
	}
}
