package tls

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"math/big"
	"strings"
	"time"
)

// Challenge is an answer for a certificate authority that checks by TLS whether a domain is served here
// (RFC 8737).
type Challenge struct {
	Domain string
	Answer string // the key authorization (RFC 8555 8.1)
}

// acmeProtocol is the protocol that such a CA asks for by ALPN. No other client does.
const acmeProtocol = "acme-tls/1"

var acmeIdentifier = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 31}

// SetChallenges replaces the answers for certificate authorities.
func (s *Store) SetChallenges(all []Challenge) error {
	var made map[string]*tls.Config
	for _, c := range all {
		cert, err := c.certificate(s.now())
		if err != nil {
			return fmt.Errorf("answer for %s: %w", c.Domain, err)
		}
		if made == nil {
			made = make(map[string]*tls.Config, len(all))
		}
		made[strings.ToLower(c.Domain)] = &tls.Config{
			Certificates: []tls.Certificate{cert}, NextProtos: []string{acmeProtocol}, MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true,
		}
	}
	s.challenges.Store(&made)
	return nil
}

// challenged returns the configuration for a CA that checks a domain. It returns nil for all other
// clients.
func (s *Store) challenged(hello *tls.ClientHelloInfo) *tls.Config {
	if len(hello.SupportedProtos) != 1 || hello.SupportedProtos[0] != acmeProtocol {
		return nil
	}
	all := s.challenges.Load()
	if all == nil {
		return nil
	}
	return (*all)[strings.ToLower(hello.ServerName)]
}

// certificate makes the certificate of RFC 8737 3.
func (c Challenge) certificate(now time.Time) (tls.Certificate, error) {
	sum := sha256.Sum256([]byte(c.Answer))
	value, err := asn1.Marshal(sum[:])
	if err != nil {
		return tls.Certificate{}, err
	}
	return selfSigned(&x509.Certificate{
		DNSNames: []string{c.Domain}, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(24 * time.Hour),
		ExtraExtensions: []pkix.Extension{{Id: acmeIdentifier, Critical: true, Value: value}},
	})
}

// selfSigned makes a certificate with a new key.
func selfSigned(of *x509.Certificate) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	of.SerialNumber, of.BasicConstraintsValid = big.NewInt(1), true
	of.KeyUsage, of.ExtKeyUsage = x509.KeyUsageDigitalSignature, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	der, err := x509.CreateCertificate(rand.Reader, of, of, key.Public(), key)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}
