package convert

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
)

// OpenSSL takes from a PEM file what it needs, and skips the rest. So one file can have certificates, a key, DH parameters and
// comments, while a document has a separate place for each.

// pemBlocks returns the blocks of a file whose type has an ending.
func pemBlocks(data []byte, ending string) (all []*pem.Block) {
	for block, rest := pem.Decode(PlainText(data)); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, ending) {
			all = append(all, block)
		}
	}
	return all
}

// PrivateKey returns the first private key of a PEM file, or "".
func PrivateKey(data []byte) string {
	if all := pemBlocks(data, "PRIVATE KEY"); len(all) > 0 {
		return string(pem.EncodeToMemory(all[0]))
	}
	return ""
}

// Certificates returns each certificate of a PEM file once.
func Certificates(data []byte) string { return asPEM(distinctCertificates(data)) }

// maxSorted limits the work for a file that is a bundle of authorities, and not a chain.
const maxSorted = 16

// Chain is like Certificates, and puts each issuer behind its certificate. OpenSSL sends a chain in any order, and browsers
// sort it, but Pharos refuses a wrong order. The first certificate stays first, and those that fit nowhere come last.
func Chain(data []byte) string {
	all := distinctCertificates(data)
	for i := 1; i < len(all) && len(all) <= maxSorted; i++ {
		last, err := x509.ParseCertificate(all[i-1])
		if err != nil {
			break
		}
		if j := slices.IndexFunc(all[i:], func(der []byte) bool {
			c, err := x509.ParseCertificate(der)
			return err == nil && bytes.Equal(c.RawSubject, last.RawIssuer)
		}); j > 0 {
			all[i], all[i+j] = all[i+j], all[i]
		}
	}
	return asPEM(all)
}

func distinctCertificates(data []byte) (all [][]byte) {
	seen := map[string]bool{}
	for _, block := range pemBlocks(data, "CERTIFICATE") {
		if block.Type == "CERTIFICATE" && !seen[string(block.Bytes)] {
			seen[string(block.Bytes)], all = true, append(all, block.Bytes)
		}
	}
	return all
}

func asPEM(certificates [][]byte) string {
	var b strings.Builder
	for _, der := range certificates {
		b.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	return b.String()
}
