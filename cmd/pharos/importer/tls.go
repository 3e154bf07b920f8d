package importer

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/allowed"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// OpenSSL takes from a PEM file what it needs, and skips the rest. So one file can have certificates, a key, DH parameters and
// comments, while a document has a separate place for each.

// pemBlocks returns the blocks of a file whose type has an ending.
func pemBlocks(data []byte, ending string) (all []*pem.Block) {
	for _, block := range pemtext.Read(pemtext.Tidy(data)).Blocks {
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
func Certificates(data []byte) string { return asPEM(distinctCertificates(data)) + damageOf(data) }

// damageOf returns a block that the document's check refuses if a file has a damaged one, and "" otherwise. The file's
// own block may be a part of a private key.
func damageOf(data []byte) string {
	if err := pemtext.Read(pemtext.Tidy(data)).Damage; err != nil {
		return fmt.Sprintf("-----BEGIN CERTIFICATE-----\nThe imported file %v.\n", err)
	}
	return ""
}

// maxSignatures limits the work for a file in which many certificates have the same name.
const maxSignatures = 64

// Chain returns the first certificate of a PEM file with each issuer behind its certificate. OpenSSL sends all certificates of
// a file in their order, and browsers choose from them, but Pharos accepts only a chain. The note names the certificates
// that are left out, and is empty if there are none.
func Chain(data []byte) (chain, note string) {
	if damageOf(data) != "" {
		return Certificates(data), ""
	}
	all := distinctCertificates(data)
	parsed := make([]*x509.Certificate, len(all))
	for i, der := range all {
		var err error
		if parsed[i], err = x509.ParseCertificate(der); err != nil {
			return asPEM(all), "" // The check of the document names the error.
		}
	}
	if len(all) == 0 {
		return "", ""
	}
	last, rest, signatures := parsed[0], parsed[1:], 0
	for all = all[:1]; ; all = append(all, last.Raw) {
		next := slices.IndexFunc(rest, func(c *x509.Certificate) bool {
			if !bytes.Equal(c.RawSubject, last.RawIssuer) {
				return false
			}
			signatures++
			return signatures <= maxSignatures && pemtext.Issued(last, c)
		})
		if next < 0 {
			return asPEM(all), leftOut(rest)
		}
		last = rest[next]
		rest = slices.Delete(rest, next, next+1)
	}
}

func leftOut(rest []*x509.Certificate) string {
	if len(rest) == 0 {
		return ""
	}
	first := fmt.Sprintf("%.100q (issued by %.100q)", rest[0].Subject.CommonName, rest[0].Issuer.CommonName)
	if len(rest) == 1 {
		return "the import leaves out the certificate " + first + ", since it is not in the chain"
	}
	return fmt.Sprintf("the import leaves out %d certificates that are not in the chain, such as %s", len(rest), first)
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

// suites has the cipher suites that a document can name, by OpenSSL's names.
var suites = map[string]string{
	"ECDHE-ECDSA-AES128-GCM-SHA256": "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
	"ECDHE-ECDSA-AES256-GCM-SHA384": "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
	"ECDHE-ECDSA-CHACHA20-POLY1305": "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
	"ECDHE-ECDSA-AES128-SHA":        "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
	"ECDHE-ECDSA-AES256-SHA":        "TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA",
	"ECDHE-RSA-AES128-GCM-SHA256":   "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
	"ECDHE-RSA-AES256-GCM-SHA384":   "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
	"ECDHE-RSA-CHACHA20-POLY1305":   "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
	"ECDHE-RSA-AES128-SHA":          "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA",
	"ECDHE-RSA-AES256-SHA":          "TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA",
}

// CipherSuites returns the suites of an OpenSSL list for tls.ciphers, and a note for the report. It returns none if the list
// adds suites by a rule such as HIGH, which only OpenSSL can work out: the named ones alone could lock clients out.
func CipherSuites(list string) (all []string, note string) {
	const defaults = "Pharos offers its default cipher suites: to restrict them, list their names in tls.ciphers"
	isCBC := func(suite string) bool { return strings.HasSuffix(suite, "_CBC_SHA") }
	words := strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(":, ", r) })
	excluded := func(name string) bool {
		parts := append(strings.Split(name, "-"), name)
		parts = slices.DeleteFunc(parts, func(part string) bool { // In a rule, these words mean other suites.
			return part == "RSA" || part == "SHA256" || part == "SHA384"
		})
		if isCBC(suites[name]) {
			parts = append(parts, "SHA1", "CBC")
		}
		return slices.ContainsFunc(parts, func(part string) bool { return slices.Contains(words, "!"+part) })
	}
	for _, name := range words {
		switch suite := suites[name]; {
		case name[0] == '!' || name[0] == '@' || strings.HasPrefix(name, "TLS_"):
		case strings.Index(name, "-") < 1 || strings.Contains(name, "+"):
			return nil, defaults
		case suite != "" && !slices.Contains(all, suite) && !excluded(name):
			all = append(all, suite)
		}
	}
	if !slices.ContainsFunc(all, func(suite string) bool { return !isCBC(suite) }) {
		return nil, defaults // A listener with HTTP/2 cannot have CBC alone (RFC 9113, appendix A).
	}
	return all, ""
}

// ServerNames is a set of TLS server names, and of wildcards such as *.example.com.
type ServerNames map[string]bool

// Add puts names into the set.
func (s ServerNames) Add(names []string) {
	for _, name := range names {
		s[name] = true
	}
}

// Covers reports whether the set has a name, or a wildcard above it.
func (s ServerNames) Covers(name string) bool {
	return s[name] || s.Above(name) != ""
}

// Above returns the longest wildcard of the set that is above a name, or "". A wildcard is not above itself.
func (s ServerNames) Above(name string) string {
	for i := range name {
		if name[i] == '.' && name[:i] != "*" && s["*"+name[i:]] {
			return "*" + name[i:]
		}
	}
	return ""
}

// withShortNameLists returns a listener in which no entry of server_names has more names than a document allows.
func withShortNameLists(l config.Listener) config.Listener {
	l.ServerNames = splitEntries(l.ServerNames, func(e *config.ServerName) *[]string { return &e.Names })
	if l.Others != nil {
		others := *l.Others
		others.ServerNames = splitEntries(others.ServerNames, func(e *config.OtherName) *[]string { return &e.Names })
		l.Others = &others
	}
	return l
}

// splitEntries moves surplus names into copies of their entries. The copies come last, since comments refer to entries
// by their indexes, and the order means nothing to a listener.
func splitEntries[E any](entries []E, namesOf func(*E) *[]string) []E {
	entries = slices.Clone(entries)
	for i := 0; i < len(entries); i++ {
		if names := *namesOf(&entries[i]); len(names) > allowed.ServerNames {
			rest := entries[i]
			*namesOf(&entries[i]), *namesOf(&rest) = names[:allowed.ServerNames], names[allowed.ServerNames:]
			entries = append(entries, rest)
		}
	}
	return entries
}

// ignoresCase finds the flag i at the beginning of a regex, where it applies to all of it.
var ignoresCase = regex.Pattern(`^\(\?i[a-z]*\)`)

// NameRegex returns a regex in the form that connection routes need. They ignore letter case unless the regex says
// otherwise, so a rule for names with capitals would match all names. Clients send names in lower case.
func NameRegex(expr string) string {
	if expr == strings.ToLower(expr) || ignoresCase().MatchString(expr) {
		return expr
	}
	return "(?-i)" + expr
}
