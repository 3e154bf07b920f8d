package pemtext

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
)

// PublicKeys parses the public keys and certificates of a PEM text, which verify the signatures of tokens. The string
// is the reason if this is not possible, or "".
func PublicKeys(s string) ([]crypto.PublicKey, string) {
	var all []crypto.PublicKey
	bundle := Read([]byte(s))
	for _, block := range bundle.Blocks {
		if strings.Contains(block.Type, "PRIVATE KEY") {
			return nil, "contains a private key: replace it with the output of openssl pkey -pubout"
		}
		key, err := publicKeyOf(block)
		if err != nil || !signsTokens(key) {
			return nil, fmt.Sprintf("key %d must be RSA with at least 2048 bits, ECDSA with P-256, P-384 or P-521, or Ed25519", len(all)+1)
		}
		all = append(all, key)
	}
	switch {
	case len(all) == 0, !isBlank(bundle.Rest):
		return nil, orDamage(s, "must be PEM, which begins with -----BEGIN PUBLIC KEY----- or -----BEGIN CERTIFICATE-----")
	case strings.Count(s, "-----BEGIN") != len(all): // The previous release reads no key at all from such a text.
		return nil, orDamage(s, "has a PEM block in a comment: remove it")
	}
	return all, ""
}

func publicKeyOf(block *pem.Block) (crypto.PublicKey, error) {
	switch block.Type {
	case "RSA PUBLIC KEY":
		return x509.ParsePKCS1PublicKey(block.Bytes)
	case "CERTIFICATE":
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		return cert.PublicKey, nil
	}
	return x509.ParsePKIXPublicKey(block.Bytes)
}

// signsTokens reports whether RFC 7518 section 3 or RFC 8037 has an algorithm for a key.
func signsTokens(key crypto.PublicKey) bool {
	switch key := key.(type) {
	case *rsa.PublicKey:
		return key.N.BitLen() >= 2048
	case *ecdsa.PublicKey:
		return key.Params().BitSize >= 256
	case ed25519.PublicKey:
		return true
	}
	return false
}
