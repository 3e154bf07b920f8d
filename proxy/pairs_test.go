package proxy

import (
	cryptotls "crypto/tls"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/tls"
	"github.com/pharos-lb/pharos/proxy/tls/pairs"
)

// Clients get a certificate from files as soon as it is there, without a change of the configuration.
func TestNewFilesReachClients(t *testing.T) {
	config := oneHTTPS(t, named("a"))
	path := filepath.Join(t.TempDir(), "web.pem")
	write := func(c tls.Certificate) Config {
		t.Helper()
		if err := os.WriteFile(path+".new", append(append([]byte{}, c.Chain...), c.Key...), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+".new", path); err != nil {
			t.Fatal(err)
		}
		return Config{Certificates: []tls.Certificate{c}}
	}
	old := write(config.Certificates[0])
	config.Certificates = []tls.Certificate{{Name: "web"}}
	config.CertificateFiles = map[string]pairs.Source{"web": {Chain: path}}
	p := start(t, config)
	shake := func(trusted Config) error {
		conn, err := cryptotls.Dial("tcp", listening(p), trusting(trusted))
		if err == nil {
			_ = conn.Close()
		}
		return err
	}
	if err := shake(old); err != nil {
		t.Fatal(err)
	}
	fresh := write(selfSigned(t, "web", "web.example", year))
	late := time.After(patience)
	for shake(fresh) != nil {
		select {
		case <-p.Changes():
		case <-late:
			t.Fatal("clients still get the old certificate")
		}
	}
	if ends := p.Status().Certificates; len(ends) != 1 || ends[0].Name != "web" {
		t.Errorf("the status has %+v", ends)
	}
}

// A CA that checks a domain is answered before limits, redirects and routes, and before there is a
// certificate.
func TestAuthoritiesAreAnswered(t *testing.T) {
	config := oneListener(HTTP, backend.Server{Name: "a", Address: webServer(t, named("a")), Weight: 1})
	config.Listeners[0].Challenged, config.Listeners[0].Clients = true, &shed.ClientConfig{Rate: 0.001, Burst: 1}
	secure := oneHTTPS(t, named("a"))
	secure.Certificates = []tls.Certificate{{Name: "web", Expected: []string{"web.example"}}}
	secure.Challenges.TLS = []tls.Challenge{{Domain: "web.example", Answer: "t.k"}}
	config.Challenges.HTTP = map[string]string{"t": "t.k"}
	web, p := start(t, config), start(t, secure)
	for range 3 {
		answer, err := http.Get("http://" + listening(web) + "/.well-known/acme-challenge/t")
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(answer.Body)
		if _ = answer.Body.Close(); err != nil || string(text) != "t.k" {
			t.Errorf("the authority gets %s %q", answer.Status, text)
		}
	}
	for _, tt := range []struct {
		protocol string
		critical int // extensions that only a CA knows (RFC 8737 3)
	}{{"acme-tls/1", 1}, {"http/1.1", 0}} {
		conn, err := cryptotls.Dial("tcp", listening(p), &cryptotls.Config{ServerName: "web.example", NextProtos: []string{tt.protocol}, InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		state := conn.ConnectionState()
		_ = conn.SetDeadline(time.Now().Add(patience))
		_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: web.example\r\nConnection: close\r\n\r\n")
		// A CA need not show a certificate that clients need, so it must not be served as one.
		if answer, _ := io.ReadAll(conn); len(answer) > 0 != (tt.critical == 0) {
			t.Errorf("%s: a request gets %.40q", tt.protocol, answer)
		}
		_ = conn.Close()
		if state.NegotiatedProtocol != tt.protocol || len(state.PeerCertificates[0].UnhandledCriticalExtensions) != tt.critical {
			t.Errorf("%s: %s with %v", tt.protocol, state.NegotiatedProtocol, state.PeerCertificates[0].UnhandledCriticalExtensions)
		}
	}
}
