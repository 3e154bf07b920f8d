package proxy

import (
	"crypto/tls"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/pharos-lb/pharos/proxy/backend"
)

// ntlmServer logs in connections. Like IIS, it responds before it has read a request's body.
func ntlmServer() http.HandlerFunc {
	var users sync.Map // by connection; empty: it has had the challenge
	return func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex()
		user, challenged := users.Load(r.RemoteAddr)
		status, body := http.StatusUnauthorized, "who"
		switch credentials := r.Header.Get("Authorization"); {
		case credentials == "NTLM TlRMTVNTUAAB":
			users.Store(r.RemoteAddr, "")
			w.Header().Set("WWW-Authenticate", "NTLM TlRMTVNTUAAC")
			body = "challenge"
		case credentials != "" && challenged:
			status, body = http.StatusOK, strings.TrimPrefix(credentials, "NTLM TlRMTVNTUAAD")
			users.Store(r.RemoteAddr, body)
		case challenged:
			status, body = http.StatusOK, user.(string)
		}
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
		_ = http.NewResponseController(w).Flush()
		_, _ = io.Copy(io.Discard, r.Body)
	}
}

func checkNTLMLogin(t *testing.T, url string, c *http.Client) {
	t.Helper()
	for _, leg := range []struct {
		credentials, want string
		upload            int
	}{{"", "who", 0}, {"NTLM TlRMTVNTUAAB", "challenge", 4 << 20}, {"NTLM TlRMTVNTUAADann", "ann", 0}, {"", "ann", 0}, {"", "ann", 0}} {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(strings.Repeat("x", leg.upload)))
		r.Header.Set("Authorization", leg.credentials)
		res, err := c.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		got, _ := io.ReadAll(res.Body)
		_ = res.Body.Close()
		if string(got) != leg.want {
			t.Fatalf("with %q: got %q, want %q", leg.credentials, got, leg.want)
		}
	}
}

func TestNTLMLogsInOneClientWithEachProtocol(t *testing.T) {
	servers := []backend.Server{
		{Name: "a", Address: webServer(t, ntlmServer()), Weight: 1},
		{Name: "b", Address: webServer(t, ntlmServer()), Weight: 1},
	}
	eachEngine(t, func(t *testing.T, options Options) { // Without TLS, the upload is spliced.
		p := startWith(t, options, oneListener(HTTP, servers...))
		for range 3 {
			checkNTLMLogin(t, "http://"+listening(p), clientOn(dial(t, listening(p))))
		}
	})
	config := oneHTTPS(t, ntlmServer())
	config.Pools[0].Servers = servers
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		if tr, is := c.Transport.(*http.Transport); is && !tr.ForceAttemptHTTP2 { // It could replace its connection.
			c = clientOn(tls.Client(dial(t, listening(p)), trusting(config)))
		}
		checkNTLMLogin(t, "https://"+listening(p), c)
	})
}
