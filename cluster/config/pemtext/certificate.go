// Package pemtext is the reader of all PEM, and parses the certificates and keys of a configuration. Its messages contain no
// part of them, and so leave out the errors of crypto/x509.
package pemtext

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"strings"
)

// Certificates parses the certificates of a PEM text. The string is the reason if this is not
// possible, or "". A damaged block before a readable one is no reason, since stored texts have such: see [Damage].
func Certificates(s string) ([]*x509.Certificate, string) {
	var all []*x509.Certificate
	bundle := Read([]byte(s))
	for _, block := range bundle.Blocks {
		if strings.Contains(block.Type, "PRIVATE KEY") {
			return nil, "contains a private key: move it to key, and create a new one if others have seen it"
		}
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Sprintf("has a PEM block after certificate %d that is not a certificate", len(all))
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Sprintf("certificate %d is not an X.509 certificate", len(all)+1)
		}
		all = append(all, cert)
	}
	switch {
	case isBlank([]byte(s)):
		return nil, "must have at least one certificate"
	case len(all) == 0:
		return nil, orDamage(s, "must be PEM, which begins with -----BEGIN CERTIFICATE-----")
	case !isBlank(bundle.Rest):
		return nil, orDamage(s, fmt.Sprintf("has text after certificate %d that is not PEM", len(all)))
	}
	return all, ""
}

// Chain parses the certificate chain of a server. Each certificate must be that of the issuer
// of the one before, as TLS 1.2 requires (RFC 5246 7.4.2). The string is the reason why clients
// would refuse the chain, or "".
func Chain(s string) ([]*x509.Certificate, string) {
	chain, reason := Certificates(s)
	if reason != "" {
		return nil, reason
	}
	for i, cert := range chain[:len(chain)-1] {
		if !Issued(cert, chain[i+1]) {
			reason := fmt.Sprintf("certificate %d was not issued by certificate %d: the leaf comes first, then each one's issuer", i+1, i+2)
			return nil, orDamage(s, reason)
		}
	}
	return chain, notServing(chain[0])
}

// Issued reports whether the key of issuer signed cert.
func Issued(cert, issuer *x509.Certificate) bool {
	if !bytes.Equal(cert.RawIssuer, issuer.RawSubject) {
		return false
	}
	err := cert.CheckSignatureFrom(issuer)
	var insecure x509.InsecureAlgorithmError // then the signature cannot be checked, and the name must be enough
	return err == nil || errors.As(err, &insecure)
}

// notServing says why TLS cannot use the key of a certificate, or "".
func notServing(leaf *x509.Certificate) string {
	switch key := leaf.PublicKey.(type) {
	case ed25519.PublicKey:
		return ""
	case *ecdsa.PublicKey:
		if key.Curve != elliptic.P256() && key.Curve != elliptic.P384() && key.Curve != elliptic.P521() {
			return "has a key on a curve that TLS does not support: use P-256, P-384 or P-521"
		}
		return ""
	case *rsa.PublicKey:
		if n := key.N.BitLen(); n < minRSA {
			return fmt.Sprintf("has an RSA key of %d bits, must be at least %d", n, minRSA)
		}
		return ""
	default:
		return "has a type of key that TLS does not support"
	}
}

const minRSA = 2048 // bits

// PrivateKey parses a private key in clear text. The string is the reason if this is not possible,
// or "".
func PrivateKey(s string) (crypto.Signer, string) {
	bundle := Read([]byte(s))
	blocks := bundle.Blocks
	if len(blocks) > 0 && blocks[0].Type == "EC PARAMETERS" { // "openssl ecparam -genkey" writes this block before the key.
		blocks = blocks[1:]
	}
	if len(blocks) == 0 {
		return nil, orDamage(s, "must be a private key in PEM, or sealed")
	}
	block := blocks[0]
	switch {
	case block.Type == "ENCRYPTED PRIVATE KEY", block.Headers["Proc-Type"] != "":
		return nil, "is encrypted with a passphrase: decrypt it first; the cluster encrypts it again when it stores it"
	case len(blocks) > 1, !isBlank(bundle.Rest):
		return nil, "has more than a private key"
	}
	var key any
	var err error
	switch block.Type {
	case "PRIVATE KEY":
		key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
	case "RSA PRIVATE KEY":
		key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
	case "EC PRIVATE KEY":
		key, err = x509.ParseECPrivateKey(block.Bytes)
	default:
		return nil, "must be a private key in PEM, or sealed"
	}
	signer, ok := key.(crypto.Signer)
	if err != nil || !ok {
		return nil, "cannot be read as a private key for signing (PKCS #8, PKCS #1 or SEC 1)"
	}
	return signer, ""
}

// KeyMatches reports whether a key belongs to the public key of a certificate.
func KeyMatches(key crypto.Signer, certified crypto.PublicKey) bool {
	public, ok := certified.(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(key.Public())
}

// CheckOCSP says why bytes are not an OCSP response that can be stapled (RFC 6960 4.2.1), or returns "".
func CheckOCSP(der []byte) string {
	var response struct {
		Status asn1.Enumerated
		Bytes  asn1.RawValue `asn1:"explicit,tag:0,optional"`
	}
	rest, err := asn1.Unmarshal(der, &response)
	switch {
	case err != nil || len(rest) > 0:
		return "is not an OCSP response in DER"
	case response.Status != 0 || len(response.Bytes.FullBytes) == 0:
		return fmt.Sprintf("is an OCSP response without an answer: its status is %d", response.Status)
	}
	return ""
}
