package tls

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/proxy/policy"
)

// entry is a parsed certificate, ready to be served. It is immutable.
type entry struct {
	name  string
	from  Certificate // the source of this entry
	plain tls.Certificate

	// stapled is plain with an OCSP response. It is served from stapleFrom until just
	// before stapleUntil. It is nil if there is no response to staple.
	stapled                 *tls.Certificate
	stapleFrom, stapleUntil time.Time

	rank     int      // preference among certificates for the same name; the lowest rank comes first
	names    []string // in lower case; wildcards begin with "*."
	warnings []string // warnings that do not depend on the time

	notBefore, notAfter time.Time // the period in which the whole chain is valid

	others   []*entry // see Certificate.Others
	renewed  bool     // see Certificate.Renewed
	expected []string // see Certificate.Expected; nil: the certificate is there
}

// valid reports whether the chain is valid at the time now (RFC 5280 section 4.1.2.5).
func (e *entry) valid(now time.Time) bool {
	return e.expected == nil && !now.Before(e.notBefore) && !now.After(e.notAfter)
}

// notice returns how long before the certificate expires operators are warned.
func (e *entry) notice() time.Duration {
	if e.renewed {
		return min(ExpiryWarning, e.notAfter.Sub(e.notBefore)/6)
	}
	return ExpiryWarning
}

// at returns the certificate to serve at the time now, with an OCSP response if there
// is a current one.
func (e *entry) at(now time.Time) *tls.Certificate {
	if e.stapled != nil && !now.Before(e.stapleFrom) && now.Before(e.stapleUntil) {
		return e.stapled
	}
	return &e.plain
}

// same reports whether two certificates give the same entry. It takes no time if they share their texts.
func (c Certificate) same(other Certificate) bool {
	return c.Name == other.Name && c.Owner == other.Owner && c.Renewed == other.Renewed && bytes.Equal(c.Chain, other.Chain) && bytes.Equal(c.Key, other.Key) && bytes.Equal(c.OCSP, other.OCSP) &&
		slices.Equal(c.Expected, other.Expected) && slices.EqualFunc(c.Others, other.Others, Certificate.same)
}

// Check returns an error if a [Store] would refuse the certificate.
func (c Certificate) Check() error {
	_, err := parse(c)
	return err
}

// parse makes an entry without an OCSP response. It does not check whether clients will
// accept the certificate. This was checked when the cluster accepted the configuration.
func parse(c Certificate) (*entry, error) {
	if len(c.Expected) > 0 {
		return standIn(c)
	}
	var f policy.FieldErrors
	e := &entry{name: c.Name, from: c, renewed: c.Renewed}
	chain, err := parseChain(c.Chain)
	if err != nil {
		f.Add("chain", "%v", err)
	}
	key, err := parseKey(c.Key)
	if err != nil {
		f.Add("key", "%v", err)
	}
	if err := f.Err(); err != nil {
		return nil, err
	}
	e.rank = rank(chain[0])
	e.plain = tls.Certificate{PrivateKey: key, Leaf: chain[0]}
	e.notBefore, e.notAfter = chain[0].NotBefore, chain[0].NotAfter
	for _, cert := range chain {
		e.plain.Certificate = append(e.plain.Certificate, cert.Raw)
		if cert.NotAfter.Before(e.notAfter) {
			e.notAfter = cert.NotAfter
		}
		if cert.NotBefore.After(e.notBefore) {
			e.notBefore = cert.NotBefore
		}
	}
	e.names, e.warnings = servedNames(chain[0])
	e.warnings = append(e.warnings, weaknesses(chain)...)
	for _, c := range c.Others {
		other, err := parse(c)
		if err != nil {
			return nil, err
		}
		e.others = append(e.others, other)
		e.warnings = append(e.warnings, other.warnings...)
	}
	return e, nil
}

// standIn makes a placeholder entry for a certificate that has not been issued yet.
func standIn(c Certificate) (*entry, error) {
	now := time.Now()
	made, err := selfSigned(&x509.Certificate{
		Subject: pkix.Name{CommonName: "Pharos waits for this certificate"}, DNSNames: c.Expected, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(ExpiryWarning),
	})
	if err != nil {
		return nil, err
	}
	names, _ := servedNames(made.Leaf)
	return &entry{name: c.Name, from: c, plain: made, names: names, notBefore: made.Leaf.NotBefore, notAfter: made.Leaf.NotAfter, expected: c.Expected}, nil
}

func parseChain(chainPEM []byte) ([]*x509.Certificate, error) {
	var chain []*x509.Certificate
	for _, block := range pemtext.Read(chainPEM).Blocks {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d cannot be read: %w", len(chain)+1, err)
		}
		chain = append(chain, cert)
	}
	if len(chain) == 0 {
		return nil, errors.New("has no PEM block of a certificate")
	}
	return chain, nil
}

func describe(cert *x509.Certificate) string {
	if s := cert.Subject.String(); s != "" {
		return s
	}
	if len(cert.DNSNames) > 0 {
		return cert.DNSNames[0]
	}
	return fmt.Sprintf("serial %x", cert.SerialNumber)
}

func parseKey(keyPEM []byte) (crypto.Signer, error) {
	for _, block := range pemtext.Read(keyPEM).Blocks {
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
			continue // EC PARAMETERS, for example
		}
		if err != nil {
			return nil, fmt.Errorf("cannot be read: %w", err)
		}
		signer, ok := key.(crypto.Signer)
		if !ok {
			return nil, fmt.Errorf("is a %T, which cannot sign", key)
		}
		return signer, nil
	}
	return nil, errors.New("has no PEM block of a private key")
}

// rank returns the preference of a certificate among those for the same name. ECDSA
// comes first, since its signatures cost a tenth of RSA's. RSA comes last, as the
// fallback that every client can verify.
func rank(leaf *x509.Certificate) int {
	switch leaf.PublicKey.(type) {
	case *ecdsa.PublicKey:
		return 0
	case ed25519.PublicKey:
		return 1
	default:
		return 2
	}
}

// servedNames returns the names for which clients will accept the certificate.
func servedNames(leaf *x509.Certificate) (names, warnings []string) {
	for _, name := range leaf.DNSNames {
		host := strings.TrimPrefix(name, "*.")
		if reason := notHostname(host); reason != "" {
			warnings = append(warnings, fmt.Sprintf("the name %q is not served: it %s", name, reason))
			continue
		}
		if name = strings.ToLower(name); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(leaf.DNSNames) == 0 && len(leaf.IPAddresses) == 0 {
		warnings = append(warnings, "has no subject alternative name: clients will not accept it (RFC 9525 section 6.3)")
	}
	return names, warnings
}

// notHostname returns why a name cannot be sent as SNI (RFC 6066 section 3), or "" if
// it can.
func notHostname(name string) string {
	if len(name) > 253 {
		return "is longer than 253 bytes"
	}
	for i := range len(name) {
		if name[i] > 0x7f {
			return "is not ASCII: write international names as A-labels (xn--...)"
		}
	}
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > 63 {
			return "has a label that is empty or longer than 63 bytes"
		}
		for i := range len(label) {
			switch b := label[i]; {
			case 'a' <= b && b <= 'z', 'A' <= b && b <= 'Z', '0' <= b && b <= '9', b == '_':
			case b == '-' && i > 0 && i < len(label)-1:
			default:
				return fmt.Sprintf("has %q where a host name does not allow it", b)
			}
		}
	}
	return ""
}

var mustStaple = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 24} // RFC 7633

// weaknesses returns warnings about properties of a chain that some clients refuse.
func weaknesses(chain []*x509.Certificate) (warnings []string) {
	leaf := chain[0]
	for i, cert := range chain {
		// Clients do not verify the signature of a root certificate.
		root := i > 0 && bytes.Equal(cert.RawIssuer, cert.RawSubject)
		switch cert.SignatureAlgorithm {
		case x509.SHA1WithRSA, x509.ECDSAWithSHA1, x509.DSAWithSHA1, x509.MD5WithRSA, x509.MD2WithRSA:
			if !root {
				warnings = append(warnings, fmt.Sprintf("certificate %d of the chain (%s) is signed with %v, which clients refuse", i+1, describe(cert), cert.SignatureAlgorithm))
			}
		}
	}
	if len(leaf.ExtKeyUsage) > 0 && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageServerAuth) && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny) {
		warnings = append(warnings, "is not meant for servers (extended key usage): clients will not accept it")
	}
	return warnings
}

// due returns the warnings that depend on the time.
func (e *entry) due(now time.Time) (warnings []string) {
	if e.expected != nil {
		return nil // the code that orders the certificate reports its problems
	}
	for i, raw := range e.plain.Certificate {
		cert := e.plain.Leaf
		if i > 0 {
			var err error
			if cert, err = x509.ParseCertificate(raw); err != nil {
				continue // cannot happen: it was parsed before
			}
		}
		switch {
		case now.After(cert.NotAfter):
			warnings = append(warnings, fmt.Sprintf("certificate %d of the chain (%s) has expired on %s", i+1, describe(cert), cert.NotAfter.UTC().Format(time.RFC3339)))
		case now.Before(cert.NotBefore):
			warnings = append(warnings, fmt.Sprintf("certificate %d of the chain (%s) is not valid before %s", i+1, describe(cert), cert.NotBefore.UTC().Format(time.RFC3339)))
		}
	}
	if e.stapled == nil {
		for _, extension := range e.plain.Leaf.Extensions {
			if extension.Id.Equal(mustStaple) {
				warnings = append(warnings, "requires a stapled OCSP response (RFC 7633), and there is none: some clients will refuse it")
			}
		}
	}
	for _, other := range e.others {
		warnings = append(warnings, other.due(now)...)
	}
	return warnings
}
