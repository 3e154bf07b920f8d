package auth

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"net/url"
	"testing"

	"github.com/pharos-lb/pharos/proxy/step"
)

// connected is a request on a connection with TLS.
type connected struct {
	step.Request
	state *tls.ConnectionState
}

func (c connected) TLS() *tls.ConnectionState { return c.state }

func TestWhoseCertificateFits(t *testing.T) {
	shop := &x509.Certificate{
		Raw: []byte("shop"), Subject: pkix.Name{CommonName: "shop", Organization: []string{"Example", "Shops"}},
		DNSNames: []string{"Shop.example.com"}, EmailAddresses: []string{"shop@example.com"}, IPAddresses: []net.IP{net.IPv4(10, 0, 0, 7)},
		URIs: []*url.URL{{Scheme: "spiffe", Host: "example.com", Path: "/ns/shop"}},
	}
	for _, tt := range []struct {
		name string
		step Certificates
		want string
	}{
		{"any certificate", Certificates{}, "shop"},
		{"the common name", Certificates{CommonNames: []string{"app", "shop"}}, "shop"},
		{"another common name", Certificates{CommonNames: []string{"sho", "Shop"}}, "certificate-not-allowed"},
		{"an organization", Certificates{Organizations: []string{"Shops"}}, "shop"},
		{"another organization", Certificates{CommonNames: []string{"shop"}, Organizations: []string{"Others"}}, "certificate-not-allowed"},
		{"a host name", Certificates{Names: []string{"*.EXAMPLE.com"}}, "shop"},
		{"an e-mail address", Certificates{Names: []string{"*@example.com"}}, "shop"},
		{"an IP address", Certificates{Names: []string{"10.0.0.7"}}, "shop"},
		{"a URI", Certificates{Names: []string{"spiffe://example.com/ns/*"}}, "shop"},
		{"another URI", Certificates{Names: []string{"spiffe://example.com/ns"}}, "certificate-not-allowed"},
		{"the fingerprint", Certificates{Fingerprints: [][32]byte{{}, sha256.Sum256(shop.Raw)}}, "shop"},
		{"another fingerprint", Certificates{Fingerprints: [][32]byte{{}}}, "certificate-not-allowed"},
	} {
		r := tt.step.Request(connected{state: &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{shop}}}})
		got := r.User
		if r.Refusal.Status != 0 {
			got = r.Refusal.Reason.Word
		}
		if got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
	for name, state := range map[string]*tls.ConnectionState{
		"no TLS": nil, "no certificate": {}, "one that nobody has verified": {PeerCertificates: []*x509.Certificate{shop}},
	} {
		if r := (&Certificates{}).Request(connected{state: state}); r.Refusal.Status != 403 || r.Refusal.Reason.Word != "no-certificate" {
			t.Errorf("%s: %+v", name, r.Refusal)
		}
	}
}

func TestTheUserOfACertificate(t *testing.T) {
	for want, c := range map[string]*x509.Certificate{
		"spiffe://example.com/a": {URIs: []*url.URL{{Scheme: "spiffe", Host: "example.com", Path: "/a"}}, DNSNames: []string{"a"}},
		"a@example.com":          {EmailAddresses: []string{"a@example.com"}},
		"a.example.com":          {DNSNames: []string{"a.example.com"}},
		"O=Example":              {Subject: pkix.Name{Organization: []string{"Example"}}},
	} {
		if got := userOf(c); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	for _, name := range []string{"a\r\nX-Admin: yes", "admin ", " admin"} {
		evil := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
		if r := (&Certificates{}).Request(connected{state: &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{evil}}}}); r.Refusal.Status != 403 {
			t.Errorf("the name %q passes", name)
		}
	}
}
