package bench

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"path/filepath"
	"time"
)

// mtlsCases returns the cases in which each client presents a certificate.
func mtlsCases() []benchCase {
	return []benchCase{
		{name: "mtls-connect", unit: "handshakes", cores: 2, load: handshakes{}, prepare: issueClient(0), configure: mutual},
		{name: "mtls-connect-crl", unit: "handshakes", cores: 2, load: handshakes{}, prepare: issueClient(10_000), configure: mutual},
		{name: "mtls-resumed", unit: "handshakes", cores: 2, load: handshakes{resume: true}, prepare: issueClient(0), configure: mutual},
	}
}

// clientPKI is a CA with the certificate that all clients present.
type clientPKI struct {
	certificates []tls.Certificate
	ca, crl      string // PEM; crl may be empty
}

// issueClient creates the clients' CA and certificate, and a CRL of other certificates unless revoked is 0.
func issueClient(revoked int64) func(context.Context, *box) error {
	return func(_ context.Context, b *box) error {
		caKey, caErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err := errors.Join(caErr, err); err != nil {
			return err
		}
		from, until := time.Now().Add(-time.Hour), time.Now().Add(90*24*time.Hour)
		ca := &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "clients"}, SubjectKeyId: []byte{1}, NotBefore: from, NotAfter: until,
			IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		}
		leaf := &x509.Certificate{
			SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "client"}, NotBefore: from, NotAfter: until,
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		}
		list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: from, NextUpdate: until}
		for i := range revoked {
			list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: big.NewInt(3 + i), RevocationTime: from})
		}
		caDER, caErr := x509.CreateCertificate(rand.Reader, ca, ca, caKey.Public(), caKey)
		der, err := x509.CreateCertificate(rand.Reader, leaf, ca, key.Public(), caKey)
		crlDER, crlErr := x509.CreateRevocationList(rand.Reader, list, ca, caKey)
		if err := errors.Join(caErr, err, crlErr); err != nil {
			return fmt.Errorf("make the clients' certificates: %w", err)
		}
		c := &b.tls.clients
		c.certificates = []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}
		c.ca = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: caDER}))
		if revoked > 0 {
			c.crl = string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: crlDER}))
		}
		_, caErr = b.file("clients.pem", c.ca)
		_, crlErr = b.file("clients.crl", c.crl)
		return errors.Join(caErr, crlErr)
	}
}

func mutual(b *box) (s settings) {
	ca, crl := filepath.Join(b.dir, "clients.pem"), filepath.Join(b.dir, "clients.crl")
	s.pharos.tls = fmt.Sprintf("      client_auth: require\n      client_ca: %q\n", b.tls.clients.ca)
	s.haproxy.bind = "verify required ca-file " + ca
	s.nginx.server = "    ssl_verify_client on; ssl_client_certificate " + ca + ";\n"
	if b.tls.clients.crl != "" {
		s.pharos.tls += fmt.Sprintf("      client_crl: %q\n", b.tls.clients.crl)
		s.haproxy.bind += " crl-file " + crl
		s.nginx.server += "    ssl_crl " + crl + ";\n"
	}
	return s
}
