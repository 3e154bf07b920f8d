package diff

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// hasPEM reports whether a text has PEM. A Change never shows such a text, since it may be a private key in the wrong place.
func hasPEM(n yamldoc.Node) bool {
	return n.Kind == yamldoc.Text && strings.Contains(n.Text, "-----BEGIN")
}

// pemEntries returns the blocks of a PEM text. The ID of each is its type, a newline and its bytes.
func pemEntries(text string) (all []listEntry) {
	for _, block := range pemtext.Read([]byte(text)).Blocks {
		all = append(all, listEntry{id: block.Type + "\n" + string(block.Bytes), place: len(all) + 1})
	}
	return all
}

// blockLabel describes the block with an ID from pemEntries.
func blockLabel(id string) string {
	switch kind, der, _ := strings.Cut(id, "\n"); kind {
	case "CERTIFICATE":
		if cert, err := x509.ParseCertificate([]byte(der)); err == nil {
			return fmt.Sprintf("(certificate for %s, expires %s)", certificateNames(cert), cert.NotAfter.UTC().Format(time.DateOnly))
		}
	case "PUBLIC KEY", "RSA PUBLIC KEY":
		return "(public key " + blockSum(id) + ")"
	case "X509 CRL":
		return "(CRL " + blockSum(id) + ")"
	}
	return "(PEM)"
}

// certificateNames lists the names for which a certificate is valid, or else its subject, as for a CA.
func certificateNames(cert *x509.Certificate) string {
	names := slices.Clone(cert.DNSNames)
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	text := cmp.Or(andMore(names[:min(len(names), manyEntries)], len(names)), cert.Subject.CommonName, cert.Subject.String(), "no name")
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) { // The issuer has chosen this text, and terminals show it.
			return '?'
		}
		return r
	}, clipped(text, 2*longValue))
}

// blockSum returns the start of the SHA-256 of a block's bytes.
func blockSum(id string) string {
	_, der, _ := strings.Cut(id, "\n")
	sum := sha256.Sum256([]byte(der))
	return fmt.Sprintf("%x", sum[:6])
}
