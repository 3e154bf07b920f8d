// Package pebble runs Let's Encrypt's authority for tests (github.com/letsencrypt/pebble). It refuses some requests
// at random, as its authors want clients to be tested.
package pebble

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// Config says where an authority is, and how it checks domains.
type Config struct {
	Address           string // its own, without a port
	Port, Management  int
	HTTPPort, TLSPort int    // where it checks domains
	DNS               string // name server that it asks, host:port
	// Accounts has the keys of accounts outside of ACME, by id. If there are some, nobody gets an account
	// without one.
	Accounts map[string]string
	// Command makes the command that runs the authority; nil: exec.Command.
	Command func(argv ...string) *exec.Cmd
	// Dial connects to the authority; nil: as net.Dial does.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Authority is one that runs.
type Authority struct {
	Directory string // address of its directory
	CA        string // PEM, to verify its server
	config    Config
	client    *http.Client
	log       logged
}

// logged is the authority's log.
type logged struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (l *logged) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// Log returns what the authority has written so far.
func (a *Authority) Log() string {
	a.log.mu.Lock()
	defer a.log.mu.Unlock()
	return a.log.text.String()
}

// patience bounds the wait until the authority answers.
const patience = time.Minute

// Start runs an authority until the test ends.
func Start(t testing.TB, c Config) *Authority {
	t.Helper()
	dir := t.TempDir()
	binary := filepath.Join(dir, "pebble")
	build := exec.Command("go", "build", "-trimpath", "-ldflags=-w", "-o", binary, "github.com/letsencrypt/pebble/v2/cmd/pebble")
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOAMD64=", "GOEXPERIMENT=") // "make build" has compiled the standard library in this way.
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build pebble, whose module `make deps-go` downloads: %v\n%s", err, out)
	}
	a := &Authority{Directory: fmt.Sprintf("https://%s/dir", net.JoinHostPort(c.Address, fmt.Sprint(c.Port))), config: c}
	a.CA = certificate(t, dir, c.Address)
	settings := map[string]any{
		"listenAddress":           net.JoinHostPort(c.Address, fmt.Sprint(c.Port)),
		"managementListenAddress": net.JoinHostPort(c.Address, fmt.Sprint(c.Management)),
		"certificate":             filepath.Join(dir, "cert.pem"), "privateKey": filepath.Join(dir, "key.pem"),
		"httpPort": c.HTTPPort, "tlsPort": c.TLSPort, "retryAfter": map[string]int{"authz": 1, "order": 1}, "keyAlgorithm": "ecdsa",
		"externalAccountBindingRequired": len(c.Accounts) > 0, "externalAccountMACKeys": c.Accounts,
	}
	text, err := json.Marshal(map[string]any{"pebble": settings})
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "config.json"), text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	argv := []string{binary, "-strict", "-config", filepath.Join(dir, "config.json"), "-dnsserver", c.DNS}
	var cmd *exec.Cmd
	if c.Command != nil {
		cmd = c.Command(argv...)
	} else {
		cmd = exec.Command(argv[0], argv[1:]...)
	}
	if cmd.Env == nil {
		cmd.Env = os.Environ()
	}
	// A fifth of all requests are refused for their nonce, and half of the authorizations are used again.
	cmd.Env = append(cmd.Env, "PEBBLE_WFE_NONCEREJECT=20", "PEBBLE_AUTHZREUSE=50", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_VA_ALWAYS_VALID=0")
	cmd.Stdout, cmd.Stderr = &a.log, &a.log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { defer close(ended); _ = cmd.Wait() }()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(a.CA))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DialContext: c.Dial}
	a.client = &http.Client{Transport: transport, Timeout: 10 * time.Second}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		_ = cmd.Process.Kill()
		<-ended
		if t.Failed() {
			t.Logf("the authority's log:\n%s", a.Log())
		}
	})
	late := time.After(patience)
	for {
		answer, err := a.client.Get(a.Directory)
		if err == nil {
			_ = answer.Body.Close()
			return a
		}
		select {
		case <-ended:
			t.Fatalf("pebble has ended: %s", a.Log())
		case <-late:
			t.Fatalf("pebble does not answer: %v\n%s", err, a.Log())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// certificate writes a certificate for the authority's own server, and returns it.
func certificate(t testing.TB, dir, address string) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	of := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour), IPAddresses: []net.IP{net.ParseIP(address)},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, of, of, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	public := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	for name, text := range map[string][]byte{"cert.pem": public, "key.pem": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return string(public)
}

// Roots returns the certificates with which clients verify those that the authority issues.
func (a *Authority) Roots(t testing.TB) *x509.CertPool {
	t.Helper()
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(a.manage(t, http.MethodGet, "/roots/0", "")) {
		t.Fatal("the authority has no root certificate")
	}
	return roots
}

// SuggestRenewal has the authority say when to renew a certificate.
func (a *Authority) SuggestRenewal(t testing.TB, chain string, from, to time.Time) {
	t.Helper()
	window, err := json.Marshal(map[string]any{"suggestedWindow": map[string]time.Time{"start": from, "end": to}, "explanationURL": "https://example.com/why"})
	if err != nil {
		t.Fatal(err)
	}
	leaf, _ := pem.Decode([]byte(chain))
	text, err := json.Marshal(map[string]string{"certificate": string(pem.EncodeToMemory(leaf)), "ariResponse": string(window)})
	if err != nil {
		t.Fatal(err)
	}
	a.manage(t, http.MethodPost, "/set-renewal-info/", string(text))
}

func (a *Authority) manage(t testing.TB, method, path, body string) []byte {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, "https://"+net.JoinHostPort(a.config.Address, fmt.Sprint(a.config.Management))+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	answer, err := a.client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s, %v: %s", method, path, answer.Status, err, text)
	}
	return text
}
