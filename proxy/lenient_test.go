package proxy

import (
	"bufio"
	cryptotls "crypto/tls"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	model "github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// An invented certificate has the name of a real user. Neither a session ticket nor an open connection may make it a valid one.
func TestAnIgnoredErrorGivesAClientNoRights(t *testing.T) {
	authority := newIssuer(t)
	config := oneHTTPS(t, func(http.ResponseWriter, *http.Request) {})
	l := &config.Listeners[0]
	l.TLS.ClientAuth, l.TLS.IgnoreErrors = tls.OptionalClientCrt, []tls.ClientError{tls.Untrusted}
	l.TLS.ClientCA = authority.pem()
	l.Routes = []Route{{
		Name: "staff", Match: route.Rule{Path: "/staff", PathKind: route.Exact}, Targets: []Target{{Pool: config.Pools[0].Name}},
		Steps: []step.Step{auth.NewCertificates(model.CertificateAuth{CommonNames: []string{"alice"}}, "X-User")},
	}}
	l.HTTP.Idle = time.Hour
	p := start(t, config)
	showing := func(pair cryptotls.Certificate) *cryptotls.Config {
		options := trusting(config)
		options.ClientSessionCache = cryptotls.NewLRUClientSessionCache(1)
		options.GetClientCertificate = func(*cryptotls.CertificateRequestInfo) (*cryptotls.Certificate, error) { return &pair, nil }
		return options
	}
	genuine, invented := showing(authority.person("alice")), showing(newIssuer(t).person("alice"))
	for options, status := range map[*cryptotls.Config]int{genuine: http.StatusOK, invented: http.StatusForbidden} {
		c := &http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: options, DisableKeepAlives: true}}
		for _, resumed := range []bool{false, true} {
			res, err := c.Get("https://" + listening(p) + "/staff")
			if err != nil {
				t.Fatal(err)
			}
			if _ = res.Body.Close(); res.StatusCode != status || res.TLS.DidResume != resumed {
				t.Errorf("got %d with resumed %v, want %d with %v", res.StatusCode, res.TLS.DidResume, status, resumed)
			}
		}
	}

	open := cryptotls.Client(dial(t, listening(p)), invented)
	_, _ = io.WriteString(open, "GET / HTTP/1.1\r\nHost: web.example\r\n\r\n") // The read fails if this has failed.
	if _, err := open.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	strict := *l.TLS
	strict.IgnoreErrors, l.TLS = []tls.ClientError{tls.Expired}, &strict
	if err := p.Apply(t.Context(), filled(config)); err != nil {
		t.Fatal(err)
	}
	if got := outcomeOfHandshake(listening(p), invented); !strings.Contains(got, "bad certificate") {
		t.Errorf("the stricter listener: got %q", got)
	}
	if _, err := io.ReadAll(open); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection with the invented certificate is still open")
	}
}

// The CA is younger than the certificate's end, as after a renewal with the same key.
func TestAnExpiredCertificateCanStillBeRevoked(t *testing.T) {
	ca := newIssuer(t)
	ca.ago = 48 * time.Hour
	alice := ca.person("alice")
	config := oneHTTPS(t, func(http.ResponseWriter, *http.Request) {})
	options := config.Listeners[0].TLS
	options.ClientAuth, options.ClientCA, options.IgnoreErrors = tls.RequireClientCert, ca.pem(), []tls.ClientError{tls.Expired}
	p := start(t, config)
	ca.apply(p, config)
	client := trusting(config)
	client.Certificates = []cryptotls.Certificate{alice}
	open := cryptotls.Client(dial(t, listening(p)), client)
	in := bufio.NewReader(open)
	for _, status := range []int{http.StatusOK, http.StatusForbidden} {
		_, _ = io.WriteString(open, "HEAD / HTTP/1.1\r\nHost: web.example\r\n\r\n") // The read fails if this has failed.
		if res, err := http.ReadResponse(in, &http.Request{Method: http.MethodHead}); err != nil || res.StatusCode != status {
			t.Fatalf("got %v, %v, want %d", res, err, status)
		}
		ca.apply(p, config, alice)
	}
}
