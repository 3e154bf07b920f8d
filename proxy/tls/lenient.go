package tls

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/tls/revoked"
)

// ClientError is a kind of error in the certificate of a client.
type ClientError string

// The kinds.
const (
	Expired     ClientError = "expired"
	NotYetValid ClientError = "not_yet_valid"
	Revoked     ClientError = "revoked"
	Untrusted   ClientError = "untrusted" // It stands for all other errors.
)

// flaw is an error with its number in OpenSSL's x509_vfy.h, by which applications know it.
type flaw struct {
	kind   ClientError
	number int
}

// Lenient verifies the certificates of clients for a listener that ignores some of their errors. crypto/tls
// cannot ignore single errors. So for such a listener, it only checks that the client has the certificate's key.
type Lenient struct {
	config      ServerConfig
	authorities *x509.CertPool
	now         func() time.Time
}

// Lenient returns the verifier for a valid configuration, or nil if that ignores no errors.
func (s *Store) Lenient(c ServerConfig) *Lenient {
	if len(c.IgnoreErrors) == 0 {
		return nil
	}
	authorities, _ := parsePool(c.ClientCA)
	if authorities == nil {
		authorities = x509.NewCertPool() // Otherwise, the CAs of the system would count.
	}
	return &Lenient{config: c, authorities: authorities, now: s.now}
}

// Examine returns OpenSSL's number for the gravest error of a client's certificate, or 0. It also returns the chains if
// the certificate is valid, or if only its dates are wrong, since a later revocation must still find it.
func (l *Lenient) Examine(state tls.ConnectionState) (chains [][]*x509.Certificate, number int) {
	chains, flaws := l.examine(state)
	if len(flaws) > 0 {
		return chains, flaws[0].number
	}
	return chains, 0
}

// verify is for the field VerifyConnection of [tls.Config], which is called for resumed sessions as well.
func (l *Lenient) verify(state tls.ConnectionState) error {
	_, flaws := l.examine(state)
	for _, f := range flaws {
		if !slices.Contains(l.config.IgnoreErrors, f.kind) {
			return fmt.Errorf("tls: the client's certificate is %s", f.kind)
		}
	}
	return nil
}

// examine returns all errors, the gravest first. A certificate with wrong dates is verified without them, so
// that an ignored date does not hide a forgery, a revocation or an expired CA.
func (l *Lenient) examine(state tls.ConnectionState) (chains [][]*x509.Certificate, flaws []flaw) {
	if len(state.PeerCertificates) == 0 {
		return nil, nil
	}
	leaf := *state.PeerCertificates[0]
	options := x509.VerifyOptions{Roots: l.authorities, Intermediates: x509.NewCertPool(), CurrentTime: l.now(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, c := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(c)
	}
	if options.CurrentTime.After(leaf.NotAfter) {
		leaf.NotAfter, flaws = options.CurrentTime, []flaw{{Expired, 10}}
	} else if options.CurrentTime.Before(leaf.NotBefore) {
		leaf.NotBefore, flaws = options.CurrentTime, []flaw{{NotYetValid, 9}}
	}
	chains, err := leaf.Verify(options)
	if state.VerifiedChains = chains; err == nil && l.config.Revoked != nil {
		err = l.config.Revoked(&state)
	}
	gravest := flaw{Untrusted, 21}
	switch {
	case err == nil:
		return chains, flaws
	case errors.Is(err, revoked.ErrRevoked):
		gravest = flaw{Revoked, 23}
	case bytes.Equal(leaf.RawIssuer, leaf.RawSubject):
		gravest.number = 18
	}
	return nil, append([]flaw{gravest}, flaws...)
}
