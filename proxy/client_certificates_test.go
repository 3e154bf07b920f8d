package proxy

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	cryptotls "crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	model "github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/tls"
	"github.com/pharos-lb/pharos/proxy/tls/revoked"
)

// issuer issues certificates for clients, and revokes them.
type issuer struct {
	t    *testing.T
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	last int64
	ago  time.Duration // It issues certificates as if it were this much earlier.
}

func newIssuer(t *testing.T) *issuer {
	t.Helper()
	c := &issuer{t: t}
	made := c.issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: "clients"}, IsCA: true, BasicConstraintsValid: true, SubjectKeyId: []byte{1},
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	})
	c.cert, c.key = made.Leaf, made.PrivateKey.(*ecdsa.PrivateKey)
	return c
}

func (c *issuer) issue(template *x509.Certificate) cryptotls.Certificate {
	c.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		c.t.Fatal(err)
	}
	c.last++
	template.SerialNumber, template.NotBefore, template.NotAfter = big.NewInt(c.last), time.Now().Add(-time.Hour-c.ago), time.Now().Add(time.Hour-c.ago)
	by, signs := c.cert, c.key
	if by == nil {
		by, signs = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by, key.Public(), signs)
	if err != nil {
		c.t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		c.t.Fatal(err)
	}
	return cryptotls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

func (c *issuer) person(name string) cryptotls.Certificate {
	c.t.Helper()
	return c.issue(&x509.Certificate{Subject: pkix.Name{CommonName: name, Organization: []string{"Example"}}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
}

// list returns a revocation list in PEM.
func (c *issuer) list(gone ...cryptotls.Certificate) []byte {
	c.t.Helper()
	l := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour)}
	for _, one := range gone {
		l.RevokedCertificateEntries = append(l.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: one.Leaf.SerialNumber, RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(rand.Reader, l, c.cert, c.key)
	if err != nil {
		c.t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der})
}

func (c *issuer) pem() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.cert.Raw})
}

// apply gives a running proxy another revocation list.
func (c *issuer) apply(p *Proxy, config Config, gone ...cryptotls.Certificate) {
	c.t.Helper()
	config.Listeners = []Listener{config.Listeners[0]}
	config.Listeners[0].Revoked = revoked.Config{PEM: c.list(gone...)}
	if err := p.Apply(c.t.Context(), filled(config)); err != nil {
		c.t.Fatal(err)
	}
}

// A client cannot hide behind a session from before its certificate was revoked. OpenSSL's client
// says whether a session was resumed.
func TestARevokedClientCannotResumeItsSession(t *testing.T) {
	openssl := proxytest.Program(t, "openssl", "openssl")
	ca := newIssuer(t)
	alice := ca.person("alice")
	config := oneHTTPS(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "welcome") })
	config.Listeners[0].TLS.ClientAuth, config.Listeners[0].TLS.ClientCA = tls.RequireClientCert, ca.pem()
	config.Listeners[0].Revoked = revoked.Config{PEM: ca.list()}
	p := start(t, config)

	dir := t.TempDir()
	key, err := x509.MarshalPKCS8PrivateKey(alice.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	files := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: alice.Certificate[0]})
	files = append(files, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := os.WriteFile(filepath.Join(dir, "alice.pem"), files, 0o600); err != nil {
		t.Fatal(err)
	}
	ask := func(args ...string) string {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		cmd := exec.CommandContext(ctx, openssl, append([]string{"s_client", "-connect", listening(p), "-servername", "web.example", "-cert", "alice.pem", "-ign_eof"}, args...)...)
		cmd.Dir, cmd.Stdin = dir, strings.NewReader("GET / HTTP/1.1\r\nHost: web.example\r\nConnection: close\r\n\r\n")
		var out bytes.Buffer
		cmd.Stdout, cmd.Stderr = &out, &out
		_ = cmd.Run() // it fails where the proxy refuses it
		return out.String()
	}
	for _, version := range []string{"-tls1_2", "-tls1_3"} {
		ca.apply(p, config)
		if got := ask(version, "-sess_out", version); !strings.Contains(got, "welcome") {
			t.Fatalf("%s: a good certificate: %s", version, got)
		}
		if got := ask(version, "-sess_in", version); !strings.Contains(got, "welcome") || !strings.Contains(got, "Reused, ") {
			t.Errorf("%s: a session of a good certificate is not resumed: %s", version, got)
		}
		ca.apply(p, config, alice)
		if got := ask(version, "-sess_in", version); strings.Contains(got, "welcome") || !strings.Contains(got, "alert bad certificate") {
			t.Errorf("%s: a session of a revoked certificate: %s", version, got)
		}
	}
}

// Nor can it continue with a connection from before.
func TestARevokedClientIsRefusedOnItsOldConnection(t *testing.T) {
	ca := newIssuer(t)
	alice := ca.person("alice")
	config := oneHTTPS(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "welcome") })
	config.Listeners[0].TLS.ClientAuth, config.Listeners[0].TLS.ClientCA = tls.OptionalClientCrt, ca.pem()
	config.Listeners[0].Revoked = revoked.Config{PEM: ca.list()}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		ca.apply(p, config)
		options, _ := settingsOf(c)
		options.Certificates = []cryptotls.Certificate{alice}
		get := func() string {
			res, err := c.Get("https://" + listening(p) + "/")
			if err != nil {
				return "no answer"
			}
			defer func() { _ = res.Body.Close() }()
			_, _ = io.Copy(io.Discard, res.Body)
			return res.Status
		}
		if got := get(); got != "200 OK" {
			t.Fatalf("a good certificate: %s", got)
		}
		ca.apply(p, config, alice)
		if got := get(); got != "403 Forbidden" {
			t.Errorf("a revoked certificate on an old connection: %s", got)
		}
		c.CloseIdleConnections()
		if got := get(); got != "no answer" {
			t.Errorf("a revoked certificate on a new connection: %s", got)
		}
		options.Certificates = nil
		if got := get(); got != "200 OK" {
			t.Errorf("no certificate where none is required: %s", got)
		}
	})
}

func TestRoutesForSomeCertificates(t *testing.T) {
	ca := newIssuer(t)
	config := oneHTTPS(t, telling)
	config.Listeners[0].TLS.ClientAuth, config.Listeners[0].TLS.ClientCA = tls.OptionalClientCrt, ca.pem()
	config.Listeners[0].Routes = []Route{{
		Name: "admin", Match: route.Rule{Path: "/admin", PathKind: route.Prefix}, Targets: []Target{{Pool: "web", Weight: 1}},
		Steps: []step.Step{auth.NewCertificates(model.CertificateAuth{CommonNames: []string{"ali*"}}, "X-User")},
	}}
	p := start(t, config)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		options, _ := settingsOf(c)
		for _, tt := range []struct {
			shown []cryptotls.Certificate
			path  string
			want  string
		}{
			{nil, "/", "200 "},
			{nil, "/admin", "403 "},
			{[]cryptotls.Certificate{ca.person("bob")}, "/admin", "403 "},
			{[]cryptotls.Certificate{ca.person("alice")}, "/admin", "200 alice"},
		} {
			c.CloseIdleConnections()
			options.Certificates = tt.shown
			res, err := c.Get("https://" + listening(p) + tt.path)
			if err != nil {
				t.Fatal(err)
			}
			b, _ := io.ReadAll(res.Body)
			_ = res.Body.Close()
			if got := res.Status[:4] + string(b); !strings.HasPrefix(got, tt.want) {
				t.Errorf("%s with %d certificates: %s, want %s", tt.path, len(tt.shown), got, tt.want)
			}
		}
	})
}

// Listeners of other protocols obey the lists as well.
func TestARevokedClientOfATCPListener(t *testing.T) {
	ca := newIssuer(t)
	alice, bob := ca.person("alice"), ca.person("bob")
	config := tcpWithTLS(t, false, make(chan string, 2))
	config.Listeners[0].TLS.ClientAuth, config.Listeners[0].TLS.ClientCA = tls.RequireClientCert, ca.pem()
	config.Listeners[0].Revoked = revoked.Config{PEM: ca.list(alice)}
	p := start(t, config)
	for _, tt := range []struct {
		shown cryptotls.Certificate
		fine  bool
	}{{alice, false}, {bob, true}} {
		options := trusting(config)
		options.Certificates = []cryptotls.Certificate{tt.shown}
		c := cryptotls.Client(dial(t, listening(p)), options)
		_, _ = io.WriteString(c, "1234") // fails where the proxy refuses the client
		_ = c.CloseWrite()
		if b, err := io.ReadAll(c); (err == nil && len(b) > 0) != tt.fine {
			t.Errorf("%s reads %q, %v", tt.shown.Leaf.Subject, b, err)
		}
	}
}

func TestConnectionsEndWhenTheirAuthorityIsRemoved(t *testing.T) {
	trusts := func(authorities ...[]byte) *Listener {
		return &Listener{TLS: &tls.ServerConfig{ClientAuth: tls.RequireClientCert, ClientCA: bytes.Join(authorities, []byte("# another one\n"))}}
	}
	a, b, c := newIssuer(t).pem(), newIssuer(t).pem(), newIssuer(t).pem()
	if !trusts(a, b).mustReconnect(trusts(a, c)) {
		t.Error("the clients of a removed authority keep their connections")
	}
	if trusts(a, b).mustReconnect(trusts(b, c, a)) {
		t.Error("an additional authority ends the connections")
	}
}
