package tls

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/proxy/policy"
)

// validate reports settings of a listener that contradict one another or the rules of
// TLS, each as a *policy.FieldError. The limits of single values are defined in the schema
// of the cluster's configuration (cluster/config).
func (c ServerConfig) validate() error {
	var f policy.FieldErrors
	overCBC := func(name string) bool { return strings.HasSuffix(name, "_CBC_SHA") }
	switch {
	case len(c.Ciphers) == 0:
	case c.MinVersion == TLS13:
		f.Add("ciphers", "apply to TLS 1.2, which min_version %q excludes: TLS 1.3 has no choice of ciphers. Remove one of the two settings", TLS13)
	case slices.Contains(c.ALPN, "h2") && !slices.ContainsFunc(c.Ciphers, func(name string) bool { return !overCBC(name) }):
		// Clients close HTTP/2 connections that use CBC (RFC 9113, appendix A).
		f.Add("ciphers", "has no cipher suite that HTTP/2 may use (RFC 9113, appendix A): add one such as %s, or write http2: false",
			tls.CipherSuiteName(tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256))
	}
	switch {
	case !c.clientCertificates() && len(c.ClientCA) > 0:
		f.Add("client_ca", "is used with client_auth %q or %q only", OptionalClientCrt, RequireClientCert)
	case !c.clientCertificates() && len(c.IgnoreErrors) > 0:
		f.Add("ignore_client_errors", "is used with client_auth %q or %q only", OptionalClientCrt, RequireClientCert)
	case c.clientCertificates() && len(c.ClientCA) == 0 && !slices.Contains(c.IgnoreErrors, Untrusted):
		f.Add("client_ca", "is required with client_auth %q, to verify the certificates of clients", c.ClientAuth)
	}
	return f.Err()
}

// cipherSuite returns the number of the cipher suite with this IANA name, or 0 if it is
// unknown.
func cipherSuite(name string) uint16 {
	for _, s := range tls.CipherSuites() {
		if s.Name == name {
			return s.ID
		}
	}
	return 0
}

// ValidateTicketKeys reports every error of a set of ticket keys. An empty set is
// valid; then no session is resumed.
func ValidateTicketKeys(keys []TicketKey) error {
	var f policy.FieldErrors
	encrypt := 0
	for i, k := range keys {
		at := fmt.Sprintf("ticket_keys[%d]", i)
		if k.ID == "" {
			f.Add(at+".id", "is empty")
		}
		for _, other := range keys[:i] {
			if other.ID == k.ID && k.ID != "" {
				f.Add(at+".id", "%q is used by another key", k.ID)
			}
			if other.Key == k.Key {
				f.Add(at+".key", "is the same as key %q", other.ID)
			}
		}
		if k.Key == [32]byte{} {
			f.Add(at+".key", "is all zeros")
		}
		if k.Encrypt {
			encrypt++
		}
	}
	if len(keys) > 0 && encrypt != 1 {
		f.Add("ticket_keys", "%d keys encrypt, want exactly 1", encrypt)
	}
	return f.Err()
}

// parsePool parses the PEM certificates of certificate authorities.
func parsePool(pemBytes []byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	for i, block := range pemtext.Read(pemBytes).Blocks {
		n := i + 1
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d cannot be read: %w", n, err)
		}
		if !cert.IsCA && cert.BasicConstraintsValid {
			return nil, fmt.Errorf("certificate %d (%s) is not a CA certificate: write the certificate of the CA that issued it", n, describe(cert))
		}
		pool.AddCert(cert)
	}
	return pool, nil
}
